import assert from "node:assert/strict";
import { test } from "node:test";
import {
  cursorBatchOf,
  BucketShards,
  cursorIdOf,
  keyedDocuments,
  retryableWriteFields,
} from "../../../test/support/sharded-buckets.ts";

test("a cursor can be read and killed through any process", async (t) => {
  const db = await BucketShards.divided(t, 9);
  const id = cursorIdOf(await db.run({ find: "b", batchSize: 1 }, 1));
  const more = { getMore: id, collection: "b", batchSize: 1 };
  for (const at of [0, 1, 2]) {
    assert.deepEqual(cursorBatchOf(await db.run(more, at)), keyedDocuments(1, at + 1));
  }
  assert.deepEqual((await db.run({ killCursors: "b", cursors: [id] }, 2))["cursorsKilled"], [id]);
  assert.equal((await db.ask(more))["codeName"], "CursorNotFound");
});

test("the commands of a transaction can arrive at any process", async (t) => {
  const db = await BucketShards.divided(t, 0);
  const inside = { ...retryableWriteFields(1, 1), autocommit: false };
  await db.run({ insert: "b", documents: keyedDocuments(9), ...inside, startTransaction: true }, 1);
  assert.deepEqual([await db.find("b", inside, 2), await db.find("b")], [keyedDocuments(9), []]);
  await db.run({ commitTransaction: 1, ...inside, $db: "admin" }, 2);
  assert.deepEqual(await db.find("b", {}, 1), keyedDocuments(9));
});

test("a relayed command has the permissions of its user", async (t) => {
  const db = await BucketShards.divided(t, 1);
  await db.all.until(db.all.connect(0).call("ACL SETUSER default -@write"));
  for (const command of [{ drop: "b" }, { shardCollection: "global.b", key: { k: 1 } }]) {
    assert.match(String((await db.ask(command, 1))["errmsg"]), /^not authorized/);
  }
});

test("a change stream is resumable when its process is killed during a getMore", async (t) => {
  const db = await BucketShards.divided(t, 0);
  const opened = await db.run({ aggregate: "b", pipeline: [{ $changeStream: {} }], cursor: {} }, 1);
  const more = db.send({ getMore: cursorIdOf(opened), collection: "b", maxTimeMS: 60_000 }, 1);
  assert.ok(await db.all.isPending(more));
  db.all.kill(0);
  assert.deepEqual((await db.all.until(more))["errorLabels"], ["ResumableChangeStreamError"]);
});

test("a shard that is down is HostUnreachable, after which drivers keep their pool", async (t) => {
  const db = await BucketShards.divided(t, 0);
  await db.move("b", 2);
  db.all.kill(2);
  const write = { insert: "b", documents: keyedDocuments(1), ...retryableWriteFields(1, 1) };
  const { codeName, errorLabels } = await db.ask(write, 1);
  assert.deepEqual([codeName, errorLabels], ["HostUnreachable", ["RetryableWriteError"]]);
  assert.equal((await db.ask({ find: "b" }, 1))["codeName"], "HostUnreachable");
});

test("many updates of a whole collection run in the process of its shard", async (t) => {
  const db = await BucketShards.divided(t, 50);
  await db.move("b", 1);
  const updates = keyedDocuments(50).map(({ _id }) => ({ q: { _id }, u: { $inc: { k: 1 } } }));
  for (const process of [0, 2]) {
    const records = await db.recordsOf(() => db.send({ update: "b", updates }, process));
    assert.deepEqual(records, [0, 1, 0]);
  }
});
