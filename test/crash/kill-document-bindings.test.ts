/**
 * Kills a server while bindings turn due events into document writes. Each event must be applied
 * exactly once, both to its own document and to a shared document.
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

const batchSize = 200;
const lifeMsMax = 500;

interface Documents {
  readonly documents: readonly Readonly<Record<string, unknown>>[];
}

async function ask(server: ServerProcess, method: string, path: string, body?: object) {
  const answer = await fetch(server.url(`/api/v1/${path}`), {
    method,
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    headers: body === undefined ? {} : { "content-type": "application/json" },
  });
  const text = await answer.text();
  assert.ok(answer.ok, text);
  return JSON.parse(text) as Readonly<Record<string, unknown>>;
}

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
      if (this.#next === 0) await this.#bind(server);
      const publishing = this.#publish(server);
      // On a slow machine, every kill could otherwise come before the first event is stored.
      await Promise.race([publishing, until(() => this.#acknowledged.size > 0)]);
      await scenarioPause(100 + this.#random.below(lifeMsMax));
      server.signal("SIGKILL");
      await publishing;
    } finally {
      await server.stop("SIGKILL");
    }
  }

  async #bind(server: ServerProcess): Promise<void> {
    const place = { topic: "readings", bucket: "each" };
    await ask(server, "PUT", "bindings/each", place);
    const update = { $inc: { count: 1, sum: "$$event.payload.v" } };
    const filter = { _id: "all" };
    const total = { topic: "readings", bucket: "total", filter, update, upsert: true };
    await ask(server, "PUT", "bindings/total", total);
  }

  /** Waits for the bindings to catch up, then compares the documents with the events. */
  async verify(): Promise<string> {
    const server = await ServerProcess.start(this.#directory);
    try {
      let found: readonly { readonly _id: string; readonly v: number }[] = [];
      let total: Readonly<Record<string, unknown>> = {};
      const missing = (): string[] => {
        const there = new Set(found.map(({ _id }) => _id));
        return [...this.#acknowledged].filter((id) => !there.has(id));
      };
      const explain = (): string => {
        const counts = `${found.length} documents, ${JSON.stringify(total)}`;
        return `${counts}; events without a document: ${missing().slice(0, 10).join()}`;
      };
      // Unacknowledged events may be stored too. Until both bindings have all of them, they may have
      // applied equally many events, but different ones.
      const { published } = await ask(server, "GET", "topics/readings");
      await until(
        async () => {
          found = (await ask(server, "GET", "buckets/each/documents"))["documents"] as typeof found;
          // The server may have been killed before it wrote any document.
          const totals = (await ask(server, "GET", "buckets/total/documents")) as unknown;
          total = (totals as Documents).documents[0] ?? { _id: "all", count: 0, sum: 0 };
          const counts = [total["count"], found.length];
          return counts.every((count) => count === published) && missing().length === 0;
        },
        { explain },
      );
      const ids = found.map(({ _id }) => _id);
      assert.deepEqual(
        ids.filter((id) => !this.#sent.has(id)),
        [],
        "documents without an event",
      );
      const sum = found.reduce((all, { v }) => all + v, 0);
      assert.deepEqual(total, { _id: "all", count: found.length, sum });
      return `${this.#acknowledged.size} events acknowledged, ${found.length} documents`;
    } finally {
      await server.stop("SIGKILL");
    }
  }

  async #publish(server: ServerProcess): Promise<void> {
    for (;;) {
      const ids = Array.from({ length: batchSize }, () => `e${this.#next++}`);
      for (const id of ids) this.#sent.add(id);
      const at = Date.now() + this.#random.below(200);
      const events = ids.map((id, n) => {
        return { id, at: at + n, payload: { _id: id, v: n } };
      });
      try {
        await ask(server, "POST", "topics/readings/events/batch", { events });
      } catch (error) {
        if (error instanceof assert.AssertionError) throw error;
        return;
      }
      for (const id of ids) this.#acknowledged.add(id);
    }
  }
}

async function hunt(context: TestContext, seed: number): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-kill-documents-"));
  try {
    const run = new Hunt(join(directory, "data"), seed);
    for (let round = 0; round < rounds(2, 100); round++) await run.round();
    context.diagnostic(`seed ${seed}: ${await run.verify()}`);
  } finally {
    await rm(directory, { recursive: true });
  }
}

for (const seed of seeds(1, 1)) {
  test(`events write documents exactly once, seed ${seed}`, async (context) => {
    await reportSeedOnFailure(seed, () => hunt(context, seed));
  });
}
