import assert from "node:assert/strict";
import { test } from "node:test";
import {
  BucketShards,
  keyedDocuments,
  retryableWriteFields,
} from "../../../test/support/sharded-buckets.ts";
import { indexEntryPrefix } from "../../models/documents/rows.ts";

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

for (const layout of [2, "k"]) {
  test(`a transaction can index a small bucket (layout ${layout})`, async (t) => {
    const db = await BucketShards.divided(t, 9, "k");
    await db.move("b", layout);
    const indexes = [{ key: { k: 1 }, name: "k", unique: true }];
    const createAndInsert = async (number: number, k: number) => {
      const inside = { ...retryableWriteFields(1, number), autocommit: false };
      await db.run({ createIndexes: "b", indexes, ...inside, startTransaction: true });
      await db.run({ insert: "b", documents: [{ _id: 9, k }], ...inside });
      await db.run({ commitTransaction: 1, ...inside, $db: "admin" });
    };
    await assert.rejects(createAndInsert(1, 3), /E11000/);
    assert.deepEqual(db.stored(indexEntryPrefix(0)), [0, 0, 0]);
    await createAndInsert(2, 9);
    assert.deepEqual(await db.find("b", { hint: "k", sort: { k: 1 } }, 1), keyedDocuments(10));
    assert.deepEqual(db.stored(indexEntryPrefix(0)), db.stored());
  });
}
