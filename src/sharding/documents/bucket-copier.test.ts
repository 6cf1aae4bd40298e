import assert from "node:assert/strict";
import { test } from "node:test";
import { BucketShards, keyedDocuments } from "../../../test/support/sharded-buckets.ts";
import { BucketCopyWriter } from "./copy-writer.ts";

test("a bucket is not divided if a document has an array in the shard key", async (t) => {
  const db = await BucketShards.start(t);
  await db.run({ insert: "b", documents: [...keyedDocuments(20), { k: [1] }] });
  await assert.rejects(db.move("b", "k"), /Field k is an array/);
  assert.deepEqual(db.stored(), [21, 0, 0]);
});

test("a move writes the index entries of its documents in short operations", async (t) => {
  const db = await BucketShards.start(t);
  const tags = (_id: number) => Array.from({ length: 100 }, (_, n) => _id + n);
  const documents = Array.from({ length: 300 }, (_, _id) => ({ _id, tags: tags(_id) }));
  await db.run({ createIndexes: "b", indexes: [{ key: { tags: 1 }, name: "tags" }] });
  await db.run({ insert: "b", documents });
  const write = t.mock.method(BucketCopyWriter.prototype, "write");
  await db.move("b", 1);
  const counts = write.mock.calls.map(({ result }) => result ?? 0);
  assert.ok(Math.max(...counts) <= 60, `Operations wrote ${counts.join(", ")} documents`);
  assert.deepEqual(db.stored(), [0, 300, 0]);
  assert.deepEqual(await db.find("b"), documents);
  assert.equal((await db.find("b", { filter: { tags: 299 }, hint: "tags" })).length, 100);
});

test("a move that takes several operations for a batch keeps concurrent changes", async (t) => {
  const db = await BucketShards.start(t, { delayMsMax: 2 });
  const tags = Array.from({ length: 2_000 }, (_, n) => n);
  const documents = Array.from({ length: 8 }, (_, _id) => ({ _id, k: 0, tags }));
  await db.run({ createIndexes: "b", indexes: [{ key: { tags: 1 }, name: "tags" }] });
  await db.run({ insert: "b", documents });
  await db.divide("b", "k");
  const move = { isDone: false };
  const changes = documents.slice(0, 2).map(async (document) => {
    while (!move.isDone) {
      const q = { _id: document._id, k: document.k };
      const updates = [{ q, u: { $set: { k: ++document.k } } }];
      assert.equal((await db.send({ update: "b", updates }))["n"], 1);
    }
  });
  await db.move("b", 1).finally(() => (move.isDone = true));
  await db.all.until(Promise.all(changes));
  assert.deepEqual(await db.find("b"), documents);
  assert.equal((await db.run({ validate: "b" }))["valid"], true);
});
