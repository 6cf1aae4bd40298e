import assert from "node:assert/strict";
import { test } from "node:test";
import {
  cursorBatchOf,
  BucketShards,
  cursorIdOf,
  keyedDocuments,
  updateCommand,
} from "../../../test/support/sharded-buckets.ts";

test("a cursor returns each document once, and does not delay key changes", async (t) => {
  const db = await BucketShards.divided(t, 600, "k");
  const opened = [await db.run({ find: "b", batchSize: 0 }), await db.run({ find: "b" })];
  for (let _id = 590; _id < 600; _id++) await db.run(updateCommand({ _id }, { $inc: { k: 1 } }));
  for (const first of opened) {
    const rest = await db.run({ getMore: cursorIdOf(first), collection: "b" });
    assert.deepEqual([...cursorBatchOf(first), ...cursorBatchOf(rest)], keyedDocuments(600));
  }
});

test("reads release their snapshots, also when they fail or are not finished", async (t) => {
  const db = await BucketShards.divided(t, 600, "k");
  const held = new Set<object>();
  for (const number of [0, 1, 2]) {
    const { shard } = db.all.engine(number).shardParts;
    const take = shard.snapshot.bind(shard);
    t.mock.method(shard, "snapshot", () => {
      const snapshot = take();
      const release = snapshot.release.bind(snapshot);
      t.mock.method(snapshot, "release", () => held.delete(snapshot) && release());
      held.add(snapshot);
      return snapshot;
    });
  }
  await db.run({ count: "b" });
  await assert.rejects(db.find("b", { filter: { $expr: { $divide: [1, "$_id"] } } }), /zero/);
  const unfinished = await db.run({ find: "b" });
  assert.equal(held.size, 3);
  await db.run({ killCursors: "b", cursors: [cursorIdOf(unfinished)] });
  await db.all.settle();
  assert.equal(held.size, 0);
});

test("an idle cursor releases the snapshots of all shards, and keeps its results", async (t) => {
  const db = await BucketShards.divided(t, 600, "k");
  const first = await db.run({ find: "b" });
  await db.run({ delete: "b", deletes: [{ q: {}, limit: 0 }] });
  await db.all.time.advance(2_000);
  const shards = [0, 1, 2].map((number) => db.all.engine(number).shardParts.shard);
  const holding = () => shards.filter(({ stats }) => stats.snapshotAgeMsMax > 0).length;
  assert.equal(holding(), 3);
  await db.all.until(Promise.all(shards.map((shard) => shard.flush())), 1);
  await db.all.time.advance(100);
  assert.equal(holding(), 0);
  const rest = await db.run({ getMore: cursorIdOf(first), collection: "b" });
  assert.deepEqual([...cursorBatchOf(first), ...cursorBatchOf(rest)], keyedDocuments(600));
});
