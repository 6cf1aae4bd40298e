/**
 * Kills a server with SIGKILL at random moments while a binding turns events into points. Each
 * acknowledged event must end up as exactly one point, and every point must have an event.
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
import { until } from "../support/until.ts";
import { database, querySeries } from "./series-writer.ts";

const batchSize = 20;
const lifeMsMax = 500;

class Hunt {
  readonly #directory: string;
  readonly #random: SeededRandom;
  readonly #sent = new Set<string>();
  readonly #acknowledged = new Set<string>();
  #next = 0;

  constructor(directory: string, seed: number) {
    this.#directory = directory;
    this.#random = new SeededRandom(seed);
  }

  /** Publishes until the server is killed. */
  async round(): Promise<void> {
    const server = await ServerProcess.start(this.#directory);
    try {
      await querySeries(server.url(""), `CREATE DATABASE ${database}`);
      if (this.#next === 0) {
        const binding = `b ON ${database} FROM TOPIC readings INTO bound TAGS sensor`;
        await querySeries(server.url(""), `CREATE BINDING ${binding}`);
      }
      const publishing = this.#publish(server);
      await scenarioPause(100 + this.#random.below(lifeMsMax));
      server.signal("SIGKILL");
      await publishing;
    } finally {
      await server.stop("SIGKILL");
    }
  }

  /** Waits for the binding to catch up, then compares the points with the events. */
  async verify(): Promise<string> {
    const server = await ServerProcess.start(this.#directory);
    try {
      let found: string[] = [];
      const missing = (): string[] => {
        const there = new Set(found);
        return [...this.#acknowledged].filter((id) => !there.has(id));
      };
      const explain = (): string => `events without a point: ${missing().slice(0, 10).join()}`;
      await until(
        async () => {
          const [table] = await querySeries(server.url(""), "SELECT sensor, v FROM bound");
          found = (table?.values ?? []).map((row) => String(row[1]));
          return missing().length === 0;
        },
        { explain },
      );
      assert.equal(new Set(found).size, found.length, "points come twice");
      assert.deepEqual(
        found.filter((id) => !this.#sent.has(id)),
        [],
        "points without an event",
      );
      return `${this.#acknowledged.size} events acknowledged, ${found.length} points`;
    } finally {
      await server.stop("SIGKILL");
    }
  }

  async #publish(server: ServerProcess): Promise<void> {
    for (;;) {
      const ids = Array.from({ length: batchSize }, () => `e${this.#next++}`);
      for (const id of ids) this.#sent.add(id);
      const delay = this.#random.below(200);
      const events = ids.map((id, n) => ({
        id,
        at: Date.now() + delay + n,
        payload: JSON.stringify({ v: n }),
        meta: { sensor: id },
      }));
      try {
        const answer = await fetch(server.url("/api/v1/topics/readings/events/batch"), {
          method: "POST",
          headers: { "content-type": "application/json" },
          body: JSON.stringify({ events }),
        });
        const text = await answer.text();
        assert.equal(answer.status, 200, text);
      } catch (error) {
        if (error instanceof assert.AssertionError) throw error;
        return;
      }
      for (const id of ids) this.#acknowledged.add(id);
    }
  }
}

async function hunt(context: TestContext, seed: number): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-kill-bindings-"));
  try {
    const run = new Hunt(join(directory, "data"), seed);
    for (let round = 0; round < rounds(2, 100); round++) await run.round();
    context.diagnostic(`seed ${seed}: ${await run.verify()}`);
  } finally {
    await rm(directory, { recursive: true });
  }
}

for (const seed of seeds(1, 1)) {
  test(`events become points exactly once, seed ${seed}`, async (context) => {
    await reportSeedOnFailure(seed, () => hunt(context, seed));
  });
}
