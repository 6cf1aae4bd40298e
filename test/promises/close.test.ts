/** An operation that began before close() runs to completion instead of failing halfway. */
import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { open } from "../../src/index.ts";
import type { Database } from "../../src/index.ts";

const count = 30_000;
const range = Array.from({ length: count }, (_, at) => at);
const far = Date.UTC(2090, 0, 1);

interface Case {
  readonly prepare?: (db: Database) => Promise<unknown>;
  readonly write: (db: Database) => Promise<unknown>;
  /** Returns how much of the operation was applied. */
  readonly done: (db: Database) => Promise<unknown>;
}

async function points(db: Database): Promise<unknown> {
  const [series] = await db.series("s").query("SELECT count(f) FROM m");
  return series?.rows[0]?.["count"];
}

async function publish(db: Database): Promise<unknown> {
  const events = range.map((n) => ({ topic: "t", id: `e${n}`, at: far + n, payload: "p" }));
  return db.events.publishBatch(events);
}

async function pending(db: Database, at: number): Promise<number> {
  let events = 0;
  for (let after: string | undefined; ;) {
    const query = { topic: "t", limit: 1000, from: at, ...(after === undefined ? {} : { after }) };
    const page = await db.events.listPending(query);
    events += page.items.length;
    if (page.next === undefined) return events;
    after = page.next;
  }
}

const cases: Record<string, Case> = {
  "points as lines": {
    write: (db) => db.series("s").write(range.map((n) => `m f=${n} ${n + 1}`).join("\n")),
    done: points,
  },
  "points as objects": {
    write: (db) => {
      const toPoint = (n: number) => ({ measurement: "m", fields: { f: n }, time: n + 1 });
      return db.series("s").write(range.map(toPoint));
    },
    done: points,
  },
  "a large batch of events": {
    write: publish,
    done: (db) => pending(db, 0),
  },
  "events that are cancelled": {
    prepare: publish,
    write: (db) => db.events.cancel({ topic: "t", prefix: "e" }),
    done: async (db) => count - (await pending(db, 0)),
  },
  "events that are moved": {
    prepare: publish,
    write: (db) => db.events.reschedule({ topic: "t", prefix: "e" }, far + 1e9),
    done: (db) => pending(db, far + 1e9),
  },
};

for (const [name, { prepare, write, done }] of Object.entries(cases)) {
  test(`close() waits for an operation in progress: ${name}`, async (t) => {
    const directory = await mkdtemp(join(tmpdir(), "cronosdb-close-"));
    t.after(() => rm(directory, { recursive: true }));
    const db = await open(directory);
    await db.series("s").createDatabase();
    await prepare?.(db);
    const writing = write(db);
    await new Promise((resolve) => setImmediate(resolve));
    await db.close();
    await writing;
    await assert.rejects(write(db), { code: "CLOSED" });
    const again = await open(directory);
    assert.equal(await done(again), count);
    await again.close();
  });
}
