import assert from "node:assert/strict";
import { test } from "node:test";
import { binStart } from "./histogram.ts";

test("binStart() returns the bin of values within the bounds", () => {
  const starts = (values: number[], options: Parameters<typeof binStart>[1]): unknown[] =>
    values.map((value) => binStart(value, options));
  assert.deepEqual(starts([-1, 0, 9.9, 10, 95], { step: 10 }), [-10, 0, 0, 10, 90]);
  assert.deepEqual(starts([4, 5, 14, 15, 50], { step: 10, start: 5, stop: 50 }), [
    undefined,
    5,
    5,
    15,
    undefined,
  ]);
});

test("binStart() avoids rounding errors with decimal steps", () => {
  for (let tenths = 0; tenths < 100; tenths++) {
    assert.equal(binStart(tenths / 10, { step: 0.1 }), tenths / 10);
  }
});
