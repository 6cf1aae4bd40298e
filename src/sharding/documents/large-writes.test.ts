/** Tests the atomic writes of documents that pause, in a database with several shards. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { BucketShards } from "../../../test/support/sharded-buckets.ts";
import { CallGate } from "../../engine/common/call-gate.ts";

const COUNT = 10_001;

/** Starts a BUCKET.INSERT on shard 1, and calls `interfere` when its transaction has begun. */
async function insertOnShard(
  t: TestContext,
  interfere: (db: BucketShards) => Promise<unknown> | void,
) {
  const db = await BucketShards.start(t, { count: 2 });
  await db.run({ create: "b" });
  await db.move("b", 1);
  const { shard } = db.all.engine(1).shardParts;
  const begin = shard.begin.bind(shard);
  let interfered: Promise<unknown> | undefined;
  t.mock.method(shard, "begin", (...options: Parameters<typeof begin>) => {
    interfered ??= Promise.resolve().then(() => interfere(db));
    return begin(...options);
  });
  const documents = Array.from({ length: COUNT }, () => "{}");
  const reply = await db.all.until(
    db.all.connect(0).call(["BUCKET.INSERT", "b", "DOCS", ...documents]),
  );
  await db.all.until(interfered ?? assert.fail("It did not pause"));
  return { db, reply };
}

test("BUCKET.INSERT of many documents is stored once if its bucket moves meanwhile", async (t) => {
  const { db, reply } = await insertOnShard(t, (each) => each.beginMove("b", 0));
  assert.equal(Array.isArray(reply) ? reply.length : reply, COUNT);
  assert.deepEqual(db.stored(), [COUNT, 0]);
});

test("BUCKET.INSERT of many documents stores none if its shard is killed meanwhile", async (t) => {
  const { db, reply } = await insertOnShard(t, (each) => each.all.kill(1));
  assert.equal(Array.isArray(reply), false);
  await db.all.restart(1);
  assert.deepEqual(db.stored(), [0, 0]);
});

for (const isKilled of [false, true]) {
  const when = isKilled ? "also if a shard is killed" : "on all shards";
  test(`dropDatabase drops many buckets in slices, ${when}`, async (t) => {
    const db = await BucketShards.start(t, { count: 2 });
    const { documents } = db.all.engine(0);
    const { shard, buckets } = documents.shardParts.parts;
    const { context } = db.all.engine(0).openSession();
    const names = Array.from({ length: 600 }, (_, at) => `b${at}`);
    const placed = shard.execute((tx) => {
      for (const name of names) {
        const bucket = buckets.create(tx, context.namespace, { name });
        buckets.catalog.save(tx, { ...bucket, placement: { shards: [1] } });
      }
    });
    await db.all.until(placed);
    for (const insert of ["b0", "b99"]) await db.run({ insert, documents: [{}] });
    assert.deepEqual(db.stored(), [0, 2]);
    const other = db.all.engine(1).documents.shardParts.parts;
    const left: number[] = [];
    const run = other.shard.run.bind(other.shard);
    t.mock.method(other.shard, "run", (...args: Parameters<typeof run>) => {
      left.push([...other.buckets.catalog.list(other.shard.tip)].length);
      if (isKilled && left.length === 2) queueMicrotask(() => db.all.kill(1));
      return run(...args);
    });
    const begun = t.mock.method(shard, "begin");
    await db.run({ dropDatabase: 1 });
    if (isKilled) await db.all.restart(1);
    assert.deepEqual(await db.find("b99", {}, 1), []);
    assert.equal(begun.mock.callCount(), 1);
    assert.ok(left.some((count) => count > 0 && count < names.length));
    assert.deepEqual(db.stored(), [0, 0]);
  });
}

for (const shard of [0, 1]) {
  test(`insertMany() pauses on shard ${shard}, and the client's later calls wait`, async (t) => {
    const db = await BucketShards.start(t, { count: 2 });
    await db.run({ create: "b" });
    await db.move("b", shard);
    const begun = t.mock.method(db.all.engine(shard).shardParts.shard, "begin");
    const bucket = db.all.engine(0).bucket("b", new CallGate(db.all.time));
    const inserted = bucket.insertMany(Array.from({ length: COUNT }, () => ({})));
    const [, count] = await db.all.until(Promise.all([inserted, bucket.count()]));
    assert.deepEqual([count, begun.mock.callCount()], [COUNT, 1]);
  });
}
