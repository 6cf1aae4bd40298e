/**
 * Computes CRC16/XMODEM (polynomial 0x1021, no reflection, initial value 0) and, from that
 * checksum, the hash slot of a key in the same way as Redis Cluster.
 */

/** The number of hash slots. */
export const HASH_SLOT_COUNT = 16_384;

const POLYNOMIAL = 0x1021;
const OPEN = 0x7b;
const CLOSE = 0x7d;

const table = Uint16Array.from({ length: 256 }, (_, byte) => {
  let crc = byte << 8;
  for (let bit = 0; bit < 8; bit++) {
    crc = (crc & 0x8000) === 0 ? crc << 1 : (crc << 1) ^ POLYNOMIAL;
  }
  return crc;
});

/** Returns the checksum of the bytes, from 0 to 0xffff. */
export function crc16(bytes: Uint8Array, start = 0, end = bytes.length): number {
  let crc = 0;
  for (let at = start; at < end; at++) {
    crc = ((crc << 8) & 0xffff) ^ (table[(crc >> 8) ^ (bytes[at] as number)] as number);
  }
  return crc;
}

/** Returns the checksum of a binary string (one byte per character). */
export function crc16OfLatin1(bytes: string): number {
  let crc = 0;
  for (let at = 0; at < bytes.length; at++) {
    crc = ((crc << 8) & 0xffff) ^ (table[(crc >> 8) ^ bytes.charCodeAt(at)] as number);
  }
  return crc;
}

/**
 * Returns the hash slot of a key. If the key has a hash tag (non-empty text between the first { and
 * the next }), only the tag is hashed, so that related keys can share a slot.
 */
export function hashSlotOfKey(key: Uint8Array): number {
  const open = find(key, OPEN, 0);
  const close = find(key, CLOSE, open + 1);
  const hasTag = close < key.length && close > open + 1;
  return (hasTag ? crc16(key, open + 1, close) : crc16(key)) % HASH_SLOT_COUNT;
}

/** Works like hashSlotOfKey(), for a binary string. */
export function hashSlotOfLatin1(key: string): number {
  const open = key.indexOf("{");
  const close = open < 0 ? -1 : key.indexOf("}", open + 1);
  return crc16OfLatin1(close > open + 1 ? key.slice(open + 1, close) : key) % HASH_SLOT_COUNT;
}

/** Finds a byte. For typical key lengths, a loop is faster than the native call to indexOf(). */
function find(bytes: Uint8Array, byte: number, from: number): number {
  let at = from;
  while (at < bytes.length && bytes[at] !== byte) at++;
  return at;
}
