/** Checks that the bucket API behaves the same embedded and over the network. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { createLibraryDatabase } from "../../src/jobs/with-jobs.ts";
import type { Database } from "../../src/engine/library/database-api.ts";
import { ObjectId } from "../../src/engine/documents/library/values.ts";
import { hasCode } from "../support/test-shard.ts";
import { serveDatabase } from "../support/grpc-database.ts";

interface Order {
  readonly customer: string;
  readonly total: number;
  readonly items?: readonly string[];
  readonly vip?: boolean;
  readonly address?: { readonly city: string };
}

const ann: Order = { customer: "ann", total: 12, items: ["tea"] };
const bob: Order = { customer: "bob", total: 5, address: { city: "Bonn" } };
const cem: Order = { customer: "cem", total: 30, items: ["tea", "milk"] };

type Db = Omit<Database, "transact">;

function testBoth(name: string, run: (db: Db, t: TestContext) => Promise<void>): void {
  test(`${name}, in one process`, async (t) => {
    const { database } = await serveDatabase(t);
    await run(createLibraryDatabase(database), t);
  });
  test(`${name}, over the network`, async (t) => {
    const { remote } = await serveDatabase(t);
    await run(remote, t);
  });
}

async function orders(db: Db) {
  const bucket = db.bucket<Order>("orders");
  const ids = await bucket.insertMany([ann, bob, cem]);
  return { bucket, ids: ids as [ObjectId, ObjectId, ObjectId] };
}

testBoth("find() sorts, limits and projects", async (db) => {
  const { bucket, ids } = await orders(db);
  const found = bucket.find({ total: { $gt: 10 } }, { sort: { total: -1 }, limit: 10 });
  const customers: string[] = [];
  for await (const order of found) customers.push(order.customer);
  assert.deepEqual(customers, ["cem", "ann"]);
  const [only] = await bucket.find({ customer: /^B/i }, { projection: { total: 1 } }).toArray();
  assert.deepEqual(only, { _id: ids[1], total: 5 });
  assert.equal(await bucket.count({ items: "tea" }), 2);
  assert.equal(await bucket.count({ "address.city": "Bonn" }), 1);
  assert.deepEqual(await bucket.distinct<string>("items"), ["tea", "milk"]);
  assert.deepEqual(await bucket.findOne({ _id: ids[0] }), { _id: ids[0], ...ann });
  assert.equal(await bucket.findOne({ customer: "dora" }), undefined);
  assert.deepEqual(await db.bucket("none").find().toArray(), []);
});

testBoth("operations have the names of MongoDB's drivers, too", async (db) => {
  const bucket = db.bucket<Order>("orders");
  const id = await bucket.insertOne(ann);
  assert.deepEqual(await bucket.findOne({ _id: id }), { _id: id, ...ann });
  assert.equal(await bucket.countDocuments({ customer: "ann" }), 1);
});

testBoth("find() reads many documents in batches, from one state", async (db) => {
  const bucket = db.bucket<{ readonly _id: number }>("numbers");
  const documents = Array.from({ length: 5_000 }, (_, at) => ({ _id: at, text: "x".repeat(300) }));
  await bucket.insertMany(documents);
  let count = 0;
  for await (const { _id } of bucket.find({}, { sort: { _id: 1 } })) {
    if (count === 0) await bucket.deleteMany({ _id: { $gt: 4_000 } });
    assert.equal(_id, count++);
  }
  assert.equal(count, 5_000);
  for await (const each of bucket.find()) {
    assert.equal(each._id, 0);
    break;
  }
  assert.equal(await bucket.count(), 4_001);
});

testBoth("updates change what they find", async (db) => {
  const { bucket, ids } = await orders(db);
  const many = await bucket.updateMany({ total: { $gte: 12 } }, { $set: { vip: true } });
  assert.deepEqual(many, { matched: 2, modified: 2, upsertedId: undefined });
  const changes = { $inc: { total: 1 }, $push: { items: "x" } };
  const one = await bucket.updateOne({ customer: "bob" }, changes);
  assert.deepEqual([one.matched, one.modified], [1, 1]);
  assert.deepEqual((await bucket.findOne({ _id: ids[1] }))?.items, ["x"]);
  const upserted = await bucket.replaceOne(
    { customer: "dora" },
    { customer: "dora", total: 1 },
    {
      upsert: true,
    },
  );
  assert.ok(upserted.upsertedId instanceof ObjectId);
  await bucket.replaceOne({ _id: upserted.upsertedId }, { customer: "eve", total: 2 });
  assert.deepEqual(await bucket.findOne({ customer: "eve" }), {
    _id: upserted.upsertedId,
    customer: "eve",
    total: 2,
  });
  const filters = { arrayFilters: [{ item: "tea" }] };
  await bucket.updateMany({ items: "tea" }, { $set: { "items.$[item]": "coffee" } }, filters);
  assert.deepEqual(await bucket.distinct("items", { customer: "cem" }), ["coffee", "milk"]);
  assert.equal(await bucket.deleteOne({ vip: true }), 1);
  assert.equal(await bucket.deleteMany({}), 3);
});

testBoth("findOneAnd…() return the document before or after", async (db) => {
  const { bucket, ids } = await orders(db);
  const update = { $inc: { total: 1 } };
  assert.equal((await bucket.findOneAndUpdate({ customer: "ann" }, update))?.total, 12);
  const after = { returnDocument: "after", sort: { total: -1 } } as const;
  assert.equal((await bucket.findOneAndUpdate({}, update, after))?.total, 31);
  const al = { customer: "al", total: 1 };
  const replaced = await bucket.findOneAndReplace({ _id: ids[0] }, al, after);
  assert.deepEqual(replaced, { _id: ids[0], ...al });
  assert.equal((await bucket.findOneAndDelete({}, { sort: { total: 1 } }))?.customer, "al");
  assert.equal(await bucket.findOneAndDelete({ customer: "al" }), undefined);
});

testBoth("aggregate() gives what the pipeline makes, or writes it", async (db) => {
  const { bucket } = await orders(db);
  const byItem = await bucket
    .aggregate<{ readonly _id: string; readonly sum: number }>([
      { $unwind: "$items" },
      { $group: { _id: "$items", sum: { $sum: "$total" } } },
      { $sort: { _id: 1 } },
    ])
    .toArray();
  assert.deepEqual(byItem, [
    { _id: "milk", sum: 30 },
    { _id: "tea", sum: 42 },
  ]);
  const made = await bucket.aggregate([{ $match: { total: 5 } }, { $out: "cheap" }]).toArray();
  assert.deepEqual(made, []);
  assert.equal(await db.bucket("cheap").count(), 1);
});

testBoth("indexes are created, listed and dropped", async (db) => {
  const { bucket } = await orders(db);
  assert.deepEqual(await db.bucket("none").listIndexes(), []);
  assert.equal(await bucket.createIndex({ customer: 1 }, { unique: true }), "customer_1");
  const byTotal = new Map([
    ["total", -1],
    ["2024", 1],
  ] as const);
  assert.equal(await bucket.createIndex(byTotal), "total_-1_2024_1");
  const [first] = await bucket.listIndexes();
  assert.deepEqual(first, { name: "customer_1", key: { customer: 1 }, unique: true });
  await assert.rejects(bucket.insert(ann), {
    code: "ALREADY_EXISTS",
    message: /^E11000 .* dup key: \{ customer: "ann" \}$/,
  });
  await assert.rejects(bucket.insertMany([{ customer: "dora", total: 1 }, bob]));
  assert.equal(await bucket.count(), 3);
  await bucket.dropIndex(byTotal);
  await bucket.dropIndex("customer_1");
  await assert.rejects(bucket.dropIndex("customer_1"), hasCode("NOT_FOUND"));
  assert.equal(await bucket.drop(), true);
  assert.equal(await bucket.drop(), false);
});

testBoth("watch() has what happens from now on, and goes on after a token", async (db) => {
  const { bucket, ids } = await orders(db);
  const changes = bucket.watch();
  await changes.opened;
  await bucket.updateOne({ _id: ids[0] }, { $set: { total: 13 } });
  await bucket.deleteOne({ _id: ids[1] });
  const first = await changes.next();
  assert.ok(first.done !== true);
  assert.deepEqual([first.value.kind, first.value.id], ["update", ids[0]]);
  assert.deepEqual(first.value.updated, { total: 13 });
  assert.equal(first.value.document?.total, 13);
  const resumed = bucket.watch({ after: first.value.token });
  const waiting = (async () => {
    const kinds: string[] = [];
    for await (const { kind } of resumed) kinds.push(kind);
    return kinds;
  })();
  assert.equal((await changes.next()).value?.kind, "delete");
  const pending = changes.next();
  await resumed.opened;
  // After a later call has returned, next() is waiting for a change.
  await bucket.findOne({});
  await changes.return?.();
  assert.equal((await pending).done, true);
  await bucket.drop();
  assert.deepEqual((await waiting).slice(-2), ["drop", "invalidate"]);
});

testBoth("close() ends what watches, and later calls fail", async (db) => {
  const { bucket } = await orders(db);
  const changes = bucket.watch();
  await changes.opened;
  const next = changes.next();
  await db.close();
  assert.equal((await next).done, true);
  await assert.rejects(bucket.insert(ann));
  await assert.rejects(bucket.find().toArray());
});

testBoth("namespaces have buckets of their own", async (db) => {
  const shop = db.namespace("shop").bucket<Order>("orders");
  await assert.rejects(shop.insert(ann), hasCode("NOT_FOUND"));
  await assert.rejects(shop.find().toArray(), hasCode("NOT_FOUND"));
  await db.namespaces.create("shop");
  await shop.insert(ann);
  assert.equal(await shop.count(), 1);
  assert.equal(await db.bucket("orders").count(), 0);
});

testBoth("what is wrong is named with its place", async (db) => {
  const bucket = db.bucket("b");
  const cycle: Record<string, unknown> = { name: "x" };
  cycle["inner"] = { list: [cycle] };
  const cases: readonly (readonly [call: () => Promise<unknown>, message: RegExp])[] = [
    [
      () => bucket.insert({ a: [{ b: () => 1 }] }),
      /^Invalid bucket\.insert\(\) document\.a\[0\]\.b \(a function\): expected text, a number/,
    ],
    [() => bucket.insert({ a: Symbol("s") }), /document\.a Symbol\(s\): expected/],
    [() => bucket.insert(cycle), /document\.inner\.list\[0\] .*: expected a value that does not/],
    [() => bucket.insert({ a: new Set([1]) }), /document\.a \(a Set\): expected/],
    [() => bucket.insert({ a: 2n ** 64n }), /document\.a .*: expected an integer of 64 bits/],
    [() => bucket.insert({ a: new Date(Number.NaN) }), /document\.a \(an invalid Date\): expected/],
    [
      () => bucket.deleteMany({ customer: undefined }),
      /deleteMany\(\) filter\.customer undefined: expected a value, or no such field/,
    ],
    [() => bucket.updateOne({}, { total: 5 } as object), /update\.total 5: expected operators/],
    [() => bucket.updateOne({}, {}), /update \{\}: expected operators/],
    [() => bucket.replaceOne({}, { $set: { a: 1 } }), /document\.\$set .*: expected the fields/],
    [() => bucket.count({}, { limt: 5 } as object), /options\.limt 5: .*; did you mean limit\?/],
    [() => bucket.find({ a: { $foo: 1 } }).toArray(), /unknown operator: \$foo/],
  ];
  for (const [call, message] of cases) {
    const rejects = async (): Promise<unknown> => call();
    await assert.rejects(rejects, (error: Error) => {
      assert.ok(hasCode("INVALID_ARGUMENT")(error), String(error));
      assert.match(error.message, message);
      return true;
    });
  }
  assert.equal(await bucket.count(), 0);
});

testBoth("searchVectors() returns the most similar documents with their scores", async (db) => {
  const notes = db.bucket<{ _id: number; owner: string; e: number[] }>("notes");
  await notes.insertMany(
    [
      [1, 0],
      [0, 1],
      [-1, 0],
    ].map((e, _id) => ({ _id, owner: `o${_id}`, e })),
  );
  await assert.rejects(notes.searchVectors("e", [1, 0]), hasCode("NOT_FOUND"));
  await assert.rejects(notes.createIndex({ e: "vector" }), /dimensions from 1 to 16384/);
  await notes.createIndex({ e: "vector" }, { dimensions: 2 });
  const [best] = await notes.searchVectors("e", Float32Array.of(3, 0), { limit: 1 });
  assert.deepEqual(best, { score: 1, document: { _id: 0, owner: "o0", e: [1, 0] } });
  const options = { filter: { _id: { $gt: 0 } }, minScore: 0.25 };
  const found = await notes.searchVectors("e", [1, 0], { ...options, projection: { owner: 1 } });
  assert.deepEqual(found, [{ score: 0.5, document: { _id: 1, owner: "o1" } }]);
  // @ts-expect-error: the field holds no vector
  await assert.rejects(notes.searchVectors("owner", [1, 0]), hasCode("NOT_FOUND"));
  await assert.rejects(notes.searchVectors("e", [1]), hasCode("INVALID_ARGUMENT"));
});
