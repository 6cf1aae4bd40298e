import assert from "node:assert/strict";
import { test } from "node:test";
import { runPoints } from "../../../test/support/run-points.ts";
import type { TestPoint } from "../../../test/support/run-points.ts";
import { makeHoltWintersTransform } from "./holt-winters.ts";

test("holt_winters predicts a straight line", () => {
  const points = Array.from({ length: 8 }, (_, i): TestPoint => [BigInt(i) * 10n, 10 + i]);
  const options = { count: 2, season: 0, intervalNs: 10n, withFit: false };
  const predicted = runPoints(makeHoltWintersTransform(options), points);
  assert.deepEqual(
    predicted.map(([time]) => time),
    [80n, 90n],
  );
  assert.ok(Math.abs(Number(predicted[0]?.[1]) - 18) < 0.5);
});

test("holt_winters_with_fit also returns the fitted values, starting at the first point", () => {
  const points = Array.from({ length: 8 }, (_, i): TestPoint => [BigInt(i) * 10n, 5 + (i % 2)]);
  const options = { count: 2, season: 2, intervalNs: 10n, withFit: true };
  const fitted = runPoints(makeHoltWintersTransform(options), points);
  assert.deepEqual(
    fitted.map(([time]) => time),
    Array.from({ length: 10 }, (_, i) => BigInt(i) * 10n),
  );
  assert.equal(fitted[0]?.[1], 5);
});

test("holt_winters returns nothing for fewer than two points or less than one season", () => {
  const options = { count: 2, season: 4, intervalNs: 10n, withFit: true };
  const points: TestPoint[] = [
    [0n, 1],
    [10n, 2],
    [20n, 3],
  ];
  assert.deepEqual(runPoints(makeHoltWintersTransform(options), points), []);
  assert.deepEqual(
    runPoints(makeHoltWintersTransform({ ...options, season: 0 }), points.slice(1, 2)),
    [],
  );
});
