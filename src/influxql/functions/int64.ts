/**
 * Integers of 64 bits as Go has them: doubles while they are safe integers, bigints beyond, and
 * wrapping where int64 wraps. Every result is narrowed again, so that equal values have one form.
 */
import { INT64_MIN } from "../../base/bigints.ts";

export type Int = number | bigint;

/** The int64 that `value` wraps to, as a double if that is exact. */
export function toInt(value: bigint): Int {
  return narrowed(BigInt.asIntN(64, value));
}

/**
 * The uint64 that `value` wraps to. Sums, differences and products have the same 64 bits with and
 * without a sign, so they are computed as int64 and converted by this.
 */
export function toUnsigned(value: Int): Int {
  if (typeof value === "number" && value >= 0 && Number.isSafeInteger(value)) return value;
  return narrowed(BigInt.asUintN(64, BigInt(value)));
}

/** As a double if that is exact. */
export function narrowed(value: bigint): Int {
  const double = Number(value);
  return Number.isSafeInteger(double) ? double : value;
}

/** A number cut to an integer of the type; undefined: it is outside of the type's range. */
export function fitInto(value: Int, type: "integer" | "unsigned"): Int | undefined {
  if (typeof value === "number" && !Number.isFinite(value)) return undefined;
  const whole = typeof value === "number" ? BigInt(Math.trunc(value)) : value;
  const wrapped = type === "integer" ? BigInt.asIntN(64, whole) : BigInt.asUintN(64, whole);
  return wrapped === whole ? narrowed(whole) : undefined;
}

export function addInt(a: Int, b: Int): Int {
  if (typeof a === "number" && typeof b === "number") {
    const sum = a + b;
    if (Number.isSafeInteger(sum)) return sum;
  }
  return toInt(BigInt(a) + BigInt(b));
}

export function subtractInt(a: Int, b: Int): Int {
  if (typeof a === "number" && typeof b === "number") {
    const difference = a - b;
    if (Number.isSafeInteger(difference)) return difference;
  }
  return toInt(BigInt(a) - BigInt(b));
}

export function multiplyInt(a: Int, b: Int): Int {
  if (typeof a === "number" && typeof b === "number") {
    const product = a * b;
    // + 0: the product may be -0, which integers do not have.
    if (Number.isSafeInteger(product)) return product + 0;
  }
  return toInt(BigInt(a) * BigInt(b));
}

/** Remainder with the sign of the dividend; 0 when divided by 0, as InfluxQL has it. */
export function remainderInt(a: Int, b: Int): Int {
  const divisor = BigInt(b);
  return divisor === 0n ? 0 : toInt(BigInt(a) % divisor);
}

export function bitsOfInts(operator: "&" | "|" | "^", a: Int, b: Int): Int {
  const x = BigInt(a);
  const y = BigInt(b);
  return toInt(operator === "&" ? x & y : operator === "|" ? x | y : x ^ y);
}

/** A float cut to an int64: towards zero; what does not fit is the smallest int64, as on amd64. */
export function truncateToInt(value: number): Int {
  const whole = Math.trunc(value);
  if (Number.isSafeInteger(whole)) return whole + 0;
  if (!Number.isFinite(whole) || Math.abs(whole) >= 2 ** 63) return INT64_MIN;
  return toInt(BigInt(whole));
}
