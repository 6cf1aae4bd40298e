/** Tests Atlas-compatible vector search with the official driver. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Binary } from "mongodb";
import type { Document } from "mongodb";
import { freshDatabase, MongoDatabase } from "../support/mongo-database.ts";
import { until } from "../support/until.ts";

const database = await MongoDatabase.start();
const client = await database.connect();

const vector = { type: "vector", path: "e", numDimensions: 2, similarity: "cosine" };
const definition = { fields: [vector, { type: "filter", path: "kind" }] };
const score = { $meta: "vectorSearchScore" };

function search(more: Document = {}): Document {
  const usual = { index: "default", path: "e", queryVector: [1, 0], numCandidates: 50, limit: 3 };
  return { $vectorSearch: { ...usual, ...more } };
}

async function notes(count = 0) {
  const collection = freshDatabase(client).collection<Document & { _id: number }>("notes");
  await collection.insertMany([
    { _id: 1, kind: "a", e: [0, 1] },
    { _id: 2, kind: "b", e: Binary.fromFloat32Array(Float32Array.of(2, 0)) },
    { _id: 3, kind: "a", e: Binary.fromInt8Array(Int8Array.of(-1, 0)) },
    { _id: 4, kind: "a", e: "none yet" },
    ...Array.from({ length: count }, (_, at) => ({ _id: 10 + at })),
  ]);
  assert.equal(await collection.createSearchIndex({ type: "vectorSearch", definition }), "default");
  return collection;
}

test("$vectorSearch returns scores, filters, and skips values that are not vectors", async () => {
  const collection = await notes(600);
  const found = (more?: Document) => {
    return collection.aggregate([search(more), { $project: { score } }]).toArray();
  };
  const all = [
    { _id: 2, score: 1 },
    { _id: 1, score: 0.5 },
    { _id: 3, score: 0 },
  ];
  assert.deepEqual(await found(), all);
  const listed = async () => (await collection.listSearchIndexes().toArray()) as Document[];
  await until(async () => (await listed())[0]?.["queryable"]);
  await collection.insertOne({ _id: 5, e: [1, 2, 3] });
  assert.deepEqual(await found({ exact: true, filter: { kind: "a" } }), all.slice(1));
  assert.deepEqual(await found({ index: "other" }), []);
  await assert.rejects(found({ path: "kind" }), /not indexed as a vector/);
  await assert.rejects(found({ queryVector: [1] }), /2 dimensions of the index 'default'/);
  const plan = await collection.aggregate([search({ filter: { kind: "b" } })]).explain();
  assert.match(JSON.stringify(plan["queryPlanner"]), /VECTOR_SEARCH.*IXSCAN/);
});

test("the score is available after $lookup and $sort, and inside $unionWith", async () => {
  const collection = await notes();
  const $lookup = { from: "notes", localField: "kind", foreignField: "kind", as: "same" };
  const inner = [search({ limit: 1, queryVector: [0, 1] }), { $project: { score } }];
  const found = await collection
    .aggregate([
      search({ limit: 2 }),
      { $lookup },
      { $sort: { kind: -1, score } },
      { $set: { score } },
      { $unset: ["e", "same", "kind"] },
      { $unionWith: { coll: "notes", pipeline: inner } },
    ])
    .toArray();
  assert.deepEqual(found, [
    { _id: 2, score: 1 },
    { _id: 1, score: 0.5 },
    { _id: 1, score: 1 },
  ]);
});

test("search indexes are listed, updated and dropped apart from other indexes", async () => {
  const collection = await notes();
  const listed = async () => (await collection.listSearchIndexes().toArray()) as Document[];
  await collection.createIndex({ kind: 1 });
  await collection.dropIndex("kind_1");
  await collection.dropIndexes();
  assert.equal((await collection.indexes()).length, 1);
  const [{ id, ...first } = {}] = await listed();
  const state = { name: "default", type: "vectorSearch", status: "READY", queryable: true };
  assert.deepEqual(first, { ...state, latestDefinition: definition });
  const other = { fields: [{ ...vector, similarity: "euclidean" }] };
  await collection.createSearchIndex({ type: "vectorSearch", definition });
  const again = collection.createSearchIndex({ type: "vectorSearch", definition: other });
  await assert.rejects(again, { code: 68 });
  await collection.updateSearchIndex("default", other);
  assert.deepEqual(await listed(), [{ id, ...state, latestDefinition: other }]);
  const [best] = await collection.aggregate([search(), { $project: { score } }]).toArray();
  assert.deepEqual(best, { _id: 2, score: 0.5 });
  await collection.dropSearchIndex("default");
  assert.deepEqual(await listed(), []);
  await assert.rejects(collection.dropSearchIndex("default"), { code: 27 });
  await assert.rejects(collection.createSearchIndex({ definition }), { code: 31082 });
});
