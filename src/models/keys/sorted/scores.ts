/** Encodes sorted set scores in row keys, and parses and prints them as Redis 7.0 does. */
import { readKeyU32 } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";

export const SCORE_BYTES = 8;
const SIGN = 0x80000000;

const bits = new DataView(new ArrayBuffer(SCORE_BYTES));

/**
 * Encodes a score as a sortable big-endian double: the sign bit is flipped, or all bits if the
 * score is negative. -0 becomes 0.
 */
export function encodeSortableScore(score: number): Key {
  bits.setFloat64(0, score + 0);
  const flip = score < 0 ? -1 : 0;
  const high = bits.getInt32(0) ^ (flip | SIGN);
  const low = bits.getInt32(4) ^ flip;
  return String.fromCharCode(
    high >>> 24,
    (high >>> 16) & 0xff,
    (high >>> 8) & 0xff,
    high & 0xff,
    low >>> 24,
    (low >>> 16) & 0xff,
    (low >>> 8) & 0xff,
    low & 0xff,
  );
}

export function decodeSortableScore(key: Key, at: number): number {
  const high = readKeyU32(key, at);
  const flip = high < SIGN ? -1 : 0;
  bits.setInt32(0, high ^ (flip | SIGN));
  bits.setInt32(4, readKeyU32(key, at + 4) ^ flip);
  return bits.getFloat64(0);
}

const decimal = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i;
const hexadecimal = /^([+-]?)0x(?=\.?[\da-f])([\da-f]*)(?:\.([\da-f]*))?(?:p([+-]?\d+))?$/i;
const infinity = /^[+-]?inf(?:inity)?$/i;

/** Parses a number like C's strtod(). Returns NaN unless the whole text is a number. */
export function parseDouble(text: string): number {
  if (decimal.test(text)) return Number(text);
  if (infinity.test(text)) return text.startsWith("-") ? -Infinity : Infinity;
  const [, sign, whole, fraction = "", exponent = "0"] = hexadecimal.exec(text) ?? [];
  if (whole === undefined) return Number.NaN;
  const size = Number(`0x${whole}${fraction}`) * 2 ** (Number(exponent) - 4 * fraction.length);
  return sign === "-" ? -size : size;
}

/**
 * Works like parseDouble(), but also returns NaN if the number overflows or underflows a double.
 */
export function parseScore(text: string): number {
  const score = parseDouble(text);
  if (score === 0) return /^[^ep]*[1-9]/i.test(text) ? Number.NaN : score;
  return Number.isFinite(score) || infinity.test(text) ? score : Number.NaN;
}

/** Formats a score like C's "%.17g". */
export function formatScore(score: number): string {
  if (Number.isSafeInteger(score)) return String(score);
  if (!Number.isFinite(score)) return score > 0 ? "inf" : "-inf";
  const [digits = "", power = ""] = score.toExponential(16).split("e");
  const exponent = Number(power);
  if (exponent >= -4 && exponent < 17) return withoutZeros(score.toPrecision(17));
  return `${withoutZeros(digits)}e${power[0]}${power.slice(1).padStart(2, "0")}`;
}

function withoutZeros(digits: string): string {
  return digits.includes(".") ? digits.replace(/\.?0*$/, "") : digits;
}
