/**
 * 64-bit integer arithmetic that wraps like Go's int64. A value is a double if it is a safe
 * integer, and a bigint otherwise. Every result is normalized, so equal values have the same
 * representation.
 */
import { INT64_MIN } from "../../base/bigints.ts";

export type Int64Value = number | bigint;

/** Wraps `value` to an int64, and returns it as a double if that is exact. */
export function wrapToInt64(value: bigint): Int64Value {
  return toNumberIfSafe(BigInt.asIntN(64, value));
}

/**
 * Wraps `value` to a uint64. Signed and unsigned sums, differences and products have the same bits,
 * so they are computed as int64 and then converted here.
 */
export function wrapToUint64(value: Int64Value): Int64Value {
  if (typeof value === "number" && value >= 0 && Number.isSafeInteger(value)) return value;
  return toNumberIfSafe(BigInt.asUintN(64, BigInt(value)));
}

/** Converts a bigint to a double if it is a safe integer. */
export function toNumberIfSafe(value: bigint): Int64Value {
  const double = Number(value);
  return Number.isSafeInteger(double) ? double : value;
}

/** Truncates a number to the given integer type. Returns undefined if it is out of range. */
export function toIntegerInRange(
  value: Int64Value,
  type: "integer" | "unsigned",
): Int64Value | undefined {
  if (typeof value === "number" && !Number.isFinite(value)) return undefined;
  const whole = typeof value === "number" ? BigInt(Math.trunc(value)) : value;
  const wrapped = type === "integer" ? BigInt.asIntN(64, whole) : BigInt.asUintN(64, whole);
  return wrapped === whole ? toNumberIfSafe(whole) : undefined;
}

export function addInt(a: Int64Value, b: Int64Value): Int64Value {
  if (typeof a === "number" && typeof b === "number") {
    const sum = a + b;
    if (Number.isSafeInteger(sum)) return sum;
  }
  return wrapToInt64(BigInt(a) + BigInt(b));
}

export function subtractInt(a: Int64Value, b: Int64Value): Int64Value {
  if (typeof a === "number" && typeof b === "number") {
    const difference = a - b;
    if (Number.isSafeInteger(difference)) return difference;
  }
  return wrapToInt64(BigInt(a) - BigInt(b));
}

export function multiplyInt(a: Int64Value, b: Int64Value): Int64Value {
  if (typeof a === "number" && typeof b === "number") {
    const product = a * b;
    // Adding 0 turns -0, which integers do not have, into 0.
    if (Number.isSafeInteger(product)) return product + 0;
  }
  return wrapToInt64(BigInt(a) * BigInt(b));
}

/** Returns the remainder with the sign of the dividend. In InfluxQL, a divisor of 0 gives 0. */
export function remainderInt(a: Int64Value, b: Int64Value): Int64Value {
  const divisor = BigInt(b);
  return divisor === 0n ? 0 : wrapToInt64(BigInt(a) % divisor);
}

export function applyBitwiseOperator(
  operator: "&" | "|" | "^",
  a: Int64Value,
  b: Int64Value,
): Int64Value {
  const x = BigInt(a);
  const y = BigInt(b);
  return wrapToInt64(operator === "&" ? x & y : operator === "|" ? x | y : x ^ y);
}

/** Truncates a float toward zero. As on amd64, a value out of range becomes the smallest int64. */
export function truncateToInt(value: number): Int64Value {
  const whole = Math.trunc(value);
  if (Number.isSafeInteger(whole)) return whole + 0;
  if (!Number.isFinite(whole) || Math.abs(whole) >= 2 ** 63) return INT64_MIN;
  return wrapToInt64(BigInt(whole));
}
