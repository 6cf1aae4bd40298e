/**
 * The D128 values of ordered maps: BSON's decimal128 (bson/decimal.ts) without negative zero,
 * infinity and NaN. Overflow and underflow are errors.
 *
 * The exponent is kept: 2.50 is 250e-2. Sums are exact, then rounded to 34 digits, half to even.
 */
import { CronosError } from "../../base/errors.ts";
import { decimalFromBigInt, signedCoefficient } from "../../bson/decimal-arithmetic.ts";
import {
  finiteDecimalPattern,
  formatPlainNotation,
  formatScientificNotation,
} from "../../bson/decimal-text.ts";
import { DECIMAL128_EXPONENT_MIN, unpackDecimal128, packDecimal128 } from "../../bson/decimal.ts";
import type { Decimal as AnyDecimal, FiniteDecimal } from "../../bson/decimal.ts";
import { Decimal128 } from "../../bson/types.ts";

/** coefficient * 10^exponent; the coefficient carries the sign. */
export interface Decimal {
  readonly coefficient: bigint;
  readonly exponent: number;
}

/**
 * The maximum length of a number's text, which is enough to write any decimal without an exponent.
 */
const TEXT_CHARACTERS_MAX = 8192;
const EXPONENT_DIGITS_MAX = 9;

/** Reads digits with an optional point and exponent. Throws INVALID_ARGUMENT. */
export function parseDecimal(text: string): Decimal {
  const match = text.length > TEXT_CHARACTERS_MAX ? null : finiteDecimalPattern.exec(text);
  const [, sign, whole = "", fraction = "", power = "0"] = match ?? [];
  const digits = whole + fraction;
  if (match === null || digits === "" || power.length > EXPONENT_DIGITS_MAX + 1) {
    throw new CronosError("INVALID_ARGUMENT", "invalid decimal");
  }
  const coefficient = BigInt(digits);
  return {
    coefficient: sign === "-" ? -coefficient : coefficient,
    exponent: Number(power) - fraction.length,
  };
}

/** Returns the exact sum; both must have come from decodeDecimal128() or be encodable. */
export function addDecimals(a: Decimal, b: Decimal): Decimal {
  // Check the range first, or an extreme exponent would produce a number with a million digits.
  const x = fitted(a);
  const y = fitted(b);
  const exponent = Math.min(x.exponent, y.exponent);
  const coefficient =
    signedCoefficient(x) * 10n ** BigInt(x.exponent - exponent) +
    signedCoefficient(y) * 10n ** BigInt(y.exponent - exponent);
  return { coefficient, exponent };
}

/** Throws INVALID_ARGUMENT for a number that is too large or too small. */
export function encodeDecimal128(decimal: Decimal): Buffer {
  return packDecimal128(fitted(decimal)).bytes;
}

/** Throws INVALID_ARGUMENT for infinity and NaN. */
export function decodeDecimal128(bytes: Buffer): Decimal {
  const decimal = unpackDecimal128(new Decimal128(bytes));
  if (decimal.kind !== "finite") {
    throw new CronosError(
      "INVALID_ARGUMENT",
      "Invalid stored value: Decimal128 is not representable as BigDecimal",
    );
  }
  return { coefficient: signedCoefficient(decimal), exponent: decimal.exponent };
}

/** Formats a decimal, by default without an exponent ("-0.05", "1500"). Trailing zeros are kept. */
export function formatDecimal(
  { coefficient, exponent }: Decimal,
  notation = formatPlainNotation,
): string {
  if (coefficient < 0n) return `-${notation(String(-coefficient), exponent)}`;
  return notation(String(coefficient), exponent);
}

/** Returns the number rounded to 34 digits, with an exponent that can be stored. */
function fitted(decimal: Decimal): FiniteDecimal {
  const { coefficient, exponent } = decimal;
  const result = decimalFromBigInt(coefficient, exponent);
  // Underflow: the exponent's lower limit removes digits that the limit of 34 digits would keep.
  const isUnderflow =
    exponent < DECIMAL128_EXPONENT_MIN &&
    significantDigits(result) !==
      significantDigits(decimalFromBigInt(coefficient, DECIMAL128_EXPONENT_MIN));
  if (result.kind === "finite" && !isUnderflow) return result;
  const shown = formatDecimal(decimal, formatScientificNotation);
  throw new CronosError(
    "INVALID_ARGUMENT",
    `Exponent is out of range for Decimal128 encoding of ${shown}`,
  );
}

function significantDigits(decimal: AnyDecimal): string {
  return decimal.kind === "finite" ? String(decimal.coefficient).replace(/0+$/, "") : "";
}
