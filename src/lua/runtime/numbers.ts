/** Conversions between numbers and text, with the results of C's strtod() and printf(). */
import { chargeSteps } from "./meter.ts";
import type { Value } from "./values.ts";

const CONVERSION_STEPS = 10;
const decimal = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?/i;
const hexadecimal = /^[+-]?0x(?=\.?[\da-f])([\da-f]*)(?:\.([\da-f]*))?(?:p([+-]?\d+))?/i;
const notFinite = /^[+-]?(?:(nan)|inf(?:inity)?)/i;

/** Returns the number at the start of the text, and its length. */
export function parseLeadingNumber(
  text: string,
): readonly [value: number, length: number] | undefined {
  const sign = text.startsWith("-") ? -1 : 1;
  const hex = hexadecimal.exec(text);
  if (hex !== null) {
    const [all, whole = "", fraction = "", exponent = "0"] = hex;
    const scale = 2 ** (Number(exponent) - 4 * fraction.length);
    return [sign * Number.parseInt(whole + fraction, 16) * scale, all.length];
  }
  const digits = decimal.exec(text)?.[0];
  if (digits !== undefined) return [Number(digits), digits.length];
  const word = notFinite.exec(text);
  if (word === null) return undefined;
  return [word[1] === undefined ? sign * Infinity : Number.NaN, word[0].length];
}

export function isSpace(byte: number): boolean {
  return byte === 0x20 || (byte >= 0x09 && byte <= 0x0d);
}

/** Returns the text before the first NUL byte, which is all that C string functions would see. */
export function truncateAtNul(text: string): string {
  const end = text.indexOf("\0");
  return end < 0 ? text : text.slice(0, end);
}

export function trimSpace(text: string): string {
  let start = 0;
  let end = text.length;
  while (start < end && isSpace(text.charCodeAt(start))) start++;
  while (start < end && isSpace(text.charCodeAt(end - 1))) end--;
  return text.slice(start, end);
}

/** Lua's coercion to a number. */
export function coerceToLuaNumber(value: Value): number | undefined {
  if (typeof value === "number") return value;
  if (typeof value !== "string") return undefined;
  chargeSteps(CONVERSION_STEPS + value.length);
  const plain = shortInteger(value);
  if (plain !== undefined) return plain;
  const text = trimSpace(truncateAtNul(value));
  const found = parseLeadingNumber(text);
  return found?.[1] === text.length ? found[0] : undefined;
}

function shortInteger(text: string): number | undefined {
  if (text.length === 0 || text.length > 15) return undefined;
  let value = 0;
  for (let at = 0; at < text.length; at++) {
    const digit = text.charCodeAt(at) - 0x30;
    if (digit < 0 || digit > 9) return undefined;
    value = value * 10 + digit;
  }
  return value;
}

/** Lua's coercion to a string. */
export function coerceToLuaString(value: Value): string | undefined {
  if (typeof value === "string") return value;
  return typeof value === "number" ? formatNumber(value, 14) : undefined;
}

/** Converts to a 64-bit integer like C on x86, where an out-of-range value becomes -2^63. */
export function toInteger(value: number): number {
  return Math.abs(value) < 2 ** 63 ? Math.trunc(value) + 0 : -(2 ** 63);
}

/** Converts to an unsigned 64-bit integer like C on x86. */
export function toUint64(value: number): bigint {
  if (value >= 2 ** 64) return 0n;
  return BigInt.asUintN(64, BigInt(value >= 2 ** 63 ? value : toInteger(value)));
}

/**
 * Returns whether C prints a minus sign for the value. That includes NaN, because 0/0 is negative
 * on x86.
 */
export function printsMinusSign(value: number): boolean {
  return !(value > 0) && !Object.is(value, 0);
}

/** Formats a number like printf's %.{precision}g. */
export function formatNumber(value: number, precision: number): string {
  chargeSteps(CONVERSION_STEPS);
  const size = Math.abs(value);
  const sign = printsMinusSign(value) ? "-" : "";
  if (Number.isSafeInteger(size)) {
    const digits = String(size);
    if (digits.length <= precision) return sign + digits;
  }
  if (!Number.isFinite(size)) return sign + (size > 0 ? "inf" : "nan");
  return sign + withoutTrailingZeros(formatSignificantDigits(size, precision));
}

/** Formats a finite, non-negative number like printf's %g, but keeps trailing zeros. */
export function formatSignificantDigits(size: number, precision: number): string {
  const text = formatExponential(size, precision - 1);
  const exponent = Number(text.slice(text.indexOf("e") + 1));
  if (exponent < -4 || exponent >= precision) return text;
  const digits = text.slice(0, text.indexOf("e")).replace(".", "");
  if (exponent < 0) return `0.${"0".repeat(-exponent - 1)}${digits}`;
  const point = exponent + 1;
  return point === precision ? digits : `${digits.slice(0, point)}.${digits.slice(point)}`;
}

export function withoutTrailingZeros(text: string): string {
  return text.includes(".") ? text.replace(/\.?0*(e.*)?$/, "$1") : text;
}

/** Formats a finite, non-negative number like printf's %e. */
export function formatExponential(size: number, places: number): string {
  chargeSteps(10 * CONVERSION_STEPS);
  const [digits = "", exponent = ""] = size.toExponential(places).split("e");
  const rounded = tieToEven(digits, size, places - Number(exponent));
  return `${rounded}e${exponent.charAt(0)}${exponent.slice(1).padStart(2, "0")}`;
}

/** Formats a finite, non-negative number like printf's %f. */
export function formatFixed(size: number, places: number): string {
  chargeSteps(10 * CONVERSION_STEPS);
  if (size < 1e21) return tieToEven(size.toFixed(places), size, places);
  return String(BigInt(size)) + (0).toFixed(places).slice(1);
}

/** Corrects the last digit of an exact tie, which JavaScript rounds up but C rounds to even. */
function tieToEven(digits: string, size: number, places: number): string {
  const last = Number(digits.at(-1));
  if (last % 2 === 0) return digits;
  const isHalf = (size * 2 ** (places + 1)) % 2 === 1;
  const isTie = isHalf && (places >= 0 || BigInt(size) % 5n ** BigInt(-places) === 0n);
  return isTie ? digits.slice(0, -1) + String(last - 1) : digits;
}
