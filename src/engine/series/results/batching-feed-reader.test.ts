/** Tests that queued writes are combined, and count as read only after they are processed. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { seriesBatch } from "../../../../test/support/series-batch.ts";
import { openTestShard, nextTick } from "../../../../test/support/test-shard.ts";
import { until } from "../../../../test/support/until.ts";
import { SeriesStorage } from "../../../models/series/points/storage.ts";
import { FEED_BATCH_BYTES_MAX, BatchingFeedReader } from "./batching-feed-reader.ts";
import { SeriesWriteFeed } from "./series-feed.ts";
import type { SeriesFeedItem } from "./feed-item.ts";

test("BatchingFeedReader combines queued writes, and advances its position after they are processed", async () => {
  const { shard, clock } = await openTestShard();
  const points = new SeriesStorage({ shard, clock, onError: assert.ifError });
  const write = async (time: number): Promise<void> => {
    const batch = seriesBatch([{ seriesId: 1, time: BigInt(time), fields: { 0: time } }]);
    await shard.execute((tx) => points.write(tx, batch));
  };
  const before = shard.durableIndex;
  const reader = new BatchingFeedReader(new SeriesWriteFeed(shard, { clock }).read(), clock);
  const timesOf = ({ value }: IteratorResult<SeriesFeedItem, undefined>): number[] => {
    assert.ok(value?.kind === "points");
    return value.batches.map(({ nanos }) => nanos[0] as number);
  };
  const first = reader.next();
  assert.equal(reader.isUpToDate, true);
  await write(1);
  assert.deepEqual(timesOf(await first), [1]);
  for (const time of [2, 3, 4]) await write(time);
  await nextTick();
  await clock.advance(3000);
  assert.equal(reader.position, before);
  assert.equal(reader.lagMs, 3000);
  assert.deepEqual(timesOf(await reader.next()), [2, 3, 4]);
  assert.equal(reader.position, before + 1);
  const last = reader.next();
  assert.equal(reader.position, shard.durableIndex);
  assert.equal(reader.lagMs, 0);
  await reader.return();
  assert.equal((await last).done, true);
  await points.close();
  await shard.close();
});

test("BatchingFeedReader combines fewer writes if they have long strings", async () => {
  const { shard, clock } = await openTestShard();
  const points = new SeriesStorage({ shard, clock, onError: assert.ifError });
  const reader = new BatchingFeedReader(new SeriesWriteFeed(shard, { clock }).read(), clock);
  const point = { seriesId: 1, time: 1n, fields: { 0: "x".repeat(FEED_BATCH_BYTES_MAX / 64) } };
  const batch = seriesBatch(Array.from({ length: 32 }, () => point));
  for (let writes = 0; writes < 3; writes++) await shard.execute((tx) => points.write(tx, batch));
  await nextTick();
  const { value }: IteratorResult<SeriesFeedItem, undefined> = await reader.next();
  assert.equal(value?.kind === "points" && value.batches.length, 2);
});

test("BatchingFeedReader does not count the idle time after catching up as lag", async () => {
  const { shard, clock } = await openTestShard();
  const points = new SeriesStorage({ shard, clock, onError: assert.ifError });
  await shard.execute((tx) => tx.put("other", Buffer.from("1")));
  const feed = new SeriesWriteFeed(shard, { clock });
  const reader = new BatchingFeedReader(feed.read(shard.durableIndex), clock);
  const first = reader.next();
  assert.equal(reader.isUpToDate, false);
  await until(() => reader.isUpToDate);
  await clock.advance(90_000);
  const batch = seriesBatch([{ seriesId: 1, time: 1n, fields: { 0: 1 } }]);
  await shard.execute((tx) => points.write(tx, batch));
  await first;
  assert.equal(reader.lagMs, 0);
  await reader.return();
  await points.close();
  await shard.close();
});
