/** Connects an attempt of an embedded transaction that must not conflict to shard/protected-pauses.ts. */
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import type { ProtectedAttempt, ProtectedPauses } from "../../shard/protected-pauses.ts";
import { currentTransactionObject } from "./transaction-limiter.ts";

const attempts = new WeakMap<object, LibraryProtectedAttempt>();
const dependingOnRuns = new WeakSet<InteractiveTransaction>();
const unprotectedCommits = new WeakSet<InteractiveTransaction>();

/** Workflows continue in a pause, and would change the status. So the transaction stops pausing. */
export function noteRunStatusRead(transaction: InteractiveTransaction): void {
  dependingOnRuns.add(transaction);
}

/** Returns whether a commit that must not conflict could do so because of a pause. */
export function isPauseUnsafe(transaction: InteractiveTransaction): boolean {
  return unprotectedCommits.has(transaction);
}

/** Returns the attempt to whose function the running code belongs. */
export function currentProtectedAttempt(): LibraryProtectedAttempt | undefined {
  const tx = currentTransactionObject();
  return tx && attempts.get(tx);
}

export class LibraryProtectedAttempt implements ProtectedAttempt {
  readonly transaction: InteractiveTransaction;
  readonly #pauses: ProtectedPauses;
  readonly #mayRetry: boolean;

  /** With `mayRetry`, a conflict is better than holding the thread where writers cannot be delayed. */
  constructor(pauses: ProtectedPauses, transaction: InteractiveTransaction, mayRetry: boolean) {
    this.#mayRetry = mayRetry;
    this.#pauses = pauses;
    this.transaction = transaction;
    transaction.overtakesStartingRetries = true;
  }

  get isCaller(): boolean {
    return currentProtectedAttempt() === this;
  }

  get delaysWriters(): boolean {
    return this.#pauses.isHeldBy(this);
  }

  /** Registers the object that the attempt's function receives. */
  lentAs(tx: object): void {
    attempts.set(tx, this);
  }

  pause(): Promise<void> | undefined {
    return dependingOnRuns.has(this.transaction) ? undefined : this.#pauses.pause(this);
  }

  call<T>(run: () => T | Promise<T>): T | Promise<T> {
    const { transaction } = this;
    return this.#pauses.call(this, () => {
      const isProtected = transaction.hasProtectedPauses || transaction.holdsWrites;
      transaction.avoidsPauses = !isProtected && !this.#mayRetry;
      return run();
    });
  }

  /** Replaces CallPacer.paced(), whose pause would let others write. */
  pacedOutsideCall<T>(result: Promise<T>): Promise<T> {
    return this.#pauses.outsideCall(this, result).finally(() => this.pause());
  }

  /** Writers continue when the commit has been applied, so that they share its fsync. */
  async commit(run: () => Promise<void>): Promise<void> {
    const { transaction } = this;
    if (!this.#needsProtectedCommit) {
      this.end();
      return run();
    }
    transaction.hasProtectedCommit = transaction.hasReads;
    transaction.onApplied(() => this.end());
    try {
      await this.call(() => {
        if (!transaction.hasProtectedPauses || dependingOnRuns.has(transaction))
          unprotectedCommits.add(transaction);
        return run();
      });
    } finally {
      this.end();
    }
  }

  /** A commit of blind writes cannot conflict, so it does not begin to delay writers. */
  get #needsProtectedCommit(): boolean {
    const { transaction } = this;
    if (transaction.endedBy !== undefined || !transaction.hasWrites) return false;
    const isBlind = !transaction.hasReads && !dependingOnRuns.has(transaction);
    return !isBlind || this.delaysWriters || transaction.mustNotConflict;
  }

  end(): void {
    this.#pauses.leave(this);
  }
}
