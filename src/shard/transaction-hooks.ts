/** The callbacks that an interactive transaction collects until it commits or rolls back. */
import type { ReadView } from "../store/base-tree.ts";
import type { CommitPreparation } from "./commit-preparation.ts";
import type { Transaction } from "./transaction.ts";

export type TransactionHook = () => void;

export class TransactionHooks {
  readonly preparations: CommitPreparation[] = [];
  readonly checks: ((view: ReadView) => void)[] = [];
  readonly atCommit: ((tx: Transaction) => void)[] = [];
  readonly applied: TransactionHook[] = [];
  readonly durable: TransactionHook[] = [];
  readonly undone: TransactionHook[] = [];

  /**
   * Returns a function that removes the callbacks added from now on, and runs the `undone` hooks
   * among them. The entries of `checks` are not removed, because reads still count after a partial
   * rollback.
   */
  mark(): () => void {
    const atCommitCount = this.atCommit.length;
    const preparationCount = this.preparations.length;
    const appliedCount = this.applied.length;
    const durableCount = this.durable.length;
    const undoneCount = this.undone.length;
    return () => {
      this.atCommit.length = atCommitCount;
      this.preparations.length = preparationCount;
      this.applied.length = appliedCount;
      this.durable.length = durableCount;
      for (const run of this.undone.splice(undoneCount).toReversed()) run();
    };
  }

  /** Returns a function that runs the needed preparations, or undefined if there are none. */
  prepare(holdsLocks: boolean, isExclusive: boolean): (() => Promise<void>) | undefined {
    const needed = this.preparations.filter((each) => {
      if (isExclusive && each.keepsPriority !== true) return false;
      return (!holdsLocks || each.mayHoldLocks === true) && each.isNeeded;
    });
    if (needed.length === 0) return undefined;
    return async () => {
      for (const preparation of needed) await preparation.prepare();
    };
  }

  /**
   * Runs the atCommit() callbacks in `tx`, the operation that commits the transaction, and
   * registers the `applied` and `durable` hooks on it.
   */
  applyTo(tx: Transaction): void {
    for (const run of this.atCommit) run(tx);
    for (const run of this.applied) tx.onApplied(run);
    for (const run of this.durable) tx.onDurable(run);
  }

  clear(): void {
    const { preparations, checks, atCommit, applied, durable, undone } = this;
    for (const list of [preparations, checks, atCommit, applied, durable, undone]) list.length = 0;
  }

  runUndone(): void {
    for (const run of this.undone.toReversed()) run();
  }
}
