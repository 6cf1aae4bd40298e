/**
 * Runs successive and overlapping leaders on one stream over a faulty network. For every seed,
 * acknowledged records must be in the log exactly once, failed records must be absent, and the log
 * must be one unbroken chain.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { SimulatedStream, noFaults } from "../../../test/support/simulated-stream.ts";
import type {
  SimulatedStreamConnection,
  StreamFaults,
} from "../../../test/support/simulated-stream.ts";
import { isCronosError } from "../../base/errors.ts";
import { epoch, logIndex } from "../../base/ids.ts";
import type { Random } from "../../ports/random.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { sleep } from "../../ports/sleep.ts";
import type { Log } from "../log.ts";
import { openJetstreamLog } from "./jetstream-log.ts";
import { MessageSplittingStream } from "./splitting-stream.ts";

/**
 * An unacknowledged append is "failed" if the log then recovered or was fenced, and otherwise
 * "unknown".
 */
interface Fate {
  readonly index: number;
  outcome: "durable" | "failed" | "unknown";
}

/** The outcome of each append, keyed by the record's text. */
type Fates = Map<string, Fate>;

interface World {
  readonly clock: SimulatedClock;
  readonly random: Random;
  readonly stream: SimulatedStream;
  readonly parts: SimulatedStream;
  /** The share of records that are too large for a message. */
  readonly large: number;
  readonly fates: Fates;
  readonly faults: StreamFaults;
  readonly connections: SimulatedStreamConnection[];
}

/**
 * The errors that opening may return on a faulty network with competing leaders. CORRUPTION is not
 * one.
 */
const isExcusable: ReadonlySet<string> = new Set(["FENCED", "UNAVAILABLE", "DISK_FULL"]);

/** The message size limit must be large enough for a fence. */
const dataBytesMax = 64;
const stepMs = 100;
const healAfterSteps = 600;
const stepsMax = 5_000;

const chance = (max: number) => fc.double({ min: 0, max, noNaN: true });

const scenarios = fc.record({
  seed: fc.integer(),
  leaders: fc.integer({ min: 1, max: 4 }),
  appendsEach: fc.integer({ min: 0, max: 60 }),
  large: fc.constantFrom(0, 0.1, 0.5),
  faults: fc.record({
    lostMessage: chance(0.2),
    lostAnswer: chance(0.2),
    noRoom: chance(0.03),
    noAnswerToRead: chance(0.2),
    staleRead: chance(0.5),
    stalledFeed: chance(0.02),
    delayMsMax: fc.constantFrom(0, 20, 400, 2_000),
  }),
});

test("JetstreamLog keeps what it acknowledged and nothing that failed", async () => {
  await fc.assert(
    fc.asyncProperty(scenarios, async (scenario) => {
      const clock = new SimulatedClock();
      const random = new SeededRandom(scenario.seed);
      const world: World = {
        clock,
        random,
        stream: new SimulatedStream(),
        parts: new SimulatedStream(),
        large: scenario.large,
        fates: new Map(),
        faults: scenario.faults,
        connections: [],
      };
      const leaders = Array.from({ length: scenario.leaders }, (_, at) =>
        lead(world, { number: at + 1, appends: scenario.appendsEach }),
      );
      await untilSettled(world, Promise.all(leaders));
      await untilSettled(world, verify(world));
    }),
    { numRuns: 50 },
  );
});

/** The network heals at some time, so that every scenario comes to an end. */
async function untilSettled(world: World, work: Promise<unknown>): Promise<void> {
  const state = { isSettled: false };
  const settled = work.finally(() => {
    state.isSettled = true;
  });
  settled.catch(() => undefined);
  for (let steps = 0; !state.isSettled; steps++) {
    assert.ok(steps < stepsMax, "The scenario does not come to an end");
    if (steps === healAfterSteps) {
      for (const connection of world.connections) connection.faults = noFaults;
    }
    await world.clock.advance(stepMs);
  }
  await settled;
}

function connect(world: World, faults: StreamFaults): MessageSplittingStream {
  const { clock, random } = world;
  const open = (stream: SimulatedStream) => {
    const connection = Object.assign(stream.connect({ clock, random, faults }), { dataBytesMax });
    world.connections.push(connection);
    return connection;
  };
  const parts = open(world.parts);
  const source = { open: async () => parts, exists: async () => true };
  return new MessageSplittingStream(open(world.stream), source, clock);
}

async function lead(
  world: World,
  { number, appends }: { number: number; appends: number },
): Promise<void> {
  const { clock, random } = world;
  // Leaders overlap: each opens the log while its predecessor is still appending.
  await sleep(clock, random.below(3_000) * (number - 1));
  const connection = connect(world, world.faults);
  try {
    const log = await openJetstreamLog({ stream: connection, clock, random, epoch: epoch(number) });
    await new Leader(world, log, number).run(appends);
    await log.close();
  } catch (error) {
    assert.ok(isCronosError(error) && isExcusable.has(error.code), String(error));
  }
}

/** Appends as fast as allowed and recovers from failures, until the leader is done or fenced. */
class Leader {
  readonly #world: World;
  readonly #log: Log;
  readonly #number: number;
  readonly #inFlight = new Set<Promise<void>>();
  #failing: Fate[] = [];

  constructor(world: World, log: Log, number: number) {
    this.#world = world;
    this.#log = log;
    this.#number = number;
  }

  async run(appends: number): Promise<void> {
    const { clock, random } = this.#world;
    let next = this.#log.head + 1;
    for (let count = 0; count < appends; count++) {
      while (this.#inFlight.size >= this.#log.inFlightMax) await Promise.race(this.#inFlight);
      if (this.#failing.length > 0) {
        if (!(await this.#recover())) return;
        next = this.#log.head + 1;
      }
      const length = random.next() < this.#world.large ? 30 + random.below(200) : 0;
      this.#append(next++, `${this.#number}/${count}`.padEnd(length, ` of ${count}`));
      if (random.below(4) === 0) await sleep(clock, random.below(200));
      if (random.below(30) === 0) await this.#trim();
    }
    await Promise.all(this.#inFlight);
    if (this.#failing.length > 0) await this.#recover();
  }

  #append(index: number, text: string): void {
    const { fates } = this.#world;
    const record = {
      index: logIndex(index),
      time: index,
      epoch: epoch(this.#number),
      chunks: [Buffer.from(text)],
    };
    const fate: Fate = { index, outcome: "unknown" };
    fates.set(text, fate);
    const appending = this.#log
      .append(record)
      .then(
        () => {
          fate.outcome = "durable";
        },
        (error: unknown) => {
          assert.ok(isCronosError(error), String(error));
          this.#failing.push(fate);
          // The record's sequence is known to hold another writer's message.
          if (error.code === "FENCED") fate.outcome = "failed";
        },
      )
      .finally(() => this.#inFlight.delete(appending));
    this.#inFlight.add(appending);
  }

  async #trim(): Promise<void> {
    const before = logIndex(Math.max(1, this.#log.head - this.#world.random.below(20)));
    await this.#log.trim(before).catch((error: unknown) => {
      assert.ok(isCronosError(error, "UNAVAILABLE"), String(error));
    });
  }

  /** Returns whether the log is writable again. */
  async #recover(): Promise<boolean> {
    await Promise.all(this.#inFlight);
    for (;;) {
      try {
        await this.#log.recover();
        break;
      } catch (error) {
        assert.ok(isCronosError(error), String(error));
        if (error.code === "FENCED") return false;
        await sleep(this.#world.clock, 500);
      }
    }
    for (const fate of this.#failing) fate.outcome = "failed";
    this.#failing = [];
    return true;
  }
}

async function verify(world: World): Promise<void> {
  const { clock, random } = world;
  const connection = connect(world, noFaults);
  const log = await openJetstreamLog({ stream: connection, clock, random, epoch: epoch(99) });
  const texts: string[] = [];
  for await (const record of log.read(log.first)) {
    assert.equal(record.index, log.first + texts.length);
    texts.push(Buffer.from(record.body).toString());
  }
  assert.equal(log.head, log.first + texts.length - 1);
  assert.equal(new Set(texts).size, texts.length, "A record is there twice");
  for (const [text, { index, outcome }] of world.fates) {
    const isTrimmed = index < log.first;
    if (outcome === "durable" && !isTrimmed) {
      assert.equal(texts[index - log.first], text, `Acknowledged ${text} is lost`);
    }
    if (outcome === "failed") assert.ok(!texts.includes(text), `Failed ${text} came back`);
  }
}
