/** Converts BSON numbers of any type to 64-bit integers. */
import { isInt64 } from "../base/bigints.ts";
import { toExactBigInt } from "../bson/arithmetic.ts";
import { unpackDecimal128 } from "../bson/decimal.ts";
import { Decimal128, Double, isNumeric } from "../bson/types.ts";
import type { BsonValue } from "../bson/types.ts";

/**
 * Truncates a number to an integer. Returns undefined if the value is not a finite number or does
 * not fit in 64 bits.
 */
export function truncateToInt64(value: BsonValue | undefined): bigint | undefined {
  if (typeof value === "bigint") return value;
  const whole = truncated(value);
  return whole !== undefined && isInt64(whole) ? whole : undefined;
}

function truncated(value: BsonValue | undefined): bigint | undefined {
  if (value instanceof Double) return BigInt(value.value);
  if (typeof value === "number") {
    return Number.isFinite(value) ? BigInt(Math.trunc(value)) : undefined;
  }
  if (!(value instanceof Decimal128)) return undefined;
  const decimal = unpackDecimal128(value);
  if (decimal.kind !== "finite") return undefined;
  const { coefficient, exponent, isNegative } = decimal;
  if (coefficient === 0n) return 0n;
  const power = 10n ** BigInt(Math.abs(exponent));
  const whole = exponent < 0 ? coefficient / power : coefficient * power;
  return isNegative ? -whole : whole;
}

/** Whether a number has no fraction. */
export function isWholeNumber(value: BsonValue | undefined): boolean {
  return isNumeric(value) && toExactBigInt(value) !== undefined;
}
