import assert from "node:assert/strict";
import { test } from "node:test";
import { runPoints } from "../../../test/support/run-points.ts";
import type { TestPoint } from "../../../test/support/run-points.ts";
import { makeIntegralTransform } from "./integral.ts";

test("integral splits the area at window boundaries", () => {
  const windowOf = (time: bigint) => {
    const start = time - (time % 10n);
    return { start, end: start + 10n };
  };
  const options = { unitNs: 1n, isAscending: true, windowOf, stamp: 0n };
  const points: TestPoint[] = [
    [0n, 0],
    [5n, 10],
    [15n, 10],
  ];
  assert.deepEqual(runPoints(makeIntegralTransform(options), points), [
    [0n, 75],
    [10n, 50],
  ]);
});

test("integral without windows returns one area; the later of two tied points is used", () => {
  const options = { unitNs: 10n, isAscending: true, windowOf: undefined, stamp: 7n };
  const points: TestPoint[] = [
    [0n, 4],
    [10n, 99],
    [10n, 6],
    [20n, 6],
  ];
  assert.deepEqual(runPoints(makeIntegralTransform(options), points), [[7n, (4 + 99) / 2 + 6]]);
  assert.deepEqual(runPoints(makeIntegralTransform(options), []), []);
});
