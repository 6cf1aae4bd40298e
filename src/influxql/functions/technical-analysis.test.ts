import assert from "node:assert/strict";
import { test } from "node:test";
import { runPoints } from "../../../test/support/run-points.ts";
import type { TestPoint } from "../../../test/support/run-points.ts";
import { makeTechnicalIndicator } from "./technical-analysis.ts";

test("indicators omit their warm-up values", () => {
  const points = [1, 2, 3, 4, 5].map((value, i): TestPoint => [BigInt(i), value]);
  const options = { period: 3, hold: -1, warmUp: "simple" } as const;
  assert.deepEqual(
    runPoints(makeTechnicalIndicator("exponential_moving_average", options), points),
    [
      [2n, 2],
      [3n, 3],
      [4n, 4],
    ],
  );
  assert.deepEqual(
    runPoints(makeTechnicalIndicator("kaufmans_efficiency_ratio", options), points),
    [
      [3n, 1],
      [4n, 1],
    ],
  );
  const plain = { period: 3, hold: 4, warmUp: "none" } as const;
  const oscillator = makeTechnicalIndicator("chande_momentum_oscillator", plain);
  assert.deepEqual(runPoints(oscillator, points), [[4n, 100]]);
});
