import assert from "node:assert/strict";
import { test } from "node:test";
import { histogramBinStart } from "./histogram.ts";

test("histogramBinStart() returns the bin of values within the bounds", () => {
  const starts = (values: number[], options: Parameters<typeof histogramBinStart>[1]): unknown[] =>
    values.map((value) => histogramBinStart(value, options));
  assert.deepEqual(starts([-1, 0, 9.9, 10, 95], { step: 10 }), [-10, 0, 0, 10, 90]);
  assert.deepEqual(starts([4, 5, 14, 15, 50], { step: 10, start: 5, stop: 50 }), [
    undefined,
    5,
    5,
    15,
    undefined,
  ]);
});

test("histogramBinStart() avoids rounding errors with decimal steps", () => {
  for (let tenths = 0; tenths < 100; tenths++) {
    assert.equal(histogramBinStart(tenths / 10, { step: 0.1 }), tenths / 10);
  }
});
