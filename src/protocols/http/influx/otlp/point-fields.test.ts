import assert from "node:assert/strict";
import { test } from "node:test";
import { fieldsOfPoint } from "./point-fields.ts";
import { asMessage } from "./values.ts";

test("fieldsOfPoint() names what is wrong with a data point", () => {
  const cases = [
    ["HistogramPoint", { bucketCounts: [1, 1, 1], explicitBounds: [2, 2] }, /must ascend/],
    ["HistogramPoint", { bucketCounts: [1, 1] }, /has 2 items: expected 1/],
    ["HistogramPoint", { count: -1 }, /count is -1: expected a 64-bit unsigned integer/],
    ["SummaryPoint", { quantileValues: [{ quantile: 2 }] }, /quantile is 2: expected 0 to 1/],
    ["NumberPoint", { asDouble: "" }, /asDouble is : expected a number/],
  ] as const;
  for (const [type, point, expected] of cases) {
    assert.throws(() => fieldsOfPoint(asMessage(point, "point"), type), expected);
  }
});
