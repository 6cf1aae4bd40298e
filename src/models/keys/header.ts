/**
 * Header rows: a key's type, expiry and, for a string, its value. Layout in rows.ts.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import { decodeLatin1 } from "../../base/buffer-view.ts";
import type { Key } from "../../base/key.ts";
import { readU32, readU48, writeU48 } from "../../base/little-endian.ts";
import { needsNameShortening } from "./rows.ts";

export const keyTypeCodes = { string: 1, hash: 2, list: 3, set: 4, zset: 5, stream: 6 } as const;
export type KeyTypeName = keyof typeof keyTypeCodes;
export type KeyType = (typeof keyTypeCodes)[KeyTypeName];

const LONG = 0x80;
const HASH_WITH_ID = 0x40;
const FIELD_COUNT_BYTES = 4;
const FIXED_BYTES = 7;
const COUNT_BYTES = 6;
export const COLLECTION_ID_BYTES = 12;
/** The size of the count and id in a collection's header, which precede the type-specific state. */
export const COLLECTION_HEADER_BYTES = COUNT_BYTES + COLLECTION_ID_BYTES;

/** Returns the key's type from its header. */
export function keyTypeFromHeader(row: Uint8Array): KeyType {
  return ((row[0] as number) & ~(LONG | HASH_WITH_ID)) as KeyType;
}

/**
 * Whether the key is a hash whose fields are stored under an id, like the elements of a collection.
 * A large hash gets an id when it is copied, because rows under a name cannot be built unseen.
 */
export function isHashWithId(row: Uint8Array): boolean {
  return ((row[0] as number) & HASH_WITH_ID) !== 0;
}

/** Returns the key's expiry in Unix ms, or 0 if it has none. */
export function expiryFromHeader(row: Uint8Array): number {
  const high = (row[5] as number) | ((row[6] as number) << 8);
  const low =
    ((row[1] as number) | ((row[2] as number) << 8) | ((row[3] as number) << 16)) +
    (row[4] as number) * 0x1000000;
  return high * 0x100000000 + low;
}

/** Returns the offset of the header's type-specific body, which for a string is its value. */
export function headerBodyOffset(row: Uint8Array): number {
  if (((row[0] as number) & LONG) === 0) return FIXED_BYTES;
  return FIXED_BYTES + 4 + asBuffer(row).readUInt32LE(FIXED_BYTES);
}

/** Returns a string's value as a view of its header row. */
export function stringValueFromHeader(row: Uint8Array): Buffer {
  return asBuffer(row).subarray(headerBodyOffset(row));
}

/** Returns the number of fields from a hash's header. */
export function hashFieldCountFromHeader(row: Uint8Array): number {
  return readU32(row, headerBodyOffset(row));
}

export function elementCountFromHeader(row: Uint8Array): number {
  return readU48(row, headerBodyOffset(row));
}

export function collectionIdFromHeader(row: Uint8Array): Key {
  const at = headerBodyOffset(row) + COUNT_BYTES;
  return decodeLatin1(asBuffer(row), at, at + COLLECTION_ID_BYTES);
}

/**
 * Writes a collection's count and id. writeCommonHeaderFields() must have been called on the row
 * first.
 */
export function writeCollectionCountAndId(row: Buffer, count: number, id: Key): void {
  const at = headerBodyOffset(row) + COUNT_BYTES;
  writeU48(row, count, at - COUNT_BYTES);
  for (let i = 0; i < COLLECTION_ID_BYTES; i++) row[at + i] = id.charCodeAt(i);
}

/**
 * Returns the full name of a key, which is in the header if it is long. `tail` is the row key's
 * suffix.
 */
export function keyNameFromHeader(tail: Key, row: Uint8Array): Key {
  if (((row[0] as number) & LONG) === 0) return tail;
  const bytes = asBuffer(row);
  const start = FIXED_BYTES + 4;
  return bytes.toString("latin1", start, start + bytes.readUInt32LE(FIXED_BYTES));
}

/** The name and type of a key. */
export interface KeyAndType {
  readonly key: Key;
  readonly type: KeyType;
}

/** Returns the size of a header whose body has `bodyBytes` bytes. */
export function headerSize(key: Key, bodyBytes: number): number {
  return FIXED_BYTES + (needsNameShortening(key) ? 4 + key.length : 0) + bodyBytes;
}

/**
 * Writes the type, expiry (Unix ms, or 0 for none) and any long name. Returns the body's offset.
 * `into` must be the whole row, because its size shows whether a hash has an id.
 */
export function writeCommonHeaderFields(
  into: Buffer,
  { key, type }: KeyAndType,
  expiry: number,
): number {
  const long = needsNameShortening(key);
  const hasId = type === keyTypeCodes.hash && into.length > headerSize(key, FIELD_COUNT_BYTES);
  into[0] = type | (long ? LONG : 0) | (hasId ? HASH_WITH_ID : 0);
  writeU48(into, expiry, 1);
  if (!long) return FIXED_BYTES;
  into.writeUInt32LE(key.length, FIXED_BYTES);
  into.write(key, FIXED_BYTES + 4, "latin1");
  return FIXED_BYTES + 4 + key.length;
}
