/**
 * Background work starts with the engine, a moment before the shard is linked to the others and
 * takes the locks of its prepared transactions. Until then, it must not change their documents.
 */
import { CronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { documentsPrefix } from "../../models/documents/rows.ts";
import type { Shard } from "../../shard/shard.ts";
import { preparedKind, rowsOf } from "./rows.ts";

export function protectPrepared(shard: Shard): void {
  if (rowsOf(shard.tip, preparedKind, 1).length === 0) return;
  const check = (row: Key): void => {
    if (!row.startsWith(documentsPrefix)) return;
    throw new CronosError("UNAVAILABLE", "Cross-shard transactions are being recovered");
  };
  shard.spread = {
    check: (operation) => operation.peek({ put: check, delete: check, deleteRange: check }),
    copying: () => undefined,
  };
}
