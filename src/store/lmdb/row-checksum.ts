/** zlib's CRC-32 of a row's value followed by its key. */
import { crc32 } from "node:zlib";
import type { Key } from "../../base/key.ts";
import { packKey } from "../packed-key.ts";

/** Up to this length, a JavaScript loop is faster than the native call. */
const LOOP_BYTES_MAX = 128;

/** Four tables of 256: the CRC of a byte that is followed by 0 to 3 zeros ("slicing by 4"). */
const tables = Int32Array.from({ length: 4 * 256 }, (_, at) => {
  let crc = at & 0xff;
  for (let bit = 0; bit < 8 + 8 * (at >> 8); bit++) {
    crc = crc & 1 ? (crc >>> 1) ^ 0xedb88320 : crc >>> 1;
  }
  return crc;
});

export function rowChecksum(key: Key, value: Uint8Array): number {
  const table = tables;
  let crc = value.length > LOOP_BYTES_MAX ? ~crc32(value) : valueCrc(table, value);
  // packKey() is cheap here: point reads and flushes have just packed the same key, and it caches
  // the result.
  const { words } = packKey(key);
  const length = words[0] as number;
  for (let at = 1; at <= length >> 2; at++) crc = addWord(table, crc, words[at] as number);
  for (let at = length & ~3; at < length; at++) crc = addByte(table, crc, key.charCodeAt(at));
  return ~crc >>> 0;
}

function valueCrc(table: Int32Array, value: Uint8Array): number {
  const { length } = value;
  let crc = -1;
  let at = 0;
  for (; at + 4 <= length; at += 4) {
    const high = ((value[at] as number) << 24) | ((value[at + 1] as number) << 16);
    crc = addWord(table, crc, high | ((value[at + 2] as number) << 8) | (value[at + 3] as number));
  }
  for (; at < length; at++) crc = addByte(table, crc, value[at] as number);
  return crc;
}

/** Adds the four bytes of a big-endian word to the CRC. */
function addWord(table: Int32Array, crc: number, word: number): number {
  return (
    (table[768 + ((crc ^ (word >>> 24)) & 0xff)] as number) ^
    (table[512 + (((crc >>> 8) ^ (word >>> 16)) & 0xff)] as number) ^
    (table[256 + (((crc >>> 16) ^ (word >>> 8)) & 0xff)] as number) ^
    (table[((crc >>> 24) ^ word) & 0xff] as number)
  );
}

function addByte(table: Int32Array, crc: number, byte: number): number {
  return (table[(crc ^ byte) & 0xff] as number) ^ (crc >>> 8);
}
