import assert from "node:assert/strict";
import { test } from "node:test";
import { runWithoutPausing } from "../select/plan/pacer.ts";
import {
  firstOccurrenceIndexes,
  median,
  mostFrequentValue,
  percentileIndex,
  standardDeviation,
} from "./order-statistics.ts";

test("median, mode, deviation, percentile and distinct", () => {
  assert.equal(runWithoutPausing(median([5, 1, 3])), 3);
  assert.equal(runWithoutPausing(median([5, 1, 3, 4])), 3.5);
  assert.equal(runWithoutPausing(median([])), undefined);
  const isLater = (a: number, b: number): boolean => a > b;
  assert.equal(runWithoutPausing(mostFrequentValue([9, 7, 7, 9, 1], isLater)), 9);
  assert.equal(runWithoutPausing(mostFrequentValue([7, 7, 9, 9, 1], isLater)), 7);
  assert.equal(runWithoutPausing(mostFrequentValue([9, 7, 8], isLater)), 7);
  assert.equal(runWithoutPausing(mostFrequentValue([true, false], isLater)), true);
  assert.equal(runWithoutPausing(standardDeviation([1, 3])), Math.SQRT2);
  assert.ok(Number.isNaN(runWithoutPausing(standardDeviation([1]))));
  assert.equal(runWithoutPausing(percentileIndex([30, 10, 20, 40], 50)), 2);
  assert.equal(runWithoutPausing(percentileIndex([30, 10, 20, 40], 1)), -1);
  assert.deepEqual(runWithoutPausing(firstOccurrenceIndexes(["a", "b", "a"])), [0, 1]);
});
