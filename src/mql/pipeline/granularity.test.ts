import assert from "node:assert/strict";
import { test } from "node:test";
import { toDouble } from "../../bson/arithmetic.ts";
import { decimalFromBigInt } from "../../bson/decimal-arithmetic.ts";
import { packDecimal128 } from "../../bson/decimal.ts";
import { Decimal128 } from "../../bson/types.ts";
import { findGranularityRounder } from "./granularity.ts";

test("granularities round to the next number above and below", () => {
  const cases = [
    ["R5", 7, 10, 6.3],
    ["R5", 10, 16, 6.300000000000001],
    ["1-2-5", 3, 5, 2],
    ["1-2-5", 50, 100, 20],
    ["E6", 0.8, 1, 0.68],
    ["E12", 83, 100, 82],
    ["E192", 1234, 1240, 1230],
    ["POWERSOF2", 8, 16, 4],
    ["POWERSOF2", 9, 16, 8],
    ["R80", 0, 0, 0],
  ] as const;
  for (const [name, value, up, down] of cases) {
    const granularity = findGranularityRounder(name);
    const near = (a: unknown, b: number) => Math.abs(toDouble(a as number) - b) < 1e-9 * (1 + b);
    assert.ok(near(granularity?.up(value), up), `${name} up from ${value}`);
    assert.ok(near(granularity?.down(value), down), `${name} down from ${value}`);
  }
});

test("findGranularityRounder() accepts only known series, and preserves the decimal type", () => {
  for (const name of ["R6", "r5", "constructor", ""])
    assert.equal(findGranularityRounder(name), undefined);
  const rounded = findGranularityRounder("R5")?.up(packDecimal128(decimalFromBigInt(7n)));
  assert.ok(rounded instanceof Decimal128);
  assert.equal(toDouble(rounded), 10);
});
