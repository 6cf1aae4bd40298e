/**
 * Runs a large write on keys that cannot be hidden, such as an MSET, in an interactive transaction
 * of its own. Its steps and its commit pause. See docs/design/large-keys.md.
 */
import { CronosError, isCronosError } from "../../base/errors.ts";
import type { Steps } from "../../base/steps.ts";
import type { KeyOperationContext } from "../../models/keys/keys.ts";
import type { Clock } from "../../ports/clock.ts";
import { runSlice } from "../../ports/run-slice.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import type { KeyRangeSet, RetryPriority } from "../../shard/retry-priorities.ts";
import type { Shard } from "../../shard/shard.ts";
import type { SlicedKeyWrite, SlicedWriteCaller } from "./sliced-key-write.ts";

export interface TransactionWrite<T> {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly caller: SlicedWriteCaller;
  readonly write: SlicedKeyWrite<T>;
  readonly nextSlice: () => Promise<void>;
  /** Calls `run` once the caller may write the keys. */
  readonly whenWritable: <R>(run: () => R) => Promise<R>;
  readonly priority?: RetryPriority | undefined;
}

/**
 * A conflict has the rows on which the write depended, if they are known. "unsuitable" means that
 * another attempt in a transaction would fail too.
 */
export type TransactionWriteOutcome<T> =
  | { readonly value: T }
  | { readonly conflict: KeyRangeSet | undefined }
  | "unsuitable";

export async function writeInTransaction<T>(
  request: TransactionWrite<T>,
): Promise<TransactionWriteOutcome<T>> {
  const { shard, caller, whenWritable, priority } = request;
  const keys = keysAtFixedTime(caller.keys());
  let transaction: InteractiveTransaction | undefined;
  let isCommitting = false;
  try {
    // No client can leave this transaction idle, so its calls need not read the clock.
    transaction = shard.begin({
      replacesOperation: true,
      countsRemovals: request.write.isRemoval,
      idleTimeoutMs: Infinity,
      turn: priority,
    });
    const value = await runSteps(request, transaction, keys);
    transaction.checkAtCommit(() => {
      if (caller.keys().space.namespaceId !== keys.space.namespaceId)
        throw new CronosError("CONFLICT", "The namespace was replaced");
    });
    isCommitting = true;
    await transaction.commit((operation) => whenWritable(() => caller.write(operation)));
    return { value };
  } catch (error) {
    if (isCronosError(error, "CONFLICT")) return { conflict: transaction?.failed?.dependencies };
    // The command has refused by itself. The limit of a transaction would have ended it.
    // A removal has a better alternative than one long operation.
    const isFinal = !isCommitting || request.write.isRemoval === true;
    if (isFinal && isCronosError(error, "TOO_LARGE")) throw error;
    if (isLimitOfTransactions(error)) return "unsuitable";
    throw error;
  } finally {
    transaction?.rollback();
  }
}

/** Returns a context in which no key expires between two steps. */
export function keysAtFixedTime(keys: KeyOperationContext): KeyOperationContext {
  return { space: keys.space, now: keys.now, watcher: keys.watcher, client: keys };
}

/** Closes the scans of steps that may not have ended. */
export function abandonSteps<T>(steps: Steps<T>): void {
  (steps as Steps<T | undefined>).return(undefined);
}

async function runSteps<T>(
  { shard, clock, caller, write, nextSlice }: TransactionWrite<T>,
  transaction: InteractiveTransaction,
  keys: KeyOperationContext,
): Promise<T> {
  const steps = write.steps(transaction, keys);
  try {
    for (;;) {
      const step = runSlice(steps, clock);
      if (step.done === true) return step.value;
      await transaction.pause(nextSlice);
      shard.longWrites.checkTime();
      caller.keys();
      if (transaction.endedBy !== undefined) throw transaction.endedBy;
    }
  } catch (error) {
    abandonSteps(steps);
    if (transaction.endedBy !== undefined && !isCronosError(error, "CONFLICT"))
      throw new CronosError("OVERLOADED", "The transaction has ended", { cause: error });
    // An error such as WRONGTYPE can reveal a write that is not durable yet.
    await transaction.pending?.settled;
    throw error;
  }
}

/** A single operation may still succeed, or reports the same error. */
function isLimitOfTransactions(error: unknown): boolean {
  return (["TOO_LARGE", "OVERLOADED", "CLOSED"] as const).some((it) => isCronosError(error, it));
}
