/**
 * SipHash-2-4: a keyed hash of 64 bits, made for short messages. The hash of a new message cannot
 * be computed without the key (Aumasson and Bernstein, 2012).
 *
 * Numbers of 64 bits are pairs of 32-bit halves here: BigInt is fifty times slower.
 */
import { assert } from "./assert.ts";

export const SIP_KEY_BYTES = 16;
export const SIP_HASH_BYTES = 8;

/** The state words v0 to v3, each stored as its low half followed by its high half. */
const v = new Int32Array(8);

/** Writes the hash of bytes[start … end) at `into` of the same buffer. */
export function writeSipHash(
  key: Buffer,
  bytes: Buffer,
  offsets: { readonly start: number; readonly end: number; readonly into: number },
): void {
  assert(key.length === SIP_KEY_BYTES, "Key of SipHash must have 16 bytes");
  const { start, end, into } = offsets;
  const k0 = key.readInt32LE(0);
  const k1 = key.readInt32LE(4);
  const k2 = key.readInt32LE(8);
  const k3 = key.readInt32LE(12);
  v[0] = k0 ^ 0x70736575;
  v[1] = k1 ^ 0x736f6d65;
  v[2] = k2 ^ 0x6e646f6d;
  v[3] = k3 ^ 0x646f7261;
  v[4] = k0 ^ 0x6e657261;
  v[5] = k1 ^ 0x6c796765;
  v[6] = k2 ^ 0x79746573;
  v[7] = k3 ^ 0x74656462;
  const length = end - start;
  const tail = start + (length & ~7);
  for (let at = start; at < tail; at += 8) absorb(bytes.readInt32LE(at), bytes.readInt32LE(at + 4));
  let low = 0;
  let high = length << 24;
  for (let at = tail; at < end; at++) {
    const place8 = at - tail;
    if (place8 < 4) low |= (bytes[at] as number) << (8 * place8);
    else high |= (bytes[at] as number) << (8 * (place8 - 4));
  }
  absorb(low, high);
  v[4] = (v[4] as number) ^ 0xff;
  for (let i = 0; i < 4; i++) round();
  const lower = (v[0] as number) ^ (v[2] as number) ^ (v[4] as number) ^ (v[6] as number);
  bytes.writeInt32LE(lower, into);
  const upper = (v[1] as number) ^ (v[3] as number) ^ (v[5] as number) ^ (v[7] as number);
  bytes.writeInt32LE(upper, into + 4);
}

function absorb(low: number, high: number): void {
  v[6] = (v[6] as number) ^ low;
  v[7] = (v[7] as number) ^ high;
  round();
  round();
  v[0] = (v[0] as number) ^ low;
  v[1] = (v[1] as number) ^ high;
}

/** Performs one SipRound on the state. */
function round(): void {
  add(0, 2);
  rotate(2, 13);
  xor(2, 0);
  swap(0);
  add(4, 6);
  rotate(6, 16);
  xor(6, 4);
  add(0, 6);
  rotate(6, 21);
  xor(6, 0);
  add(4, 2);
  rotate(2, 17);
  xor(2, 4);
  swap(4);
}

function add(a: number, b: number): void {
  const low = ((v[a] as number) >>> 0) + ((v[b] as number) >>> 0);
  v[a] = low | 0;
  v[a + 1] = ((v[a + 1] as number) + (v[b + 1] as number) + (low > 0xffffffff ? 1 : 0)) | 0;
}

function xor(a: number, b: number): void {
  v[a] = (v[a] as number) ^ (v[b] as number);
  v[a + 1] = (v[a + 1] as number) ^ (v[b + 1] as number);
}

/** Rotates to the left by fewer than 32 bits. */
function rotate(a: number, bits: number): void {
  const low = v[a] as number;
  const high = v[a + 1] as number;
  v[a] = (low << bits) | (high >>> (32 - bits));
  v[a + 1] = (high << bits) | (low >>> (32 - bits));
}

/** Rotates by 32 bits. */
function swap(a: number): void {
  const low = v[a] as number;
  v[a] = v[a + 1] as number;
  v[a + 1] = low;
}
