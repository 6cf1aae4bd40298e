/** One case in one layout. Every run starts a new server from the same stored state. */
import assert from "node:assert/strict";
import { must } from "../../src/base/assert.ts";
import { crc16 } from "../../src/base/crc16.ts";
import { getOrCreate } from "../../src/base/maps.ts";
import { testSeed } from "../support/torture.ts";
import type { Case, Dataset, Layout, State } from "./case.ts";
import type { Interruption, StepFacts } from "./interruptions.ts";
import { brief, changedFacts, violationOf } from "./oracle.ts";
import type { Observed } from "./oracle.ts";
import { simulateClientTime } from "./world/client-time.ts";
import type { ServerShape } from "./world/simulated-process.ts";
import type { Step } from "./world/stepper.ts";
import { World } from "./world/world.ts";
import type { Image } from "./world/world.ts";

/** The time that work left over from a request gets to store something after all. */
const SETTLE_MS = 1_200;
const OVERTAKING_STEPS_MAX = 60;

/** An interruption at the nth step, from 1. */
export interface Point {
  readonly interruption: Interruption;
  readonly n: number;
}

export interface Verdict {
  /** Undefined: the request was complete before the interruption was due. */
  readonly injectedAt: Step["kind"] | "start" | undefined;
  readonly outcome: Observed["outcome"]["kind"] | "error";
  readonly violation: string | undefined;
}

interface Run extends Observed, Pick<Verdict, "injectedAt"> {
  readonly steps: readonly StepFacts[];
  /** The most that one shard has appended to its log. */
  readonly writtenBytes: number;
}

const fixtures = new Map<string, Promise<{ image: Image; before: State }>>();

export class Scenario {
  readonly name: string;
  readonly testCase: Case;
  readonly layout: Layout;
  readonly #shape: ServerShape;
  readonly #seed: number;
  readonly #undisturbed = new Map<string, Promise<Run>>();

  constructor(testCase: Case, layout: Layout) {
    const { name, protocol } = testCase;
    this.name = `${protocol} ${name}/${layout}`;
    this.testCase = testCase;
    this.layout = layout;
    this.#seed = testSeed + crc16(Buffer.from(this.name));
    const shards = layout === "one shard" ? 1 : 3;
    // Shard 0 would not forward HTTP requests.
    const entry = protocol === "http" && shards > 1 ? 1 + (this.#seed % 2) : this.#seed % shards;
    this.#shape = { shards, protocol, entry: testCase.entry ?? entry };
  }

  /** Returns all points of a kind, and checks that the request works if it is left alone. */
  async pointsOf(interruption: Interruption): Promise<Point[]> {
    const { outcome, state, steps, writtenBytes } = await this.undisturbed();
    const { before } = await this.#fixture();
    const isDone = outcome.kind === "done" && (outcome.failedStatements ?? []).length === 0;
    assert.ok(isDone, `${this.name} fails without an interruption: ${brief(outcome)}`);
    const isInvisible = changedFacts(before, state).length === 0;
    assert.equal(isInvisible, this.testCase.isInvisible ?? false, `${this.name} changes nothing`);
    if (!interruption.appliesTo(this.testCase, this.layout)) return [];
    const { operationBytesMax, isDueAt = (step) => step.isFlush !== true } = interruption;
    if (operationBytesMax === undefined) {
      return steps.flatMap((step, at) => (isDueAt(step) ? [{ interruption, n: at + 1 }] : []));
    }
    const points: Point[] = [];
    for (let n = 1; operationBytesMax(n) < writtenBytes; n++) points.push({ interruption, n });
    return points;
  }

  undisturbed(omitted: readonly number[] = []): Promise<Run> {
    return getOrCreate(this.#undisturbed, String(omitted), () => this.#run(undefined, omitted));
  }

  async judge(point: Point): Promise<Verdict> {
    const { inParts } = this.testCase;
    const isInParts = {
      always: true,
      "with shards": this.#shape.shards > 1,
      "if divided": this.layout.startsWith("divided"),
    };
    const isAtomic = inParts === undefined || !isInParts[inParts];
    try {
      const run = await this.#run(point, []);
      // A run can be a few steps shorter than the undisturbed one, because Node's own streams and
      // its loading of modules are not simulated.
      if (run.injectedAt === undefined && point.n > 1) {
        return await this.judge({ ...point, n: point.n - 1 });
      }
      const { before } = await this.#fixture();
      const undisturbed = await this.undisturbed(run.outcome.failedStatements);
      const broken = violationOf(run, { before, undisturbed, isAtomic });
      const violation = broken && `${broken}; the client saw ${brief(run.outcome)}`;
      return { injectedAt: run.injectedAt, outcome: run.outcome.kind, violation };
    } catch (error) {
      return { injectedAt: undefined, outcome: "error", violation: String(error) };
    }
  }

  #fixture() {
    const { data } = this.testCase;
    const key = [this.layout, ...data.map(({ name }) => name)].join();
    return getOrCreate(fixtures, key, () => {
      const world = new World({ ...this.#shape, protocol: "resp" }, 0);
      return live(world, async () => {
        if (world.shape.shards > 1) await world.meta.shards.spreadOver(world.shape.shards);
        for (const dataset of data) await dataset.create(world, this.layout);
        return { before: await readState(world, data), image: world.image };
      });
    });
  }

  async #run(point: Point | undefined, omitted: readonly number[]): Promise<Run> {
    const { testCase } = this;
    const { image } = await this.#fixture();
    const operationBytesMax = point?.interruption.operationBytesMax?.(point.n);
    const world = new World({ ...this.#shape, operationBytesMax }, this.#seed, image);
    return live(world, async () => {
      const send = await testCase.prepare(world);
      await world.stepper.sleep(1);
      let abort = (): void => {};
      const aborted = new Promise<void>((resolve) => (abort = resolve));
      let injectedAt: Run["injectedAt"] = operationBytesMax === undefined ? undefined : "start";
      let recovered: Promise<void> | undefined;
      const steps: Step[] = [];
      world.stepper.beforeStep = (step) => {
        if (steps.push(step) !== point?.n || point.interruption.inject === undefined) return 0;
        injectedAt = step.kind;
        // Each point makes its own random choices, although the runs are the same up to here.
        world.random.bytes(4 * point.n);
        recovered = Promise.resolve(point.interruption.inject({ world, testCase, step, abort }));
        recovered.catch(() => {});
        const isRace = world.random.below(3) === 0;
        return isRace ? 1 + world.random.below(OVERTAKING_STEPS_MAX) : Number.POSITIVE_INFINITY;
      };
      const outcome = await send({ aborted, omitted });
      world.stepper.beforeStep = () => 0;
      await recovered;
      const state = await readState(world, testCase.data);
      const writtenBytes = bytesSince(image, world);
      return { outcome, state, steps: factsOf(steps), injectedAt, writtenBytes };
    });
  }
}

/** Starts the world, runs it until the work is done, and ends it. */
async function live<T>(world: World, work: () => Promise<T>): Promise<T> {
  simulateClientTime(world);
  try {
    const result = await world.stepper.until(world.start().then(work));
    assert.ok(world.faults.length === 0, `The server logged ${brief(world.faults)}`);
    return result;
  } finally {
    await world.end();
  }
}

async function readState(world: World, data: readonly Dataset[]): Promise<State> {
  await world.stepper.sleep(SETTLE_MS);
  const state = new Map<string, string>();
  for (const dataset of data) {
    for (const [fact, value] of await dataset.read(world)) {
      // A document or an event that exists twice must not look like one.
      const earlier = state.has(fact) ? `${state.get(fact)} and ` : "";
      state.set(fact, earlier + JSON.stringify(value));
    }
  }
  return state;
}

/** The steps themselves would keep their world in memory. */
function factsOf(steps: readonly Step[]): StepFacts[] {
  return steps.map(({ kind, isFlush = false }, at) => {
    return { kind, isFlush, isLast: at === steps.length - 1 };
  });
}

function bytesSince(image: Image, world: World): number {
  const sums = world.logs.map((log, shard) => {
    const chunks = log.slice(must(image.logs[shard]).length).flatMap((record) => record.chunks);
    return chunks.reduce((sum, { length }) => sum + length, 0);
  });
  return Math.max(...sums);
}
