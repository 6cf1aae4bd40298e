/**
 * Arithmetic on all BSON number types. A result has the widest type of its operands:
 *
 *   int32  < int64 < double < decimal
 *
 * An int32 that overflows becomes an int64. An int64 overflow yields a double in expressions but is
 * an error in updates. Therefore addUnlessOverflow() and multiplyUnlessOverflow() return undefined
 * on overflow, and the others return a double.
 */
import { INT64_MIN, isInt64 } from "../base/bigints.ts";
import {
  addDecimals,
  decimalNaN,
  decimalFromBigInt,
  divideDecimals,
  padToFullPrecision,
  infiniteDecimal,
  multiplyDecimals,
  negateDecimal,
  quantizeDecimal,
  remainderOfDecimals,
} from "./decimal-arithmetic.ts";
import type { RoundingMode } from "./decimal-arithmetic.ts";
import { decimalToDouble, unpackDecimal128, packDecimal128 } from "./decimal.ts";
import type { Decimal } from "./decimal.ts";
import { Decimal128, Double, toBsonDouble, isInt32 } from "./types.ts";

export type BsonNumber = number | bigint | Double | Decimal128;

/** Returns the integer as an int32 if it fits, and otherwise as an int64. */
export function narrowestInteger(value: bigint): number | bigint {
  const short = Number(value);
  return isInt32(short) ? short : value;
}

/** Returns whether the value's type is int32 or int64. */
export function isInteger(value: BsonNumber): value is number | bigint {
  return typeof value === "bigint" || (typeof value === "number" && isInt32(value));
}

/** Converts a number to the nearest double. */
export function toDouble(value: BsonNumber): number {
  if (typeof value === "number") return value;
  if (typeof value === "bigint") return Number(value);
  return value instanceof Double ? value.value : decimalToDouble(value);
}

/** Converts a number of any type to a bigint. Returns undefined if its value is not an integer. */
export function toExactBigInt(value: BsonNumber): bigint | undefined {
  if (typeof value === "bigint") return value;
  if (!(value instanceof Decimal128)) {
    const double = toDouble(value);
    return Number.isInteger(double) ? BigInt(double) : undefined;
  }
  const decimal = unpackDecimal128(value);
  if (decimal.kind !== "finite") return undefined;
  const { isNegative, coefficient, exponent } = decimal;
  if (coefficient === 0n) return 0n;
  const unit = 10n ** BigInt(Math.abs(exponent));
  if (exponent < 0 && coefficient % unit !== 0n) return undefined;
  const whole = exponent < 0 ? coefficient / unit : coefficient * unit;
  return isNegative ? -whole : whole;
}

/**
 * Converts a number to a decimal. By default a double keeps 15 significant digits, as in MongoDB.
 */
export function toDecimal(value: BsonNumber, digits: 15 | 34 = 15): Decimal {
  if (value instanceof Decimal128) return unpackDecimal128(value);
  if (isInteger(value)) return decimalFromBigInt(BigInt(value));
  const double = toDouble(value);
  if (Number.isNaN(double)) return decimalNaN;
  if (!Number.isFinite(double)) return infiniteDecimal(double < 0);
  if (double === 0) {
    return { kind: "finite", isNegative: Object.is(double, -0), coefficient: 0n, exponent: 0 };
  }
  // Take the digits from toExponential(), which is exact for any number of digits.
  const [text = "", power = ""] = double.toExponential(digits - 1).split("e");
  return decimalFromBigInt(BigInt(text.replace(".", "")), Number(power) - digits + 1);
}

export function isNaNNumber(value: BsonNumber): boolean {
  if (typeof value === "number") return Number.isNaN(value);
  return value instanceof Decimal128 && unpackDecimal128(value).kind === "nan";
}

/**
 * The implementations of an operation for each number type. The integer result is not
 * range-checked.
 */
interface Operation {
  readonly whole: (a: bigint, b: bigint) => bigint;
  readonly double: (a: number, b: number) => number;
  readonly decimal: (a: Decimal, b: Decimal) => Decimal;
}

const addition: Operation = {
  whole: (a, b) => a + b,
  double: (a, b) => a + b,
  decimal: addDecimals,
};
const subtraction: Operation = {
  whole: (a, b) => a - b,
  double: (a, b) => a - b,
  decimal: (a, b) => addDecimals(a, negateDecimal(b)),
};
const multiplication: Operation = {
  whole: (a, b) => a * b,
  double: (a, b) => a * b,
  decimal: multiplyDecimals,
};

/** Applies an operation in the wider type of the operands. Returns undefined on int64 overflow. */
function calculate(
  { whole, double, decimal }: Operation,
  a: BsonNumber,
  b: BsonNumber,
): BsonNumber | undefined {
  if (a instanceof Decimal128 || b instanceof Decimal128) {
    return packDecimal128(decimal(toDecimal(a), toDecimal(b)));
  }
  if (!isInteger(a) || !isInteger(b)) return toBsonDouble(double(toDouble(a), toDouble(b)));
  if (typeof a === "number" && typeof b === "number") {
    const short = double(a, b) + 0;
    return isInt32(short) ? short : whole(BigInt(a), BigInt(b));
  }
  const long = whole(BigInt(a), BigInt(b));
  return isInt64(long) ? long : undefined;
}

function calculateWithWidening(operation: Operation, a: BsonNumber, b: BsonNumber): BsonNumber {
  const result = calculate(operation, a, b);
  return result ?? toBsonDouble(operation.double(toDouble(a), toDouble(b)));
}

/** Returns the sum, or undefined on int64 overflow. */
export function addUnlessOverflow(a: BsonNumber, b: BsonNumber): BsonNumber | undefined {
  return calculate(addition, a, b);
}

/** Returns the product, or undefined on int64 overflow. */
export function multiplyUnlessOverflow(a: BsonNumber, b: BsonNumber): BsonNumber | undefined {
  return calculate(multiplication, a, b);
}

export function add(a: BsonNumber, b: BsonNumber): BsonNumber {
  return calculateWithWidening(addition, a, b);
}

export function subtract(a: BsonNumber, b: BsonNumber): BsonNumber {
  return calculateWithWidening(subtraction, a, b);
}

export function multiply(a: BsonNumber, b: BsonNumber): BsonNumber {
  return calculateWithWidening(multiplication, a, b);
}

/**
 * Returns a decimal if either operand is a decimal, otherwise a double. The caller must reject b =
 * 0.
 */
export function divide(a: BsonNumber, b: BsonNumber): BsonNumber {
  if (a instanceof Decimal128 || b instanceof Decimal128) {
    return packDecimal128(divideDecimals(toDecimal(a), toDecimal(b)));
  }
  return toBsonDouble(toDouble(a) / toDouble(b));
}

/** Returns the remainder, which has the sign of `a`. The caller must reject b = 0. */
export function modulo(a: BsonNumber, b: BsonNumber): BsonNumber {
  if (a instanceof Decimal128 || b instanceof Decimal128) {
    return packDecimal128(remainderOfDecimals(toDecimal(a), toDecimal(b)));
  }
  if (!isInteger(a) || !isInteger(b)) return toBsonDouble(toDouble(a) % toDouble(b));
  if (typeof a === "number" && typeof b === "number") return (a % b) + 0;
  return BigInt(a) % BigInt(b);
}

export function isZero(value: BsonNumber): boolean {
  if (!(value instanceof Decimal128)) return toDouble(value) === 0;
  const decimal = unpackDecimal128(value);
  return decimal.kind === "finite" && decimal.coefficient === 0n;
}

/** Returns the absolute value, or undefined for the smallest int64, whose negation overflows. */
export function absolute(value: BsonNumber): BsonNumber | undefined {
  if (value instanceof Decimal128) {
    const decimal = unpackDecimal128(value);
    return decimal.kind === "nan" ? value : packDecimal128({ ...decimal, isNegative: false });
  }
  if (!isInteger(value)) return toBsonDouble(Math.abs(toDouble(value)));
  if (typeof value === "bigint") {
    if (value === INT64_MIN) return undefined;
    return value < 0n ? -value : value;
  }
  const positive = Math.abs(value);
  return isInt32(positive) ? positive : BigInt(positive);
}

/**
 * Rounds to a multiple of 10^-places. The type is kept, except that an int32 may widen to an int64.
 * Returns undefined on int64 overflow.
 */
export function round(value: BsonNumber, mode: RoundingMode, places = 0): BsonNumber | undefined {
  if (isInteger(value)) {
    if (places >= 0) return value;
    const rounded = quantizeDecimal(toDecimal(value), -places, mode);
    const whole = toExactBigInt(packDecimal128(rounded)) ?? 0n;
    if (!isInt64(whole)) return undefined;
    return typeof value === "bigint" ? whole : narrowestInteger(whole);
  }
  if (value instanceof Decimal128) {
    const decimal = unpackDecimal128(value);
    const rounded = quantizeDecimal(decimal, -places, mode);
    return packDecimal128(rounded.kind === "nan" ? padToFullPrecision(decimal) : rounded);
  }
  const double = toDouble(value);
  const isWhole = Number.isInteger(double) && places >= 0;
  if (isWhole || !Number.isFinite(double)) return value;
  const quick = roundQuickly(double, mode, places);
  if (quick !== undefined) return toBsonDouble(quick);
  const decimal = quantizeDecimal(toDecimal(value, 34), -places, mode);
  // NaN means that the rounding position lies beyond the 34th significant digit, so return the
  // value unchanged.
  if (decimal.kind === "nan") return value;
  return toBsonDouble(decimalToDouble(packDecimal128(decimal)));
}

const PLACES_QUICK_MAX = 15;
const DOUBLE_QUICK_MAX = 1e15;

/** Rounds common cases with doubles only. Returns undefined if decimal arithmetic is needed. */
function roundQuickly(value: number, mode: RoundingMode, places: number): number | undefined {
  if (places === 0) {
    if (mode !== "even")
      return { cut: Math.trunc, floor: Math.floor, ceil: Math.ceil }[mode](value);
    return Math.abs(value % 1) === 0.5 ? 2 * Math.round(value / 2) : Math.round(value);
  }
  if (mode !== "even" || places < 0 || places > PLACES_QUICK_MAX) return undefined;
  // toFixed() is correct except for exact ties, and only a multiple of 2^-(places + 1) can be a
  // tie.
  const isBetween = Number.isInteger(value * 2 ** (places + 1));
  if (isBetween || Math.abs(value) > DOUBLE_QUICK_MAX) return undefined;
  return Number(value.toFixed(places));
}
