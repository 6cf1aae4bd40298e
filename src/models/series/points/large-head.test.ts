/** Tests sealing and reading a head in which one series has very many rows. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { pointsOf, seriesBatch } from "../../../../test/support/series-batch.ts";
import type { TestPoint } from "../../../../test/support/series-batch.ts";
import { openTestShard } from "../../../../test/support/test-shard.ts";
import { REPLACEMENT_MARKER_ID } from "../lines/replacement-marker.ts";
import { BLOCK_POINTS_MAX } from "./block.ts";
import { DropMarkerRegistry } from "./drop-markers.ts";
import { HEAD_ROWS_PER_STEP } from "./head-buffer.ts";
import type { HeadBuffer } from "./head-buffer.ts";
import { HeadBufferManager } from "./head-buffer-manager.ts";
import { headSourcesOrSteps } from "./head-source.ts";
import { readNewestPoint } from "./newest-point.ts";
import { HeadBufferSealer } from "./sealer.ts";
import { sortByTime } from "./sort-by-time.ts";
import { SeriesStorageReadView } from "./view.ts";
import { PolicyTimeWindowCache, readWindowStats } from "./window-stats.ts";

const ROWS = 70_000;
const place = { policyId: 1, measurementId: 1, seriesId: 1 };
const window = { policyId: 1, startHour: 0 };
const always = { from: 0n, to: 2n ** 62n };
const fieldIds = [0, 1, 2, 3, 4, 5, 6, 7];

/** Rows have different fields, and some replace the earlier rows of their time. */
function pointAt(time: number, row: number): TestPoint {
  const marker = row % 1009 === 0 && { [REPLACEMENT_MARKER_ID]: true };
  const field = row < 3000 && row % 5 === 0 ? 7 : 1 + (row % 6);
  const fields = { ...(row % 11 > 0 && { 0: row }), [field]: row, ...marker };
  return { seriesId: 1, time: BigInt(time), fields };
}

function lastWritesOf(points: readonly TestPoint[]): Omit<TestPoint, "seriesId">[] {
  const byTime = new Map<bigint, TestPoint["fields"]>();
  for (const { time, fields } of points) {
    const { [REPLACEMENT_MARKER_ID]: marker, ...own } = fields;
    byTime.set(time, { ...(marker === undefined && byTime.get(time)), ...own });
  }
  const merged = Array.from(byTime, ([time, fields]) => ({ time, fields }));
  return merged.sort((a, b) => Number(a.time - b.time));
}

async function openFrozenHead(t: TestContext, points: readonly TestPoint[]) {
  const { shard } = await openTestShard({ memtableBytesMax: 2 ** 26 });
  t.after(() => shard.close());
  const drops = new DropMarkerRegistry();
  const heads = new HeadBufferManager(shard, { bytesMax: 1e9, onFrozen: () => {} });
  heads.load(shard.tip, drops);
  await shard.execute((tx) => heads.write(tx, seriesBatch(points)));
  const head = heads.active;
  heads.freeze();
  const viewOf = (...visible: HeadBuffer[]): SeriesStorageReadView => {
    const parts = { heads: visible, drops, stored: new PolicyTimeWindowCache() };
    const view = new SeriesStorageReadView(shard.snapshot(), parts);
    t.after(() => view.release());
    return view;
  };
  const newSealer = (): HeadBufferSealer => new HeadBufferSealer(head, shard.tip, drops);
  return { shard, head, viewOf, newSealer };
}

/** Returns a function that returns the number of reads of rows since its last call. */
function countRowReads(head: HeadBuffer): () => number {
  let reads = 0;
  const counted = <T>(read: (row: number) => T) => {
    return (row: number): T => {
      reads++;
      return read(row);
    };
  };
  // A mock would record millions of calls.
  head.offsetOf = counted(head.offsetOf.bind(head));
  head.shapeOf = counted(head.shapeOf.bind(head));
  return () => {
    const count = reads;
    reads = 0;
    return count;
  };
}

const timesOfRows: Readonly<Record<string, (row: number) => number>> = {
  "one time": () => 5,
  "scattered, repeated times": (row) => (row * 7919) % 5003,
  "descending times and one common time": (row) => (row % 8 > 0 ? 40_000 : ROWS - row),
};

for (const [name, timeOf] of Object.entries(timesOfRows)) {
  test(`a large series with ${name} is read and sealed in steps`, async (t) => {
    const points = Array.from({ length: ROWS }, (_, row) => pointAt(timeOf(row), row));
    const expected = lastWritesOf(points);
    const { shard, head, viewOf, newSealer } = await openFrozenHead(t, points);
    const reads = countRowReads(head);
    const scanned = [];
    for (const batch of viewOf(head).scan(place, fieldIds, { ...always, mayPause: true })) {
      assert.ok(reads() <= 2 * HEAD_ROWS_PER_STEP);
      scanned.push(...pointsOf([batch], fieldIds));
      assert.ok(reads() <= 3 * HEAD_ROWS_PER_STEP);
    }
    assert.deepEqual(scanned, expected);
    const sealer = newSealer();
    for (let isLast = false; !isLast;) {
      isLast = await shard.execute((tx) => sealer.seal(tx));
      // An operation has four steps, which end after a column, and a column takes two passes.
      assert.ok(reads() <= 16 * HEAD_ROWS_PER_STEP);
    }
    assert.deepEqual(pointsOf(viewOf().scan(place, fieldIds, always), fieldIds), expected);
    const { blocks } = readWindowStats(shard.tip, window);
    assert.equal(blocks, Math.ceil(expected.length / BLOCK_POINTS_MAX));
  });
}

test("headSourcesOrSteps() needs no steps for a small series, in any order", async (t) => {
  for (const length of [1, 32, 33, 1024, 1025]) {
    for (const timeOf of [(row: number) => row, ...Object.values(timesOfRows)]) {
      const points = Array.from({ length }, (_, row) => pointAt(timeOf(row), row));
      const { head, viewOf } = await openFrozenHead(t, points);
      const at = head.window(1, 0) ?? assert.fail();
      const read = headSourcesOrSteps(head, at, { seriesId: 1, end: length });
      assert.equal(Array.isArray(read), length <= 1024);
      const scanned = pointsOf(viewOf(head).scan(place, fieldIds, always), fieldIds);
      assert.deepEqual(scanned, lastWritesOf(points));
    }
  }
});

test("HeadBufferSealer continues in a large series after restarts and undone operations", async (t) => {
  const points = Array.from({ length: 30_000 }, (_, row) => pointAt((row * 7919) % 25_013, row));
  const expected = lastWritesOf(points);
  const { shard, viewOf, newSealer } = await openFrozenHead(t, points);
  let sealer = newSealer();
  const sealAndFail = (): void =>
    shard.run((tx) => {
      sealer.seal(tx);
      throw new RangeError("Undone");
    });
  const sealed = (): number => readWindowStats(shard.tip, window).points;
  let restarts = 0;
  for (let isLast = false, operations = 0; !isLast; operations++) {
    if (operations % 3 === 1) assert.throws(sealAndFail, RangeError);
    const before = sealed();
    isLast = await shard.execute((tx) => sealer.seal(tx));
    if (sealed() > 0)
      assert.equal(
        readNewestPoint(shard.tip, window, 1)?.lastOffset,
        Number(expected.at(-1)?.time),
      );
    // The first restart is in the middle of sorting, when the series has no block yet.
    if (operations > 0 && sealed() === before) continue;
    sealer = newSealer();
    restarts++;
  }
  assert.ok(restarts > 3, `${restarts} restarts`);
  assert.equal(sealed(), expected.length);
  assert.deepEqual(pointsOf(viewOf().scan(place, fieldIds, always), fieldIds), expected);
});

test("sortByTime() pauses within a merge of two long runs", () => {
  const half = 4 * HEAD_ROWS_PER_STEP;
  const rows = Int32Array.from({ length: 2 * half }, (_, row) => row);
  const offsets = Float64Array.from(rows, (row) => row % half);
  assert.ok([...sortByTime(rows, offsets)].length >= 16);
  assert.ok(rows.every((row, at) => row === (at >> 1) + (at % 2) * half));
});
