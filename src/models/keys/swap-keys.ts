/**
 * Implements SWAPDB. Row keys contain the namespace id, so all rows of both databases are
 * rewritten.
 */
import { CronosError } from "../../base/errors.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { removeKeysInNamespace } from "./generic.ts";
import { keyNameFromHeader } from "./header.ts";
import { readKeyForTransfer, replaceKeyFromTransfer } from "./key-transfer.ts";
import type { KeyOperationContext } from "./keys.ts";
import type { Keyspace } from "./rows.ts";

/**
 * The limits for both databases together, chosen so that they fit into one operation with their
 * expiry rows.
 */
const ROWS_MAX = 100_000;
const BYTES_MAX = 15 * 1024 * 1024;

/** Exchanges all keys of two namespaces, without notifications. Throws TOO_LARGE. */
export function swapNamespaceKeys(
  tx: Transaction,
  first: KeyOperationContext,
  second: KeyOperationContext,
): void {
  if (first.space.namespaceId === second.space.namespaceId) return;
  checkSize(tx, [first.space, second.space]);
  const firstKeys = extractAllKeys(tx, first.space);
  const secondKeys = extractAllKeys(tx, second.space);
  for (const taken of firstKeys) replaceKeyFromTransfer(tx, second, taken);
  for (const taken of secondKeys) replaceKeyFromTransfer(tx, first, taken);
}

function extractAllKeys(tx: Transaction, space: Keyspace) {
  const taken = Array.from(tx.range(space.headers, space.headersEnd), ([row, header]) => {
    const key = keyNameFromHeader(row.slice(space.headers.length), header);
    return { key, copy: readKeyForTransfer(tx, space, { key, header }) };
  });
  removeKeysInNamespace(tx, space);
  return taken;
}

function checkSize(view: ReadView, spaces: readonly Keyspace[]): void {
  let rows = 0;
  let bytes = 0;
  for (const { start, end } of spaces.flatMap((space) => space.ranges)) {
    for (const [row, value] of view.range(start, end)) {
      bytes += row.length + value.length;
      if (++rows <= ROWS_MAX && bytes <= BYTES_MAX) continue;
      const limit = `${ROWS_MAX} keys and elements or ${BYTES_MAX} bytes`;
      const text = `Cannot swap databases that together have more than ${limit}`;
      throw new CronosError("TOO_LARGE", `${text}: NAMESPACE MOVE renames namespaces of any size`);
    }
  }
}
