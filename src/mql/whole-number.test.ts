import assert from "node:assert/strict";
import { test } from "node:test";
import { parseDecimal } from "../bson/decimal-text.ts";
import { toBsonDouble } from "../bson/types.ts";
import type { BsonValue } from "../bson/types.ts";
import { isWholeNumber, truncateToInt64 } from "./whole-number.ts";

const cases: readonly (readonly [value: BsonValue, whole: bigint | undefined, isExact: boolean])[] =
  [
    [5, 5n, true],
    [-5n, -5n, true],
    [toBsonDouble(5), 5n, true],
    [-2.9, -2n, false],
    [parseDecimal("1.20e1") ?? null, 12n, true],
    [parseDecimal("-1.5") ?? null, -1n, false],
    [parseDecimal("1e30") ?? null, undefined, true],
    [2 ** 63, undefined, true],
    [Number.NaN, undefined, false],
    ["5", undefined, false],
  ];

test("truncateToInt64() cuts off fractions, and isWholeNumber() finds them", () => {
  for (const [value, whole, isExact] of cases) {
    assert.equal(truncateToInt64(value), whole, String(value));
    assert.equal(isWholeNumber(value), isExact, String(value));
  }
});
