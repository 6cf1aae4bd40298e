import assert from "node:assert/strict";
import { test } from "node:test";
import { BsonDate, Double } from "../../../bson/types.ts";
import {
  looseEquals,
  isLess,
  isTruthy,
  getScriptProperty,
  toNumber,
  addOrConcat,
} from "./script-values.ts";

test("$where converts values to numbers and booleans as JavaScript does", () => {
  const falsy = [0, 0n, new Double(Number.NaN), "", false, null, undefined];
  assert.deepEqual(
    falsy.map(isTruthy),
    falsy.map(() => false),
  );
  assert.deepEqual([isTruthy([]), isTruthy(new Map()), isTruthy("0")], [true, true, true]);
  assert.deepEqual([toNumber(""), toNumber(true), toNumber(new BsonDate(5))], [0, 1, 5]);
  assert.deepEqual(
    [looseEquals(null, undefined), looseEquals(0, null), looseEquals(1, "1")],
    [true, false, true],
  );
  assert.deepEqual([isLess("10", "9"), isLess("10", 9), isLess(null, 1)], [true, false, true]);
  assert.deepEqual([addOrConcat(1n, 2), addOrConcat("a", null)], [3, "anull"]);
  assert.deepEqual(
    [getScriptProperty("ab", 1), getScriptProperty(["x"], "length"), getScriptProperty(5, "a")],
    ["b", 1, undefined],
  );
});
