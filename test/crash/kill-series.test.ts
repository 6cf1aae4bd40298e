/**
 * Kills a server with SIGKILL at random moments while clients write points over HTTP. Its memory is
 * so small that it constantly seals, merges and flushes. Acknowledged points must survive, no
 * unexpected points may appear, and counts and the index must be consistent with the data.
 */
import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { scenarioPause } from "../support/scenario-pause.ts";
import { ServerProcess } from "../support/server-process.ts";
import { reportSeedOnFailure, rounds, seeds } from "../support/torture.ts";
import { database, querySeries, SeriesWriter } from "./series-writer.ts";

const writerCount = 4;
const lifeMsMax = 700;
const flags = ["--memtable-size", "128KiB", "--series-head-size", "64KiB"];

class Hunt {
  readonly #directory: string;
  readonly #random: SeededRandom;
  readonly #writers: readonly SeriesWriter[];

  constructor(directory: string, seed: number) {
    this.#directory = directory;
    this.#random = new SeededRandom(seed);
    this.#writers = Array.from({ length: writerCount }, (_, n) => {
      return new SeriesWriter(`w${n}`, new SeededRandom(seed + n + 1));
    });
  }

  /** Counts of acknowledged and unacknowledged requests, and of the points that were written. */
  get told(): Readonly<Record<string, number>> {
    const told = { answered: 0, points: 0, halfDone: 0 };
    for (const { ledger } of this.#writers) {
      told.answered += ledger.counts.answered;
      told.points += ledger.counts.points;
      told.halfDone += ledger.counts.halfDone;
    }
    return told;
  }

  /** Verifies the data that the previous server left, writes more, and kills the server. */
  async round(isLast: boolean): Promise<void> {
    const server = await ServerProcess.start(this.#directory, flags);
    try {
      const url = server.url("");
      await querySeries(url, `CREATE DATABASE ${database}`);
      for (const writer of this.#writers) await writer.verify(url);
      await verifyCardinality(url);
      if (isLast) return;
      const writing = Promise.all(this.#writers.map((writer) => writer.write(url)));
      await Promise.race([scenarioPause(100 + this.#random.below(lifeMsMax)), writing]);
      server.signal("SIGKILL");
      await writing;
    } finally {
      await server.stop("SIGKILL");
    }
  }
}

/** The series count from the index must equal the number of listed series. */
async function verifyCardinality(url: string): Promise<void> {
  const [measurements] = await querySeries(url, "SHOW MEASUREMENTS");
  for (const [name] of measurements?.values ?? []) {
    const [listed] = await querySeries(url, `SHOW SERIES FROM ${String(name)}`);
    const [counted] = await querySeries(url, `SHOW SERIES EXACT CARDINALITY FROM ${String(name)}`);
    assert.equal(counted?.values[0]?.[0], listed?.values.length, `series of ${String(name)}`);
  }
}

async function hunt(context: TestContext, seed: number): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-kill-series-"));
  try {
    const run = new Hunt(join(directory, "data"), seed);
    const count = rounds(2, 100);
    for (let round = 0; round <= count; round++) await run.round(round === count);
    context.diagnostic(`seed ${seed}, ${count} kills: ${JSON.stringify(run.told)}`);
  } finally {
    await rm(directory, { recursive: true });
  }
}

for (const seed of seeds(1, 1)) {
  test(`a server killed while writing points keeps acknowledged writes, seed ${seed}`, async (context) => {
    await reportSeedOnFailure(seed, () => hunt(context, seed));
  });
}
