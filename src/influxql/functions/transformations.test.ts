import assert from "node:assert/strict";
import { test } from "node:test";
import { runPoints } from "../../../test/support/run-points.ts";
import type { TestPoint } from "../../../test/support/run-points.ts";
import {
  makeCumulativeSumTransform,
  makeDerivativeTransform,
  makeDifferenceTransform,
  makeElapsedTransform,
  makeMovingAverageTransform,
} from "./transformations.ts";

test("derivative skips points with equal times and scales to its unit", () => {
  const options = {
    unitNs: 10n,
    isNonNegative: false,
    isAscending: true,
    isInteger: false,
  };
  const points: TestPoint[] = [
    [0n, 1],
    [0n, 100],
    [20n, 5],
    [40n, 3],
  ];
  assert.deepEqual(runPoints(makeDerivativeTransform(options), points), [
    [20n, 2],
    [40n, -1],
  ]);
  const rising = makeDerivativeTransform({ ...options, isNonNegative: true });
  assert.deepEqual(runPoints(rising, points), [[20n, 2]]);
});

test("difference, cumulative_sum, moving_average and elapsed", () => {
  const points: TestPoint[] = [
    [0n, 4],
    [10n, 6],
    [25n, 5],
  ];
  const options = { isNonNegative: false, isInteger: true };
  assert.deepEqual(runPoints(makeDifferenceTransform(options), points), [
    [10n, 2],
    [25n, -1],
  ]);
  const steps = makeDifferenceTransform({ ...options, isNonNegative: true });
  assert.deepEqual(runPoints(steps, points), [[10n, 2]]);
  assert.deepEqual(
    runPoints(makeCumulativeSumTransform(true), points).map(([, value]) => value),
    [4, 10, 15],
  );
  assert.deepEqual(runPoints(makeMovingAverageTransform({ size: 2, isInteger: true }), points), [
    [10n, 5],
    [25n, 5.5],
  ]);
  assert.deepEqual(runPoints(makeElapsedTransform(4n), points), [
    [10n, 2],
    [25n, 3],
  ]);
});
