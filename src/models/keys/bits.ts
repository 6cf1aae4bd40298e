/**
 * Bit operations on byte strings. Bit 0 is the highest bit of the first byte; bits past the end
 * read as 0.
 */
import { StepMeter } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";

const STEP_BYTES = 64 * 1024;

export function bitAt(bytes: Uint8Array, offset: number): 0 | 1 {
  const byte = bytes[Math.floor(offset / 8)] ?? 0;
  return ((byte >> (7 - (offset % 8))) & 1) as 0 | 1;
}

/** Sets the bit at `offset`, which must be within `bytes`. */
export function putBit(bytes: Uint8Array, offset: number, bit: 0 | 1): void {
  const at = Math.floor(offset / 8);
  const mask = 0x80 >> (offset % 8);
  const byte = bytes[at] as number;
  bytes[at] = bit === 1 ? byte | mask : byte & ~mask;
}

/** Returns the whole 32-bit words from bit `first`, which starts a byte, through bit `last`. */
function wordsBetween(bytes: Uint8Array, first: number, last: number): DataView {
  const part = bytes.subarray(first / 8, Math.floor((last + 1) / 8));
  return new DataView(part.buffer, part.byteOffset, part.length & ~3);
}

/** Adds neighbouring groups of 1, 2 and 4 bits in parallel, and then the four bytes of each word. */
function countOnesInWords(words: DataView): number {
  let ones = 0;
  for (let at = 0, end = words.byteLength; at < end; at += 4) {
    let word = words.getInt32(at, true);
    word = (word & 0x55555555) + ((word >>> 1) & 0x55555555);
    word = (word & 0x33333333) + ((word >>> 2) & 0x33333333);
    ones += Math.imul((word + (word >>> 4)) & 0x0f0f0f0f, 0x01010101) >>> 24;
  }
  return ones;
}

/** Returns the number of bits in the leading words that equal `word`. */
function leadingBits(words: DataView, word: number): number {
  const end = words.byteLength;
  let at = 0;
  while (at < end && words.getInt32(at, true) === word) at += 4;
  return 8 * at;
}

/** Counts the 1 bits from bit offset `first` through `last`. */
export function countOnes(bytes: Uint8Array, first: number, last: number): number {
  let ones = 0;
  let at = first;
  for (; at <= last && at % 8 !== 0; at++) ones += bitAt(bytes, at);
  if (at > last) return ones;
  const words = wordsBetween(bytes, at, last);
  ones += countOnesInWords(words);
  at += 8 * words.byteLength;
  for (; at <= last; at++) ones += bitAt(bytes, at);
  return ones;
}

/**
 * Returns the offset of the first bit in `first` … `last` that equals `bit`, or -1 if there is
 * none.
 */
export function findBit(
  bytes: Uint8Array,
  bit: 0 | 1,
  { first, last }: { readonly first: number; readonly last: number },
): number {
  let at = first;
  for (; at <= last && at % 8 !== 0; at++) if (bitAt(bytes, at) === bit) return at;
  if (at <= last) at += leadingBits(wordsBetween(bytes, at, last), bit === 1 ? 0 : -1);
  for (; at <= last; at++) if (bitAt(bytes, at) === bit) return at;
  return -1;
}

export type BitOperation = "AND" | "OR" | "XOR" | "NOT";

/**
 * Combines the sources bitwise, as BITOP does. Shorter sources are padded with zeros. Each source
 * is requested only after the previous one has been used, so only one has to be in memory.
 */
export function* combineBits(
  operation: BitOperation,
  sources: Iterable<Uint8Array>,
): Steps<Buffer> {
  let result = Buffer.alloc(0);
  let isFirst = true;
  // After AND with a short source, the result has only zeros from this offset on.
  let zerosFrom = Number.POSITIVE_INFINITY;
  const meter = new StepMeter();
  for (const source of sources) {
    if (meter.add(source.length)) yield;
    const before = result;
    if (source.length > before.length) result = Buffer.alloc(source.length);
    for (let from = 0; from < source.length; from += STEP_BYTES) {
      const to = from + STEP_BYTES;
      const part = result.subarray(from, to);
      if (before !== result) part.set(before.subarray(from, to));
      if (isFirst && operation !== "NOT") part.set(source.subarray(from, to));
      else combineInto(part, operation, source.subarray(from, to));
      if (to < source.length) yield;
    }
    isFirst = false;
    if (operation === "AND") zerosFrom = Math.min(zerosFrom, source.length);
  }
  return result.fill(0, Math.min(zerosFrom, result.length));
}

function combineInto(target: Uint8Array, operation: BitOperation, other: Uint8Array): void {
  for (let at = 0; at < other.length; at++) {
    const byte = target[at] as number;
    const next = other[at] as number;
    if (operation === "AND") target[at] = byte & next;
    else if (operation === "OR") target[at] = byte | next;
    else target[at] = operation === "XOR" ? byte ^ next : ~next;
  }
}

/** An integer type of the BITFIELD command: u1 … u63 or i1 … i64. */
export interface BitfieldType {
  readonly signed: boolean;
  readonly bits: number;
}

export type BitfieldOverflow = "WRAP" | "SAT" | "FAIL";

/** Reads the integer that starts at bit `offset`. */
export function readBitfield(bytes: Uint8Array, type: BitfieldType, offset: number): bigint {
  let value = 0n;
  for (let at = 0; at < type.bits; at++) {
    value = (value << 1n) | BigInt(bitAt(bytes, offset + at));
  }
  return type.signed ? BigInt.asIntN(type.bits, value) : value;
}

/** Writes the low bits of `value` at bit `offset`. The buffer must be long enough. */
export function writeBitfield(
  bytes: Uint8Array,
  { bits }: BitfieldType,
  { offset, value }: { readonly offset: number; readonly value: bigint },
): void {
  for (let at = 0; at < bits; at++) {
    const bit = Number((value >> BigInt(bits - 1 - at)) & 1n) as 0 | 1;
    putBit(bytes, offset + at, bit);
  }
}

/** Wraps or saturates `value` to fit the type. Returns undefined if it overflows in FAIL mode. */
export function applyBitfieldOverflow(
  value: bigint,
  { signed, bits }: BitfieldType,
  overflow: BitfieldOverflow,
): bigint | undefined {
  const highest = signed ? 2n ** BigInt(bits - 1) - 1n : 2n ** BigInt(bits) - 1n;
  const lowest = signed ? -highest - 1n : 0n;
  if (value >= lowest && value <= highest) return value;
  if (overflow === "FAIL") return undefined;
  if (overflow === "SAT") return value > highest ? highest : lowest;
  return signed ? BigInt.asIntN(bits, value) : BigInt.asUintN(bits, value);
}
