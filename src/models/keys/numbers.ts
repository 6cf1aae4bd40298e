/**
 * Parses and formats 64-bit integers in canonical decimal form, as Redis does. Floating-point
 * numbers are in long-double.ts.
 */
import { isInt64 } from "../../base/bigints.ts";
import { KeyCommandError, notIntegerMessage } from "./key-error.ts";

/** Returns whether the text is a 64-bit integer in canonical form. */
export function isInt64Text(text: Uint8Array): boolean {
  if (text.length === 0 || text.length > 20) return false;
  const word = Buffer.from(text).toString("latin1");
  return /^(?:0|-?[1-9]\d*)$/.test(word) && isInt64(BigInt(word));
}

/** Formats an integer as ASCII digits. */
export function formatInt64Ascii(value: bigint): Uint8Array {
  const number = Number(value);
  const text = Number.isSafeInteger(number) ? String(number) : value.toString();
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at++) bytes[at] = text.charCodeAt(at);
  return bytes;
}

/**
 * Parses a canonical integer (no spaces, plus sign or leading zeros). Throws a KeyCommandError
 * otherwise.
 */
export function parseInt64(text: Uint8Array, error: string = notIntegerMessage): bigint {
  const length = text.length;
  if (length === 0 || length > 20) throw new KeyCommandError(error);
  let at = 0;
  const negative = text[0] === 0x2d;
  if (negative) at = 1;
  const first = text[at];
  if (first === undefined || first < 0x30 || first > 0x39) throw new KeyCommandError(error);
  if (first === 0x30 && (length > at + 1 || negative)) throw new KeyCommandError(error);
  // Use plain numbers for up to 15 digits, which are exact in a double.
  if (length - at <= 15) {
    let value = 0;
    for (; at < length; at++) {
      const digit = (text[at] as number) - 0x30;
      if (digit < 0 || digit > 9) throw new KeyCommandError(error);
      value = value * 10 + digit;
    }
    return BigInt(negative ? -value : value);
  }
  for (let k = at; k < length; k++) {
    const code = text[k] as number;
    if (code < 0x30 || code > 0x39) throw new KeyCommandError(error);
  }
  const value = BigInt(Buffer.from(text).toString("latin1"));
  if (!isInt64(value)) throw new KeyCommandError(error);
  return value;
}
