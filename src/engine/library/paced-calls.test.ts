/** A loop of calls that need no I/O must let the event loop run. */
import assert from "node:assert/strict";
import { AsyncResource } from "node:async_hooks";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { collectItems, openLibrary } from "../../../test/support/library-database.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { DocumentService } from "../documents/document-service.ts";
import type { Database } from "./database-api.ts";

const CALLS = 100;
const topic = "workflow.w";

async function start(t: TestContext) {
  const db = await openLibrary(t);
  await db.keys.set("k", 0);
  await db.bucket("b").insert({ _id: 1 });
  await db.events.publish({ topic, id: "r", payload: "1" });
  const { monotonic } = SimulatedClock.prototype;
  let workedMs = 0;
  t.mock.method(SimulatedClock.prototype, "monotonic", function (this: SimulatedClock) {
    return monotonic.call(this) + workedMs;
  });
  /** Makes calls that each take 1 ms, and returns the most that ran in one turn of the event loop. */
  const loop = async (call: () => Promise<unknown>): Promise<number> => {
    let [count, most] = [0, 0];
    for (let n = 0; n < CALLS; n++, workedMs++) {
      if (count === 0) setImmediate(() => (count = 0));
      most = Math.max(most, ++count);
      await call();
    }
    return most;
  };
  return { db, loop, work: (ms: number) => (workedMs += ms) };
}

const calls: Record<string, (db: Database) => Promise<unknown>> = {
  "keys.get": (db) => db.keys.get("k"),
  "keys.scan": (db) => collectItems(db.keys.scan()),
  "zmap.get": (db) => db.zmap().get("k"),
  findOne: (db) => db.bucket("b").findOne({ _id: 1 }),
  find: (db) => db.bucket("b").find({}).toArray(),
  "workflows.list": (db) => db.workflows.list("w"),
  "a failing call": (db) => assert.rejects(db.bucket("b").insert({ _id: 1 })),
  "a synchronous transaction": (db) => db.transact((tx) => tx.keys().get("k")),
  "an async transaction": (db) => db.transact(async (tx) => tx.keys().get("k")),
  atomic: (db) => db.atomic((tx) => [tx.keys().get("k")]),
};

for (const [name, call] of Object.entries(calls)) {
  test(`a loop of ${name} pauses`, async (t) => {
    const { db, loop } = await start(t);
    const most = await loop(() => call(db));
    assert.ok(most <= 10, `${most} calls ran in one turn`);
  });
}

test("calls take effect in order while their results wait", async (t) => {
  const { db, work } = await start(t);
  const reads = Array.from({ length: 20 }, (_, n) => {
    work(1);
    void db.keys.set("k", n);
    return db.keys.get("k").then(Number);
  });
  assert.deepEqual(await Promise.all(reads), [...reads.keys()]);
});

test("a long transaction pauses, and nothing of it is visible meanwhile", async (t) => {
  const { db, loop } = await start(t);
  const seen = nextTurn().then(() => db.keys.get("k"));
  const most = await db.transact(async (tx) => loop(async () => tx.keys().increment("k")));
  assert.ok(most <= 25, `${most} calls ran in one turn`);
  assert.deepEqual([await seen, await db.keys.get("k")].map(Number), [0, CALLS]);
});

for (const options of [{ tries: 1 }, { tries: 2 }, { exclusive: true }, {}]) {
  test(`pauses do not make a transaction fail beside a writer: ${JSON.stringify(options)}`, async (t) => {
    const { db, loop } = await start(t);
    const other = new AsyncResource("other");
    const writes: Promise<unknown>[] = [];
    await db.transact(async (tx) => {
      writes.push(nextTurn().then(() => other.runInAsyncScope(() => db.keys.increment("k"))));
      await loop(async () => tx.keys().set("k", Number(await tx.keys().get("k")) + 1));
    }, options);
    await Promise.all(writes);
    assert.equal(Number(await db.keys.get("k")), CALLS + writes.length);
  });
}

test("calls of createIndex() that begin together take several turns, and keep their order", async (t) => {
  const db = await openLibrary(t);
  const defined = t.mock.method(DocumentService.prototype, "creating").mock;
  const buckets = Array.from({ length: 30 }, (_, n) => db.bucket(`b${n}`));
  const created = buckets.map((bucket) => bucket.createIndex({ k: 1 }, { unique: true }));
  assert.ok(defined.callCount() > 0 && defined.callCount() < 10, `${defined.callCount()} at once`);
  const last = db.bucket("b29");
  const inserted = Promise.allSettled([last.insert({ k: 1 }), last.insert({ k: 1 })]);
  const closed = db.close();
  assert.deepEqual(new Set(await Promise.all(created)), new Set(["k_1"]));
  assert.deepEqual(
    (await inserted).map(({ status }) => status),
    ["fulfilled", "rejected"],
  );
  await closed;
});
