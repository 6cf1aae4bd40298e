/**
 * Typed numbers as values of ordered maps.
 *
 *   I64    8 bytes, two's complement, little-endian
 *   F64    8 bytes, IEEE 754 double, little-endian; always finite, never -0
 *   D128   16 bytes, IEEE 754 decimal128 (decimal128.ts)
 */
import { isInt64 } from "../../base/bigints.ts";
import { CronosError } from "../../base/errors.ts";
import {
  addDecimals,
  formatDecimal,
  decodeDecimal128,
  encodeDecimal128,
  parseDecimal,
} from "./decimal128.ts";

/** A function that adds a fixed amount to the stored value. A missing value counts as zero. */
export type ValueIncrementer = (old: Uint8Array | undefined) => Uint8Array;

const realNumber = /^[+-]?(?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d+)?$/;
const notFinite = /^[+-]?(?:nan|inf(?:inity)?)$/i;

export function encodeI64(value: bigint): Buffer {
  const bytes = Buffer.allocUnsafe(8);
  bytes.writeBigInt64LE(BigInt.asIntN(64, value));
  return bytes;
}

/** Throws INVALID_ARGUMENT unless the value has 8 bytes. */
export function decodeI64(value: Uint8Array): bigint {
  return sized(value, 8, "8-byte two's-complement int64").readBigInt64LE();
}

export function createI64Incrementer(delta: bigint): ValueIncrementer {
  return (old) => {
    const sum = (old === undefined ? 0n : decodeI64(old)) + delta;
    if (isInt64(sum)) return encodeI64(sum);
    throw invalid("increment or decrement would overflow");
  };
}

/** Reads an integer of 64 bits. Throws INVALID_ARGUMENT. */
export function parseI64(text: string): bigint {
  const value = /^[+-]?\d{1,20}$/.test(text) ? BigInt(text.replace("+", "")) : undefined;
  if (value === undefined || !isInt64(value)) {
    throw new CronosError("INVALID_ARGUMENT", "value is not an integer or out of range");
  }
  return value;
}

export function encodeF64(value: number): Buffer {
  if (!Number.isFinite(value)) throw invalid("Invalid value: must be a finite IEEE-754 double");
  const bytes = Buffer.allocUnsafe(8);
  // Adding 0 turns -0 into 0.
  bytes.writeDoubleLE(value + 0);
  return bytes;
}

/** Throws INVALID_ARGUMENT unless the value has 8 bytes. */
export function decodeF64(value: Uint8Array): number {
  return sized(value, 8, "8-byte IEEE-754 double").readDoubleLE();
}

export function createF64Incrementer(delta: number): ValueIncrementer {
  if (!Number.isFinite(delta)) {
    throw invalid("Invalid delta: value must be a finite IEEE-754 double");
  }
  return (old) => {
    const sum = (old === undefined ? 0 : decodeF64(old)) + delta;
    if (Number.isFinite(sum)) return encodeF64(sum);
    throw invalid(
      "Resulting value is not a finite IEEE-754 double (overflow or invalid operation)",
    );
  };
}

/**
 * Parses a float. Non-finite values are accepted here and rejected by encodeF64() and
 * createF64Incrementer().
 */
export function parseF64(text: string): number {
  if (realNumber.test(text)) return Number(text);
  if (notFinite.test(text)) return Number.NaN;
  throw invalid("value is not a valid float");
}

export function encodeD128(text: string): Buffer {
  return encodeDecimal128(parseDecimal(text));
}

/** Returns the value in plain digits, without an exponent. Throws INVALID_ARGUMENT. */
export function decodeD128(value: Uint8Array): string {
  return formatDecimal(decodeDecimal128(sized(value, 16, "16-byte Decimal128 (IEEE-754 BID)")));
}

export function createD128Incrementer(text: string): ValueIncrementer {
  const delta = parseDecimal(text);
  return (old) => {
    if (old === undefined) return encodeDecimal128(delta);
    const before = decodeDecimal128(sized(old, 16, "16-byte Decimal128 (IEEE-754 BID)"));
    return encodeDecimal128(addDecimals(before, delta));
  };
}

function sized(value: Uint8Array, length: number, expected: string): Buffer {
  if (value.length !== length) throw invalid(`Invalid stored value: expected ${expected}`);
  return Buffer.from(value.buffer, value.byteOffset, length);
}

function invalid(message: string): CronosError {
  return new CronosError("INVALID_ARGUMENT", message);
}
