/** A write of documents that pauses delays its client's calls on the bucket, and nothing else. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import type { Database } from "../../src/engine/library/database-api.ts";
import { createLibraryDatabase } from "../../src/jobs/with-jobs.ts";
import { CONFLICTS_BEFORE_RESERVING } from "../../src/shard/row-reservations.ts";
import { documentOf } from "../support/documents-fixture.ts";
import { serveDatabase } from "../support/grpc-database.ts";
import { latch } from "../support/library-database.ts";
import { until } from "../support/until.ts";

/** More than one operation changes. */
const SIZE = 600;
const last = { _id: SIZE - 1 };
const set = (v: number) => ({ $set: { v } });

async function start(t: TestContext, mode: string) {
  const { database: engine, remote } = await serveDatabase(t);
  const db: Database = mode === "connect()" ? remote : createLibraryDatabase(engine);
  const bucket = db.bucket("b");
  await bucket.insertMany(Array.from({ length: SIZE }, (_, _id) => ({ _id, a: _id })));
  const { shard } = engine.shardParts;
  /** Starts an update of all documents, and keeps it before its first batch. */
  const pausedUpdate = async () => {
    const [paused, resumed] = [latch(), latch()];
    t.mock.method(shard, "roomForBulk", () => {
      paused.open();
      return resumed.opened;
    });
    const updated = bucket.updateMany({}, set(1));
    await paused.opened;
    return { updated, resume: resumed.open };
  };
  return { db, engine, shard, bucket, pausedUpdate };
}

for (const mode of ["open()", "connect()"]) {
  test(`no call on a bucket overtakes a write whose search pauses, with ${mode}`, async (t) => {
    const { engine, shard, bucket } = await start(t, mode);
    let now = engine.clock.monotonic();
    t.mock.method(engine.clock, "monotonic", () => (now += 5));
    const pauses = t.mock.method(shard.longWrites, "run").mock;
    const filter = { a: SIZE - 1 };
    const writes = [
      () => bucket.updateOne(filter, set(1)),
      () => bucket.updateMany(filter, set(1)),
      () => bucket.replaceOne(filter, { v: 1 }),
      () => bucket.deleteOne(filter),
      () => bucket.deleteMany(filter),
      () => bucket.findOneAndUpdate(filter, set(1)),
      () => bucket.findOneAndReplace(filter, { v: 1 }),
      () => bucket.findOneAndDelete(filter),
    ];
    for (const write of writes) {
      await Promise.all([write(), bucket.replaceOne(last, filter, { upsert: true })]);
      assert.deepEqual(await bucket.findOne(last), { ...last, ...filter }, String(write));
    }
    assert.equal(pauses.callCount(), writes.length);
  });

  test(`long writes see earlier calls, and later calls see them, with ${mode}`, async (t) => {
    const { bucket } = await start(t, mode);
    const [, { modified }, , failed, ...seen] = await Promise.all([
      bucket.insertOne({ _id: SIZE }),
      bucket.updateMany({}, set(1)),
      bucket.updateOne(last, set(2)),
      bucket.updateMany({}, { $push: { v: 1 } }).catch(({ code }) => code),
      bucket.count({ v: 1 }),
      bucket.deleteMany({ v: 1 }),
      bucket.find({}, { projection: { v: 1 } }).toArray(),
    ]);
    assert.deepEqual([modified, failed], [SIZE + 1, "INVALID_ARGUMENT"]);
    assert.deepEqual(seen, [SIZE, SIZE, [{ ...last, v: 2 }]]);
  });

  test(`writes keep their order after waiting for room, with ${mode}`, async (t) => {
    const { shard, bucket } = await start(t, mode);
    const room = latch();
    const { mock } = t.mock.method(shard, "room", () => room.opened);
    const calls = Promise.all([
      bucket.deleteMany({}),
      bucket.insertOne({ _id: 0 }),
      bucket.insertMany([{ ...last, text: "x".repeat(40_000) }]),
    ]);
    await until(() => mock.callCount() >= 3);
    mock.restore();
    room.open();
    assert.deepEqual(await calls, [SIZE, 0, [SIZE - 1]]);
  });

  test(`other data, clients and open cursors do not wait for a long write, with ${mode}`, async (t) => {
    const { db, engine, bucket, pausedUpdate } = await start(t, mode);
    await db.namespaces.create("shop");
    const cursor = bucket.find();
    await cursor.next();
    const { updated, resume } = await pausedUpdate();
    const waiting = bucket.count({ v: 1 });
    await db.keys.set("k", 1);
    await db.events.publish({ topic: "t", id: "a", payload: "x" });
    await db.bucket("other").insertOne({});
    await db.namespace("shop").bucket("b").insertOne({});
    await db.transact(async (tx) => tx.bucket("b").findOne(last));
    await db.transact(async () => bucket.findOne(last), { exclusive: true });
    assert.equal((await cursor.toArray()).length, SIZE - 1);
    assert.equal(await createLibraryDatabase(engine).bucket("b").count({ v: 1 }), 0);
    resume();
    assert.deepEqual([(await updated).modified, await waiting], [SIZE, SIZE]);
  });

  test(`a function that has reserved rows does not wait for a long write, with ${mode}`, async (t) => {
    const { db, engine, bucket, pausedUpdate } = await start(t, mode);
    const { updated, resume } = await pausedUpdate();
    let conflicts = 0;
    await db.transact(async (tx) => {
      await tx.keys().increment("k");
      if (conflicts++ < CONFLICTS_BEFORE_RESERVING) await engine.keys.increment("k");
      else await bucket.insertOne({});
    });
    resume();
    await updated;
  });

  test(`a write that waits for a MongoDB transaction delays no call, with ${mode}`, async (t) => {
    const { engine, bucket } = await start(t, mode);
    const session = engine.openSession();
    await session.begin();
    engine.documents.useSnapshotIsolation(session.context);
    const request = { bucket: "b", filter: documentOf(last), isMulti: false };
    await engine.documents.delete(session.context, request);
    const writes = Promise.all([bucket.updateMany({}, set(1)), bucket.updateOne(last, set(1))]);
    await bucket.insertOne({});
    await session.commit(session.transaction ?? assert.fail());
    assert.equal((await writes)[1].matched, 0);
  });

  test(`close() waits for the calls behind a long write, with ${mode}`, async (t) => {
    const { db, bucket } = await start(t, mode);
    const calls = Promise.all([bucket.updateMany({}, set(1)), bucket.deleteMany({ v: 1 })]);
    await db.close();
    assert.equal((await calls)[1], SIZE);
  });
}

test("close() rejects the calls that still wait after its timeout", async (t) => {
  const { db, shard, bucket, pausedUpdate } = await start(t, "open()");
  const { updated, resume } = await pausedUpdate();
  const refused = assert.rejects(bucket.insertOne({}), { code: "CLOSED" });
  const { mock } = t.mock.method(shard.longWrites, "close");
  const closed = db.close({ timeoutMs: 0 });
  await until(() => mock.callCount() > 0);
  resume();
  await Promise.all([updated, refused, closed]);
});
