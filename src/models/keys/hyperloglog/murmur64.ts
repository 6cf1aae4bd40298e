/** MurmurHash64A, in halves of 32 bits because BigInt is slow. */
import type { Steps } from "../../../base/steps.ts";

/** A multiple of the 8 bytes that are mixed at a time. */
export const HASH_STEP_BYTES = 64 * 1024;
const FACTOR_HIGH = 0xc6a4a793;
const FACTOR_LOW = 0x5bd1e995;

export interface Uint64Halves {
  high: number;
  low: number;
}

export function murmur64(bytes: Uint8Array, seed: number): Uint64Halves {
  const hash = startHash(bytes.length, seed);
  mix(hash, bytes);
  return endHash(hash);
}

/** Works like murmur64(), for a long input. */
export function* murmur64InSteps(bytes: Uint8Array, seed: number): Steps<Uint64Halves> {
  const hash = startHash(bytes.length, seed);
  for (let from = 0; from < bytes.length; from += HASH_STEP_BYTES) {
    mix(hash, bytes.subarray(from, from + HASH_STEP_BYTES));
    yield;
  }
  return endHash(hash);
}

function startHash(length: number, seed: number): Uint64Halves {
  const hash = { high: 0, low: length };
  multiply(hash);
  hash.low ^= seed;
  return hash;
}

function mix(hash: Uint64Halves, bytes: Uint8Array): void {
  for (let at = 0; at < bytes.length; at += 8) {
    const word = { high: wordAt(bytes, at + 4), low: wordAt(bytes, at) };
    if (at + 8 <= bytes.length) {
      multiply(word);
      fold(word);
      multiply(word);
    }
    hash.high ^= word.high;
    hash.low ^= word.low;
    multiply(hash);
  }
}

function endHash(hash: Uint64Halves): Uint64Halves {
  fold(hash);
  multiply(hash);
  fold(hash);
  return hash;
}

/** Reads a little-endian 32-bit word. Bytes past the end count as zero. */
function wordAt(bytes: Uint8Array, start: number): number {
  let word = 0;
  for (let at = Math.min(start + 4, bytes.length) - 1; at >= start; at--) {
    word = (word << 8) | (bytes[at] as number);
  }
  return word;
}

/** Computes x ^= x >> 47 on the 64-bit value. */
function fold(x: Uint64Halves): void {
  x.low ^= x.high >>> 15;
}

function multiply(x: Uint64Halves): void {
  const { high, low } = x;
  // Multiply `low` in 16-bit halves, because a 16-bit by 32-bit product is exact in a double.
  const upper = (low >>> 16) * FACTOR_LOW + Math.floor(((low & 0xffff) * FACTOR_LOW) / 0x10000);
  const carry = Math.floor(upper / 0x10000);
  x.high = (carry + Math.imul(high, FACTOR_LOW) + Math.imul(low, FACTOR_HIGH)) | 0;
  x.low = Math.imul(low, FACTOR_LOW);
}
