import assert from "node:assert/strict";
import { test } from "node:test";
import { BucketShards, keyedDocuments } from "../../../test/support/sharded-buckets.ts";
import { documentOf, encodeObject } from "../../../test/support/documents-fixture.ts";
import { must } from "../../base/assert.ts";
import { shardOfDocument } from "../../models/documents/placement.ts";

test("a query that names the shard key needs only its shard", async (t) => {
  const db = await BucketShards.divided(t, 100, "k");
  const layout = { shards: [0, 1, 2], key: documentOf({ k: 1 }) };
  const { k } = must(
    keyedDocuments(10).find((each) => shardOfDocument(layout, encodeObject(each)) === 1),
  );
  const plan = await db.run({ explain: { find: "b" }, verbosity: "queryPlanner" });
  assert.match(JSON.stringify(plan["queryPlanner"]), /SHARD_MERGE/);
  db.all.kill(2);
  assert.equal((await db.find("b", { filter: { k } })).length, 10);
  const { errmsg } = await db.all.until(db.send({ find: "b" }), 500);
  assert.match(String(errmsg), /Shard 2 is not running/);
});

test("text, geo and vector searches have the same results after the bucket is divided", async (t) => {
  const db = await BucketShards.start(t);
  const documents = Array.from({ length: 40 }, (_, _id) => {
    return { _id, text: `${"red ".repeat(_id % 7)}fox`, at: [_id, 1], v: [1, _id / 9] };
  });
  await db.run({ insert: "b", documents });
  const indexes = [
    { key: { text: "text" }, name: "t" },
    { key: { at: "2dsphere" }, name: "g" },
  ];
  await db.run({ createIndexes: "b", indexes });
  const fields = [{ type: "vector", path: "v", numDimensions: 2, similarity: "cosine" }];
  const index = { name: "v", type: "vectorSearch", definition: { fields } };
  await db.run({ createSearchIndexes: "b", indexes: [index] });
  const score = { $meta: "textScore" };
  const near = { type: "Point", coordinates: [20.2, 1] };
  const $vectorSearch = { index: "v", path: "v", queryVector: [1, 2], limit: 5, exact: true };
  const byText = { filter: { $text: { $search: "red" } }, sort: { score, _id: 1 } };
  const best = ($meta: string) => {
    return { $facet: { a: [{ $sort: { s: { $meta }, _id: 1 } }, { $project: { s: { $meta } } }] } };
  };
  const search = async () => [
    await db.find("b", { ...byText, projection: { score }, limit: 5 }, 1),
    await db.find("b", { filter: { at: { $near: { $geometry: near } } }, limit: 5 }, 2),
    await db.aggregate("b", [{ $geoNear: { near, distanceField: "d" } }, { $limit: 5 }], 1),
    await db.aggregate("b", [{ $vectorSearch }], 2),
    await db.aggregate("b", [{ $vectorSearch }, best("vectorSearchScore")]),
    await db.aggregate("b", [{ $match: byText.filter }, best("textScore")]),
    await db.aggregate("none", [{ $unionWith: { coll: "b", pipeline: [{ $vectorSearch }] } }]),
  ];
  const whole = await search();
  assert.equal(whole.flat().length, 27);
  await db.divide("b");
  assert.deepEqual(await search(), whole);
});

test("a query with a collation finds equivalent shard keys on all shards", async (t) => {
  const db = await BucketShards.divided(t, 0, "k");
  await db.run({ insert: "b", documents: ["ab", "Ab", "aB", "AB", "áb"].map((k) => ({ k })) });
  const collation = { locale: "en", strength: 1 };
  assert.equal((await db.find("b", { filter: { k: "ab" }, collation })).length, 5);
});
