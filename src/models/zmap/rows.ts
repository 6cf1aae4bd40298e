/**
 * Defines the rows of ordered maps. Each namespace has one map. The namespace id has a fixed width
 * and comes first, so keys need no escaping and rows sort in key order.
 *
 *   key        row key                                          value
 *   short      "Z", namespace u32, key                          value
 *   long       "Z", namespace u32, first 1800 bytes, SHA-256    key length u32 LE, key, value
 *
 * A key is long if it has more than 1800 bytes, which shows in the length of its row key. The hash
 * covers the whole key. Long keys with the same first 1800 bytes form a group that follows the
 * short key with those bytes. A group's rows are ordered by hash, so a scan must sort them.
 */
import type { Key } from "../../base/key.ts";
import { joinKey, keyAfterPrefix, keyFromBytes, encodeKeyU32, readKeyU32 } from "../../base/key.ts";
import { sha256 } from "../../base/sha256.ts";

/** The longest key that is stored unchanged in its row key. */
export const UNHASHED_KEY_BYTES_MAX = 1800;
/** The size of the row key prefix, which is "Z" and the namespace id. */
const PREFIX_BYTES = 5;
const LENGTH_BYTES = 4;

/** The row range that contains all ordered maps. */
export const allZMapRowsRange = { start: "Z", end: "[" } as const;

/** Returns the namespace id of an ordered map's row, or undefined for any other row. */
export function namespaceIdOfMapRow(row: Key): number | undefined {
  const isMapRow = row.startsWith(allZMapRowsRange.start) && row.length >= PREFIX_BYTES;
  return isMapRow ? readKeyU32(row, allZMapRowsRange.start.length) : undefined;
}

/** An entry of a map. */
export interface DecodedZMapEntry {
  readonly key: Key;
  readonly value: Uint8Array;
}

/** Builds the row keys of one namespace's ordered map. */
export class ZMapKeyspace {
  readonly namespaceId: number;
  readonly start: Key;
  readonly end: Key;

  constructor(namespaceId: number) {
    this.namespaceId = namespaceId;
    this.start = `Z${encodeKeyU32(namespaceId)}`;
    this.end = keyAfterPrefix(this.start) as Key;
  }

  /** Returns the row key for a map key. */
  row(key: Key): Key {
    if (!needsKeyHashing(key)) return joinKey(this.start, key);
    return this.start + key.slice(0, UNHASHED_KEY_BYTES_MAX) + sha256(key);
  }

  /** Returns the inclusive lower bound of the rows that can hold `key` or a greater key. */
  from(key: Key): Key {
    return this.start + key.slice(0, UNHASHED_KEY_BYTES_MAX);
  }

  /** Returns the exclusive upper bound of the rows that can hold a key less than `key`. */
  until(key: Key): Key {
    if (!needsKeyHashing(key)) return this.start + key;
    return keyAfterPrefix(this.from(key)) as Key;
  }
}

export function needsKeyHashing(key: Key): boolean {
  return key.length > UNHASHED_KEY_BYTES_MAX;
}

/** Returns whether the row holds a long key, which is truncated and hashed in the row key. */
export function hasHashedRowKey(row: Key): boolean {
  return row.length > PREFIX_BYTES + UNHASHED_KEY_BYTES_MAX;
}

/**
 * Returns the row key without its hash, which identifies a group of long keys with the same prefix.
 */
export function rowKeyWithoutHash(row: Key): Key {
  return row.slice(0, PREFIX_BYTES + UNHASHED_KEY_BYTES_MAX);
}

/** Encodes a value for its row. For a long key, the full key is stored in front of the value. */
export function encodeRowValue(key: Key, value: Uint8Array): Uint8Array {
  if (!needsKeyHashing(key)) return value;
  const bytes = Buffer.allocUnsafe(LENGTH_BYTES + key.length + value.length);
  bytes.writeUInt32LE(key.length, 0);
  bytes.write(key, LENGTH_BYTES, "latin1");
  bytes.set(value, LENGTH_BYTES + key.length);
  return bytes;
}

/** Extracts the value from the row of `key`. */
export function decodeRowValue(key: Key, bytes: Uint8Array): Uint8Array {
  return needsKeyHashing(key) ? bytes.subarray(LENGTH_BYTES + key.length) : bytes;
}

/** Decodes a row into its full key and its value. */
export function decodeZMapEntry(row: Key, bytes: Uint8Array): DecodedZMapEntry {
  if (!hasHashedRowKey(row)) return { key: row.slice(PREFIX_BYTES), value: bytes };
  const length = Buffer.from(bytes.buffer, bytes.byteOffset, LENGTH_BYTES).readUInt32LE(0);
  const end = LENGTH_BYTES + length;
  return { key: keyFromBytes(bytes.subarray(LENGTH_BYTES, end)), value: bytes.subarray(end) };
}
