import assert from "node:assert/strict";
import { test } from "node:test";
import { BucketShards, keyedDocuments } from "../../../test/support/sharded-buckets.ts";
import { must } from "../../base/assert.ts";
import { BALANCER_ROUND_MS } from "../placement/load-balancer.ts";
import { MEASURED_BUCKETS_PER_SLICE } from "./movable-buckets.ts";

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

test("a round of the balancer reads many buckets in slices, and measures each once", async (t) => {
  const db = await BucketShards.start(t);
  const names = Array.from({ length: 2 * MEASURED_BUCKETS_PER_SLICE + 1 }, (_, n) => `b${n}`);
  await db.all.until(Promise.all(names.map((name) => db.send({ create: name }))), 1);
  const used = ["b0", "b500", "b999"];
  for (const name of used) await db.run({ insert: name, documents: keyedDocuments(1) });
  const measure = t.mock.method(must(db.all.shards(0).documents.placer), "measure");
  const { catalog } = db.all.engine(0).documents.shardParts.parts.buckets;
  const lists = t.mock.method(catalog, "list");
  const pages = t.mock.method(catalog, "page");
  await db.all.time.advance(BALANCER_ROUND_MS);
  assert.equal(lists.mock.callCount(), 0);
  const sizes = [MEASURED_BUCKETS_PER_SLICE, MEASURED_BUCKETS_PER_SLICE, 1];
  assert.deepEqual(
    pages.mock.calls.map(({ result }) => result?.length),
    [...sizes, ...sizes],
  );
  const measured = await must(measure.mock.calls[0]?.result);
  assert.deepEqual(
    measured.map(({ item }) => item.name),
    used,
  );
});
