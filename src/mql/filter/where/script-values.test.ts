import assert from "node:assert/strict";
import { test } from "node:test";
import { BsonDate, Double } from "../../../bson/types.ts";
import { isAlike, isLess, isTruthy, memberOf, numberOf, sumOf } from "./script-values.ts";

test("$where converts values to numbers and booleans as JavaScript does", () => {
  const falsy = [0, 0n, new Double(Number.NaN), "", false, null, undefined];
  assert.deepEqual(
    falsy.map(isTruthy),
    falsy.map(() => false),
  );
  assert.deepEqual([isTruthy([]), isTruthy(new Map()), isTruthy("0")], [true, true, true]);
  assert.deepEqual([numberOf(""), numberOf(true), numberOf(new BsonDate(5))], [0, 1, 5]);
  assert.deepEqual(
    [isAlike(null, undefined), isAlike(0, null), isAlike(1, "1")],
    [true, false, true],
  );
  assert.deepEqual([isLess("10", "9"), isLess("10", 9), isLess(null, 1)], [true, false, true]);
  assert.deepEqual([sumOf(1n, 2), sumOf("a", null)], [3, "anull"]);
  assert.deepEqual(
    [memberOf("ab", 1), memberOf(["x"], "length"), memberOf(5, "a")],
    ["b", 1, undefined],
  );
});
