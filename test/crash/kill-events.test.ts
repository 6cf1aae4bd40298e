/**
 * Kills a database with SIGKILL at random moments under load. It must lose no acknowledged write,
 * deliver every due event and none early, keep ids unique, remember acks, and recover quickly.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { fsyncModes } from "../../src/engine/common/settings.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { bundledProgram } from "../support/bundled-program.ts";
import { scenarioPause } from "../support/scenario-pause.ts";
import { isTorture, reportSeedOnFailure, rounds, seeds } from "../support/torture.ts";
import { until } from "../support/until.ts";
import type { WorkerReport, WorkerPlan } from "./events-worker.ts";
import { KillLedger } from "./kill-ledger.ts";

const program = bundledProgram(join(import.meta.dirname, "events-worker.js"));
/**
 * The recovery limit in processor time. Torture runs are serial, so they also check elapsed time.
 */
const readyMsMax = 2_000;
/** The number of events from earlier runs that a worker publishes again. */
const knownMax = 500;

class Hunt {
  readonly #directory: string;
  readonly #random: SeededRandom;
  readonly #ledger = new KillLedger();
  readonly readyMs: number[] = [];
  readonly readyCpuMs: number[] = [];
  #life = 0;

  constructor(directory: string, seed: number) {
    this.#directory = directory;
    this.#random = new SeededRandom(seed);
  }

  /** Runs a worker under load for a random time and kills it. */
  async round(): Promise<void> {
    const lifeMs = this.#random.below(500);
    await this.#live(true, () => scenarioPause(lifeMs));
  }

  /** Runs a final worker that delivers the remaining events. */
  async drain(): Promise<void> {
    const missing = (): readonly string[] => this.#ledger.missing(Date.now()).slice(0, 10);
    await this.#live(false, async (hasEnded) => {
      await until(() => hasEnded() || missing().length === 0, { explain: () => missing().join() });
    });
  }

  report(): string {
    const ms = this.readyMs.toSorted((a, b) => a - b);
    const counts = JSON.stringify(this.#ledger.counts());
    const median = ms[ms.length >> 1]?.toFixed(0) ?? "";
    return `${counts}, ready after ${median} ms, at most ${ms.at(-1)?.toFixed(0) ?? ""} ms`;
  }

  /** Starts a worker, calls `life` once it is ready, and then kills it. */
  async #live(publish: boolean, life: (hasEnded: () => boolean) => Promise<void>): Promise<void> {
    const planFile = join(this.#directory, "plan.json");
    await writeFile(planFile, JSON.stringify(this.#plan(publish)));
    this.#ledger.nextRun();
    const child = spawn(process.execPath, [program, join(this.#directory, "data"), planFile], {
      stdio: ["ignore", "pipe", "inherit"],
    });
    const closed = once(child, "close") as Promise<[number | null, NodeJS.Signals | null]>;
    let failure: unknown;
    const ready = new Promise<void>((resolve) => {
      createInterface(child.stdout).on("line", (line) => {
        if (!line.endsWith("}")) return; // The kill truncated this line.
        const fact = JSON.parse(line) as WorkerReport;
        if (fact.kind === "ready") {
          this.readyMs.push(fact.ms);
          this.readyCpuMs.push(fact.cpuMs);
          resolve();
        }
        try {
          this.#ledger.take(fact);
        } catch (error) {
          failure ??= error;
        }
      });
    });
    await Promise.race([ready, closed]);
    const hasEnded = (): boolean => failure !== undefined || child.stdout.destroyed;
    await Promise.race([life(hasEnded), closed]).finally(() => child.kill("SIGKILL"));
    const [code, signal] = await closed;
    if (failure !== undefined) throw failure;
    assert.equal(signal, "SIGKILL", `worker ended by itself with status ${code}`);
  }

  #plan(publish: boolean): WorkerPlan {
    return {
      seed: this.#random.below(2 ** 31),
      life: ++this.#life,
      fsyncMode: fsyncModes[this.#random.below(fsyncModes.length)] ?? "batch",
      publish,
      known: this.#ledger.known(knownMax),
      unknown: this.#ledger.unknown(),
    };
  }
}

async function hunt(context: TestContext, seed: number): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-kill-"));
  try {
    const run = new Hunt(directory, seed);
    for (let round = 0; round < rounds(5, 100); round++) await run.round();
    await run.drain();
    context.diagnostic(`seed ${seed}: ${run.report()}`);
    const slowest = Math.max(...run.readyCpuMs, ...(isTorture ? run.readyMs : []));
    assert.ok(slowest < readyMsMax, `ready after ${slowest} ms`);
  } finally {
    await rm(directory, { recursive: true });
  }
}

for (const seed of seeds(1, 1)) {
  test(`a repeatedly killed database keeps its guarantees, seed ${seed}`, async (context) => {
    await reportSeedOnFailure(seed, () => hunt(context, seed));
  });
}
