import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture } from "../../../../test/support/engine-fixture.ts";
import { dayMs, openLibrary } from "../../../../test/support/library-database.ts";
import { must } from "../../../base/assert.ts";
import { CronosError } from "../../../base/errors.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { encodeJsonRowValue } from "../topics/rows.ts";
import { batchRowKeys, findBatch } from "./batch-rows.ts";
import type { BatchRow } from "./batch-rows.ts";

const child = (id: string) => ({ topic: "children", id, payload: "x" });
const join = { topic: "joins", id: "j", payload: "x" };
const batch = { id: "b", children: ["a", "b", "c"].map(child), join };

test("a child counts once, whether it is moved, redriven or delivered again", async (t) => {
  const db = await openLibrary(t);
  const { events, clock } = db;
  await db.transact((tx) => tx.events.startBatch(batch));
  await events.reschedule({ topic: "children", ids: ["c"] }, clock.now() + dayMs);
  events.work({ topic: "children" }, (each) => each.id === "a" && each.nack("", { final: true }));
  await clock.advance(0);
  await events.redriveDeadLetters({ topic: "children" });
  await events.seekGroup("workers", "children", { position: "earliest" });
  await clock.advance(dayMs - 1);
  assert.deepEqual(await db.jobs.batchState("b"), { total: 3, done: 1, dead: 1, cancelled: 0 });
  assert.equal(await events.eventState("joins", "j"), "pending");
  await clock.advance(1);
  assert.equal(await events.eventState("joins", "j"), "ready");
});

test("a batch is stored once and atomically, and an empty batch joins immediately", async (t) => {
  const db = await openLibrary(t);
  const start = (more = {}) => db.transact((tx) => tx.events.startBatch({ ...batch, ...more }));
  await assert.rejects(start({ children: ["a", "a"].map(child) }), /children\/a already exists/);
  await assert.rejects(start({ children: [child("a"), child("")] }), { code: "INVALID_ARGUMENT" });
  assert.deepEqual(await db.events.listTopics(), []);
  assert.deepEqual([await start({ children: [] }), await start()], [true, false]);
  assert.equal(await db.events.eventState("joins", "j"), "ready");
});

test("one cancellation may select the children and their join", async (t) => {
  const db = await openLibrary(t);
  await db.transact((tx) => tx.events.startBatch({ ...batch, join: child("j") }));
  assert.equal(await db.events.cancel({ topic: "children", prefix: "" }), 4);
  assert.equal((await db.jobs.batchState("b")).cancelled, 3);
  assert.equal(await db.events.eventState("children", "j"), undefined);
});

for (const outcome of ["applied", "undone"]) {
  test(`batch numbers exceed those that arrive after an operation was ${outcome}`, async (t) => {
    const { engine } = await EngineFixture.start(t);
    const { shard } = engine.shardParts.topics;
    const { batches } = engine.shardParts.topics.model.results;
    const newNumber = t.mock.method(batches, "newNumber");
    const start = (tx: Transaction, id: string): BatchRow => {
      const named = { namespaceId: 0, id };
      const events = { children: [], join: { ...join, id, at: 0 } };
      batches.start(tx, { ...named, ...events, cancelsRest: false });
      return must(findBatch(tx, named));
    };
    const rows: BatchRow[] = [];
    await Promise.allSettled([
      shard.execute((tx) => {
        rows.push(start(tx, "a"), start(tx, "b"));
        if (outcome === "undone") throw new CronosError("CONFLICT", "Undone by the test");
      }),
    ]);
    const [first, second] = [must(rows[0]), must(rows[1])];
    assert.deepEqual([second.number, newNumber.mock.callCount()], [first.number + 1, 1]);
    // A move of the namespace's home brings such rows.
    const moved = { ...second, id: "moved", number: second.number + 1000 };
    await shard.execute((tx) => tx.put(batchRowKeys.batch(moved), encodeJsonRowValue(moved)));
    assert.equal((await shard.execute((tx) => start(tx, "c"))).number, moved.number + 1);
  });
}
