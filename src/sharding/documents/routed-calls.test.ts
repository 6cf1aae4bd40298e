import assert from "node:assert/strict";
import { test } from "node:test";
import { BucketShards } from "../../../test/support/spread-buckets.ts";

test("an index becomes unique only if no shard has duplicates", async (t) => {
  const db = await BucketShards.divided(t, 11, "k");
  await db.move("b", 2);
  await db.run({ createIndexes: "b", indexes: [{ key: { k: 1 }, name: "k" }] });
  await db.run({ collMod: "b", index: { name: "k", prepareUnique: true } });
  const convert = { collMod: "b", index: { name: "k", unique: true } };
  assert.deepEqual((await db.ask(convert))["violations"], [{ ids: [0, 10] }]);
  await db.run({ delete: "b", deletes: [{ q: { _id: 10 }, limit: 1 }] });
  await db.run(convert);
});
