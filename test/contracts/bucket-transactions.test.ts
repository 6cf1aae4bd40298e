/** Tests buckets in transactions, both embedded and over the network. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createLibraryDatabase } from "../../src/jobs/with-jobs.ts";
import type { Database } from "../../src/engine/library/database-api.ts";
import { hasCode } from "../support/test-shard.ts";
import { serveDatabase } from "../support/grpc-database.ts";

interface Order {
  readonly customer: string;
  readonly total: number;
}

const ann: Order = { customer: "ann", total: 12 };
const bob: Order = { customer: "bob", total: 5 };

test("tx.bucket() changes documents, keys and events atomically", async (t) => {
  const { database } = await serveDatabase(t);
  const db: Database = createLibraryDatabase(database);
  const orders = db.bucket<Order>("orders");
  const left = await db.transact((tx) => {
    const bucket = tx.bucket<Order>("orders");
    const id = bucket.insert(ann);
    bucket.insertMany([bob]);
    tx.keys().increment("orders");
    tx.events.publish({ topic: "orders", id: String(id), at: 1, payload: "new" });
    assert.deepEqual(bucket.findOne({ _id: id }), { _id: id, ...ann });
    assert.equal(bucket.updateMany({}, { $inc: { total: 1 } }).modified, 2);
    const sorted = bucket.find({}, { sort: { total: 1 } });
    assert.deepEqual(
      Array.from(sorted, ({ total }) => total),
      [6, 13],
    );
    const sums = bucket.aggregate([{ $group: { _id: null, sum: { $sum: "$total" } } }]);
    assert.deepEqual(sums.toArray(), [{ _id: null, sum: 19 }]);
    assert.equal(bucket.findOneAndDelete({ customer: "bob" })?.total, 6);
    return bucket.count();
  });
  assert.equal(left, 1);
  assert.equal(await orders.count(), 1);
  const own = new Error("no");
  const failing = db.transact((tx) => {
    tx.bucket<Order>("orders").deleteMany({});
    throw own;
  });
  await assert.rejects(failing, own);
  assert.equal(await orders.count(), 1);
});

test("tx.bucket(): a caught error does not affect the rest of the transaction", async (t) => {
  const { database: db } = await serveDatabase(t);
  await db.bucket("b").createIndex({ a: 1 }, { unique: true });
  await db.transact((tx) => {
    const bucket = tx.bucket("b");
    bucket.insert({ _id: 1, a: 1 });
    const some = [
      { _id: 2, a: 2 },
      { _id: 3, a: 1 },
    ];
    assert.throws(() => bucket.insertMany(some), hasCode("ALREADY_EXISTS"));
    bucket.insert({ _id: 4, a: 4 });
  });
  assert.deepEqual(await db.bucket("b").distinct("_id"), [1, 4]);
});

test("tx.bucket() can iterate while it writes, and is unusable after the transaction", async (t) => {
  const { database: db } = await serveDatabase(t);
  const documents = Array.from({ length: 2_500 }, (_, at) => ({ _id: at, old: true }));
  await db.bucket("b").insertMany(documents);
  const kept = await db.transact((tx) => {
    const bucket = tx.bucket<{ readonly _id: number; readonly old?: boolean }>("b");
    for (const { _id } of bucket.find({ old: true })) {
      if (_id % 2 === 0) bucket.deleteOne({ _id });
      else bucket.replaceOne({ _id }, {});
    }
    assert.equal(bucket.count({ old: true }), 0);
    return bucket;
  });
  assert.equal(await db.bucket("b").count(), 1_250);
  assert.throws(() => kept.insert({ _id: -1 }), hasCode("CLOSED"));
  assert.throws(() => [...kept.find()], hasCode("CLOSED"));
});

test("tx.bucket() works in namespaces, and db.bucket() is rejected inside a transaction", async (t) => {
  const { database: db } = await serveDatabase(t);
  await db.namespaces.create("shop");
  await db.transact((tx) => {
    assert.throws(() => tx.bucket("orders", "none"), hasCode("NOT_FOUND"));
    tx.bucket("orders", "shop").insert({ a: 1 });
  });
  const orders = db.namespace("shop").bucket("orders");
  assert.equal(await orders.count(), 1);
  const inside = /must not call the database/;
  for (const call of [
    () => db.bucket("orders"),
    () => orders.insert({ a: 2 }),
    () => orders.count(),
    () => orders.find().next(),
    () => orders.watch(),
  ]) {
    await assert.rejects(
      db.transact(() => void call()),
      inside,
      String(call),
    );
  }
  assert.equal(await orders.count(), 1);
});

test("tx.bucket() over the network is one transaction with keys and events", async (t) => {
  const { remote, database: db } = await serveDatabase(t);
  await db.namespaces.create("shop");
  const documents = Array.from({ length: 2_500 }, (_, at) => ({ _id: at }));
  await db.bucket("numbers").insertMany(documents);
  const counted = await remote.transact(async (tx) => {
    const bucket = tx.bucket<Order>("orders", "shop");
    const id = await bucket.insert(ann);
    await tx.keys().increment("orders");
    await tx.events.publish({ topic: "orders", id: String(id), at: 1, payload: "new" });
    assert.deepEqual(await bucket.find({ _id: id }).toArray(), [{ _id: id, ...ann }]);
    assert.equal(await db.namespace("shop").bucket("orders").count(), 0);
    let count = 0;
    for await (const { _id } of tx.bucket("numbers").find({}, { sort: { _id: 1 } })) {
      // Use another namespace between the calls.
      if (count === 0) await bucket.updateOne({ _id: id }, { $set: { total: 13 } });
      assert.equal(_id, count++);
    }
    for await (const _ of tx.bucket("numbers").find()) break;
    return count;
  });
  assert.equal(counted, 2_500);
  assert.equal((await db.namespace("shop").bucket<Order>("orders").findOne())?.total, 13);
  assert.equal(String(await db.keys.get("orders")), "1");
  const failing = remote.transact(async (tx) => {
    await tx.bucket("numbers").deleteMany({});
    throw new Error("no");
  });
  await assert.rejects(failing, /^Error: no$/);
  assert.equal(await db.bucket("numbers").count(), 2_500);
});

test("tx.bucket() over the network is retried when another client changes the data it read", async (t) => {
  const { remote, database: db } = await serveDatabase(t);
  await db.bucket("b").insert({ _id: 1, n: 1 });
  let runs = 0;
  await remote.transact(async (tx) => {
    const bucket = tx.bucket<{ readonly _id: number; readonly n: number }>("b");
    const found = await bucket.findOne({ _id: 1 });
    if (++runs === 1) await db.bucket("b").updateOne({ _id: 1 }, { $set: { n: 10 } });
    await bucket.updateOne({ _id: 1 }, { $set: { n: Number(found?.n) + 1 } });
  });
  assert.equal(runs, 2);
  assert.deepEqual(await db.bucket("b").findOne(), { _id: 1, n: 11 });
});
