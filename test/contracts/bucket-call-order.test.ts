/** A write of documents that pauses delays only the calls on its bucket that were made with it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { connect } from "../../src/client/connect.ts";
import type { Database } from "../../src/engine/library/database-api.ts";
import { createLibraryDatabase } from "../../src/jobs/with-jobs.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import { CONFLICTS_BEFORE_RESERVING } from "../../src/shard/row-reservations.ts";
import { documentOf } from "../support/documents-fixture.ts";
import { serveDatabase } from "../support/grpc-database.ts";
import { latch } from "../support/library-database.ts";
import { until } from "../support/until.ts";

/** More than one operation changes. */
const SIZE = 600;
const last = { _id: SIZE - 1 };
const set = (v: number) => ({ $set: { v } });

async function start(t: TestContext, mode = "open()") {
  const { database: engine, remote, address } = await serveDatabase(t);
  const db: Database = mode === "connect()" ? remote : createLibraryDatabase(engine);
  const bucket = db.bucket("b");
  await bucket.insertMany(Array.from({ length: SIZE }, (_, _id) => ({ _id, a: _id })));
  const { shard } = engine.shardParts;
  /** Keeps long writes before their first batch. */
  const pauseWrites = () => {
    const [paused, resumed] = [latch(), latch()];
    t.mock.method(shard, "roomForBulk", () => {
      paused.open();
      return resumed.opened;
    });
    return { paused: paused.opened, resume: resumed.open };
  };
  const writeAndRead = async () => {
    const _id = await bucket.insertOne({});
    assert.equal((await bucket.updateOne({ _id }, set(2))).modified, 1);
    assert.equal((await bucket.find(last).toArray())[0]?.["v"], undefined);
    assert.equal(await bucket.count({ v: 1 }), 0);
  };
  return { db, address, engine, shard, bucket, pauseWrites, writeAndRead };
}

for (const mode of ["open()", "connect()"]) {
  test(`a function that has reserved rows does not wait for a long write, with ${mode}`, async (t) => {
    const { db, engine, bucket, pauseWrites } = await start(t, mode);
    const { paused, resume } = pauseWrites();
    const updated = bucket.updateMany({}, set(1));
    await paused;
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

  test(`timers and job handlers use the bucket during a long write, with ${mode}`, async (t) => {
    const { db, engine, bucket, pauseWrites, writeAndRead } = await start(t, mode);
    const { paused, resume } = pauseWrites();
    const timer = new Promise((resolve) => {
      new RealClock().after(0, () => resolve(writeAndRead()));
    });
    const calls = Promise.all([bucket.updateMany({}, set(1)), bucket.count()]);
    await Promise.all([paused, timer]);
    const handled = latch();
    const worker = db.events.work({ topic: "t" }, () => writeAndRead().then(handled.open));
    await engine.events.publish({ topic: "t", id: "a", payload: "x" });
    await handled.opened;
    resume();
    await Promise.all([calls, worker.close()]);
  });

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

  test(`no call overtakes a createIndex() that has waited for a long write, with ${mode}`, async (t) => {
    const { bucket } = await start(t, mode);
    const deleted = bucket.deleteMany({ a: { $gte: 0 } });
    const others = Array.from({ length: 20 }, (_, n) => bucket.createIndex({ [`f${n}`]: 1 }));
    const created = bucket.createIndex({ k: 1 }, { unique: true });
    const inserts = Promise.allSettled([bucket.insertOne({ k: 1 }), bucket.insertOne({ k: 1 })]);
    await Promise.all([deleted, ...others, created]);
    assert.deepEqual(
      (await inserts).map(({ status }) => status),
      ["fulfilled", "rejected"],
    );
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
    const { db, engine, bucket, pauseWrites } = await start(t, mode);
    await db.namespaces.create("shop");
    const cursor = bucket.find();
    await cursor.next();
    const { paused, resume } = pauseWrites();
    const updated = bucket.updateMany({}, set(1));
    const waiting = bucket.count({ v: 1 });
    await Promise.all([
      paused,
      db.keys.set("k", 1),
      db.bucket("other").insertOne({}),
      db.namespace("shop").bucket("b").insertOne({}),
    ]);
    await db.events.publish({ topic: "t", id: "a", payload: "x" });
    await db.transact(async (tx) => tx.bucket("b").findOne(last));
    await db.transact(async () => bucket.findOne(last), { exclusive: true });
    assert.equal((await cursor.toArray()).length, SIZE - 1);
    assert.equal(await createLibraryDatabase(engine).bucket("b").count({ v: 1 }), 0);
    resume();
    assert.deepEqual([(await updated).modified, await waiting], [SIZE, SIZE]);
  });

  test(`calls behind a long write fail at their deadline, with ${mode}`, async (t) => {
    const { engine, bucket, pauseWrites } = await start(t, mode);
    const { resume } = pauseWrites();
    const timers = t.mock.method(engine.clock, "after").mock;
    const limit = { maxTimeMs: 123 };
    const updated = bucket.updateMany({}, set(1));
    const limited = [
      bucket.findOneAndDelete({}, limit),
      bucket.updateOne(last, set(2), limit),
      bucket.count({}, limit),
      bucket.find({}, limit).toArray(),
    ].map((call) => assert.rejects(call, /exceeded time limit/));
    const patient = bucket.updateOne({ ...last, v: 1 }, set(3), { maxTimeMs: 124 });
    const counted = bucket.count({ v: 1 });
    await until(() => timers.calls.filter(({ arguments: [ms] }) => ms === 123).length === 4);
    await engine.clock.advance(123);
    await Promise.all(limited);
    resume();
    await updated;
    assert.deepEqual([(await patient).modified, await counted], [1, SIZE - 1]);
  });

  test(`a call gets the rest of its time limit after a long write, with ${mode}`, async (t) => {
    const { engine, bucket, pauseWrites } = await start(t, mode);
    const { resume } = pauseWrites();
    const timers = t.mock.method(engine.clock, "after").mock;
    const deletes = t.mock.method(engine.documents, "delete").mock;
    const calls = [bucket.updateMany({}, set(1)), bucket.deleteOne(last, { maxTimeMs: 123 })];
    await until(() => timers.calls.some(({ arguments: [ms] }) => ms === 123));
    await engine.clock.advance(100);
    resume();
    await Promise.all(calls);
    assert.equal(deletes.calls[0]?.arguments[1]?.maxTimeMs, 23);
  });

  test(`close() waits for the calls behind a long write, with ${mode}`, async (t) => {
    const { db, bucket } = await start(t, mode);
    const calls = Promise.all([bucket.updateMany({}, set(1)), bucket.deleteMany({ v: 1 })]);
    await db.close();
    assert.equal((await calls)[1], SIZE);
  });

  test(`callers that one commit resumes do not wait for each other's long write, with ${mode}`, async (t) => {
    const { bucket, pauseWrites, writeAndRead } = await start(t, mode);
    const { paused, resume } = pauseWrites();
    const updated = bucket.insertOne({}).then(() => bucket.updateMany({}, set(1)));
    await Promise.all([paused, bucket.insertOne({}).then(writeAndRead)]);
    resume();
    await updated;
  });

  test(`a call in every microtask does not prolong a sequence, with ${mode}`, async (t) => {
    const { bucket, pauseWrites } = await start(t, mode);
    const { paused, resume } = pauseWrites();
    const updated = bucket.updateMany({}, set(1));
    const counts = [];
    while (counts.length < 4) {
      counts.push(bucket.count({ v: 1 }));
      await Promise.resolve();
    }
    await Promise.all([paused, ...counts.slice(1)]);
    resume();
    await updated;
    assert.deepEqual(await Promise.all(counts), [SIZE, 0, 0, 0]);
  });

  test(`calls keep their sequences while they wait at the client's gate, with ${mode}`, async (t) => {
    const { db, shard, bucket, pauseWrites, writeAndRead } = await start(t, mode);
    const { paused, resume } = pauseWrites();
    const room = latch();
    const { mock } = t.mock.method(shard, "room", () => room.opened);
    const calls = Promise.all([
      db.bucket("other").insertMany([{ text: "x".repeat(40_000) }]),
      bucket.updateMany({ a: { $gte: 0 } }, set(1)),
      bucket.count({ v: 1 }),
    ]);
    await Promise.resolve();
    const later = writeAndRead();
    await until(() => mock.callCount() > 0);
    mock.restore();
    room.open();
    await Promise.all([paused, later]);
    resume();
    assert.equal((await calls)[2], SIZE);
  });

  test(`handlers that start together do not wait for each other's long write, with ${mode}`, async (t) => {
    const { db, engine, bucket, pauseWrites, writeAndRead } = await start(t, mode);
    const { paused, resume } = pauseWrites();
    const handled = latch();
    let started = 0;
    const worker = db.events.work({ topic: "t", concurrency: 2 }, async () => {
      if (started++ === 0) await bucket.updateMany({}, set(1));
      else await writeAndRead().then(handled.open);
    });
    await engine.clock.advance(0);
    await Promise.all(
      ["a", "b"].map((id) => engine.events.publish({ topic: "t", id, payload: "x" })),
    );
    await Promise.all([paused, handled.opened]);
    resume();
    await worker.close();
  });
}

test("close() rejects the calls that still wait after its timeout", async (t) => {
  const { db, shard, bucket, pauseWrites } = await start(t);
  const { paused, resume } = pauseWrites();
  const updated = bucket.updateMany({}, set(1));
  const refused = assert.rejects(bucket.insertOne({}), { code: "CLOSED" });
  await paused;
  const { mock } = t.mock.method(shard.longWrites, "close");
  const closed = db.close({ timeoutMs: 0 });
  await until(() => mock.callCount() > 0);
  resume();
  await Promise.all([updated, refused, closed]);
});

test("two remote clients of one process never share a sequence", async (t) => {
  const { address, shard, bucket, pauseWrites } = await start(t, "connect()");
  const other = await connect(address);
  t.after(() => other.close());
  const { resume } = pauseWrites();
  const { mock } = t.mock.method(shard.longWrites, "run");
  const updates = [bucket, other.bucket("b")].map((each) => each.updateMany({}, set(1)));
  await until(() => mock.callCount() === 2);
  resume();
  await Promise.all(updates);
});
