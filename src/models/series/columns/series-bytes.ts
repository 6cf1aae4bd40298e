/**
 * The encoding of numbers in chunks and blocks. An integer is stored as its zigzag number z (0, -1,
 * 1, -2 … become 0, 1, 2, 3 …) in as few bytes as possible. The first byte selects the form:
 *
 *   00 … ef        z itself
 *   f0 … f7, u8    z = 256 * (first - f0) + second
 *   f8, u16        z
 *   f9, u32        z
 *   fa, i64        the integer, not its z
 *   fb, f64        any other double, including -0
 *
 * Fixed-width numbers are little-endian. A reader never reads past the end of its input, and throws
 * CORRUPTION for damaged bytes.
 */
import { asBuffer } from "../../../base/as-buffer.ts";
import { CronosError } from "../../../base/errors.ts";

/** The maximum encoded size of a number. */
export const ENCODED_NUMBER_BYTES_MAX = 9;
/** Integers below this magnitude have a zigzag number under 2^31 and use 32-bit arithmetic. */
const SMALL_MAX = 0x40000000;
const FIRST_BYTES = 1024;

const scratch = new DataView(new ArrayBuffer(8));
const scratchBytes = new Uint8Array(scratch.buffer);

export function corruptPointsError(what: string): CronosError {
  return new CronosError("CORRUPTION", `Points cannot be read: ${what}`);
}

/** A growable buffer. The hot loops of chunk.ts reserve capacity once and then write directly. */
export class SeriesByteWriter {
  bytes = Buffer.allocUnsafe(FIRST_BYTES);
  at = 0;

  /** Reserves space for `count` more bytes. */
  reserve(count: number): void {
    if (this.at + count <= this.bytes.length) return;
    const grown = Buffer.allocUnsafe(Math.max(this.bytes.length * 2, this.at + count));
    this.bytes.copy(grown, 0, 0, this.at);
    this.bytes = grown;
  }

  u8(value: number): void {
    this.reserve(1);
    this.bytes[this.at++] = value;
  }

  /** Writes a safe integer. */
  integer(value: number): void {
    this.reserve(ENCODED_NUMBER_BYTES_MAX);
    this.at = putInteger(this.bytes, this.at, value);
  }

  /** Writes any 64-bit integer. */
  bigInteger(value: bigint): void {
    this.reserve(ENCODED_NUMBER_BYTES_MAX);
    this.at = putBigInteger(this.bytes, this.at, value);
  }

  /** Writes any double. */
  double(value: number): void {
    this.reserve(ENCODED_NUMBER_BYTES_MAX);
    this.at = putDouble(this.bytes, this.at, value);
  }

  /** Writes a string as length-prefixed UTF-8. */
  text(text: string): void {
    this.reserve(ENCODED_NUMBER_BYTES_MAX + text.length * 3);
    const length = Buffer.byteLength(text);
    this.at = putInteger(this.bytes, this.at, length);
    this.at += this.bytes.write(text, this.at, "utf8");
  }

  raw(bytes: Uint8Array): void {
    this.reserve(bytes.length);
    this.bytes.set(bytes, this.at);
    this.at += bytes.length;
  }

  /** Returns a view of the written bytes, which is valid until the writer is reset and reused. */
  written(): Buffer {
    return this.bytes.subarray(0, this.at);
  }
}

/** Writes an integer at `at` and returns the next position. The caller must reserve the space. */
export function putInteger(bytes: Uint8Array, at: number, value: number): number {
  if (value >= SMALL_MAX || value < -SMALL_MAX) return putBigInteger(bytes, at, BigInt(value));
  const z = (value << 1) ^ (value >> 31);
  if (z < 0xf0) {
    bytes[at] = z;
    return at + 1;
  }
  if (z < 0x800) {
    bytes[at] = 0xf0 + (z >>> 8);
    bytes[at + 1] = z;
    return at + 2;
  }
  bytes[at + 1] = z;
  bytes[at + 2] = z >>> 8;
  if (z < 0x10000) {
    bytes[at] = 0xf8;
    return at + 3;
  }
  bytes[at] = 0xf9;
  bytes[at + 3] = z >>> 16;
  bytes[at + 4] = z >>> 24;
  return at + 5;
}

export function putBigInteger(bytes: Uint8Array, at: number, value: bigint): number {
  scratch.setBigInt64(0, value, true);
  bytes[at] = 0xfa;
  bytes.set(scratchBytes, at + 1);
  return at + 9;
}

export function putDouble(bytes: Uint8Array, at: number, value: number): number {
  const isSmall = value === (value | 0) && value < SMALL_MAX && value >= -SMALL_MAX;
  if (isSmall && (value !== 0 || 1 / value > 0)) return putInteger(bytes, at, value);
  scratch.setFloat64(0, value, true);
  bytes[at] = 0xfb;
  bytes.set(scratchBytes, at + 1);
  return at + 9;
}

/** Decodes the output of SeriesByteWriter. */
export class SeriesByteReader {
  readonly bytes: Buffer;
  readonly end: number;
  at = 0;

  constructor(bytes: Uint8Array) {
    this.bytes = asBuffer(bytes);
    this.end = bytes.byteLength;
  }

  /** The number of unread bytes. */
  get left(): number {
    return this.end - this.at;
  }

  u8(): number {
    if (this.at >= this.end) throw corruptPointsError("they end too early");
    return this.bytes[this.at++] as number;
  }

  /**
   * Reads an integer. If it is outside the safe range, returns NaN and stores the value in `big`.
   */
  integer(): number {
    const first = this.u8();
    if (first < 0xf0) return (first >>> 1) ^ -(first & 1);
    if (first === 0xfa) {
      this.big = this.#take(8).readBigInt64LE(0);
      const value = Number(this.big);
      return Number.isSafeInteger(value) ? value : Number.NaN;
    }
    return this.#wide(first);
  }

  /** The last integer that integer() could not return. */
  big = 0n;

  double(): number {
    if (this.at < this.end && this.bytes[this.at] === 0xfb) {
      if (this.left < 9) throw corruptPointsError("they end too early");
      const value = this.bytes.readDoubleLE(this.at + 1);
      this.at += 9;
      if (Number.isNaN(value)) throw corruptPointsError("a value is not a number");
      return value;
    }
    return this.integerInRange(-SMALL_MAX, SMALL_MAX);
  }

  /** Reads an integer, and throws CORRUPTION if it is outside the safe range. */
  safeInteger(): number {
    return this.integerInRange(Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER);
  }

  /** Reads an integer, and throws CORRUPTION unless it is between `min` and `max`. */
  integerInRange(min: number, max: number): number {
    const value = this.integer();
    if (value >= min && value <= max) return value;
    throw corruptPointsError(`${value} must be from ${min} to ${max}`);
  }

  text(): string {
    const length = this.integerInRange(0, this.left);
    this.at += length;
    if (this.at > this.end) throw corruptPointsError("they end too early");
    return this.bytes.toString("utf8", this.at - length, this.at);
  }

  /** Returns the next `count` bytes without copying them. */
  raw(count: number): Buffer {
    return this.#take(count);
  }

  #wide(first: number): number {
    let z = 0;
    if (first < 0xf8) z = ((first - 0xf0) << 8) | this.u8();
    else if (first === 0xf8) z = this.u8() | (this.u8() << 8);
    else if (first !== 0xf9) throw corruptPointsError(`no number begins with ${first}`);
    else z = (this.u8() | (this.u8() << 8) | (this.u8() << 16) | (this.u8() << 24)) >>> 0;
    return (z >>> 1) ^ -(z & 1);
  }

  #take(count: number): Buffer {
    const start = this.at;
    if (count > this.end - start) throw corruptPointsError("they end too early");
    this.at = start + count;
    return this.bytes.subarray(start, this.at);
  }
}
