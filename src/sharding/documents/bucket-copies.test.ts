import assert from "node:assert/strict";
import { test } from "node:test";
import { BucketShards, numbered } from "../../../test/support/spread-buckets.ts";

test("a move fails rather than lose one of two documents with the same _id", async (t) => {
  const db = await BucketShards.divided(t, 0, "k");
  const documents = numbered(10).map(({ k }) => ({ _id: 1, k }));
  await db.ask({ insert: "b", documents, ordered: false });
  const before = db.stored();
  await assert.rejects(db.move("b", 0), /Two shards have a document of 'b' with _id 1/);
  assert.deepEqual(db.stored(), before);
});

test("a bucket with an array in the key stays whole", async (t) => {
  const db = await BucketShards.start(t);
  await db.run({ insert: "b", documents: [...numbered(20), { k: [1] }] });
  await assert.rejects(db.move("b", "k"), /Field k is an array/);
  assert.deepEqual(db.stored(), [21, 0, 0]);
});
