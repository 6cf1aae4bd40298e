/** A group receives due events by priority and due time, whatever their partitions. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { MemoryDatabase } from "../../src/index.ts";
import { EngineFixture } from "../support/engine-fixture.ts";
import { openLibrary } from "../support/library-database.ts";

for (const batchSize of [1, 7]) {
  test(`a backlog is delivered by priority and due time, ${batchSize} at a time`, async (t) => {
    const db = await EngineFixture.start(t, { topic: { partitions: 8 } });
    const ids = Array.from({ length: 60 }, (_, n) => n);
    const priorityOf = (n: number): number => (n % 5 === 0 ? 3 : 0);
    for (const n of ids) {
      await db.publish(String(n), db.now, { priority: priorityOf(n) });
      await db.advance(1000);
    }
    const inbox = await db.subscribe({ batchSize });
    assert.ok(new Set(inbox.received.map(({ partition }) => partition)).size > 8);
    assert.deepEqual(
      inbox.received.map(({ id }) => Number(id)),
      ids.toSorted((a, b) => priorityOf(b) - priorityOf(a) || a - b),
    );
  });
}

const event = (id: string) => ({ topic: "t", id, payload: "x", partitionKey: "k" });

const publishers: Record<string, (db: MemoryDatabase) => Promise<unknown>> = {
  "a publish": (db) => db.events.publish(event("new")),
  "a replacing publish": (db) => db.events.publish(event("new"), { replace: true }),
  "a batch": (db) => db.events.publishBatch([{ ...event("other"), topic: "u" }, event("new")]),
  "a transaction": (db) => db.transact((tx) => tx.events.publish(event("new"))),
  "a publish after a failed transaction": (db) => {
    const failed = assert.rejects(
      db.transact((tx) => {
        tx.events.publish(event("undone"));
        throw new Error("Undo");
      }),
    );
    return Promise.all([failed, db.events.publish(event("new"))]);
  },
};

for (const [name, publish] of Object.entries(publishers)) {
  test(`${name} follows the events that the timer is late for`, async (t) => {
    const db = await openLibrary(t);
    const started: string[] = [];
    db.events.work({ topic: "t", concurrency: 1 }, ({ id }) => void started.push(id));
    await db.events.publish({ ...event("overdue"), in: 100 });
    await db.events.publish({ ...event("later"), in: 5000 });
    await db.clock.advance(10);
    db.clock.step(200);
    await publish(db);
    await db.clock.advance(100);
    assert.deepEqual(started, ["overdue", "new"]);
    await db.clock.advance(5000);
    assert.deepEqual(started, ["overdue", "new", "later"]);
  });
}

test("of the events that are due together, the most urgent fire first", async (t) => {
  const db = await EngineFixture.start(t);
  for (const priority of [0, 1, 3, 2]) await db.publish(`p${priority}`, db.now + 10, { priority });
  const inbox = await db.subscribe();
  // A busy thread can end its turn after any operation, and deliver what has fired by then.
  const { shard } = db.engine.shardParts;
  const run = shard.run.bind(shard);
  t.mock.method(shard, "run", (...args: Parameters<typeof run>) => {
    db.clock.step(10);
    return run(...args);
  });
  await db.advance(1000);
  assert.deepEqual(inbox.ids, ["p3", "p2", "p1", "p0"]);
});
