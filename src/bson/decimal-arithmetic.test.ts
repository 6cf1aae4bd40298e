import assert from "node:assert/strict";
import { test } from "node:test";
import {
  addDecimals,
  decimalFromBigInt,
  divideDecimals,
  multiplyDecimals,
  quantizeDecimal,
  remainderOfDecimals,
} from "./decimal-arithmetic.ts";
import { parseDecimal, printDecimal } from "./decimal-text.ts";
import { unpackDecimal128, packDecimal128 } from "./decimal.ts";
import type { Decimal } from "./decimal.ts";

function decimal(text: string): Decimal {
  const value = parseDecimal(text);
  assert.ok(value, text);
  return unpackDecimal128(value);
}

test("results keep the exponent of their operands, or have 34 digits", () => {
  const cases = [
    [addDecimals, "1.20", "1.3", "2.50"],
    [addDecimals, "1", "-1.00", "0.00"],
    [addDecimals, "Infinity", "-Infinity", "NaN"],
    [
      addDecimals,
      "9999999999999999999999999999999999",
      "1",
      "1.000000000000000000000000000000000E+34",
    ],
    [multiplyDecimals, "1.5", "-0.20", "-0.300"],
    [multiplyDecimals, "Infinity", "0", "NaN"],
    [multiplyDecimals, "1E+6000", "1E+6000", "Infinity"],
    [divideDecimals, "1", "3", "0.3333333333333333333333333333333333"],
    [divideDecimals, "2", "3", "0.6666666666666666666666666666666667"],
    [divideDecimals, "10", "4", "2.5"],
    [divideDecimals, "1", "0", "Infinity"],
    [remainderOfDecimals, "-7.5", "2", "-1.5"],
    [remainderOfDecimals, "7", "0", "NaN"],
  ] as const;
  for (const [operation, a, b, expected] of cases) {
    assert.equal(printDecimal(packDecimal128(operation(decimal(a), decimal(b)))), expected);
  }
});

test("quantizeDecimal() supports four rounding modes", () => {
  const rounded = (text: string) => {
    return (["even", "cut", "floor", "ceil"] as const).map((mode) => {
      return printDecimal(packDecimal128(quantizeDecimal(decimal(text), 0, mode)));
    });
  };
  assert.deepEqual(rounded("2.5"), ["2", "2", "2", "3"]);
  assert.deepEqual(rounded("-3.5"), ["-4", "-3", "-4", "-3"]);
  assert.equal(quantizeDecimal(decimalFromBigInt(1n, 6000), 0, "even").kind, "nan");
});
