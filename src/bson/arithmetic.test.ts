import assert from "node:assert/strict";
import { test } from "node:test";
import {
  absolute,
  add,
  addUnlessOverflow,
  divide,
  modulo,
  multiply,
  multiplyUnlessOverflow,
  round,
  subtract,
  toDecimal,
  toExactBigInt,
} from "./arithmetic.ts";
import type { BsonNumber } from "./arithmetic.ts";
import { decimalFromBigInt } from "./decimal-arithmetic.ts";
import { unpackDecimal128, packDecimal128 } from "./decimal.ts";
import { Decimal128, Double } from "./types.ts";

const longMax = 2n ** 63n - 1n;
const longMin = -(2n ** 63n);

function decimal(value: bigint, exponent = 0): Decimal128 {
  return packDecimal128(decimalFromBigInt(value, exponent));
}

/** Formats a number with its type, so that 5, 5.0 and Decimal 5.0 look different. */
function shown(value: BsonNumber | undefined): string {
  if (value instanceof Decimal128) {
    const parts = unpackDecimal128(value);
    if (parts.kind !== "finite") return parts.kind;
    return `${parts.isNegative ? "-" : ""}${parts.coefficient}e${parts.exponent}`;
  }
  if (value instanceof Double) return `${value.value}.0`;
  return typeof value === "bigint" ? `${value}n` : Object.is(value, -0) ? "-0" : String(value);
}

type Case = readonly [BsonNumber, BsonNumber, string];

test("add() has the widest type of its operands", () => {
  const cases: readonly Case[] = [
    [1, 2, "3"],
    [2 ** 31 - 1, 1, "2147483648n"],
    [1, 2n, "3n"],
    [longMax, 1, "9223372036854776000"],
    [1, new Double(1), "2.0"],
    [0.5, 1n, "1.5"],
    [decimal(120n, -2), decimal(13n, -1), "250e-2"],
    [decimal(1n), 0.1, "1100000000000000e-15"],
    [decimal(10n ** 34n - 1n), decimal(1n), "1000000000000000000000000000000000e1"],
    [decimal(1n, 6000), decimal(-1n, -6000), "1000000000000000000000000000000000e5967"],
    [decimal(9n, 6144), decimal(9n, 6144), "infinity"],
  ];
  for (const [a, b, sum] of cases) {
    assert.equal(shown(add(a, b)), sum);
    assert.equal(shown(add(b, a)), sum);
  }
});

test("addUnlessOverflow() and multiplyUnlessOverflow() are undefined when an int64 overflows", () => {
  assert.equal(addUnlessOverflow(longMax, 1), undefined);
  assert.equal(addUnlessOverflow(longMin, -1n), undefined);
  assert.equal(multiplyUnlessOverflow(longMax, 2), undefined);
  assert.equal(shown(addUnlessOverflow(2 ** 31 - 1, 1)), "2147483648n");
  assert.equal(shown(multiplyUnlessOverflow(2 ** 30, 2 ** 30)), "1152921504606846976n");
});

test("subtract(), multiply(), divide() and modulo() follow the types", () => {
  assert.equal(shown(subtract(-(2 ** 31), 1)), "-2147483649n");
  assert.equal(shown(subtract(longMin, 1)), "-9223372036854776000");
  assert.equal(shown(multiply(-1, 0)), "0");
  assert.equal(shown(multiply(new Double(-1), 0)), "-0");
  assert.equal(shown(multiply(decimal(12n, -1), 3)), "36e-1");
  const quotients: readonly Case[] = [
    [7, 2, "3.5"],
    [6, 2, "3.0"],
    [decimal(1n), 3, "3333333333333333333333333333333333e-34"],
    [decimal(2n), 3, "6666666666666666666666666666666667e-34"],
    [decimal(6n), 2, "3e0"],
    [decimal(1n), 8, "125e-3"],
  ];
  for (const [a, b, quotient] of quotients) assert.equal(shown(divide(a, b)), quotient);
  const rests: readonly Case[] = [
    [-7, 3, "-1"],
    [-6, 3, "0"],
    [7n, 3, "1n"],
    [7.5, 2, "1.5"],
    [decimal(75n, -1), 2, "15e-1"],
  ];
  for (const [a, b, rest] of rests) assert.equal(shown(modulo(a, b)), rest);
});

test("round() rounds half to even and keeps the type", () => {
  const cases: readonly (readonly [BsonNumber, number, string])[] = [
    [2.5, 0, "2.0"],
    [3.5, 0, "4.0"],
    [-2.5, 0, "-2.0"],
    [1.005, 2, "1.0"],
    [2.675, 2, "2.67"],
    [15, -1, "20"],
    [25n, -1, "20n"],
    [2 ** 31 - 1, -1, "2147483650n"],
    [longMax, -1, "undefined"],
    [decimal(12345n, -3), 1, "123e-1"],
    [1e300, 5, "1e+300"],
  ];
  for (const [value, places, rounded] of cases) {
    assert.equal(shown(round(value, "even", places)), rounded);
  }
  assert.equal(shown(round(-1.5, "floor")), "-2.0");
  assert.equal(shown(round(-1.5, "ceil")), "-1.0");
  assert.equal(shown(round(-1.5, "cut")), "-1.0");
});

test("absolute() returns undefined for the smallest int64", () => {
  assert.equal(absolute(longMin), undefined);
  assert.equal(shown(absolute(-(2 ** 31))), "2147483648n");
  assert.equal(shown(absolute(decimal(-15n, -1))), "15e-1");
});

test("toDecimal() gives a double 15 digits, and toExactBigInt() takes whole numbers of all types", () => {
  assert.equal(shown(packDecimal128(toDecimal(2.5))), "250000000000000e-14");
  assert.equal(toExactBigInt(new Double(5)), 5n);
  assert.equal(toExactBigInt(decimal(-50n, -1)), -5n);
  assert.equal(toExactBigInt(decimal(55n, -1)), undefined);
  assert.equal(toExactBigInt(Number.NaN), undefined);
});
