import assert from "node:assert/strict";
import { test } from "node:test";
import { BucketShards, keyedDocuments } from "../../../test/support/sharded-buckets.ts";
import type { PlainDocument } from "../../../test/support/sharded-buckets.ts";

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
