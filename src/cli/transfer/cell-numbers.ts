/** Numbers as they are written in tables: with a decimal point or comma, and grouped digits. */
import { parseDecimal } from "../../bson/decimal-text.ts";
import { numberIn } from "../../bson/json-parser.ts";
import type { BsonValue } from "../../bson/types.ts";

export interface WrittenNumber {
  /** The number as JSON would have it. */
  readonly digits: string;
  /** The thousands separator, or "". */
  readonly separator: string;
  /** The digits behind the decimal mark. */
  readonly fraction: string;
  readonly hasExponent: boolean;
}

/** Longer cells are not examined. */
const CHARACTERS_MAX = 400;
const DECIMAL_DIGITS_MAX = 34;
/** A float holds every number of `min` digits; toExponential() gives at most `max`. */
const floatDigits = { min: 15, max: 101 } as const;

// Leading zeros do not match: 00123 is a code.
const patterns = {
  ".": /^(-?)([1-9]\d{0,2}([ ,'’])\d{3}(?:\3\d{3})*|0|[1-9]\d*|(?=\.\d))(?:\.(\d+))?(e[+-]?\d+)?$/i,
  ",": /^(-?)([1-9]\d{0,2}([ .'’])\d{3}(?:\3\d{3})*|0|[1-9]\d*|(?=,\d))(?:,(\d+))?(e[+-]?\d+)?$/i,
} as const;

/** An integer that is exact as a float, and the same with either decimal mark. */
export const shortInteger = /^(?:0|-?[1-9]\d{0,14})$/;

/** Undefined: the text is no number with this decimal mark, or has too many digits to be stored. */
export function writtenNumber(text: string, mark: "." | ","): WrittenNumber | undefined {
  const found = text.length > CHARACTERS_MAX ? null : patterns[mark].exec(asciiOf(text));
  if (found === null) return undefined;
  const [, sign = "", whole = "", separator = "", fraction = "", exponent = ""] = found;
  if (separator !== "" && exponent !== "") return undefined;
  const integer = separator === "" ? whole || "0" : whole.replaceAll(separator, "");
  const digits = `${sign}${integer}${fraction === "" ? "" : "."}${fraction}${exponent}`;
  const number = { digits, separator, fraction, hasExponent: exponent !== "" };
  // Longer integers are identifiers, such as the numbers of cards.
  if (isInteger(number)) return isInt64(digits) ? number : undefined;
  return fitsFloat(digits) || fitsDecimal(digits) ? number : undefined;
}

/** Only full-width forms are folded: NFKC as a whole would turn 10² into 102. */
function asciiOf(text: string): string {
  if (/^[\x20-\x7e]*$/.test(text)) return text;
  return text
    .replaceAll(/[\uff0c-\uff19\u00a0\u2009\u202f]/g, (sign) => sign.normalize("NFKC"))
    .replace("\u2212", "-");
}

export function isInteger({ fraction, hasExponent }: WrittenNumber): boolean {
  return fraction === "" && !hasExponent;
}

export function isInt64(digits: string): boolean {
  return digits.length < 19 || BigInt.asIntN(64, BigInt(digits)) === BigInt(digits);
}

/** Whether it is an integer from 2^63 to 2^64 - 1. */
export function isUnsignedOnly(text: string): boolean {
  return /^[1-9]\d{18,19}$/.test(text) && BigInt(text) >> 63n === 1n;
}

/** Whether a float would print fewer places. 5.0 is how a float prints. */
export function hasTrailingZeros({ fraction, hasExponent }: WrittenNumber): boolean {
  return fraction.length > 1 && fraction.endsWith("0") && !hasExponent;
}

/** An integer, a float, or a decimal if a float would lose digits. */
export function numberValue(number: WrittenNumber): BsonValue {
  const { digits } = number;
  if (isInteger(number)) return numberIn(digits);
  if (!fitsFloat(digits)) return parseDecimal(digits) ?? Number(digits);
  // Spreadsheets shorten integers to 1E+05.
  const isShortened = number.hasExponent && Number.isSafeInteger(Number(digits));
  return numberIn(isShortened ? String(Number(digits)) : digits);
}

/** Whether these are the digits of a float. Programs print many more than a float needs. */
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
