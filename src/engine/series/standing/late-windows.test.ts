import assert from "node:assert/strict";
import { test } from "node:test";
import { seriesBatch } from "../../../../test/support/series-batch.ts";
import {
  LateWindowTracker,
  findLateWindows,
  parseStoredTimeSpans,
  serializeTimeSpans,
} from "./late-windows.ts";

const second = 1_000_000_000n;
const intervals = { interval: 10n * second, offset: 0n, every: 0n, for: 0n };
const span = (from: bigint, to: bigint) => ({ from: from * second, to: to * second });

test("findLateWindows() returns the windows of the points that a query reads", () => {
  const point = (time: bigint, measurementId = 1) => {
    return { seriesId: 1, measurementId, time: time * second, fields: { 0: 1 } };
  };
  const batch = seriesBatch([point(15n), point(11n), point(51n, 2), point(31n), point(99n)]);
  const reads = {
    intervals,
    readsPoint: ({ measurementIds }: typeof batch, row: number) => measurementIds[row] === 1,
  };
  assert.deepEqual(findLateWindows(batch, reads, 90n * second), [span(10n, 20n), span(30n, 40n)]);
});

test("LateWindowTracker merges spans, and take() returns them once", () => {
  const late = new LateWindowTracker();
  late.add("q", [span(0n, 10n), span(40n, 50n)]);
  late.add("q", [span(10n, 20n)]);
  assert.deepEqual(late.of("q"), [span(0n, 20n), span(40n, 50n)]);
  assert.deepEqual(parseStoredTimeSpans(serializeTimeSpans(late.of("q"))), late.of("q"));
  assert.equal(late.take("q").length, 2);
  assert.equal(late.isEmpty, true);
  const apart = Array.from({ length: 1001 }, (_, n) => BigInt(n) * 20n);
  late.add(
    "q",
    apart.map((from) => span(from, from + 10n)),
  );
  assert.deepEqual(late.of("q"), [span(0n, 20_010n)]);
  late.keepOnly(new Set());
  assert.equal(late.isEmpty, true);
});
