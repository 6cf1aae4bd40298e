/**
 * Keys of the ordered tree. A key is a "binary string": one character per byte (0x00–0xff), so that
 * JavaScript's own string comparison is the byte order and a key can be built by concatenation.
 *
 * Building blocks keep order: fixed-width big-endian integers, and strings that are escaped so that
 * a shorter one sorts before its extensions even when more follows (00 -> 00 ff, end = 00 01;
 * FoundationDB's tuple layer uses the same trick).
 */
import { assert } from "./assert.ts";
import { charCodeList, decodeLatin1, SHORT_STRING_LENGTH_MAX } from "./buffer-view.ts";

/** A binary string with one character per byte, which sorts in byte order. */
export type Key = string;

const byteChars: readonly string[] = Array.from({ length: 256 }, (_, byte) => {
  return String.fromCharCode(byte);
});

/** Encodes an integer as one byte. */
export function encodeKeyU8(value: number): Key {
  return byteChars[value] as string;
}

/** Encodes an integer as two big-endian bytes. */
export function encodeKeyU16(value: number): Key {
  return String.fromCharCode(value >>> 8, value & 0xff);
}

/** Encodes an integer as four big-endian bytes. */
export function encodeKeyU32(value: number): Key {
  return String.fromCharCode(
    value >>> 24,
    (value >>> 16) & 0xff,
    (value >>> 8) & 0xff,
    value & 0xff,
  );
}

/**
 * Encodes 0 … 2^48-1 as six big-endian bytes, enough for offsets, ids and Unix ms until the year
 * 10889.
 */
export function encodeKeyU48(value: number): Key {
  const high = Math.floor(value / 0x100000000);
  return String.fromCharCode(
    (high >>> 8) & 0xff,
    high & 0xff,
    (value >>> 24) & 0xff,
    (value >>> 16) & 0xff,
    (value >>> 8) & 0xff,
    value & 0xff,
  );
}

/** Largest integer encodeKeyU48 can hold. */
export const KEY_U48_MAX = 2 ** 48 - 1;

/** Decodes the encodeKeyU16() value at position `at`. */
export function readKeyU16(key: Key, at: number): number {
  return (key.charCodeAt(at) << 8) | key.charCodeAt(at + 1);
}

/** Decodes the encodeKeyU32() value at position `at`. */
export function readKeyU32(key: Key, at: number): number {
  return (
    ((key.charCodeAt(at) << 24) |
      (key.charCodeAt(at + 1) << 16) |
      (key.charCodeAt(at + 2) << 8) |
      key.charCodeAt(at + 3)) >>>
    0
  );
}

/** Decodes the encodeKeyU48() value at position `at`. */
export function readKeyU48(key: Key, at: number): number {
  return readKeyU16(key, at) * 0x100000000 + readKeyU32(key, at + 2);
}

/** Encodes text as escaped, terminated UTF-8, so that other key parts can follow it. */
export function encodeKeyText(text: string): Key {
  const isAscii = Buffer.byteLength(text) === text.length;
  return encodeKeyBytes(isAscii ? text : Buffer.from(text, "utf8").toString("latin1"));
}

/** Escapes and terminates a binary string, so that other key parts can follow it. */
export function encodeKeyBytes(bytes: Key): Key {
  return (bytes.includes("\x00") ? bytes.replaceAll("\x00", "\x00\xff") : bytes) + "\x00\x01";
}

/** Decodes the encodeKeyBytes() value at `at`. Also returns the position of the next part. */
export function readKeyBytes(key: Key, at: number): { bytes: Key; next: number } {
  let end = at;
  for (;;) {
    end = key.indexOf("\x00", end);
    assert(end >= 0 && end + 1 < key.length, "Key part must be ended by 00 01");
    if (key.charCodeAt(end + 1) === 0x01) break;
    end += 2;
  }
  const escaped = key.slice(at, end);
  const bytes = escaped.includes("\x00") ? escaped.replaceAll("\x00\xff", "\x00") : escaped;
  return { bytes, next: end + 2 };
}

/** Decodes the encodeKeyText() value at `at`. Also returns the position of the next part. */
export function readKeyText(key: Key, at: number): { text: string; next: number } {
  const { bytes, next } = readKeyBytes(key, at);
  const isAscii = !/[\x80-\xff]/.test(bytes);
  return { text: isAscii ? bytes : Buffer.from(bytes, "latin1").toString("utf8"), next };
}

const joined = Buffer.alloc(64);

/**
 * Concatenates `prefix` and `rest` into a flat string. The + operator would create a rope, which V8
 * must flatten before comparing it. Use this for keys that are looked up or stored.
 */
export function joinKey(prefix: Key, rest: Key): Key {
  const { length } = prefix;
  const end = length + rest.length;
  if (end > joined.length) return prefix + rest;
  if (end <= SHORT_STRING_LENGTH_MAX) {
    const codes = charCodeList(end);
    for (let at = 0; at < length; at++) codes[at] = prefix.charCodeAt(at) & 0xff;
    for (let at = length; at < end; at++) codes[at] = rest.charCodeAt(at - length) & 0xff;
    return String.fromCharCode(...codes);
  }
  for (let at = 0; at < length; at++) joined[at] = prefix.charCodeAt(at);
  for (let at = length; at < end; at++) joined[at] = rest.charCodeAt(at - length);
  return decodeLatin1(joined, 0, end);
}

/**
 * Returns the smallest key above all keys that start with `prefix`, or undefined if none exists.
 */
export function keyAfterPrefix(prefix: Key): Key | undefined {
  let end = prefix.length;
  while (end > 0 && prefix.charCodeAt(end - 1) === 0xff) end--;
  if (end === 0) return undefined;
  return prefix.slice(0, end - 1) + encodeKeyU8(prefix.charCodeAt(end - 1) + 1);
}

/** Converts a key to bytes for a log or file. */
export function keyToBytes(key: Key): Buffer {
  return Buffer.from(key, "latin1");
}

/** Converts bytes from a log or file to a key. */
export function keyFromBytes(bytes: Uint8Array): Key {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString("latin1");
}

/** Returns the length of the common prefix of two keys. */
export function commonPrefixLength(a: Key, b: Key): number {
  const length = Math.min(a.length, b.length);
  let common = 0;
  while (common < length && a.charCodeAt(common) === b.charCodeAt(common)) common++;
  return common;
}

/** Orders keys by their bytes, and other strings by their UTF-16 code units. */
export function compareKeys(a: Key, b: Key): number {
  return a === b ? 0 : a < b ? -1 : 1;
}
