import assert from "node:assert/strict";
import { test } from "node:test";
import { seriesBatch } from "../../../../test/support/series-batch.ts";
import { hasCode, openTestShard } from "../../../../test/support/test-shard.ts";
import { DropMarkerRegistry } from "./drop-markers.ts";
import { HeadBufferManager } from "./head-buffer-manager.ts";

const batch = seriesBatch([{ seriesId: 1, time: 0n, fields: { 1: 1 } }]);

test("HeadBufferManager freezes a head that is large and refuses writes when too many wait", async () => {
  const { shard } = await openTestShard();
  let frozen = 0;
  const heads = new HeadBufferManager(shard, { bytesMax: 1, onFrozen: () => frozen++ });
  heads.load(shard.tip, new DropMarkerRegistry());
  const write = () => shard.run((tx) => heads.write(tx, batch));
  for (let i = 0; i < 5; i++) write();
  assert.equal(frozen, 4);
  const room = heads.backpressure();
  assert.ok(room !== undefined);
  assert.throws(write, hasCode("OVERLOADED"));
  heads.forget(heads.oldestFrozen as (typeof heads.all)[0]);
  await room;
  write();
  await shard.close();
});

test("HeadBufferManager reloads the written points from chunks, and continues in the newest head", async () => {
  const { shard } = await openTestShard();
  const heads = new HeadBufferManager(shard, { bytesMax: 1e9, onFrozen: () => {} });
  heads.load(shard.tip, new DropMarkerRegistry());
  shard.run((tx) => heads.write(tx, batch));
  heads.freeze();
  shard.run((tx) => heads.write(tx, batch));
  shard.run((tx) => heads.write(tx, batch));
  const again = new HeadBufferManager(shard, { bytesMax: 1e9, onFrozen: () => {} });
  again.load(shard.tip, new DropMarkerRegistry());
  assert.deepEqual(
    again.all.map(({ sequence, durableRows }) => [sequence, durableRows]),
    [
      [1, 1],
      [2, 2],
    ],
  );
  await shard.close();
});

test("HeadBufferManager lets the active head grow until small heads have the size of nominal ones", async () => {
  const { shard } = await openTestShard();
  const nominalBytes = 2 ** 20;
  const heads = new HeadBufferManager(shard, { bytesMax: 1, nominalBytes, onFrozen: () => {} });
  heads.load(shard.tip, new DropMarkerRegistry());
  const points = Array.from({ length: 5_000 }, () => ({ seriesId: 1, time: 0n, fields: { 1: 1 } }));
  const large = seriesBatch(points);
  const write = () => shard.run((tx) => heads.write(tx, large));
  while (heads.bytes < 5 * nominalBytes) write();
  assert.equal(heads.all.length, 5);
  assert.throws(write, hasCode("OVERLOADED"));
  await shard.close();
});
