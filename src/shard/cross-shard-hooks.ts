/**
 * The hooks through which a shard takes part in a sharded database. They are implemented in
 * sharding/.
 */
import { CronosError } from "../base/errors.ts";
import type { OperationTransaction } from "./operation.ts";
import type { Transaction } from "./transaction.ts";

/**
 * The functions that run the calls stored by Transaction.atFinish() when a cross-shard commit is
 * applied, keyed by the call's `kind`. They may run after a restart, and must not fail, because the
 * transaction is already committed. Each receives the arguments of consecutive calls of its kind.
 */
export type PreparedCommitHandlers = Record<
  string,
  (tx: Transaction, args: readonly Buffer[]) => void
>;

export interface CrossShardHooks {
  /** Checks each operation before its writes are applied. Throws RowsLockedError to undo it. */
  check(operation: OperationTransaction): void;
  /**
   * Throws RowsLockedError while a cross-shard transaction has locked any documents. Call it before
   * work that is expensive to undo.
   */
  requireDocuments?(): void;
  /**
   * Returns a function that updates other shards if they keep copies of rows that the operation
   * writes. The function runs once the record is in the log, and replies wait until it has
   * resolved.
   */
  copying(operation: OperationTransaction): (() => Promise<void>) | undefined;
  /**
   * If the operation that has just run has changed a catalog, returns a promise that the caller
   * must await before it replies. In return, a frozen shard does not delay the record and all later
   * ones. The promise never rejects.
   */
  takeConfirmation?(): Promise<void> | undefined;
}

/** Thrown when an operation writes rows that a cross-shard transaction has locked. */
export class RowsLockedError extends CronosError {
  /** Runs the operation again once the locks are available. */
  readonly rerun: <T>(run: () => Promise<T>) => Promise<T>;

  constructor(rerun: RowsLockedError["rerun"]) {
    super("UNAVAILABLE", "Key is locked by a cross-shard transaction", {
      details: { wasRun: false },
    });
    this.rerun = rerun;
  }
}
