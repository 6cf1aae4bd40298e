import assert from "node:assert/strict";
import { test } from "node:test";
import { pointsOf, seriesBatch } from "../../../../test/support/series-batch.ts";
import type { TestPoint } from "../../../../test/support/series-batch.ts";
import { SeriesModel } from "../../../../test/support/series-model.ts";
import { openTestShard } from "../../../../test/support/test-shard.ts";
import { MemoryLog } from "../../../log/memory/memory-log.ts";
import { BlockMerger } from "./merger.ts";
import { SeriesStorage } from "./storage.ts";

const all = { from: -(2n ** 62n), to: 2n ** 62n };
const SECOND = 1_000_000_000n;

async function opened() {
  // Use the size limit that applies in a cluster.
  const log = new MemoryLog(8_000_000);
  const { shard, clock } = await openTestShard({ memtableBytesMax: 2 ** 26 }, { log });
  const storage = new SeriesStorage({ shard, clock, onError: assert.ifError });
  const model = new SeriesModel();
  const write = async (points: readonly TestPoint[]): Promise<void> => {
    await shard.execute((tx) => storage.write(tx, seriesBatch(points)));
    model.write(points);
    await storage.seal();
  };
  const check = (seriesId: number): void => {
    const view = storage.view();
    const batches = view.scan({ policyId: 1, measurementId: seriesId, seriesId }, [1], all);
    assert.deepEqual(pointsOf(batches, [1]), model.scan(seriesId, all, [1]));
    view.release();
  };
  const close = async (): Promise<void> => {
    await storage.close();
    await shard.close();
  };
  return { shard, storage, write, check, close };
}

function series(seriesId: number, count: number, time: (i: number) => number): TestPoint[] {
  return Array.from({ length: count }, (_, i) => {
    return { seriesId, time: BigInt(time(i)) * SECOND, fields: { 1: BigInt(i) } };
  });
}

test("BlockMerger combines small blocks into large ones, and leaves large blocks alone", async () => {
  const { storage, write, check, close } = await opened();
  for (let part = 0; part < 7; part++) {
    await write([1, 2].flatMap((id) => series(id, 300, (i) => part * 300 + i)));
  }
  assert.equal(storage.windows(1)[0]?.stats.blocks, 14);
  await storage.merge();
  const [window] = storage.windows(1);
  assert.equal(window?.stats.blocks, 6);
  assert.equal(window?.stats.points, 4200);
  assert.equal(window?.stats.seals, 0);
  for (const id of [1, 2]) check(id);
  await write(series(1, 300, (i) => 2100 + i));
  await write(series(1, 300, (i) => 2400 + i));
  await storage.merge();
  assert.equal(storage.windows(1)[0]?.stats.blocks, 6);
  check(1);
  await close();
});

test("BlockMerger runs automatically when many heads were sealed into a window", async () => {
  const { storage, write, check, close } = await opened();
  for (let part = 0; part < 8; part++) await write(series(1, 10, (i) => part * 10 + i));
  assert.equal(storage.windows(1)[0]?.stats.blocks, 1);
  check(1);
  await close();
});

test("BlockMerger handles many series with few points", async () => {
  const { storage, write, check, close } = await opened();
  const ids = Array.from({ length: 3000 }, (_, i) => i + 1);
  await write(ids.flatMap((id) => series(id, 1, () => id)));
  await write(ids.flatMap((id) => (id % 3 === 0 ? series(id, 2, (i) => i) : [])));
  // One series has many blocks, and not all of them are small.
  for (let part = 0; part < 5; part++) await write(series(2000, 4000, (i) => i * 5 + part));
  await storage.merge();
  const [window] = storage.windows(1);
  assert.equal(window?.stats.seals, 0);
  assert.equal(window?.stats.points, 3000 + 2000 + 20_000 - 1);
  assert.ok((window?.stats.blocks ?? 0) < 3030, `${window?.stats.blocks} blocks`);
  for (const id of [1, 2, 3, 1999, 2000, 2001, 3000]) check(id);
  await close();
});

test("BlockMerger merges large overlaps in parts, and keeps the newest values", async () => {
  const { storage, write, check, close } = await opened();
  await write(series(1, 30_000, (i) => i));
  await write(series(1, 100, (i) => i * 300));
  await write(series(1, 20_000, (i) => i + 5000));
  await write(series(1, 2, (i) => i * 29_999));
  await storage.merge();
  const [window] = storage.windows(1);
  assert.equal(window?.stats.points, 30_000);
  assert.ok((window?.stats.blocks ?? 0) <= 33, `${window?.stats.blocks} blocks`);
  check(1);
  await close();
});

test("BlockMerger and deletes rewrite more long strings than fit in one transaction", async () => {
  const { storage, write, check, close } = await opened();
  const ids = Array.from({ length: 40 }, (_, i) => i + 1);
  for (const part of [0, 1]) {
    const points = ids.flatMap((id) => series(id, 8, (i) => i * 2 + part));
    await write(points.map((at) => ({ ...at, fields: { 1: String(at.time).padEnd(10_000) } })));
  }
  await storage.merge();
  assert.equal(storage.windows(1)[0]?.stats.blocks, ids.length);
  for (const id of [1, 40]) check(id);
  assert.equal(await storage.deletePoints({ policyId: 1, seriesIds: ids, from: 0n, to: 0n }), 40);
  await close();
});

test("BlockMerger skips overlapping blocks that are too large to merge", async () => {
  const { storage, write, check, close } = await opened();
  for (let part = 0; part < 4; part++) {
    const points = series(1, 15, (i) => i * 4 + part);
    await write(points.map((at) => ({ ...at, fields: { 1: String(at.time).padEnd(60_000) } })));
  }
  await storage.merge();
  const [window] = storage.windows(1);
  assert.deepEqual([window?.stats.blocks, window?.stats.seals], [4, 0]);
  check(1);
  await close();
});

test("BlockMerger rewrites only a few hundred small blocks in one step", async (t) => {
  const { storage, write, close } = await opened();
  const ids = Array.from({ length: 1000 }, (_, i) => i + 1);
  for (const time of [1, 2]) await write(ids.flatMap((id) => series(id, 1, () => time)));
  const step = t.mock.method(BlockMerger.prototype, "step");
  await storage.merge();
  assert.equal(storage.windows(1)[0]?.stats.blocks, 1000);
  assert.ok(step.mock.callCount() >= 7);
  await close();
});

test("BlockMerger passes only a few megabytes of long strings in one step", async (t) => {
  const { storage, write, close } = await opened();
  for (const first of [1, 4, 7, 10]) {
    const points = Array.from({ length: 3 }, (_, i) => series(first + i, 1, () => 0)).flat();
    await write(points.map((point) => ({ ...point, fields: { 1: "x".repeat(900_000) } })));
  }
  const step = t.mock.method(BlockMerger.prototype, "step");
  await storage.merge();
  assert.ok(step.mock.callCount() >= 2);
  await close();
});

function overwrite(points: readonly TestPoint[], value: bigint, textLength = 0): TestPoint[] {
  return points.map((point) => {
    const text = textLength > 0 ? { 2: `${point.time} ${value}`.padEnd(textLength, "x") } : {};
    return { ...point, fields: { 1: value, ...text } };
  });
}

test("BlockMerger keeps the newer values of blocks that an earlier merge has left", async () => {
  const { storage, write, check, close } = await opened();
  const points = series(1, 400, (i) => i);
  await write(overwrite(points, 1n, 8000));
  await write(overwrite(points.slice(20), 2n, 8000));
  await storage.merge();
  // Only the blocks of the last read are small enough to be merged.
  assert.equal(storage.windows(1)[0]?.stats.points, 628);
  for (const value of [3n, 4n]) await write(overwrite(points.slice(0, 1), value));
  await storage.merge();
  check(1);
  await close();
});

test("BlockMerger keeps the newer values of blocks that are sealed during the merge", async () => {
  const { shard, storage, write, check, close } = await opened();
  const points = series(1, 1000, (i) => i);
  for (const part of [points.slice(0, 500), points.slice(500)]) await write(part);
  await storage.merge();
  for (const value of [-1n, -2n]) await write(overwrite(points.slice(0, 1), value));
  const merger = new BlockMerger(storage.windows(1)[0] ?? assert.fail());
  await write(overwrite(points.slice(900, 901), -3n));
  await write(overwrite(points.slice(0, 1), -4n));
  while (!merger.isDone) await shard.execute((tx) => merger.step(tx));
  check(1);
  await close();
});
