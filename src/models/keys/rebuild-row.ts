/**
 * Rebuilds a corrupt row of the keys model from the readable rows:
 *
 *   count    reset to zero; `findKeyIntegrityFaults()` then recounts the keys
 *   header   for a hash, rebuilt from its field rows and its expiry row; other types are lost
 *   expiry   recreated, since its value is always empty
 *   hidden   likewise
 */
import type { Key } from "../../base/key.ts";
import { keyAfterPrefix, encodeKeyBytes, readKeyU32 } from "../../base/key.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { findKeyInExpiryIndex } from "./damaged-key.ts";
import { headerSize, keyTypeCodes, writeCommonHeaderFields } from "./header.ts";
import { Keyspace, SHORTENED_NAME_BYTES, rowPrefixByKind } from "./rows.ts";

const COUNT_BYTES = 12;
const FIELD_COUNT_BYTES = 4;

export function rebuildKeyspaceRow(view: ReadView, row: Key): Uint8Array | undefined {
  if (row.startsWith(rowPrefixByKind.count)) return Buffer.alloc(COUNT_BYTES);
  if (row.startsWith(rowPrefixByKind.expiry)) return Buffer.alloc(0);
  if (row.startsWith(rowPrefixByKind.hidden)) return Buffer.alloc(0);
  return row.startsWith(rowPrefixByKind.header) ? rebuildHeader(view, row) : undefined;
}

function rebuildHeader(view: ReadView, row: Key): Uint8Array | undefined {
  const space = new Keyspace(readKeyU32(row, 2));
  const key = row.slice(space.headers.length);
  // A long key cannot be rebuilt, because only the header had its full name.
  if (key.length >= SHORTENED_NAME_BYTES) return undefined;
  const fields = space.fields + encodeKeyBytes(key);
  let count = 0;
  for (const _ of view.range(fields, keyAfterPrefix(fields))) count++;
  if (count === 0) return undefined;
  const header = Buffer.alloc(headerSize(key, FIELD_COUNT_BYTES));
  const expiry = findKeyInExpiryIndex(view, space, { key, rowsMax: Number.POSITIVE_INFINITY });
  const bodyAt = writeCommonHeaderFields(header, { key, type: keyTypeCodes.hash }, expiry);
  header.writeUInt32LE(count, bodyAt);
  return header;
}
