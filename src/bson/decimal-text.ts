/**
 * Parses and prints Decimal128 by the rules of IEEE 754 and BSON. Trailing zeros are preserved, so
 * "1.20" and "1.2" are equal but print differently. Large and small numbers use scientific
 * notation, such as "1.2E+10".
 */
import { roundToDecimal128 } from "./decimal-arithmetic.ts";
import { DECIMAL_DIGITS_MAX, unpackDecimal128, packDecimal128 } from "./decimal.ts";
import type { Decimal128 } from "./types.ts";

/** Numbers smaller than 0.000001 are printed in scientific notation. */
const PLAIN_EXPONENT_MIN = -6;
/** Exponents beyond this mean zero or infinity, whatever the digits are. */
const EXPONENT_BOUND = 1e9;

/** Captures the sign, the digits before and after the point, and the exponent. */
export const finiteDecimalPattern = /^([+-]?)(\d*)(?:\.(\d*))?(?:e([+-]?\d+))?$/i;
const infinityPattern = /^([+-]?)inf(?:inity)?$/i;
const nanPattern = /^[+-]?nan$/i;

/** Parses a decimal, rounding to 34 digits. Returns undefined if the text is not a number. */
export function parseDecimal(text: string): Decimal128 | undefined {
  const match = finiteDecimalPattern.exec(text);
  if (match === null) {
    if (nanPattern.test(text)) return packDecimal128({ kind: "nan" });
    const infinity = infinityPattern.exec(text);
    if (infinity === null) return undefined;
    return packDecimal128({ kind: "infinity", isNegative: infinity[1] === "-" });
  }
  const [, sign, whole = "", fraction = "", power = "0"] = match;
  if (whole === "" && fraction === "") return undefined;
  const digits = (whole + fraction).replace(/^0+(?=\d)/, "");
  const bounded = Math.max(-EXPONENT_BOUND, Math.min(EXPONENT_BOUND, Number(power)));
  const exponent = bounded - fraction.length;
  return packDecimal128(
    roundToDecimal128({ ...shortened(digits, exponent), isNegative: sign === "-" }),
  );
}

/**
 * Keeps only the digits that affect rounding, because parsing a million digits as a bigint is slow.
 * A final sticky digit of 1 records that a dropped digit was not zero.
 */
function shortened(
  digits: string,
  exponent: number,
): { readonly coefficient: bigint; readonly exponent: number } {
  const kept = DECIMAL_DIGITS_MAX + 2;
  if (digits.length <= kept) return { coefficient: BigInt(digits), exponent };
  const rest = /[1-9]/.test(digits.slice(kept)) ? "1" : "0";
  const left = digits.length - kept - 1;
  return { coefficient: BigInt(digits.slice(0, kept) + rest), exponent: exponent + left };
}

/** Formats a decimal so that parseDecimal() reads it back exactly. */
export function printDecimal(value: Decimal128): string {
  const decimal = unpackDecimal128(value);
  if (decimal.kind === "nan") return "NaN";
  const sign = decimal.isNegative ? "-" : "";
  if (decimal.kind === "infinity") return `${sign}Infinity`;
  const { coefficient, exponent } = decimal;
  const digits = String(coefficient);
  const isPlain = exponent <= 0 && exponent + digits.length - 1 >= PLAIN_EXPONENT_MIN;
  return (
    sign +
    (isPlain ? formatPlainNotation(digits, exponent) : formatScientificNotation(digits, exponent))
  );
}

/** Formats digits * 10^exponent without an exponent, as in "0.050" or "1500". */
export function formatPlainNotation(digits: string, exponent: number): string {
  if (exponent >= 0) return digits === "0" ? digits : digits + "0".repeat(exponent);
  const padded = digits.padStart(1 - exponent, "0");
  return `${padded.slice(0, exponent)}.${padded.slice(exponent)}`;
}

/** Formats digits * 10^exponent with one digit before the point, as in "1.25E+10". */
export function formatScientificNotation(digits: string, exponent: number): string {
  const fraction = digits.length > 1 ? `.${digits.slice(1)}` : "";
  const power = exponent + digits.length - 1;
  return `${digits[0]}${fraction}E${power < 0 ? "" : "+"}${power}`;
}
