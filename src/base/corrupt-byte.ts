/**
 * Locates a single corrupt byte that explains a CRC-32 (zlib) mismatch.
 *
 * A CRC is linear, so the XOR of the stored and computed checksums depends only on the error, not
 * on the data. For a single-byte error, that difference is the CRC of the error byte followed by
 * zeros. The search runs the CRC backward from the end, one byte at a time, until the difference
 * equals the CRC of a single byte.
 */
import { crc32 } from "node:zlib";

/**
 * The maximum data length to search. Random damage is mistaken for a single-byte error with a
 * probability of about length × 255 / 2^32, which is 1 in 250 at this length.
 */
const LENGTH_MAX = 64 * 1024;

/** The CRC-32 lookup table. Each entry has a unique top byte, which makes a CRC step reversible. */
const effects = new Uint32Array(256);
const valueByTop = new Uint8Array(256);
for (let value = 0; value < 256; value++) {
  let effect = value;
  for (let bit = 0; bit < 8; bit++) effect = (effect >>> 1) ^ (effect & 1 ? 0xedb88320 : 0);
  effects[value] = effect;
  valueByTop[effect >>> 24] = value;
}

export interface CorruptByte {
  readonly at: number;
  readonly right: number;
}

/**
 * Returns the position and correct value of the corrupt byte, given the `stored` checksum and its
 * initial value `start`. Returns "checksum" if the corrupt byte is in the checksum itself, and
 * undefined if no single byte can be identified.
 */
export function findCorruptByte(
  bytes: Uint8Array,
  stored: number,
  start = 0,
): CorruptByte | "checksum" | undefined {
  if (bytes.length > LENGTH_MAX) return undefined;
  let difference = (crc32(bytes, start) ^ stored) >>> 0;
  if ([0, 8, 16, 24].some((shift) => (difference & ~(0xff << shift)) === 0)) return "checksum";
  let found: CorruptByte | undefined;
  for (let at = bytes.length - 1; at >= 0; at--) {
    const value = valueByTop[difference >>> 24] as number;
    const before = (difference ^ (effects[value] as number)) >>> 0;
    if (before === 0) {
      if (found !== undefined) return undefined;
      found = { at, right: (bytes[at] as number) ^ value };
    }
    difference = ((before << 8) | value) >>> 0;
  }
  return found;
}
