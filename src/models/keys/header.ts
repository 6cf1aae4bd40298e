/**
 * Header rows: a key's type, expiry and, for a string, its value. Layout in rows.ts.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import { latin1Of } from "../../base/buffer-view.ts";
import type { Key } from "../../base/key.ts";
import { isLong } from "./rows.ts";

export const keyTypes = { string: 1, hash: 2, list: 3, set: 4, zset: 5, stream: 6 } as const;
export type KeyTypeName = keyof typeof keyTypes;
export type KeyType = (typeof keyTypes)[KeyTypeName];

const LONG = 0x80;
const FIXED_BYTES = 7;
const COUNT_BYTES = 6;
export const ID_BYTES = 12;
/** Of the body of a collection, before the state of its type. */
export const COLLECTION_BYTES = COUNT_BYTES + ID_BYTES;

/** The type in a header. */
export function headerType(row: Uint8Array): KeyType {
  return ((row[0] as number) & ~LONG) as KeyType;
}

/** Expiry of a key, Unix ms; 0 = none. */
export function headerExpiry(row: Uint8Array): number {
  const high = (row[5] as number) | ((row[6] as number) << 8);
  const low =
    ((row[1] as number) | ((row[2] as number) << 8) | ((row[3] as number) << 16)) +
    (row[4] as number) * 0x1000000;
  return high * 0x100000000 + low;
}

/** Where what belongs to the type starts: of a string, its bytes. */
export function bodyAt(row: Uint8Array): number {
  if (((row[0] as number) & LONG) === 0) return FIXED_BYTES;
  return FIXED_BYTES + 4 + asBuffer(row).readUInt32LE(FIXED_BYTES);
}

/** A string's value: a view of the row. */
export function stringValue(row: Uint8Array): Buffer {
  return asBuffer(row).subarray(bodyAt(row));
}

/** A hash's count of fields. */
export function hashCount(row: Uint8Array): number {
  return asBuffer(row).readUInt32LE(bodyAt(row));
}

export function collectionCount(row: Uint8Array): number {
  return asBuffer(row).readUIntLE(bodyAt(row), COUNT_BYTES);
}

export function collectionId(row: Uint8Array): Key {
  const at = bodyAt(row) + COUNT_BYTES;
  return latin1Of(asBuffer(row), at, at + ID_BYTES);
}

/** Into a header whose start is written. */
export function writeCollectionBody(row: Buffer, count: number, id: Key): void {
  const at = row.writeUIntLE(count, bodyAt(row), COUNT_BYTES);
  for (let i = 0; i < ID_BYTES; i++) row[at + i] = id.charCodeAt(i);
}

/** The whole key of a header row; `tail` is the row key after the prefix. */
export function headerKey(tail: Key, row: Uint8Array): Key {
  if (((row[0] as number) & LONG) === 0) return tail;
  const bytes = asBuffer(row);
  const start = FIXED_BYTES + 4;
  return bytes.toString("latin1", start, start + bytes.readUInt32LE(FIXED_BYTES));
}

/** What a header says beside its expiry and its body. */
export interface HeaderStart {
  readonly key: Key;
  readonly type: KeyType;
}

/** Bytes of a header with a body of `bodyBytes`. */
export function headerSize(key: Key, bodyBytes: number): number {
  return FIXED_BYTES + (isLong(key) ? 4 + key.length : 0) + bodyBytes;
}

/** Writes everything before the body; returns where the body goes. Expiry: Unix ms; 0 = none. */
export function writeHeaderStart(into: Buffer, { key, type }: HeaderStart, expiry: number): number {
  const long = isLong(key);
  into[0] = long ? type | LONG : type;
  into.writeUIntLE(expiry, 1, 6);
  if (!long) return FIXED_BYTES;
  into.writeUInt32LE(key.length, FIXED_BYTES);
  into.write(key, FIXED_BYTES + 4, "latin1");
  return FIXED_BYTES + 4 + key.length;
}
