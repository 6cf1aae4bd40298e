/** What a shard needs to know when it is one of several: see sharding/. */
import { CronosError } from "../base/errors.ts";
import type { Operation } from "./operation.ts";
import type { Transaction } from "./transaction.ts";

/**
 * What runs the calls of Transaction.atFinish(), by their kind, perhaps after a restart. The
 * transaction is committed by then, so they must not refuse.
 */
export type Finishers = Record<string, (tx: Transaction, argument: Buffer) => void>;

export interface Spread {
  /** Sees each operation before it joins the tip. Throws RowsLocked to undo it. */
  check(operation: Operation): void;
  /** Throws RowsLocked while any documents are held: for work that is expensive to undo. */
  requireDocuments?(): void;
  /**
   * If other shards have copies of what the operation writes: what brings it to them. That is run
   * when the record is in the log, and nobody is answered before it has resolved.
   */
  copying(operation: Operation): (() => Promise<void>) | undefined;
}

/** A transaction over several shards holds rows that an operation writes. */
export class RowsLocked extends CronosError {
  /** Runs the operation again when it has its turn. */
  readonly rerun: <T>(run: () => Promise<T>) => Promise<T>;

  constructor(rerun: RowsLocked["rerun"]) {
    super("UNAVAILABLE", "Key is locked by a cross-shard transaction", {
      details: { wasRun: false },
    });
    this.rerun = rerun;
  }
}
