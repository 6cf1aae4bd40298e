/**
 * Lets commands overwrite corrupt rows if they do not need the old value. SET and DEL work despite
 * a corrupt header, and HSET and HDEL despite a corrupt field.
 */
import { isCronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { keyAfterPrefix } from "../../base/key.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { headerSize, keyTypeCodes, writeCommonHeaderFields } from "./header.ts";
import { expiryPrefix, expiryPrefixEnd, decodeExpiryRowKey } from "./rows.ts";
import type { Keyspace } from "./rows.ts";

/**
 * The maximum number of expiry rows to scan for a corrupt key's expiry, which takes about 0.1 s.
 */
const EXPIRY_ROWS_MAX = 100_000;

/** Returns whether the row exists, even if it is corrupt. */
export function rowExistsEvenIfCorrupt(view: ReadView, row: Key): boolean {
  try {
    return view.get(row) !== undefined;
  } catch (error) {
    if (isCronosError(error, "CORRUPTION")) return true;
    throw error;
  }
}

/**
 * Replaces a corrupt key with an empty string, so that it can be overwritten or deleted normally.
 * The expiry is kept and any hash fields are deleted. The rows of a collection remain until
 * `cronosdb repair`, because only the header had their id.
 */
export function resetDamagedKey(tx: Transaction, space: Keyspace, key: Key): Uint8Array {
  const fields = space.hashFields(key);
  tx.deleteRange(fields, keyAfterPrefix(fields));
  const header = tx.reserve(space.header(key), headerSize(key, 0));
  const expiry = findKeyInExpiryIndex(tx, space, { key, rowsMax: EXPIRY_ROWS_MAX });
  writeCommonHeaderFields(header, { key, type: keyTypeCodes.string }, expiry);
  return header;
}

/**
 * Searches the first `rowsMax` expiry rows for the key. Returns its expiry time, or 0 if not found.
 */
export function findKeyInExpiryIndex(
  view: ReadView,
  space: Keyspace,
  { key, rowsMax }: { readonly key: Key; readonly rowsMax: number },
): number {
  const tail = space.header(key).slice(space.headers.length);
  for (const [row] of view.range(expiryPrefix, expiryPrefixEnd, { limit: rowsMax })) {
    const expiry = decodeExpiryRowKey(row);
    if (expiry.tail === tail && expiry.namespaceId === space.namespaceId) return expiry.at;
  }
  return 0;
}
