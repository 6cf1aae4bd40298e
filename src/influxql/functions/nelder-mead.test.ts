import assert from "node:assert/strict";
import { test } from "node:test";
import { runWithoutPausing } from "../select/plan/pacer.ts";
import { minimize } from "./nelder-mead.ts";

test("minimize() finds the lowest point of a bowl", () => {
  const bowl = ([x = 0, y = 0]: Float64Array): number => (x - 3) ** 2 + 2 * (y + 1) ** 2 + 5;
  const found = runWithoutPausing(minimize(bowl, { start: Float64Array.of(0, 0), epsilon: 1e-8 }));
  assert.ok(Math.abs(found.value - 5) < 1e-3);
  assert.ok(Math.abs((found.point[0] ?? 0) - 3) < 1e-2);
  assert.ok(Math.abs((found.point[1] ?? 0) + 1) < 1e-2);
});
