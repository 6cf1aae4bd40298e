import assert from "node:assert/strict";
import { test } from "node:test";
import { INT64_MAX } from "../../base/bigints.ts";
import { Double } from "../../bson/types.ts";
import { NumberSumAccumulator } from "./number-sum.ts";

test("NumberSumAccumulator.total is exact and has the widest type that is needed", () => {
  const cases = [
    [[], 0],
    [[1, 2], 3],
    [[1, 2n], 3n],
    [[2 ** 31 - 1, 1], 2n ** 31n],
    [[INT64_MAX, 1], 2 ** 63],
    [[INT64_MAX, 1, -1], INT64_MAX],
    [[0.5, 0.5], new Double(1)],
    [[0.1, 0.2, 0.3], 0.6],
    [[Infinity, 0.5], Infinity],
  ] as const;
  for (const [values, total] of cases) {
    const sum = new NumberSumAccumulator();
    for (const value of values) sum.add(value);
    assert.deepEqual(sum.total, total, values.join(" + "));
  }
});
