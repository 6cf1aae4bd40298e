/** Tries a faster way to apply calls. If it fails, the caller applies them in the usual way. */
import { isCronosError } from "../../base/errors.ts";
import { isInternalError } from "../../shard/operation.ts";
import type { Transaction } from "../../shard/transaction.ts";

const notApplied = new Error("The calls must be applied one by one");

/** Returns false, and changes nothing, if `apply` returns false, is refused or writes too much. */
export function tryToApply(
  tx: Transaction,
  { bytesMax, throwsTooLarge = false }: { bytesMax: number; throwsTooLarge?: boolean },
  apply: () => boolean,
): boolean {
  const before = tx.writtenBytes ?? 0;
  try {
    tx.savepoint(() => {
      if (!apply() || (tx.writtenBytes ?? 0) - before > bytesMax) throw notApplied;
    });
    return true;
  } catch (error) {
    if (error === notApplied) return false;
    const isFinal = throwsTooLarge && isCronosError(error, "TOO_LARGE");
    if (isFinal || !isCronosError(error) || isInternalError(error)) throw error;
    return false;
  }
}
