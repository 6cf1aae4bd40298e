import assert from "node:assert/strict";
import { test } from "node:test";
import { seriesBatch } from "../../../../test/support/series-batch.ts";
import type { TestPoint } from "../../../../test/support/series-batch.ts";
import { finishSteps } from "../../../base/steps.ts";
import { encodeBlock, encodeSinglePointBlock } from "./block.ts";
import { HeadBuffer } from "./head-buffer.ts";
import { readHeadSources } from "./head-source.ts";
import type { HeadBufferPointSource } from "./head-source.ts";

function sourceOf(points: readonly Omit<TestPoint, "seriesId">[]): HeadBufferPointSource {
  const head = new HeadBuffer(3);
  head.append(seriesBatch(points.map((point) => ({ ...point, seriesId: 1 }))));
  const window = head.window(1, 0);
  assert.ok(window !== undefined);
  const [source] = finishSteps(readHeadSources(head, window, { seriesId: 1, end: head.rowCount }));
  assert.ok(source !== undefined);
  return source;
}

test("HeadBufferPointSource sorts points by time, and keeps equal times in arrival order", () => {
  const source = sourceOf([
    { time: 5n, fields: { 1: 1 } },
    { time: 3n, fields: { 1: 2 } },
    { time: 5n, fields: { 1: 3 } },
  ]);
  assert.deepEqual([...source.offsets()], [3, 5, 5]);
  assert.deepEqual([...(source.column(1)?.values ?? [])], [2, 1, 3]);
  assert.ok(source.hasRepeats);
  assert.equal(source.sequence, 3);
});

test("HeadBufferPointSource.column() has the type of the newest value and is absent for other fields", () => {
  const source = sourceOf([
    { time: 1n, fields: { 1: 1.5, 2: true } },
    { time: 2n, fields: { 1: 7n } },
  ]);
  const column = source.column(1);
  assert.equal(column?.type, 2);
  assert.deepEqual(column?.present, Uint8Array.of(0, 1));
  assert.equal(source.column(9), undefined);
  assert.deepEqual(source.fieldIds(), [1, 2]);
});

test("HeadBufferPointSource.column() holds 64-bit integers when one of them is not safe", () => {
  const source = sourceOf([
    { time: 1n, fields: { 1: 1n } },
    { time: 2n, fields: { 1: 2n ** 62n } },
  ]);
  assert.deepEqual(source.column(1)?.values, BigInt64Array.of(1n, 2n ** 62n));
});

test("encodeSinglePointBlock() encodes a point as a block if all its values are numbers", () => {
  const numbers = [0, -0, 1.5, 1e300, -7n, 2n ** 52n, 123_456.789].map((value) => ({ 1: value }));
  const fields = [...numbers, { 700: 3.25, 3: 4n }, { 1: 2n ** 60n }, { 1: true }, { 2: "text" }];
  const encoded = fields.map((each) => {
    const head = new HeadBuffer(3);
    head.append(seriesBatch([{ seriesId: 1, time: 5n, fields: each }]));
    const window = head.window(1, 0) ?? assert.fail();
    const source =
      finishSteps(readHeadSources(head, window, { seriesId: 1, end: 1 }))[0] ?? assert.fail();
    const columns = source.fieldIds().flatMap((id) => {
      const column = source.column(id);
      return column === undefined ? [] : [[id, column] as const];
    });
    const bytes = encodeSinglePointBlock(head, 0)?.slice();
    const block = encodeBlock({ offsets: source.offsets(), columns, start: 0, end: 1 });
    if (bytes !== undefined) assert.deepEqual(bytes, block);
    return bytes !== undefined;
  });
  assert.deepEqual(
    encoded,
    fields.map((_, place) => place < 8),
  );
});

test("HeadBufferPointSource keeps equal times in order when points arrive newest first", () => {
  const points = Array.from({ length: 400 }, (_, i) => {
    return { time: BigInt(200 - (i >> 1)), fields: { 1: i } };
  });
  const expected = points.toSorted((a, b) => Number(a.time - b.time));
  const source = sourceOf(points);
  assert.deepEqual(
    [...source.offsets()],
    expected.map(({ time }) => Number(time)),
  );
  assert.deepEqual(
    [...(source.column(1)?.values ?? [])],
    expected.map(({ fields }) => fields[1]),
  );
});
