/** Tests what a collection's collation applies to besides queries. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Document } from "mongodb";
import { freshDatabase, MongoDatabase } from "../support/mongo-database.ts";

interface User {
  _id: string | number;
  name?: string;
}

const collation = { locale: "en", strength: 2 };
const database = await MongoDatabase.start();
const client = await database.connect();

test("ids are unique under the collation, also after $out and dropIndexes", async () => {
  const db = freshDatabase(client);
  const users = await db.createCollection<User>("users", { collation });
  const duplicate = { code: 11000, message: /index: _id_ / };
  await users.insertMany([{ _id: "ann" }, { _id: "bob" }, { _id: 1 }]);
  await assert.rejects(users.insertOne({ _id: "ANN" }), duplicate);
  await users.aggregate([{ $out: "users" }]).toArray();
  await users.dropIndexes();
  await assert.rejects(users.insertOne({ _id: "BOB" }), duplicate);
  await users.deleteOne({ _id: "Ann" });
  await users.insertOne({ _id: "ANN" });
  assert.equal((await users.find({}, { hint: "_id_" }).toArray()).length, 3);
  assert.deepEqual(
    (await users.indexes()).map(({ name }) => name),
    ["_id_"],
  );
  assert.equal((await db.command({ collStats: "users" }))["nindexes"], 1);
  assert.equal((await db.command({ validate: "users" }))["valid"], true);
});

test("a unique index applies its collation inside documents and arrays, but not to field names", async () => {
  const users = await freshDatabase(client).createCollection<{ _id: Document; v?: unknown }>(
    "users",
    { collation },
  );
  await users.createIndex({ v: -1 }, { unique: true, sparse: true });
  let n = 0;
  for (const shape of [
    (a: string) => ({ a }),
    (a: string) => [[a]],
    (a: string) => [{ b: [{ a }] }],
  ]) {
    await users.insertOne({ _id: { n: n++ }, v: shape("ann") });
    await assert.rejects(users.insertOne({ _id: { n: n++ }, v: shape("ANN") }), { code: 11000 });
    assert.equal(await users.countDocuments({ v: shape("Ann") }, { hint: "v_-1" }), 1);
  }
  await users.insertOne({ _id: { name: "ann" }, v: { A: "ann" } });
  await assert.rejects(users.insertOne({ _id: { name: "ANN" } }), { message: /index: _id_ / });
});

test("of two transactions that insert equal ids, one fails", async () => {
  const users = await freshDatabase(client).createCollection<User>("users", { collation });
  const insert = (_id: string) =>
    client.withSession((session) =>
      session.withTransaction(() => users.insertOne({ _id }, { session })),
    );
  const results = await Promise.allSettled([insert("ann"), insert("ANN")]);
  assert.deepEqual(results.map(({ status }) => status).sort(), ["fulfilled", "rejected"]);
});

test("a validator compares under the collation, except in $jsonSchema", async () => {
  const db = freshDatabase(client);
  const validator = { name: { $ne: "admin" } };
  const users = await db.createCollection<User>("users", { collation, validator });
  await assert.rejects(users.insertOne({ _id: 1, name: "ADMIN" }), ({ errInfo }: Document) => {
    return errInfo.details.reason === "comparison succeeded";
  });
  await db.command({ collMod: "users", validator: { name: "ann" } });
  await users.insertOne({ _id: 1, name: "ANN" });
  const $jsonSchema = { properties: { name: { enum: ["ann"] } } };
  await db.command({ collMod: "users", validator: { $jsonSchema } });
  await assert.rejects(users.insertOne({ _id: 2, name: "ANN" }), { code: 121 });
});

test("a query by a collated id reads one document", async () => {
  const users = await freshDatabase(client).createCollection<User>("users", { collation });
  await users.insertMany([{ _id: "ann" }, { _id: "Bob" }, { _id: "cy" }, { _id: 1 }]);
  const { executionStats } = await users.find({ _id: "BOB" }).explain("executionStats");
  assert.deepEqual([executionStats.nReturned, executionStats.totalDocsExamined], [1, 1]);
  const ids = (filter: Document) =>
    users
      .find(filter)
      .sort({ _id: 1 })
      .map(({ _id }) => _id)
      .toArray();
  assert.deepEqual(await ids({}), [1, "ann", "Bob", "cy"]);
  assert.deepEqual(await ids({ _id: { $in: ["ANN", 1] } }), [1, "ann"]);
  assert.deepEqual(await ids({ _id: { $gt: "ANN" } }), ["Bob", "cy"]);
});

test("$merge matches under the collation of the target", async () => {
  const db = freshDatabase(client);
  const collated = await db.createCollection<User>("collated", { collation });
  const plain = db.collection<User>("plain");
  const whenMatched = [{ $set: { name: "$$new.name" } }];
  await collated.insertOne({ _id: "ANN", name: "first" });
  await plain.insertOne({ _id: "ann", name: "second" });
  await collated.aggregate([{ $merge: { into: "plain", whenMatched } }]).toArray();
  assert.deepEqual(await plain.distinct("name"), ["first", "second"]);
  const merge = { $merge: { into: "collated", whenMatched } };
  await plain.aggregate([{ $match: { _id: "ann" } }, merge]).toArray();
  assert.deepEqual(await collated.find().toArray(), [{ _id: "ANN", name: "second" }]);
});

test("distinct applies the collation inside documents and nested arrays", async () => {
  const values = await freshDatabase(client).createCollection("values", { collation });
  await values.insertMany(
    [{ k: "x" }, { k: "X" }, { K: "x" }, [["q"]], [["Q"]]].map((v) => ({ v })),
  );
  assert.deepEqual(await values.distinct("v"), [{ K: "x" }, { k: "x" }, ["q"]]);
});
