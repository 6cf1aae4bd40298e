import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { defineBuckets } from "../../../test/support/many-buckets.ts";
import { startTenants } from "../../../test/support/sharded-tenants.ts";
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import {
  homeSweepPrefix,
  queuedMovePrefix,
  rowsWithPrefix,
  sweepExemptionPrefix,
} from "../../engine/layout/rows.ts";
import { SCANNED_ITEMS_PER_SLICE, SWEEP_BACKLOG_MAX } from "./home-sweeper.ts";

/** Starts with the namespace t1 on shard 0, which has the buckets b0, b1 and so on. */
async function startTenant(t: TestContext, buckets: number) {
  const world = await startTenants(t, 1);
  const { all } = world;
  assert.equal(world.shardsOf("t1"), "0000");
  await defineBuckets(all, { namespaceId: 1, count: buckets });
  return {
    ...world,
    model: () => must(all.shards(0).documents.placer),
    rows: (prefix: string) => rowsWithPrefix(all.engine(0).shardParts.shard.tip, prefix).length,
    moveTo: (shard: number) => world.request({ kind: "move namespace", namespace: "t1", shard }),
    async advanceUntil(isReached: () => boolean): Promise<void> {
      for (let ms = 0; !isReached(); ms++) {
        assert.ok(ms < 60_000, "It hangs");
        await all.time.advance(1);
      }
    },
  };
}

test("a namespace's move stores a few rows, and a backlog loses none of its buckets", async (t) => {
  const count = SWEEP_BACKLOG_MAX + 200;
  const { all, model, rows, advanceUntil } = await startTenant(t, count);
  let isFailing = true;
  const moved = new Set<string>();
  model().move = async ({ id }) => {
    if (isFailing) throw new CronosError("UNAVAILABLE", "The target is down");
    moved.add(id);
  };
  const { shard } = all.engine(0).shardParts;
  const request = all.shards(0).balancer.moveNamespace("t1", 1);
  await advanceUntil(() => rows(homeSweepPrefix) + rows(queuedMovePrefix) > 0);
  assert.ok(rows(queuedMovePrefix) < 100, "The request queues no buckets itself");
  await all.until(request);
  await advanceUntil(() => rows(`${queuedMovePrefix}bucket`) >= SWEEP_BACKLOG_MAX);
  await all.until(shard.tipDurable());
  await all.time.advance(100);
  assert.equal(rows(`${queuedMovePrefix}bucket`), SWEEP_BACKLOG_MAX);
  isFailing = false;
  await advanceUntil(() => moved.size === count + 1);
});

test("a sweep scans the buckets of other namespaces in slices", async (t) => {
  const { all, model, request, settled } = await startTenant(t, 2 * SCANNED_ITEMS_PER_SLICE);
  const scan = model().scan.bind(model());
  let [scanned, scannedMax] = [0, 0];
  model().scan = function* () {
    for (const item of scan()) {
      if (scanned++ === 0) queueMicrotask(() => (scanned = 0));
      scannedMax = Math.max(scannedMax, scanned);
      yield item;
    }
  };
  await request({ kind: "move namespace", namespace: "global", shard: 1 });
  await settled();
  assert.equal(scannedMax, SCANNED_ITEMS_PER_SLICE);
  assert.equal(all.shards(0).documents.countOn(1), 0);
});

test("a sweep survives power losses and renames, and does not undo later moves", async (t) => {
  const { all, db, request, settled, rows, moveTo, advanceUntil, shardsOf } = await startTenant(
    t,
    30,
  );
  const arrived = () => all.shards(0).documents.countOn(1);
  await moveTo(1);
  await all.until(all.shards(0).balancer.whenReached(), 1);
  await request({ kind: "move bucket", namespace: "t1", bucket: "b8", shard: 0 });
  await request({ kind: "move bucket", namespace: "t1", bucket: "b9", shard: 2 });
  for (const count of [10, 15]) {
    await advanceUntil(() => arrived() >= count);
    assert.ok(rows(`${homeSweepPrefix}bucket`) > 0);
    await all.restart(0, "power loss");
  }
  await db.run({ renameCollection: "t1.b7", to: "t1.a", $db: "admin" });
  await settled();
  assert.deepEqual(
    ["x", "a", "b8", "b9"].map((name) => shardsOf("t1", name).at(-1)),
    ["1", "1", "0", "2"],
  );
  assert.equal(arrived(), 29);
  assert.deepEqual([homeSweepPrefix, sweepExemptionPrefix, queuedMovePrefix].map(rows), [0, 0, 0]);
  await moveTo(1);
  await settled();
  assert.equal(arrived(), 31);
});

test("a sweep brings back a bucket that an earlier request takes from the home", async (t) => {
  const { all, request, settled, moveTo, shardsOf } = await startTenant(t, 0);
  const away = request({ kind: "move bucket", namespace: "t1", bucket: "x", shard: 2 });
  await Promise.all([away, all.shards(0).balancer.moveNamespace("t1", 0)]);
  await settled();
  assert.equal(shardsOf("t1"), "0000");
  await moveTo(2);
  await settled();
  assert.equal(shardsOf("t1"), "2222");
});
