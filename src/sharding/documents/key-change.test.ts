import assert from "node:assert/strict";
import { test } from "node:test";
import {
  cursorBatchOf,
  BucketShards,
  cursorIdOf,
  keyedDocuments,
  retryableWriteFields,
} from "../../../test/support/sharded-buckets.ts";
import { indexEntryPrefix } from "../../models/documents/rows.ts";

test("an update of one document changes its shard key once, and is one event", async (t) => {
  const db = await BucketShards.divided(t, 1, "k");
  await db.run({ createIndexes: "b", indexes: [{ key: { k: 1 }, name: "k" }] });
  const stream = await db.run({ aggregate: "b", pipeline: [{ $changeStream: {} }], cursor: {} });
  for (let k = 1; k <= 9; k++) {
    const query = k % 2 === 0 ? { k: k - 1 } : { _id: 0 };
    const command = {
      findAndModify: "b",
      query,
      update: { $inc: { k: 1 } },
      ...retryableWriteFields(1, k),
    };
    for (const process of [k % 3, 1]) {
      assert.deepEqual((await db.run(command, process))["value"], { _id: 0, k: k - 1 });
    }
    for (const filter of [{}, { k }]) {
      assert.deepEqual(await db.find("b", { filter }), [{ _id: 0, k }]);
    }
    assert.deepEqual(db.stored(indexEntryPrefix(0)), db.stored());
  }
  const events = cursorBatchOf(await db.run({ getMore: cursorIdOf(stream), collection: "b" }));
  assert.deepEqual(
    events.map((each) => each["operationType"]),
    Array(9).fill("update"),
  );
});

test("a duplicate, a rollback and a multi-document update leave the shard key unchanged", async (t) => {
  const db = await BucketShards.divided(t, 6, "k");
  await db.run({ createIndexes: "b", indexes: [{ key: { k: 1 }, name: "k", unique: true }] });
  const set = (k: number, multi = false) => {
    return { update: "b", updates: [{ q: { k: 0 }, u: { $set: { k } }, multi }] };
  };
  for (const k of [1, 2, 3, 4, 5]) await assert.rejects(db.run(set(k)), /E11000/);
  await assert.rejects(db.run(set(7, true)), /many documents must not change the shard key \(k\)/);
  const inside = { ...retryableWriteFields(1, 1), autocommit: false };
  await db.run({ ...set(7), ...inside, startTransaction: true });
  assert.deepEqual(await db.find("b", { filter: { k: 7 }, ...inside }), [{ _id: 0, k: 7 }]);
  await db.run({ abortTransaction: 1, ...inside, $db: "admin" });
  assert.deepEqual(await db.find("b"), keyedDocuments(6));
});
