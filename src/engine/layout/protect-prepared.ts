/**
 * Blocks document writes until prepared transactions have been recovered. Background work starts
 * with the engine, shortly before the shard links to the others and reacquires those transactions'
 * locks.
 */
import { CronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { documentModelKeyPrefix } from "../../models/documents/rows.ts";
import type { Shard } from "../../shard/shard.ts";
import { preparedTransactionPrefix, rowsWithPrefix } from "./rows.ts";

export function blockDocumentWritesForRecovery(shard: Shard): void {
  if (rowsWithPrefix(shard.tip, preparedTransactionPrefix, 1).length === 0) return;
  const check = (row: Key): void => {
    if (!row.startsWith(documentModelKeyPrefix)) return;
    throw new CronosError("UNAVAILABLE", "Cross-shard transactions are being recovered");
  };
  shard.crossShard = {
    check: (operation) => operation.peek({ put: check, delete: check, deleteRange: check }),
    copying: () => undefined,
  };
}
