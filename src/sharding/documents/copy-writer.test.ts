import assert from "node:assert/strict";
import { test } from "node:test";
import {
  BucketShards,
  shardKeyValueFor,
  plantDuplicates,
} from "../../../test/support/sharded-buckets.ts";

test("a move lists all duplicate ids, and succeeds once they are deleted", async (t) => {
  const db = await BucketShards.divided(t, 0, "k");
  const engines = [0, 1, 2].map((shard) => db.all.engine(shard));
  await db.all.until(plantDuplicates(engines, "b", [1, 2, 3]));
  await assert.rejects(db.move("b", 0), /of 'global.b' with _id 1, 2, 3\. Delete/);
  await assert.rejects(db.move("b", "_id"), { code: "ALREADY_EXISTS" });
  assert.deepEqual(db.stored(), [3, 3, 3]);
  assert.equal((await db.find("b", { filter: { _id: 1 } })).length, 3);
  await db.run({ delete: "b", deletes: [{ q: { k: { $ne: shardKeyValueFor(1) } }, limit: 0 }] });
  await db.move("b", 0);
  assert.deepEqual(
    await db.find("b"),
    [1, 2, 3].map((_id) => ({ _id, k: shardKeyValueFor(1) })),
  );
});

test("a move keeps the newest version of documents that change their shard", async (t) => {
  const db = await BucketShards.start(t, { delayMsMax: 2 });
  const documents = [0, 1, 2, 3, 4, 5].map((_id) => ({ _id, k: 0 }));
  await db.run({ insert: "b", documents });
  await db.divide("b", "k");
  const move = { isDone: false };
  const changes = documents.map(async (document) => {
    while (!move.isDone) {
      const updates = [{ q: { ...document }, u: { $set: { k: ++document.k } } }];
      assert.equal((await db.send({ update: "b", updates }))["n"], 1);
    }
  });
  await db.move("b", 1).finally(() => (move.isDone = true));
  await db.all.until(Promise.all(changes));
  assert.deepEqual(await db.find("b"), documents);
});
