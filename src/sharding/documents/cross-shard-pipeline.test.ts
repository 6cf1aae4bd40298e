import assert from "node:assert/strict";
import { test } from "node:test";
import {
  BucketShards,
  keyedDocuments,
  shardKeyValueFor,
} from "../../../test/support/sharded-buckets.ts";
import type { PlainDocument } from "../../../test/support/sharded-buckets.ts";
import { reportSeedOnFailure, seeds } from "../../../test/support/torture.ts";

test("$merge writes to a divided bucket by its shard key, and $out refuses a divided bucket", async (t) => {
  const db = await BucketShards.divided(t, 0);
  await db.run({ insert: "source", documents: keyedDocuments(700) });
  await db.move("source", 2);
  await db.aggregate("source", [{ $merge: "b" }], 1);
  assert.deepEqual(await db.find("b"), keyedDocuments(700));
  await db.divide("b", "k");
  const ask = (end: PlainDocument) => db.ask({ aggregate: "source", pipeline: [end], cursor: {} });
  assert.match(String((await ask({ $merge: "b" }))["errmsg"]), /must have the shard key/);
  assert.match(String((await ask({ $out: "b" }))["errmsg"]), /cannot replace the divided/);
  await db.aggregate("b", [{ $limit: 3 }, { $out: "source" }]);
  assert.deepEqual(await db.find("source", {}, 2), keyedDocuments(3));
});

test("$sample reads few documents of each shard, and weighs the shards by their sizes", async (t) => {
  const [seed = 0] = seeds(1);
  const db = await BucketShards.start(t, { seed });
  await db.run({ create: "b" });
  await db.divide("b", "k");
  const [large, small] = [1, 2].map(shardKeyValueFor);
  const documents = keyedDocuments(3_000).map(({ _id }, at) => ({
    _id,
    k: at < 2_400 ? large : small,
  }));
  await db.run({ insert: "b", documents });
  const sample = (size: number) => db.aggregate("b", [{ $match: {} }, { $sample: { size } }]);
  await reportSeedOnFailure(seed, async () => {
    const { examined } = db.all.engine(1).documents.shardParts.parts.use;
    const before = examined.documents;
    let fromSmall = 0;
    for (let round = 0; round < 40; round++) {
      const found = await sample(25);
      assert.equal(new Set(found.map(({ _id }) => _id)).size, 25);
      fromSmall += found.filter(({ k }) => k === small).length;
    }
    assert.equal(examined.documents - before, 40 * 25);
    // The expected count is 200, with a standard deviation of 13.
    assert.ok(Math.abs(fromSmall - 200) < 80, `${fromSmall} documents came from the small shard`);
    assert.equal(new Set((await sample(1e12)).map(({ _id }) => _id)).size, 3_000);
  });
});

test("every process describes a divided bucket in the same way", async (t) => {
  const { all } = await BucketShards.divided(t, 30);
  for (const first of [{ $collStats: { count: {} } }, { $indexStats: {} }]) {
    const pipeline = [first, { $unset: "localTime" }];
    const on = (shard: number) =>
      all.until(all.engine(shard).bucket("b").aggregate(pipeline).toArray());
    assert.deepEqual(await on(1), await on(0));
  }
});
