/**
 * Overwrites damaged rows. A command that does not need the old value works without it: SET and DEL
 * without a key's header, HSET and HDEL without a field's.
 */
import { isCronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { keyAfterPrefix } from "../../base/key.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { headerSize, keyTypes, writeHeaderStart } from "./header.ts";
import { expiryPrefix, expiryPrefixEnd, readExpiryKey } from "./rows.ts";
import type { Keyspace } from "./rows.ts";

/** Expiry rows that are looked through for the one of a damaged key: about 0.1 s. */
const EXPIRY_ROWS_MAX = 100_000;

/** Whether there is such a row, be it damaged. */
export function isRowThere(view: ReadView, row: Key): boolean {
  try {
    return view.get(row) !== undefined;
  } catch (error) {
    if (isCronosError(error, "CORRUPTION")) return true;
    throw error;
  }
}

/**
 * Puts an empty string in the place of the damaged key, so that it can be written over, or removed,
 * as any other. It expires as the key did; the fields go, if it was a hash. The rows of a
 * collection stay until `cronosdb repair`, because only the header had their id.
 */
export function emptyDamagedKey(tx: Transaction, space: Keyspace, key: Key): Uint8Array {
  const fields = space.hashFields(key);
  tx.deleteRange(fields, keyAfterPrefix(fields));
  const header = tx.reserve(space.header(key), headerSize(key, 0));
  const expiry = findExpiry(tx, space, { key, rowsMax: EXPIRY_ROWS_MAX });
  writeHeaderStart(header, { key, type: keyTypes.string }, expiry);
  return header;
}

/** When the key expires, by its expiry row; 0: it has none among the first `rowsMax`. */
export function findExpiry(
  view: ReadView,
  space: Keyspace,
  { key, rowsMax }: { readonly key: Key; readonly rowsMax: number },
): number {
  const tail = space.header(key).slice(space.headers.length);
  for (const [row] of view.range(expiryPrefix, expiryPrefixEnd, { limit: rowsMax })) {
    const expiry = readExpiryKey(row);
    if (expiry.tail === tail && expiry.namespaceId === space.namespaceId) return expiry.at;
  }
  return 0;
}
