/** Tries a faster way to apply calls. If it fails, the caller applies them in the usual way. */
import { assert } from "../base/assert.ts";
import { isCronosError } from "../base/errors.ts";
import type { ErrorCode } from "../base/errors.ts";
import type { Steps } from "../base/steps.ts";
import { isInternalError, OperationTransaction } from "./operation.ts";
import { LongCommitError } from "./sliced-operations.ts";
import type { Transaction } from "./transaction.ts";

interface TryOptions {
  readonly bytesMax: number;
  /** An error with one of these codes is thrown, because the usual way would only fail too. */
  readonly finalCodes?: readonly ErrorCode[];
}

/** Returns false, and changes nothing, if the steps return false, are refused or write too much. */
export function* tryToApply(
  tx: Transaction,
  { bytesMax, finalCodes = [] }: TryOptions,
  steps: Steps<boolean>,
): Steps<boolean> {
  assert(tx instanceof OperationTransaction, "Calls must be applied in an operation");
  const before = tx.writtenBytes;
  const rollBack = tx.mark();
  try {
    if ((yield* steps) && tx.writtenBytes - before <= bytesMax) return true;
  } catch (error) {
    if (!isCronosError(error) || isInternalError(error)) throw error;
    if (error instanceof LongCommitError || finalCodes.includes(error.code)) throw error;
  }
  rollBack();
  return false;
}

/** Works like Transaction.savepoint() for steps. */
export function* savepointInSteps<T>(tx: Transaction, steps: Steps<T>): Steps<T> {
  assert(tx instanceof OperationTransaction, "Calls must be applied in an operation");
  const rollBack = tx.mark();
  try {
    return yield* steps;
  } catch (error) {
    if (isInternalError(error)) tx.fail(error);
    rollBack();
    throw error;
  }
}
