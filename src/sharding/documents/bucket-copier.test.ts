import assert from "node:assert/strict";
import { test } from "node:test";
import { BucketShards, keyedDocuments } from "../../../test/support/sharded-buckets.ts";

test("a bucket is not divided if a document has an array in the shard key", async (t) => {
  const db = await BucketShards.start(t);
  await db.run({ insert: "b", documents: [...keyedDocuments(20), { k: [1] }] });
  await assert.rejects(db.move("b", "k"), /Field k is an array/);
  assert.deepEqual(db.stored(), [21, 0, 0]);
});
