/**
 * Bit-packs numbers of up to 32 bits. The first number occupies the lowest bits of the first word,
 * words are little-endian, and the output is padded to whole bytes.
 */
import { corruptPointsError } from "./series-bytes.ts";

/** The number of values that are packed together with the same bit width. */
export const VALUES_PER_PACKED_GROUP = 128;
/** The maximum number of groups loaded at once, which is enough for one column of a block. */
const GROUPS_MAX = 8;
/** Space for GROUPS_MAX groups of 64-bit numbers, plus one word that bitUnpack() reads ahead. */
const WORDS_MAX = (GROUPS_MAX * VALUES_PER_PACKED_GROUP * 64) / 32 + 1;

/** The scratch buffer for packing and unpacking. */
const words = new Int32Array(WORDS_MAX);
const wordBytes = new Uint8Array(words.buffer);
const doubles = new Float64Array(words.buffer, 0, (WORDS_MAX - 1) / 2);

/** Returns the number of bits needed for an integer from 0 to 2^53 - 1. */
export function bitWidthOf(value: number): number {
  if (value < 0x100000000) return 32 - Math.clz32(value);
  return 64 - Math.clz32(Math.floor(value / 0x100000000));
}

export function packedByteLength(count: number, width: number): number {
  return (count * width + 7) >>> 3;
}

/** Packs the lowest `width` bits (1 … 32) of the first `count` numbers; returns the bytes. */
export function bitPack(numbers: Uint32Array, count: number, width: number): Uint8Array {
  let word = 0;
  let filled = 0;
  let at = 0;
  for (let i = 0; i < count; i++) {
    const number = numbers[i] as number;
    word |= number << filled;
    filled += width;
    if (filled >= 32) {
      words[at++] = word;
      filled -= 32;
      word = filled === 0 ? 0 : number >>> (width - filled);
    }
  }
  words[at] = word;
  return wordBytes.subarray(0, packedByteLength(count, width));
}

/**
 * Loads up to 8 packed groups for bitUnpack() and readDoublesFromUnpackBuffer(). Full groups occupy
 * whole words, so every group starts on a word boundary.
 */
export function loadUnpackBuffer(bytes: Uint8Array, at: number, length: number): void {
  if (at + length > bytes.length) throw corruptPointsError("packed numbers end too early");
  wordBytes.set(bytes.subarray(at, at + length));
}

/** Unpacks `count` numbers of `width` bits (1 … 32), at most a group, that begin at byte `at`. */
export function bitUnpack(
  into: Uint32Array,
  count: number,
  loaded: { readonly at: number; readonly width: number },
): void {
  const { width } = loaded;
  let at = loaded.at >>> 2;
  if (width === 32) {
    for (let i = 0; i < count; i++) into[i] = words[at + i] as number;
    return;
  }
  const mask = (1 << width) - 1;
  let shift = 0;
  let word = words[at] as number;
  for (let i = 0; i < count; i++) {
    let number = word >>> shift;
    shift += width;
    if (shift >= 32) {
      word = words[++at] as number;
      shift -= 32;
      // JavaScript treats a shift by 32 as a shift by 0. That case needs no bits of the next word.
      if (shift > 0) number |= word << (width - shift);
    }
    into[i] = number & mask;
  }
}

/** Returns `count` unpacked doubles that start at byte `at` of the loaded data. */
export function readDoublesFromUnpackBuffer(at: number, count: number): Float64Array {
  return doubles.subarray(at >>> 3, (at >>> 3) + count);
}

/** Returns the packed size in bytes of `count` numbers of up to 64 bits. */
export function packedGroupByteLength(count: number, width: number): number {
  if (width <= 32) return packedByteLength(count, width);
  return count * 4 + packedByteLength(count, width - 32);
}
