import assert from "node:assert/strict";
import { test } from "node:test";
import { seriesBatch } from "../../../../test/support/series-batch.ts";
import { openTestShard } from "../../../../test/support/test-shard.ts";
import { DropMarkerRegistry } from "./drop-markers.ts";
import { HeadBufferManager } from "./head-buffer-manager.ts";
import { readNextLoggedPointWrite } from "./logged-point-writes.ts";

test("readNextLoggedPointWrite() iterates over the records of all heads", async () => {
  const { shard } = await openTestShard();
  const heads = new HeadBufferManager(shard, { bytesMax: 1e9, onFrozen: () => {} });
  heads.load(shard.tip, new DropMarkerRegistry());
  let time = 0n;
  const write = (): void => {
    const point = { seriesId: 1, time: time++, fields: { 0: 1 } };
    shard.run((tx) => heads.write(tx, seriesBatch([point])));
  };
  write();
  await shard.tipDurable();
  // Write one record whose chunks are in two heads.
  write();
  write();
  heads.freeze();
  write();
  await shard.tipDurable();
  write();
  await shard.tipDurable();
  const seen: unknown[] = [];
  for (let at = 0; ;) {
    const found = readNextLoggedPointWrite(shard.durable, at);
    if (found === undefined) break;
    at = found.record;
    seen.push([at, ...found.batches.map(({ nanos }) => nanos[0])]);
  }
  assert.deepEqual(seen, [
    [1, 0],
    [2, 1, 2, 3],
    [3, 4],
  ]);
  await shard.close();
});
