import assert from "node:assert/strict";
import { test } from "node:test";
import { seriesBatch } from "../../../../test/support/series-batch.ts";
import type { TestPoint } from "../../../../test/support/series-batch.ts";
import { openTestShard } from "../../../../test/support/test-shard.ts";
import { finishSteps } from "../../../base/steps.ts";
import { MemoryLog } from "../../../log/memory/memory-log.ts";
import { BLOCK_BYTES_MAX, BLOCK_BYTES_PER_OPERATION, readBlocks } from "./block-rows.ts";
import { DropMarkerRegistry } from "./drop-markers.ts";
import { HeadBufferManager } from "./head-buffer-manager.ts";
import {
  allBlockDurationsMask,
  pointBlockPrefix,
  pointChunkRowPrefix,
  prefixKeyRange,
  readBlockKey,
  headSealProgressPrefix,
} from "../catalog/rows.ts";
import { readSealedHeadWatermark, HeadBufferSealer } from "./sealer.ts";
import { readWindowStats } from "./window-stats.ts";
import type { Shard } from "../../../shard/shard.ts";

const SERIES = 3000;
const places = [
  { policyId: 1, startHour: 0 },
  { policyId: 1, startHour: 168 },
];

async function frozenHead(shard: Shard): Promise<HeadBufferManager> {
  const heads = new HeadBufferManager(shard, { bytesMax: 1e9, onFrozen: () => {} });
  heads.load(shard.tip, new DropMarkerRegistry());
  const points = Array.from({ length: SERIES }, (_, i): TestPoint => {
    return { seriesId: i, time: BigInt(i % 2) * 168n * 3_600_000_000_000n, fields: { 1: i } };
  });
  await shard.execute((tx) => heads.write(tx, seriesBatch(points)));
  heads.freeze();
  return heads;
}

function count(shard: Shard, prefix: string): number {
  const { start, end } = prefixKeyRange(prefix);
  return [...shard.tip.range(start, end)].length;
}

test("HeadBufferSealer makes blocks in several operations and deletes the chunks in the last", async () => {
  const { shard } = await openTestShard();
  const heads = await frozenHead(shard);
  const [head] = heads.all;
  assert.ok(head !== undefined);
  let operations = 0;
  // Create a new sealer for each operation, as if the process had restarted.
  for (let isLast = false; !isLast; operations++) {
    assert.equal(count(shard, pointChunkRowPrefix), 1);
    isLast = shard.run((tx) => new HeadBufferSealer(head, tx, new DropMarkerRegistry()).seal(tx));
  }
  assert.ok(operations > 2);
  assert.equal(count(shard, pointBlockPrefix), SERIES);
  assert.equal(count(shard, pointChunkRowPrefix) + count(shard, headSealProgressPrefix), 0);
  for (const at of places) {
    const { points, blocks, seals } = readWindowStats(shard.tip, at);
    assert.deepEqual([points, blocks, seals], [SERIES / 2, SERIES / 2, 1]);
  }
  assert.deepEqual(readSealedHeadWatermark(shard.tip), { nextHead: 2, record: 1 });
  await shard.close();
});

test("HeadBufferSealer omits dropped points", async () => {
  const { shard } = await openTestShard();
  const heads = await frozenHead(shard);
  const drops = new DropMarkerRegistry();
  const common = { head: 1, policyIds: [1] };
  shard.run((tx) => {
    drops.put(tx, { ...common, startHour: 168, seriesIds: undefined });
    drops.put(tx, { ...common, startHour: undefined, seriesIds: Uint32Array.of(0, 2) });
  });
  const sealer = new HeadBufferSealer(heads.all[0] as (typeof heads.all)[0], shard.tip, drops);
  for (let isLast = false; !isLast;) isLast = shard.run((tx) => sealer.seal(tx));
  const { start, end } = prefixKeyRange(pointBlockPrefix);
  const sealed = Array.from(shard.tip.range(start, end), ([key]) => readBlockKey(key));
  assert.equal(sealed.length, SERIES / 2 - 2);
  assert.ok(sealed.every(({ startHour, seriesId }) => startHour === 0 && seriesId > 2));
  await shard.close();
});

test("HeadBufferSealer continues within a series that is too large for one operation", async () => {
  // Use the size limit that applies in a cluster.
  const log = new MemoryLog(8_000_000);
  const { shard } = await openTestShard({ memtableBytesMax: 2 ** 26 }, { log });
  const heads = new HeadBufferManager(shard, { bytesMax: 1e9, onFrozen: () => {} });
  heads.load(shard.tip, new DropMarkerRegistry());
  const times = Array.from({ length: 600 }, (_, i) => i);
  // The data exceeds one transaction, although it has fewer points than a full block.
  for (const part of [times.slice(300), times.slice(0, 301)]) {
    const points = part.flatMap((i): TestPoint[] => [
      { seriesId: 1, time: BigInt(i), fields: { 1: String(i).padEnd(10_000) } },
      { seriesId: 2, time: BigInt(i), fields: { 1: "" } },
    ]);
    await shard.execute((tx) => heads.write(tx, seriesBatch(points)));
  }
  heads.freeze();
  const [head] = heads.all;
  assert.ok(head !== undefined);
  let sealer = new HeadBufferSealer(head, shard.tip, new DropMarkerRegistry());
  const at = { policyId: 1, startHour: 0 };
  for (let operations = 0, isLast = false; !isLast; operations++) {
    // Simulate a restart.
    if (operations % 2 === 0)
      sealer = new HeadBufferSealer(head, shard.tip, new DropMarkerRegistry());
    const before = readWindowStats(shard.tip, at).bytes;
    isLast = await shard.execute((tx) => sealer.seal(tx));
    assert.ok(
      readWindowStats(shard.tip, at).bytes - before <= BLOCK_BYTES_PER_OPERATION + BLOCK_BYTES_MAX,
    );
  }
  const range = { from: 0, to: times.length, spans: allBlockDurationsMask };
  const blocks = finishSteps(readBlocks(shard.tip, { ...at, seriesId: 1 }, range));
  const offsets = blocks.flatMap(({ source }) => [...source.offsets()]);
  assert.deepEqual(
    offsets.toSorted((a, b) => a - b),
    times,
  );
  const { points, seals } = readWindowStats(shard.tip, at);
  assert.deepEqual([points, seals], [2 * times.length, 1]);
  await shard.close();
});
