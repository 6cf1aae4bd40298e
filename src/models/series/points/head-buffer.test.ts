import assert from "node:assert/strict";
import { test } from "node:test";
import { seriesBatch } from "../../../../test/support/series-batch.ts";
import type { TestPoint } from "../../../../test/support/series-batch.ts";
import { finishSteps } from "../../../base/steps.ts";
import { NewestRowBySeries } from "../index/newest-row-by-series.ts";
import { HeadBuffer } from "./head-buffer.ts";

function rowsOf(head: HeadBuffer, seriesId: number, end = head.rowCount): number[] {
  const window = head.window(1, 0);
  if (window === undefined) return [];
  const rows = head.rowsOf(window, seriesId, { end });
  return [...(rows instanceof Int32Array ? rows : finishSteps(rows))];
}

test("HeadBuffer.rowsOf() returns a series' rows in arrival order, up to a given row", () => {
  const head = new HeadBuffer(1);
  const points = [1, 2, 1, 1, 2].map((seriesId, i): TestPoint => {
    return { seriesId, time: BigInt(i), fields: { 1: i } };
  });
  head.append(seriesBatch(points));
  assert.deepEqual(rowsOf(head, 1), [0, 2, 3]);
  assert.deepEqual(rowsOf(head, 2), [1, 4]);
  assert.deepEqual(rowsOf(head, 1, 3), [0, 2]);
  assert.deepEqual(rowsOf(head, 3), []);
});

test("HeadBuffer.undoAppend() restores the previous state", () => {
  const head = new HeadBuffer(1);
  head.append(seriesBatch([{ seriesId: 1, time: 0n, fields: { 1: "kept" } }]));
  const mark = head.mark();
  const batch = seriesBatch([
    { seriesId: 1, time: 1n, fields: { 1: "gone" } },
    { seriesId: 2, time: 1n, fields: { 1: "gone" } },
  ]);
  head.append(batch);
  head.undoAppend(batch, mark);
  assert.deepEqual([rowsOf(head, 1), rowsOf(head, 2)], [[0], []]);
  head.append(seriesBatch([{ seriesId: 2, time: 2n, fields: { 1: "new" } }]));
  assert.deepEqual([rowsOf(head, 1), rowsOf(head, 2)], [[0], [1]]);
  assert.deepEqual(
    [0, 1].map((row) => head.text(head.valueOf(row, 0))),
    ["kept", "new"],
  );
});

test("HeadBuffer keeps the values of a row in one segment, however many there are", () => {
  const head = new HeadBuffer(1);
  const wide = Object.fromEntries(Array.from({ length: 40_000 }, (_, id) => [id, id]));
  const points = [0n, 1n, 2n].map((time): TestPoint => ({ seriesId: 1, time, fields: wide }));
  head.append(seriesBatch(points));
  for (const row of [0, 1, 2]) assert.equal(head.value(head.valueOf(row, 39_999)), 39_999);
});

test("HeadBuffer.bytes follows the tables of its windows without visiting them", (t) => {
  const head = new HeadBuffer(1);
  const batchOf = (policyId: number, count: number) => {
    const points = Array.from({ length: count }, (_, i): TestPoint => {
      return { seriesId: i + 1, time: BigInt(i % 3) * 10n ** 16n, fields: { 1: i } };
    });
    return seriesBatch(points, { policyId });
  };
  const otherBytes = (): number =>
    [...head.windows()].reduce((rest, { series }) => rest - series.bytes, head.bytes);
  head.append(batchOf(1, 1));
  head.durableRows = 1;
  const expected = otherBytes();
  for (const policyId of [1, 2]) head.append(batchOf(policyId, 100));
  assert.equal(otherBytes(), expected);
  const mark = head.mark();
  head.append(batchOf(3, 100));
  head.undoAppend(batchOf(3, 100), mark);
  assert.equal(otherBytes(), expected);
  head.dropUndurableRows();
  assert.equal(otherBytes(), expected);
  const sizes = t.mock.getter(NewestRowBySeries.prototype, "bytes").mock;
  assert.ok(head.bytes > expected);
  assert.equal(sizes.callCount(), 0);
});
