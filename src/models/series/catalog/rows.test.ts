import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import {
  blockKeyInWindow,
  blockKeyRangesForTimeRange,
  windowBlocksPrefix,
  readBlockKey,
  blockDurationClassOf,
} from "./rows.ts";

const window = 168 * 3.6e12;
const offsets = fc.integer({ min: 0, max: window / 1000 }).map((each) => each * 1000);

test("readBlockKey() reverses blockKeyInWindow(), also before 1970", () => {
  const places = fc.record({
    policyId: fc.nat(0xffffffff),
    startHour: fc.integer({ min: -2_562_048, max: 2_562_047 }),
    seriesId: fc.nat(0xffffffff),
    span: fc.integer({ min: 0, max: 4 }),
    first: offsets,
    sequence: fc.nat(0xffffffff),
  });
  fc.assert(
    fc.property(places, (place) => {
      assert.deepEqual(readBlockKey(blockKeyInWindow(windowBlocksPrefix(place), place)), {
        ...place,
      });
    }),
  );
});

test("blockKeyRangesForTimeRange() covers every block that has points in the range", () => {
  const spread = fc.tuple(offsets, offsets).map(([a, b]) => [Math.min(a, b), Math.max(a, b)]);
  fc.assert(
    fc.property(spread, spread, (block, range) => {
      const [first, last] = block as [number, number];
      const [from, to] = range as [number, number];
      const at = { policyId: 1, startHour: -24, seriesId: 5 };
      const span = blockDurationClassOf(last - first);
      const key = blockKeyInWindow(windowBlocksPrefix(at), {
        seriesId: 5,
        span,
        first,
        sequence: 9,
      });
      const ranges = blockKeyRangesForTimeRange(at, { from, to, spans: 1 << span });
      const isFound = ranges.some(({ start, end }) => {
        return key >= start && (end === undefined || key < end);
      });
      if (first <= to && last >= from) assert.ok(isFound);
      if (first > to) assert.ok(!isFound);
    }),
  );
});
