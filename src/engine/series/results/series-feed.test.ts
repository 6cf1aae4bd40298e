/** Tests that the feed returns every write once and in order, however slow the reader is. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { seriesBatch } from "../../../../test/support/series-batch.ts";
import { openTestShard, nextTick } from "../../../../test/support/test-shard.ts";
import type { TestShard } from "../../../../test/support/test-shard.ts";
import { logIndex } from "../../../base/ids.ts";
import { SeriesStorage } from "../../../models/series/points/storage.ts";
import { FEED_QUEUE_BYTES_MAX, SeriesWriteFeed } from "./series-feed.ts";
import type { SeriesFeedItem } from "./feed-item.ts";

interface Fixture extends TestShard {
  readonly feed: SeriesWriteFeed;
  readonly points: SeriesStorage;
  /** Writes one record of `rows` points, all of which have this time. */
  readonly write: (time: number, rows?: number) => Promise<void>;
}

async function fixture(): Promise<Fixture> {
  const parts = await openTestShard({ memtableBytesMax: 2 ** 26 });
  const { shard, clock } = parts;
  const points = new SeriesStorage({ shard, clock, onError: assert.ifError });
  const write = (time: number, rows = 1): Promise<void> => {
    const point = { seriesId: 1, time: BigInt(time), fields: { 0: time } };
    const batch = seriesBatch(Array.from({ length: rows }, () => point));
    return parts.shard.execute((tx) => points.write(tx, batch));
  };
  return {
    ...parts,
    points,
    feed: new SeriesWriteFeed(parts.shard, { clock: parts.clock }),
    write,
  };
}

/** Reads the given number of writes, and returns the times of their points. */
async function take(
  reader: AsyncIterator<SeriesFeedItem>,
  count: number,
): Promise<(number | string)[]> {
  const times: (number | string)[] = [];
  while (times.length < count) {
    const { value } = (await reader.next()) as IteratorYieldResult<SeriesFeedItem>;
    if (value.kind === "gap") times.push("gap");
    else times.push(...value.batches.map(({ nanos }) => nanos[0] as number));
  }
  return times;
}

test("read() returns new writes to each reader", async () => {
  const { feed, write } = await fixture();
  await write(1);
  const first = feed.read();
  await write(2);
  const second = feed.read();
  await write(3);
  assert.deepEqual(await take(first, 2), [2, 3]);
  assert.deepEqual(await take(second, 1), [3]);
});

test("read() from a past record returns old writes and then new ones", async () => {
  const { feed, shard, write } = await fixture();
  for (const time of [1, 2, 3]) await write(time);
  await shard.execute((tx) => tx.put("other", Buffer.from("row")));
  const reader = feed.read(logIndex(2));
  assert.deepEqual(await take(reader, 2), [2, 3]);
  const next = take(reader, 2);
  await write(4);
  await write(5);
  assert.deepEqual(await next, [4, 5]);
});

test("a reader that falls behind takes the rest from the log, in order", async () => {
  const { feed, write } = await fixture();
  const slow = feed.read();
  const many = 50_000;
  const times = [1, 2, 3, 4, 5, 6, 7, 8];
  for (const time of times) {
    await write(time, many);
    await nextTick();
  }
  assert.deepEqual(await take(slow, times.length), times);
  await write(9);
  assert.deepEqual(await take(slow, 1), [9]);
});

test("a reader's queue is limited by bytes, even with few rows", async (t) => {
  const { feed, points, shard } = await fixture();
  const fromLog = t.mock.method(feed, "records");
  const slow = feed.read();
  const text = "x".repeat(FEED_QUEUE_BYTES_MAX / 256);
  const write = async (time: bigint): Promise<void> => {
    const point = { seriesId: 1, time, fields: { 0: text } };
    const batch = seriesBatch(Array.from({ length: 100 }, () => point));
    await shard.execute((tx) => points.write(tx, batch));
    await nextTick();
  };
  for (const time of [1n, 2n]) await write(time);
  assert.deepEqual([await take(slow, 1), fromLog.mock.callCount()], [[1], 0]);
  for (const time of [3n, 4n]) await write(time);
  assert.deepEqual([await take(slow, 3), fromLog.mock.callCount()], [[2, 3, 4], 1]);
});

test("trimmed writes are read from the store, and become a gap once they are sealed", async () => {
  const { feed, points, shard, write } = await fixture();
  for (const time of [1, 2, 3]) await write(time);
  await shard.flush();
  const early = feed.read(logIndex(2));
  assert.deepEqual(await take(early, 2), [2, 3]);
  await write(4);
  assert.deepEqual(await take(early, 1), [4]);
  await points.seal();
  await write(5);
  await shard.flush();
  await write(6);
  assert.deepEqual(await take(feed.read(logIndex(2)), 3), ["gap", 5, 6]);
  assert.deepEqual(await take(early, 2), [5, 6]);
});

test("a reader misses nothing when the log is trimmed before the feed read it", async () => {
  const { feed, log, shard, write } = await fixture();
  const reader = feed.read();
  const next = take(reader, 3);
  for (const time of [1, 2, 3]) {
    await Promise.all([write(time), shard.flush()]);
    await log.trim(logIndex(shard.durableIndex + 1));
  }
  assert.deepEqual(await next, [1, 2, 3]);
});

test("a reader ends when its loop exits and when the shard closes", async () => {
  const { feed, shard, write } = await fixture();
  const left = feed.read();
  const waiting = left.next();
  await left.return?.();
  assert.equal((await waiting).done, true);
  const other = feed.read();
  await write(1);
  assert.deepEqual(await take(other, 1), [1]);
  const end = other.next();
  await shard.close();
  assert.equal((await end).done, true);
});

test("readers that join or leave while a large record is decoded get each write once", async () => {
  const { feed, shard, points, write } = await fixture();
  const from = logIndex(shard.durableIndex + 1);
  const first = feed.read();
  await shard.execute((tx) => {
    for (let at = 0; at < 40_000; at++) tx.put(`other${at}`, Buffer.from("1"));
    points.write(tx, seriesBatch([{ seriesId: 1, time: 1n, fields: { 0: 1 } }]));
  });
  await nextTick();
  assert.ok(feed.pumped < shard.durableIndex, "The record must still be being decoded");
  const [earlier, later] = [feed.read(from), feed.read()];
  await first.return?.();
  await write(2);
  assert.deepEqual([await take(earlier, 2), await take(later, 1)], [[1, 2], [2]]);
});

test("readers that resume together read the log once, except for the oldest few", async (t) => {
  const { feed, shard, write } = await fixture();
  const positions: number[] = [];
  for (let time = 1; time <= 20; time++) {
    positions.push(shard.durableIndex);
    await write(time);
  }
  const fromLog = t.mock.method(feed, "records").mock;
  const readers: AsyncIterator<SeriesFeedItem>[] = [];
  const open = (last: number) => readers.push(feed.read(logIndex(last + 1)));
  feed.resumeTogether(positions, () => positions.forEach(open));
  await write(21);
  for (const [at, reader] of readers.entries()) {
    const expected = Array.from({ length: 21 - at }, (_, n) => at + n + 1);
    assert.deepEqual(await take(reader, expected.length), expected);
  }
  assert.equal(fromLog.callCount(), 4);
});

test("readers that resume together in a trimmed log read the store", async () => {
  const { feed, shard, write } = await fixture();
  await write(1);
  const positions = Array.from({ length: 10 }, () => shard.durableIndex);
  for (const time of [2, 3]) await write(time);
  await shard.flush();
  let readers: AsyncIterator<SeriesFeedItem>[] = [];
  feed.resumeTogether(positions, () => {
    readers = positions.map((last) => feed.read(logIndex(last + 1)));
  });
  for (const reader of readers) assert.deepEqual(await take(reader, 2), [2, 3]);
});

test("a write asks the readers' filters only the first time that it has a measurement", async () => {
  const { feed, write } = await fixture();
  let asked = 0;
  for (let count = 0; count < 50; count++) feed.read(undefined, () => ++asked < 0);
  const reader = feed.read();
  for (const time of [1, 2, 3]) await write(time);
  assert.deepEqual([await take(reader, 3), asked], [[1, 2, 3], 50]);
});

test("a write wakes thousands of readers over several turns", async () => {
  const { feed, write } = await fixture();
  let woken = 0;
  const reads = Array.from({ length: 2000 }, () => take(feed.read(), 1).then(() => woken++));
  const written = write(1);
  const counts = new Set<number>();
  for (; woken < reads.length; await nextTick()) counts.add(woken);
  await written;
  assert.ok(counts.size >= 4, [...counts].join(" "));
});
