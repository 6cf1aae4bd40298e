/**
 * Decides whether a commit reports the error of a call that has failed in slices. Otherwise it runs
 * the call again in one step, which is long if the call stands for a large group.
 */
import type { CronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { eventsPrefix } from "../../models/events/topics/rows.ts";
import { namespaceRowPrefix } from "../../models/namespaces/rows.ts";
import { OperationTransaction } from "../../shard/operation.ts";
import type { Transaction } from "../../shard/transaction.ts";

/** Returns whether the call would fail in `tx` too, which must not have adopted the calls yet. */
export function isFinalFailure(tx: Transaction, { code, details }: CronosError): boolean {
  if (!(tx instanceof OperationTransaction)) return false;
  switch (code) {
    // These depend only on the arguments, and on rows that the adoption validates.
    case "INVALID_ARGUMENT":
    case "NOT_FOUND":
    case "ALREADY_EXISTS":
    case "CONFLICT":
      return true;
    // The dry run of a prepare has no limit.
    case "TOO_LARGE":
      return Number(details["bytes"]) > tx.bytesMax;
    case "LIMIT_EXCEEDED":
      return !mayHaveFreedQuota(tx);
    // Locks end, and a full disk judges the writes of the whole commit.
    default:
      return false;
  }
}

/** The slices have not seen the commit's earlier changes of other topics, or of namespaces. */
function mayHaveFreedQuota(tx: OperationTransaction): boolean {
  let isFound = false;
  const put = (key: Key): void => {
    isFound ||= key.startsWith(eventsPrefix) || key.startsWith(namespaceRowPrefix);
  };
  tx.peek({ put, delete: put, deleteRange: put });
  return isFound;
}
