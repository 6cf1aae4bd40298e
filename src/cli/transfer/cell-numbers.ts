/**
 * Parses numbers in table cells, which may have a decimal point or comma and thousands separators.
 */
import { parseDecimal } from "../../bson/decimal-text.ts";
import { parseJsonNumber } from "../../bson/json-parser.ts";
import type { BsonValue } from "../../bson/types.ts";

export interface ParsedCellNumber {
  /** The number in JSON notation. */
  readonly digits: string;
  /** The thousands separator, or "". */
  readonly separator: string;
  /** The digits after the decimal mark. */
  readonly fraction: string;
  readonly hasExponent: boolean;
}

/** The maximum length of a cell that is parsed as a number. */
const CHARACTERS_MAX = 400;
const DECIMAL_DIGITS_MAX = 34;
/** Significant digits: a float always preserves `min`, and toExponential() prints at most `max`. */
const floatDigits = { min: 15, max: 101 } as const;

// The number pattern for each decimal mark. Leading zeros do not match, because 00123 is a code.
const patterns = {
  ".": /^(-?)([1-9]\d{0,2}([ ,'’])\d{3}(?:\3\d{3})*|0|[1-9]\d*|(?=\.\d))(?:\.(\d+))?(e[+-]?\d+)?$/i,
  ",": /^(-?)([1-9]\d{0,2}([ .'’])\d{3}(?:\3\d{3})*|0|[1-9]\d*|(?=,\d))(?:,(\d+))?(e[+-]?\d+)?$/i,
} as const;

/** An integer that is exact as a float, and the same with either decimal mark. */
export const shortIntegerPattern = /^(?:0|-?[1-9]\d{0,14})$/;

/**
 * Parses a number. Returns undefined if it is invalid with this decimal mark or has too many digits
 * to store.
 */
export function parseCellNumber(text: string, mark: "." | ","): ParsedCellNumber | undefined {
  const found = text.length > CHARACTERS_MAX ? null : patterns[mark].exec(asciiOf(text));
  if (found === null) return undefined;
  const [, sign = "", whole = "", separator = "", fraction = "", exponent = ""] = found;
  if (separator !== "" && exponent !== "") return undefined;
  const integer = separator === "" ? whole || "0" : whole.replaceAll(separator, "");
  const digits = `${sign}${integer}${fraction === "" ? "" : "."}${fraction}${exponent}`;
  const number = { digits, separator, fraction, hasExponent: exponent !== "" };
  // Integers beyond 64 bits are treated as identifiers, such as card numbers.
  if (isInteger(number)) return isInt64(digits) ? number : undefined;
  return fitsFloat(digits) || fitsDecimal(digits) ? number : undefined;
}

/** Converts full-width characters to ASCII. Complete NFKC normalization would turn 10² into 102. */
function asciiOf(text: string): string {
  if (/^[\x20-\x7e]*$/.test(text)) return text;
  return text
    .replaceAll(/[\uff0c-\uff19\u00a0\u2009\u202f]/g, (sign) => sign.normalize("NFKC"))
    .replace("\u2212", "-");
}

export function isInteger({ fraction, hasExponent }: ParsedCellNumber): boolean {
  return fraction === "" && !hasExponent;
}

export function isInt64(digits: string): boolean {
  return digits.length < 19 || BigInt.asIntN(64, BigInt(digits)) === BigInt(digits);
}

/** Returns true if the text is an integer from 2^63 to 2^64 - 1. */
export function needsUint64(text: string): boolean {
  return /^[1-9]\d{18,19}$/.test(text) && BigInt(text) >> 63n === 1n;
}

/**
 * Returns true if converting to a float would drop trailing zeros. 5.0 does not count, because
 * floats are printed that way.
 */
export function hasTrailingZeros({ fraction, hasExponent }: ParsedCellNumber): boolean {
  return fraction.length > 1 && fraction.endsWith("0") && !hasExponent;
}

/** Converts the number to an integer or a float, or to a decimal if a float would lose digits. */
export function cellNumberToBson(number: ParsedCellNumber): BsonValue {
  const { digits } = number;
  if (isInteger(number)) return parseJsonNumber(digits);
  if (!fitsFloat(digits)) return parseDecimal(digits) ?? Number(digits);
  // Read a whole number with an exponent as an integer, because spreadsheets write 100000 as 1E+05.
  const isShortened = number.hasExponent && Number.isSafeInteger(Number(digits));
  return parseJsonNumber(isShortened ? String(Number(digits)) : digits);
}

/**
 * Returns true if a float reproduces all significant digits. Some programs print far more digits
 * than a float needs.
 */
export function fitsFloat(text: string): boolean {
  if (text.length <= floatDigits.min && !/e/i.test(text)) return true;
  const value = Number(text);
  const digits = significant(text);
  if (!Number.isFinite(value)) return false;
  if (digits === significant(String(value))) return true;
  const places = Math.min(digits.length, floatDigits.max) - 1;
  return digits === significant(value.toExponential(places));
}

export function fitsDecimal(text: string): boolean {
  const [mantissa = "", exponent = ""] = text.split(/e[+-]?/i);
  const digits = mantissa.replaceAll(/\D/g, "").replace(/^0+/, "");
  return digits.length <= DECIMAL_DIGITS_MAX && exponent.length <= 3;
}

function significant(number: string): string {
  return /[1-9](?:\d*[1-9])?/.exec(number.replaceAll(/e.*|\./gi, ""))?.[0] ?? "";
}
