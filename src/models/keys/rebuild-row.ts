/**
 * Rebuilds damaged rows of keys from readable ones:
 *
 *   count    zero: `findKeysFaults()` counts the keys then
 *   header   of a hash: the fields that are there, and the expiry that has a row. Others are lost
 *   expiry   is empty
 */
import type { Key } from "../../base/key.ts";
import { keyAfterPrefix, keyBytes, readKeyU32 } from "../../base/key.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { findExpiry } from "./damaged-key.ts";
import { headerSize, keyTypes, writeHeaderStart } from "./header.ts";
import { Keyspace, LONG_BYTES, rowKinds } from "./rows.ts";

const COUNT_BYTES = 12;
const FIELD_COUNT_BYTES = 4;

export function rebuildKeysRow(view: ReadView, row: Key): Uint8Array | undefined {
  if (row.startsWith(rowKinds.count)) return Buffer.alloc(COUNT_BYTES);
  if (row.startsWith(rowKinds.expiry)) return Buffer.alloc(0);
  return row.startsWith(rowKinds.header) ? rebuildHeader(view, row) : undefined;
}

function rebuildHeader(view: ReadView, row: Key): Uint8Array | undefined {
  const space = new Keyspace(readKeyU32(row, 2));
  const key = row.slice(space.headers.length);
  // The whole of a long key stood only there.
  if (key.length >= LONG_BYTES) return undefined;
  const fields = space.fields + keyBytes(key);
  let count = 0;
  for (const _ of view.range(fields, keyAfterPrefix(fields))) count++;
  if (count === 0) return undefined;
  const header = Buffer.alloc(headerSize(key, FIELD_COUNT_BYTES));
  const expiry = findExpiry(view, space, { key, rowsMax: Number.POSITIVE_INFINITY });
  const bodyAt = writeHeaderStart(header, { key, type: keyTypes.hash }, expiry);
  header.writeUInt32LE(count, bodyAt);
  return header;
}
