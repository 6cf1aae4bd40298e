/**
 * Defines the rows of the namespace tree. Every row key starts with "N" and the number of its kind.
 *
 *   kind        row key after "N" + kind     value
 *   0  next     nothing                      u32: the next id
 *   1  child    parent id u32, name          u32 id, u8 state: 0 live, 1 removed
 *
 * Integers are big-endian in keys and little-endian in values; names are UTF-8. A namespace's id
 * never changes and its data is stored under that id, so a move rewrites only one row. Top-level
 * namespaces have the parent ROOT_PARENT_ID. The namespace "global" has id 0 and no row.
 */
import type { Key } from "../../base/key.ts";
import {
  keyAfterPrefix,
  keyFromBytes,
  keyToBytes,
  encodeKeyU32,
  encodeKeyU8,
} from "../../base/key.ts";

/** All rows of this file begin with this prefix. */
export const namespaceModelPrefix: Key = "N";
export const namespaceRowPrefix: Key = `N${encodeKeyU8(1)}`;
const NAME_AT = 6;

export const nextNamespaceIdKey: Key = `N${encodeKeyU8(0)}`;

/** The parent id of top-level namespaces. */
export const ROOT_PARENT_ID = 0xffffffff;

/** Name and id of the default namespace. */
export const globalNamespaceName = "global";
export const globalNamespaceId = 0;

export interface NamespaceRow {
  readonly id: number;
  readonly isRemoved: boolean;
}

export function childNamespaceKey(parentId: number, name: string): Key {
  return namespaceRowPrefix + encodeKeyU32(parentId) + keyFromBytes(Buffer.from(name, "utf8"));
}

/** Bounds of the rows of a namespace's children. */
export function childNamespacesRange(parentId: number): { readonly start: Key; readonly end: Key } {
  const start = namespaceRowPrefix + encodeKeyU32(parentId);
  return { start, end: keyAfterPrefix(start) as Key };
}

export function namespaceNameFromKey(key: Key): string {
  return keyToBytes(key.slice(NAME_AT)).toString("utf8");
}

export function encodeNamespace({ id, isRemoved }: NamespaceRow): Buffer {
  const bytes = Buffer.allocUnsafe(5);
  bytes.writeUInt32LE(id, 0);
  bytes[4] = isRemoved ? 1 : 0;
  return bytes;
}

export function decodeNamespace(bytes: Uint8Array): NamespaceRow {
  const row = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  return { id: row.readUInt32LE(0), isRemoved: row[4] === 1 };
}

export function isNamespaceRow(row: Key): boolean {
  return row.startsWith(namespaceModelPrefix);
}
