import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { finishSteps } from "../../../base/steps.ts";
import { sortByTime } from "./sort-by-time.ts";

test("sortByTime() is a stable sort", () => {
  fc.assert(
    fc.property(fc.array(fc.nat(30), { maxLength: 100, size: "max" }), (times) => {
      const rows = Int32Array.from(times.keys());
      const offsets = Float64Array.from(times);
      finishSteps(sortByTime(rows, offsets));
      const expected = [...times.entries()].sort((a, b) => a[1] - b[1]);
      assert.deepEqual(
        Array.from(rows, (row, at) => [row, offsets[at]]),
        expected,
      );
    }),
  );
});
