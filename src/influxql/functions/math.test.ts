import assert from "node:assert/strict";
import { test } from "node:test";
import { evaluateMathFunction } from "./math.ts";

test("mathematical functions keep integers where they can and round away from 0", () => {
  assert.equal(evaluateMathFunction("abs", [-3], true), 3);
  assert.equal(evaluateMathFunction("round", [-2.5], false), -3);
  assert.equal(evaluateMathFunction("pow", [2, 10], false), 1024);
  assert.equal(evaluateMathFunction("sqrt", ["x"], false), null);
  assert.ok(Number.isNaN(evaluateMathFunction("sqrt", [-1], false)));
});
