/** Tests reads, writes, cursors and bulk writes with the official driver. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Long, MongoBulkWriteError } from "mongodb";
import type { Document, MongoServerError } from "mongodb";
import { freshDatabase, MongoDatabase } from "../support/mongo-database.ts";
import { until } from "../support/until.ts";

interface Item {
  _id: number;
  a?: number;
  b?: string;
}

const database = await MongoDatabase.start();
const client = await database.connect();

test("a document is inserted, found, changed and deleted", async () => {
  const items = freshDatabase(client).collection<Item>("items");
  assert.deepEqual(await items.insertOne({ _id: 1, a: 1 }), { acknowledged: true, insertedId: 1 });
  assert.deepEqual(await items.findOne({ a: 1 }), { _id: 1, a: 1 });
  const updated = await items.updateOne({ _id: 1 }, { $set: { a: 2 } });
  assert.deepEqual([updated.matchedCount, updated.modifiedCount], [1, 1]);
  const upserted = await items.updateOne({ _id: 2 }, { $set: { a: 3 } }, { upsert: true });
  assert.deepEqual([upserted.matchedCount, upserted.upsertedId], [0, 2]);
  assert.deepEqual(await items.findOneAndUpdate({ _id: 2 }, { $inc: { a: 1 } }), { _id: 2, a: 3 });
  assert.deepEqual(await items.findOneAndDelete({ _id: 2 }), { _id: 2, a: 4 });
  assert.equal((await items.deleteMany({})).deletedCount, 1);
  assert.equal(await items.countDocuments(), 0);
});

test("distinct() returns thousands of values in their order", async () => {
  const items = freshDatabase(client).collection<Item>("items");
  const numbers = Array.from({ length: 3000 }, (_, at) => at);
  await items.insertMany(numbers.map((at) => ({ _id: at, a: (at * 7) % 3000 })));
  assert.deepEqual(await items.distinct("a"), numbers);
});

test("aggregate() rejects a non-object stage with the message that drivers expect", async () => {
  const asked = freshDatabase(client).command({ aggregate: "c", pipeline: [42], cursor: {} });
  await assert.rejects(asked, /Each element of the 'pipeline' array must be an object/);
});

test("a cursor is read in batches, with the documents in the order of the sort", async () => {
  const items = freshDatabase(client).collection<Item>("items");
  await items.insertMany(Array.from({ length: 1000 }, (_, at) => ({ _id: at, a: at % 7 })));
  const found = await items.find({ a: 3 }, { batchSize: 10 }).sort({ _id: -1 }).toArray();
  assert.equal(found.length, 143);
  assert.deepEqual([found[0]?._id, found.at(-1)?._id], [997, 3]);
  assert.equal((await items.find().limit(250).toArray()).length, 250);
  assert.equal(await items.estimatedDocumentCount(), 1000);
  assert.deepEqual((await items.distinct("a")).toSorted(), [0, 1, 2, 3, 4, 5, 6]);
});

test("a closed cursor and another user's cursor are not found", async () => {
  const db = freshDatabase(client);
  await db.collection<Item>("c").insertMany([{ _id: 1 }, { _id: 2 }, { _id: 3 }]);
  const { cursor } = await db.command({ find: "c", batchSize: 2 });
  const id = Long.fromValue(cursor.id as Long);
  assert.notEqual(id.toString(), "0");
  const killed = await db.command({ killCursors: "c", cursors: [id, Long.fromNumber(5)] });
  assert.deepEqual([killed["cursorsKilled"].length, killed["cursorsNotFound"].length], [1, 1]);
  await assert.rejects(db.command({ getMore: id, collection: "c" }), { code: 43 });
});

test("a full batch leaves the cursor open: the next one is empty and ends it", async () => {
  const db = freshDatabase(client);
  await db.collection<Item>("c").insertMany([{ _id: 1 }, { _id: 2 }]);
  const { cursor } = await db.command({ find: "c", batchSize: 2 });
  assert.notEqual(String(cursor.id), "0");
  const next = await db.command({ getMore: Long.fromValue(cursor.id as Long), collection: "c" });
  assert.deepEqual([next["cursor"].nextBatch, String(next["cursor"].id)], [[], "0"]);
  const limited = await db.command({ find: "c", batchSize: 2, limit: 2 });
  assert.equal(String(limited["cursor"].id), "0");
});

test("failed statements are reported with their index, and ordered writes stop there", async () => {
  const items = freshDatabase(client).collection<Item>("items");
  const documents = [{ _id: 1 }, { _id: 1 }, { _id: 2 }];
  const ordered = await items.insertMany(documents).catch((error: unknown) => error);
  assert.ok(ordered instanceof MongoBulkWriteError);
  assert.deepEqual([ordered.code, ordered.insertedCount], [11000, 1]);
  const rest = await items.insertMany(documents, { ordered: false }).catch((e: unknown) => e);
  assert.ok(rest instanceof MongoBulkWriteError);
  assert.equal(rest.insertedCount, 1);
  const all = await items.find().toArray();
  assert.deepEqual(all, [{ _id: 1 }, { _id: 2 }]);
});

test("both kinds of bulk write execute all statements", async () => {
  const db = freshDatabase(client);
  const items = db.collection<Item>("items");
  const old = await items.bulkWrite([
    { insertOne: { document: { _id: 1, a: 1 } } },
    { updateOne: { filter: { _id: 1 }, update: { $inc: { a: 1 } } } },
    { replaceOne: { filter: { _id: 2 }, replacement: { a: 5 }, upsert: true } },
    { deleteOne: { filter: { _id: 1 } } },
  ]);
  assert.deepEqual([old.insertedCount, old.modifiedCount, old.deletedCount], [1, 1, 1]);
  assert.deepEqual(old.upsertedIds, { 2: 2 });
  const namespace = `${db.databaseName}.others`;
  const result = await client.bulkWrite<Record<string, Item>>([
    { name: "insertOne", namespace, document: { _id: 7 } },
    { name: "updateMany", namespace, filter: {}, update: { $set: { a: 1 } } },
    { name: "deleteOne", namespace: `${db.databaseName}.items`, filter: { _id: 2 } },
  ]);
  assert.deepEqual([result.insertedCount, result.modifiedCount, result.deletedCount], [1, 1, 1]);
  assert.deepEqual(await db.collection("others").find().toArray(), [{ _id: 7, a: 1 }]);
});

test("unacknowledged writes are executed and do not disturb later commands", async () => {
  const items = freshDatabase(client).collection<Item>("items", { writeConcern: { w: 0 } });
  await items.insertOne({ _id: 1 });
  await items.insertOne({ _id: 2 });
  await until(async () => (await items.countDocuments()) >= 2);
});

test("compressed messages are understood in both directions", async () => {
  const compressed = await database.connect({ compressors: ["zlib"] });
  const items = freshDatabase(compressed).collection<Item>("items");
  const b = "text ".repeat(10_000);
  await items.insertOne({ _id: 1, b });
  assert.equal((await items.findOne({ _id: 1 }))?.b, b);
});

test("a large document and many small ones go through", async () => {
  const items = freshDatabase(client).collection("items");
  const large = "x".repeat(12_000_000);
  await items.insertMany([{ large }, { large }, { large }]);
  const found = await items.find().toArray();
  assert.ok(found.every((each) => each["large"] === large));
  await assert.rejects(items.insertOne({ large: "x".repeat(17_000_000) }));
  const many = Array.from({ length: 20_000 }, (_, at) => ({ at }));
  assert.equal((await items.insertMany(many)).insertedCount, many.length);
});

test("collections and databases are created implicitly, listed, renamed and dropped", async () => {
  const db = freshDatabase(client);
  assert.deepEqual(await db.collection("none").find().toArray(), []);
  assert.deepEqual(await db.listCollections().toArray(), []);
  await db.createCollection("made");
  await db.collection("written").insertOne({ a: 1 });
  const names = async () => (await db.listCollections().toArray()).map(({ name }) => name);
  assert.deepEqual((await names()).toSorted(), ["made", "written"]);
  const [one] = await db.listCollections({ name: "made" }).toArray();
  assert.equal(one?.name, "made");
  await db.collection("written").rename("other");
  assert.deepEqual((await names()).toSorted(), ["made", "other"]);
  await db.collection("made").drop();
  const { databases } = await client.db().admin().listDatabases();
  assert.ok(databases.some(({ name }) => name === db.databaseName));
  await db.dropDatabase();
  assert.deepEqual(await names(), []);
});

test("indexes are created, listed and dropped, and enforce their constraints", async () => {
  const items = freshDatabase(client).collection("items");
  await items.createIndex({ a: 1 }, { unique: true });
  await items.insertOne({ a: 1 });
  const error = (await items.insertOne({ a: 1 }).catch((e: unknown) => e)) as MongoServerError;
  assert.equal(error.code, 11000);
  assert.deepEqual([error["keyPattern"], error["keyValue"]], [{ a: 1 }, { a: 1 }]);
  const indexes = await items.indexes();
  assert.deepEqual(
    indexes.map(({ name }) => name),
    ["_id_", "a_1"],
  );
  await items.dropIndex("a_1");
  await items.insertOne({ a: 1 });
  await assert.rejects(items.dropIndex("a_1"), { code: 27 });
});

test("a capped collection keeps the newest documents and can be tailed", async () => {
  const db = freshDatabase(client);
  const log = await db.createCollection<Item>("log", { capped: true, size: 100_000, max: 3 });
  for (let _id = 1; _id <= 5; _id++) await log.insertOne({ _id });
  assert.deepEqual(
    (await log.find().toArray()).map(({ _id }) => _id),
    [3, 4, 5],
  );
  assert.equal(await log.isCapped(), true);
  const tail = log.find({ _id: { $gt: 4 } }, { tailable: true, awaitData: true });
  assert.deepEqual(await tail.next(), { _id: 5 });
  const next = tail.next();
  await log.insertMany([{ _id: 6 }, { _id: 0 }]);
  assert.deepEqual(await next, { _id: 6 });
  await tail.close();
  await db.collection<Item>("plain").insertOne({ _id: 1 });
  await assert.rejects(db.collection("plain").find({}, { tailable: true }).next(), { code: 2 });
});

test("a capped collection is tailed in insertion order, and its limits can change", async () => {
  const db = freshDatabase(client);
  const log = await db.createCollection<Item>("log", { capped: true, size: 100_000, max: 3 });
  for (const _id of [9, 7, 8, 1]) await log.insertOne({ _id });
  const tail = log.find({ _id: { $gt: 0 } }, { tailable: true, awaitData: true });
  const next = async () => (await tail.next())?._id;
  assert.deepEqual([await next(), await next(), await next()], [7, 8, 1]);
  await db.command({ collMod: "log", cappedMax: 2 });
  const insert = { name: "insertOne", namespace: log.namespace, document: { _id: 5 } } as const;
  await client.bulkWrite<Record<string, Item>>([insert]);
  assert.equal(await next(), 5);
  await tail.close();
  assert.deepEqual(await log.find().sort({ $natural: -1 }).toArray(), [{ _id: 5 }, { _id: 1 }]);
});

test("the newest document of a capped collection stays, however large", async () => {
  const db = freshDatabase(client);
  const log = await db.createCollection<Item>("log", { capped: true, size: 8 });
  assert.equal(await log.find({}, { tailable: true }).tryNext(), null);
  for (let _id = 1; _id <= 3; _id++) await log.insertOne({ _id });
  assert.deepEqual(await log.find().toArray(), [{ _id: 3 }]);
});

test("a hint forces an index even if it does not contain all documents", async () => {
  const items = freshDatabase(client).collection<Item>("items");
  await items.insertMany([{ _id: 1 }, { _id: 2, a: 1 }]);
  await items.createIndex({ a: 1 }, { sparse: true });
  const options = { hint: "a_1" };
  assert.deepEqual(await items.find({}, options).toArray(), [{ _id: 2, a: 1 }]);
  assert.equal(await items.countDocuments({}, options), 1);
  assert.equal(await items.find({}, options).count(), 1);
  const partial = { partialFilterExpression: { a: { $ne: 1 } } };
  await assert.rejects(items.createIndex({ b: 1 }, partial), { code: 67 });
});

test("a clustered collection behaves like a regular one", async () => {
  const db = freshDatabase(client);
  const clusteredIndex = { key: { _id: 1 }, unique: true };
  const items = await db.createCollection("items", { clusteredIndex });
  const index = { v: 2, key: { _id: 1 }, name: "_id_", unique: true };
  assert.deepEqual(await items.indexes(), [{ ...index, clustered: true }]);
  assert.deepEqual(await items.options(), { clusteredIndex: index });
  const wrong = { clusteredIndex: { key: { a: 1 }, unique: true } };
  await assert.rejects(db.createCollection("other", wrong), { code: 197 });
});

test("$out can bypass document validation", async () => {
  const db = freshDatabase(client);
  await db.createCollection("target", { validator: { a: { $exists: true } } });
  const items = db.collection<Item>("items");
  await items.insertOne({ _id: 1 });
  await assert.rejects(items.aggregate([{ $out: "target" }]).toArray(), { code: 121 });
  await items.aggregate([{ $out: "target" }], { bypassDocumentValidation: true }).toArray();
  assert.equal(await db.collection("target").countDocuments(), 1);
});

test("filemd5 reads the chunks of a file in GridFS", async () => {
  const db = freshDatabase(client);
  const files_id = 1;
  const chunks = db.collection("fs.chunks");
  await chunks.insertMany([
    { files_id, n: 1, data: Buffer.from("lo") },
    { files_id, n: 0, data: Buffer.from("hel") },
  ]);
  const { md5, numChunks } = await db.command({ filemd5: files_id });
  assert.deepEqual([md5, numChunks], ["5d41402abc4b2a76b9719d911017c592", 2]);
  await chunks.deleteOne({ n: 0 });
  await assert.rejects(db.command({ filemd5: files_id }), /Chunk 0 of the file is missing/);
});

test("time-series and clustered collections report their expiry setting", async () => {
  const db = freshDatabase(client);
  const expireAfterSeconds = 3600;
  const timeseries = { timeField: "at", metaField: "sensor" };
  const points = await db.createCollection("points", { timeseries, expireAfterSeconds });
  await points.insertOne({ at: new Date(), sensor: 1, value: 5 });
  assert.deepEqual(await points.indexes(), []);
  const [listed] = await db.listCollections({ name: "points" }).toArray();
  assert.equal(listed?.type, "timeseries");
  const span = { granularity: "seconds", bucketMaxSpanSeconds: 3600 };
  const wanted = { expireAfterSeconds, timeseries: { ...timeseries, ...span } };
  assert.deepEqual(await points.options(), wanted);

  const clusteredIndex = { key: { _id: 1 }, unique: true };
  const log = await db.createCollection("log", { clusteredIndex, expireAfterSeconds });
  const [index] = await log.indexes();
  assert.deepEqual([index?.["clustered"], index?.["expireAfterSeconds"]], [true, 3600]);
  await assert.rejects(db.createCollection("c", { expireAfterSeconds }), { code: 72 });
});

test("a view is read as a collection and refuses writes", async () => {
  const db = freshDatabase(client);
  const people = db.collection<{ _id: number; name: string }>("people");
  await people.insertMany([
    { _id: 1, name: "Ann" },
    { _id: 2, name: "Bob" },
  ]);
  const pipeline = [{ $project: { initial: { $substrCP: ["$name", 0, 1] } } }];
  const initials = await db.createCollection("initials", { viewOn: "people", pipeline });
  const [last] = await initials.find().sort({ initial: -1 }).toArray();
  assert.deepEqual(last, { _id: 2, initial: "B" });
  assert.equal(await initials.countDocuments(), 2);
  assert.equal(await initials.estimatedDocumentCount(), 2);
  const [listed] = await db.listCollections({ name: "initials" }).toArray();
  const options = { viewOn: "people", pipeline };
  assert.deepEqual(listed, { name: "initials", type: "view", options, info: { readOnly: true } });
  const refused = { code: 166 };
  await assert.rejects(initials.insertOne({ initial: "C" }), refused);
  await assert.rejects(initials.createIndex({ initial: 1 }), refused);
  await assert.rejects(initials.watch().next(), refused);
  assert.equal(await initials.drop(), true);
  assert.equal(await people.countDocuments(), 2);
});

test("an unsatisfiable write concern is rejected before the write", async () => {
  const items = freshDatabase(client).collection("items");
  await assert.rejects(items.insertOne({}, { writeConcern: { w: 51 } }), { code: 9 });
  assert.equal(await items.countDocuments(), 0);
  await assert.rejects(items.insertOne({}, { writeConcern: { w: 50 } }), { code: 100 });
  assert.equal(await items.countDocuments(), 1);
});

test("--mongo-replica-set is the name that clients and install scripts use", async (t) => {
  const named = await MongoDatabase.start(["--mongo-replica-set", "shop-1"], t);
  const admin = (await named.connect({ replicaSet: "shop-1" })).db("admin");
  assert.equal((await admin.command({ replSetInitiate: { _id: "shop-1" } }))["ok"], 1);
  await assert.rejects(admin.command({ replSetInitiate: { _id: "rs0" } }), /--mongo-replica-set/);
});

test("$pull removes DBRefs, by their id or as a whole", async () => {
  const items = freshDatabase(client).collection<Document>("items");
  const [one, two, three] = [1, 2, 3].map((id) => ({ $ref: "doors", $id: id }));
  await items.insertOne({ doors: [one, two, three] });
  for (const doors of [{ $id: 1 }, three]) await items.updateOne({}, { $pull: { doors } as never });
  assert.deepEqual(await items.distinct("doors.$id"), [2]);
});
