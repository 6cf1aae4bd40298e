import assert from "node:assert/strict";
import { test } from "node:test";
import {
  cursorBatchOf,
  BucketShards,
  cursorIdOf,
  keyedDocuments,
  retryableWriteFields,
} from "../../../test/support/sharded-buckets.ts";

test("a cursor keeps its state over a move, and fails when its shard restarts", async (t) => {
  const db = await BucketShards.divided(t, 900);
  const open = async () => cursorIdOf(await db.run({ find: "b", batchSize: 2 }));
  const kept = await open();
  const lost = await open();
  await db.move("b", 1);
  assert.deepEqual(
    cursorBatchOf(await db.run({ getMore: kept, collection: "b" })),
    keyedDocuments(898, 2),
  );
  await db.all.restart(2);
  assert.equal((await db.ask({ getMore: lost, collection: "b" }))["codeName"], "CursorKilled");
  await db.all.settle();
  for (const shard of [0, 1, 2]) {
    assert.equal(db.all.engine(shard).documents.counts().documentCursors, 0);
  }
});

test("with a batchSize of 0, no shard reads before getMore", async (t) => {
  const db = await BucketShards.divided(t, 9);
  const pipeline = [{ $set: { n: { $divide: [1, "$k"] } } }];
  for (const layout of ["_id", 1]) {
    await db.move("b", layout);
    const opened = await db.run({ aggregate: "b", pipeline, cursor: { batchSize: 0 } }, 2);
    await assert.rejects(db.run({ getMore: cursorIdOf(opened), collection: "b" }), /by zero/);
  }
});

test("a query fails if it is interrupted while it waits for its shards", async (t) => {
  const db = await BucketShards.divided(t, 9);
  const { documents } = db.all.engine(0);
  const session = db.all.engine(0).openSession();
  const found = documents.find(session.context, { bucket: "b" });
  session.context.interruptions.interrupt();
  await assert.rejects(db.all.until(Promise.resolve(found)), /interrupted/);
});

test("a conflict on another shard has the name of the namespace", async (t) => {
  const db = await BucketShards.start(t);
  await db.run({ shardCollection: "cms.b", key: { _id: 1 }, $db: "admin" });
  // The ids are on different shards.
  for (const _id of [1, 2, 3, 4]) {
    const inside = { ...retryableWriteFields(1, _id), autocommit: false, $db: "cms" };
    await db.run({ insert: "b", documents: [{ _id }], ...inside, startTransaction: true });
    const name = `k${_id}`;
    await db.run({ createIndexes: "b", indexes: [{ key: { [name]: 1 }, name }], $db: "cms" });
    const { errmsg } = await db.ask({ commitTransaction: 1, ...inside, $db: "admin" });
    assert.match(String(errmsg), /bucket b in namespace cms/);
  }
});
