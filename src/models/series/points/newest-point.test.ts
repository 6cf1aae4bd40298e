import assert from "node:assert/strict";
import { mock, test } from "node:test";
import { seriesBatch } from "../../../../test/support/series-batch.ts";
import type { TestPoint } from "../../../../test/support/series-batch.ts";
import { openTestShard } from "../../../../test/support/test-shard.ts";
import type { TestShard } from "../../../../test/support/test-shard.ts";
import { finishSteps } from "../../../base/steps.ts";
import { WindowBlockEditor, readPointSourceColumns, readBlocks } from "./block-rows.ts";
import { BlockPointSource } from "./block.ts";
import { HeadBuffer } from "./head-buffer.ts";
import { readHeadSources } from "./head-source.ts";
import { POINTS_TO_CACHE_NEWEST_MIN, readNewestPoint } from "./newest-point.ts";
import { allBlockDurationsMask } from "../catalog/rows.ts";
import { SeriesStorage } from "./storage.ts";

const at = { policyId: 1, startHour: 0, seriesId: 4 };
const second = 1_000_000_000n;

/**
 * Seals a head with the given sequence number, whose points have one field and are a second apart.
 * Returns the number of range reads that this took.
 */
function seal(
  { shard }: TestShard,
  sequence: number,
  points: { readonly from: number; readonly count: number; readonly field: number },
): number {
  const head = new HeadBuffer(sequence);
  const { from, count, field } = points;
  const rows = Array.from({ length: count }, (_, i): TestPoint => {
    return { seriesId: 4, time: BigInt(from + i) * second, fields: { [field]: sequence } };
  });
  head.append(seriesBatch(rows));
  const window = head.window(1, 0);
  assert.ok(window !== undefined);
  const limits = { times: count, rows: count };
  const [source] = finishSteps(readHeadSources(head, window, { seriesId: 4, end: count, limits }));
  assert.ok(source !== undefined);
  return shard.run((tx) => {
    const range = mock.method(tx, "range");
    const edit = new WindowBlockEditor(tx, at);
    const sealed = { source, columns: readPointSourceColumns(source) };
    edit.updateNewestPoint(4, sealed, source.count);
    edit.seal(4, sealed, 0);
    edit.finishSeal(true);
    const reads = range.mock.callCount();
    range.mock.restore();
    return reads;
  });
}

/** Returns the second and the fields of the newest point. */
function newest({ shard }: TestShard): unknown {
  const source = readNewestPoint(shard.tip, at, 4);
  if (source === undefined) return undefined;
  assert.equal(source.count, 1);
  const fields = source.fieldIds().map((id) => [id, source.column(id)?.values[0]]);
  return [source.lastOffset / 1e9, Object.fromEntries(fields)];
}

test("the newest-point row is correct in whatever order points are sealed", async () => {
  const parts = await openTestShard();
  seal(parts, 1, { from: 0, count: POINTS_TO_CACHE_NEWEST_MIN - 1, field: 0 });
  assert.equal(newest(parts), undefined, "few points are as soon read");
  seal(parts, 2, { from: 10, count: 10, field: 0 });
  assert.deepEqual(newest(parts), [19, { 0: 2 }]);
  seal(parts, 3, { from: 0, count: 10, field: 0 });
  assert.deepEqual(newest(parts), [19, { 0: 2 }], "late points change nothing");
  seal(parts, 4, { from: 19, count: 1, field: 1 });
  assert.deepEqual(newest(parts), [19, { 0: 2, 1: 4 }], "fields of one time are merged");
  seal(parts, 5, { from: 20, count: 1, field: 1 });
  assert.deepEqual(newest(parts), [20, { 1: 5 }]);
  await parts.shard.close();
});

test("the newest point is found in the blocks after its row was deleted", async () => {
  const parts = await openTestShard();
  seal(parts, 1, { from: 0, count: 30, field: 0 });
  parts.shard.run((tx) => {
    const edit = new WindowBlockEditor(tx, at);
    edit.forgetNewest(4);
  });
  assert.equal(newest(parts), undefined);
  seal(parts, 2, { from: 10, count: 10, field: 0 });
  assert.deepEqual(newest(parts), [29, { 0: 1 }]);
  const range = { from: 0, to: Number.POSITIVE_INFINITY, spans: allBlockDurationsMask };
  assert.equal(
    finishSteps(readBlocks(parts.shard.tip, at, range)).length,
    2,
    "blocks are apart from it",
  );
  await parts.shard.close();
});

test("the search for the newest point decodes only the blocks that have it", async (t) => {
  const parts = await openTestShard();
  seal(parts, 1, { from: 0, count: 5000, field: 0 });
  parts.shard.run((tx) => new WindowBlockEditor(tx, at).forgetNewest(4));
  const decoded = t.mock.method(BlockPointSource.prototype, "offsets").mock;
  seal(parts, 2, { from: 10, count: 10, field: 1 });
  assert.equal(new Set(decoded.calls.map((call) => call.this)).size, 1);
  assert.deepEqual(newest(parts), [4999, { 0: 1 }]);
  await parts.shard.close();
});

test("sealing searches only the classes of block duration that the window has", async () => {
  const parts = await openTestShard();
  assert.equal(seal(parts, 1, { from: 0, count: 100, field: 0 }), 0);
  assert.equal(seal(parts, 2, { from: 5000, count: 1, field: 0 }), 0);
  parts.shard.run((tx) => new WindowBlockEditor(tx, at).forgetNewest(4));
  assert.equal(seal(parts, 3, { from: 10, count: 10, field: 0 }), 2);
  assert.deepEqual(newest(parts), [5000, { 0: 2 }]);
  await parts.shard.close();
});

test("a head that the budget has shrunk needs more points for a row, but keeps it right", async () => {
  const parts = await openTestShard();
  const { shard, clock } = parts;
  const sizes = { headBytesMax: 2 ** 20, nominalHeadBytes: 2 ** 22 };
  const storage = new SeriesStorage({ shard, clock, onError: assert.ifError, ...sizes });
  const newestAfter = async (from: number, length: number): Promise<unknown> => {
    const rows = Array.from({ length }, (_, i): TestPoint => {
      return { seriesId: 4, time: BigInt(from + i) * second, fields: { 0: from } };
    });
    await shard.execute((tx) => storage.write(tx, seriesBatch(rows)));
    await storage.seal();
    return newest(parts);
  };
  assert.equal(await newestAfter(100, 15), undefined);
  assert.deepEqual(await newestAfter(0, 16), [114, { 0: 100 }]);
  assert.deepEqual(await newestAfter(200, 2), [201, { 0: 200 }]);
  await storage.close();
  await shard.close();
});
