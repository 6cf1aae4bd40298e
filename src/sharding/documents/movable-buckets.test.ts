import assert from "node:assert/strict";
import { test } from "node:test";
import { BucketShards, keyedDocuments } from "../../../test/support/sharded-buckets.ts";

test("buckets leave a drained shard, and a divided bucket extends to a new shard", async (t) => {
  const db = await BucketShards.divided(t, 90);
  await db.run({ insert: "whole", documents: keyedDocuments(10) });
  await db.move("whole", 2);
  await db.all.spreadOver(1);
  assert.deepEqual(db.stored(), [100, 0, 0]);
  await assert.rejects(db.move("whole", 2), /Shard must be one of 0: got 2/);
  await db.all.spreadOver(3);
  await db.all.time.advance(1_000);
  assert.ok(
    db.stored().every((count) => count > 15),
    String(db.stored()),
  );
  assert.deepEqual(await db.find("b", {}, 2), keyedDocuments(90));
});

test("a move starts again after a restart of the meta shard", async (t) => {
  const db = await BucketShards.divided(t, 30);
  db.all.processes[2]?.clock.pause();
  db.beginMove("b", 1).catch(() => {});
  await db.all.settle();
  db.all.kill(0);
  db.all.processes[2]?.clock.resume();
  await db.all.restart(0);
  await db.all.time.advance(5_000);
  assert.deepEqual(db.stored(), [0, 30, 0]);
});
