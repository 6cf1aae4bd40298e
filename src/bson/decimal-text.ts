/**
 * Decimal128 as text, by the rules of IEEE 754 and BSON: "1.20" and "1.2" are different texts of
 * equal values, and both are kept. Large and small ones are in scientific form: "1.2E+10".
 */
import { roundedDecimal } from "./decimal-arithmetic.ts";
import { DIGITS_MAX, readDecimal, writeDecimal } from "./decimal.ts";
import type { Decimal128 } from "./types.ts";

/** Plain text is for numbers from 0.000001 on. */
const PLAIN_EXPONENT_MIN = -6;
/** Exponents beyond this mean zero or infinity, whatever the digits are. */
const EXPONENT_BOUND = 1e9;

/** Captures the sign, the digits before and after the point, and the exponent. */
export const finitePattern = /^([+-]?)(\d*)(?:\.(\d*))?(?:e([+-]?\d+))?$/i;
const infinityPattern = /^([+-]?)inf(?:inity)?$/i;
const nanPattern = /^[+-]?nan$/i;

/** The number in a text; undefined: there is none. More than 34 digits are rounded. */
export function parseDecimal(text: string): Decimal128 | undefined {
  const match = finitePattern.exec(text);
  if (match === null) {
    if (nanPattern.test(text)) return writeDecimal({ kind: "nan" });
    const infinity = infinityPattern.exec(text);
    if (infinity === null) return undefined;
    return writeDecimal({ kind: "infinity", isNegative: infinity[1] === "-" });
  }
  const [, sign, whole = "", fraction = "", power = "0"] = match;
  if (whole === "" && fraction === "") return undefined;
  const digits = (whole + fraction).replace(/^0+(?=\d)/, "");
  const bounded = Math.max(-EXPONENT_BOUND, Math.min(EXPONENT_BOUND, Number(power)));
  const exponent = bounded - fraction.length;
  return writeDecimal(roundedDecimal({ ...shortened(digits, exponent), isNegative: sign === "-" }));
}

/**
 * Keeps what rounding needs of many digits: reading a million of them as one number takes long. A
 * last digit 1 stands for all that are left out, if one is not zero.
 */
function shortened(
  digits: string,
  exponent: number,
): { readonly coefficient: bigint; readonly exponent: number } {
  const kept = DIGITS_MAX + 2;
  if (digits.length <= kept) return { coefficient: BigInt(digits), exponent };
  const rest = /[1-9]/.test(digits.slice(kept)) ? "1" : "0";
  const left = digits.length - kept - 1;
  return { coefficient: BigInt(digits.slice(0, kept) + rest), exponent: exponent + left };
}

/** The text that parseDecimal() reads as exactly this number. */
export function printDecimal(value: Decimal128): string {
  const decimal = readDecimal(value);
  if (decimal.kind === "nan") return "NaN";
  const sign = decimal.isNegative ? "-" : "";
  if (decimal.kind === "infinity") return `${sign}Infinity`;
  const { coefficient, exponent } = decimal;
  const digits = String(coefficient);
  const isPlain = exponent <= 0 && exponent + digits.length - 1 >= PLAIN_EXPONENT_MIN;
  return sign + (isPlain ? plainNotation(digits, exponent) : scientificNotation(digits, exponent));
}

/** digits * 10^exponent without an exponent: "0.050", "1500". */
export function plainNotation(digits: string, exponent: number): string {
  if (exponent >= 0) return digits === "0" ? digits : digits + "0".repeat(exponent);
  const padded = digits.padStart(1 - exponent, "0");
  return `${padded.slice(0, exponent)}.${padded.slice(exponent)}`;
}

/** digits * 10^exponent with one digit before the point: "1.25E+10". */
export function scientificNotation(digits: string, exponent: number): string {
  const fraction = digits.length > 1 ? `.${digits.slice(1)}` : "";
  const power = exponent + digits.length - 1;
  return `${digits[0]}${fraction}E${power < 0 ? "" : "+"}${power}`;
}
