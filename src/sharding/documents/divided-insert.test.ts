import assert from "node:assert/strict";
import { test } from "node:test";
import {
  BucketShards,
  keyedDocuments,
  retryableWriteFields,
} from "../../../test/support/sharded-buckets.ts";
import type { PlainDocument } from "../../../test/support/sharded-buckets.ts";

test("an ordered insert stores nothing after a duplicate", async (t) => {
  const db = await BucketShards.divided(t, 1);
  const documents = [...keyedDocuments(10, 1), { _id: 0 }, ...keyedDocuments(10, 11)];
  const { n, writeErrors } = await db.ask({ insert: "b", documents }, 1);
  const [{ index, keyValue }] = writeErrors as [PlainDocument];
  assert.deepEqual([n, index, keyValue], [10, 10, { _id: 0 }]);
  assert.deepEqual(await db.find("b"), keyedDocuments(11));
});

test("a retried insert is applied once, even if the bucket's layout has changed", async (t) => {
  const db = await BucketShards.start(t);
  for (const [round, to] of ["_id", "k", 1, "_id"].entries()) {
    const documents = keyedDocuments(20, 20 * round);
    const ordered = round % 2 === 0;
    const command = { insert: "b", documents, ordered, ...retryableWriteFields(1, round) };
    await db.run(command, 1);
    await db.move("b", to);
    assert.equal((await db.run(command, 2))["n"], 20);
  }
  assert.deepEqual(await db.find("b"), keyedDocuments(80));
});

test("documents inserted without an _id are found by their generated _id", async (t) => {
  const db = await BucketShards.divided(t, 0);
  const bucket = db.all.engine(0).bucket("b");
  await db.run({ insert: "b", documents: Array.from({ length: 9 }, () => ({})) });
  assert.equal(await db.all.until(bucket.count()), 9);
  for (const filter of await db.find("b")) {
    assert.deepEqual(await db.find("b", { filter }), [filter]);
  }
});
