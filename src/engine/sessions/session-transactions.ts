/**
 * Begins and ends the interactive transactions of one session. After a conflict, it gives the next
 * transaction retry priority.
 */
import { CronosError, isCronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import {
  findCommitOutcome,
  recordTokenCommitted,
  findOutcomeOrAbortToken,
  TOKEN_OVERHEAD_BYTES,
} from "../../models/commits/commit-tokens.ts";
import type { CommitOutcome } from "../../models/commits/commit-tokens.ts";
import type { Clock } from "../../ports/clock.ts";
import type { CommitPosition, CommitRunner } from "../../shard/interactive-host.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import type { Shard } from "../../shard/shard.ts";
import { allKeysReadWriteSet } from "../../shard/retry-priorities.ts";
import type { ReadWriteSet, RetryPriority } from "../../shard/retry-priorities.ts";
import {
  CONFLICTS_BEFORE_RESERVING,
  CONFLICTS_BEFORE_RESERVING_NAMESPACES,
} from "../../shard/row-reservations.ts";
import type { EngineMetrics } from "../common/metrics.ts";
import type { NamespacesService } from "../keys/namespaces-service.ts";
import type { WarningThrottle } from "../common/warning-throttle.ts";
import { describeRow } from "../common/row-name.ts";
import type { SessionCallContext } from "./call-context.ts";
import type { SessionState } from "./session-state.ts";

interface SessionTransactionsDependencies {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly namespaces: NamespacesService;
  readonly metrics: EngineMetrics;
  readonly warnings: WarningThrottle;
}

/** The members of Session that its transactions use. */
interface OwningSession {
  readonly owner: string;
  readonly isRemote: boolean;
  readonly transactionBytesMax: number | undefined;
  readonly context: SessionCallContext;
  useTransaction(transaction: InteractiveTransaction | undefined): void;
}

const receipts = new WeakMap<InteractiveTransaction, Uint8Array>();

export class SessionTransactionManager {
  readonly #deps: SessionTransactionsDependencies;
  readonly #session: OwningSession;
  readonly #state: SessionState;
  /** The read and write sets of the last transaction, if it failed with a conflict. */
  #conflictedReadWriteSet: ReadWriteSet | undefined;
  /** The rows on which the last transaction had priority. */
  #retriedReadWriteSet: ReadWriteSet | undefined;
  /** The ids of the namespaces that the last transaction with a conflict used. */
  #conflictedNamespaces: readonly number[] = [];
  /** The number of conflicts since a transaction last began without one before it. */
  #conflicts = 0;
  /** Whether a reservation has expired since then. Another one would delay writers in vain. */
  #hasOverrun = false;

  constructor(deps: SessionTransactionsDependencies, session: OwningSession, state: SessionState) {
    this.#deps = deps;
    this.#session = session;
    this.#state = state;
  }

  /**
   * Begins a transaction on the newest state, replacing any aborted one. If the previous
   * transaction had a conflict, this one gets retry priority. An exclusive transaction blocks all
   * other writers. In both cases, the returned promise must be awaited.
   *
   * With several shards, `conflicts` counts those on all of them. The retry then keeps its priority
   * here, even if another shard has aborted the last attempt.
   */
  begin(isExclusive: boolean, conflicts?: number): Promise<void> | undefined {
    this.#state.namespaceNames.clear();
    const kept = conflicts === undefined ? undefined : this.#retriedReadWriteSet;
    this.#retriedReadWriteSet = this.#conflictedReadWriteSet ?? kept;
    const failed = isExclusive ? allKeysReadWriteSet : this.#retriedReadWriteSet;
    this.#conflicts = isExclusive || failed === undefined ? 0 : (conflicts ?? this.#conflicts + 1);
    this.#hasOverrun &&= this.#conflicts > 0;
    this.#conflictedReadWriteSet = undefined;
    const priority =
      failed === undefined ? undefined : this.#deps.shard.retryPriorities.take(failed);
    if (isExclusive && priority !== undefined) priority.onOverdue = (ms) => this.#heldTooLong(ms);
    if (priority !== undefined) return this.#beginWithPriority(priority);
    if (isExclusive) {
      throw new CronosError("OVERLOADED", "Transaction cannot be exclusive: too many are waiting");
    }
    this.#beginNow();
    return undefined;
  }

  #beginNow(turn?: RetryPriority): void {
    const { isRemote, transactionBytesMax: bytesMax } = this.#session;
    const options = { turn, isRemote, bytesMax, onTimeout: this.#reportTimeout };
    this.#session.useTransaction(this.#deps.shard.begin(options));
  }

  readonly #reportTimeout = (timeoutMs: number): void => {
    this.#deps.metrics.count("transactionTimeouts");
    const time = `${timeoutMs / 1_000} s`;
    this.#deps.warnings.warn("timeout", `Transaction was rolled back: it was idle for ${time}`);
  };

  #heldTooLong(ms: number): void {
    const what = `${this.#session.owner} blocked all other writes for ${(ms / 1000).toFixed(1)} s`;
    this.#deps.warnings.warn("exclusive", `Exclusive transaction exceeded its time limit: ${what}`);
  }

  async #beginWithPriority(priority: RetryPriority): Promise<void> {
    const { context } = this.#session;
    priority.isStarting = true;
    priority.reservesNamespaces =
      this.#conflicts >= CONFLICTS_BEFORE_RESERVING_NAMESPACES && !this.#hasOverrun;
    await priority.begun;
    // Yield to the event loop, so that writers that were delayed by backpressure run first.
    await new Promise<void>((resolve) => this.#deps.clock.soon(resolve));
    priority.isStarting = false;
    try {
      // Do not begin if the client has disconnected meanwhile, or its transaction would stay open.
      if (context.isAbandoned) return priority.end();
      const { shard } = this.#deps;
      this.#beginNow(priority);
      if (this.#conflicts < CONFLICTS_BEFORE_RESERVING || this.#hasOverrun) return;
      priority.onOverdue = () => (this.#hasOverrun = true);
      const namespaces = priority.reservesNamespaces ? this.#conflictedNamespaces : [];
      shard.reservations.add(priority, namespaces);
    } catch (error) {
      priority.end();
      throw error;
    }
  }

  /**
   * Commits the transaction; see InteractiveTransaction.commit(). A CONFLICT error names the
   * conflicting data in the user's terms. If `token` is given and the transaction wrote anything,
   * outcomeOf() can later confirm the commit.
   */
  async commit(
    transaction: InteractiveTransaction,
    token?: Key,
    through?: CommitRunner,
  ): Promise<CommitPosition | undefined> {
    this.#session.useTransaction(undefined);
    try {
      if (token !== undefined && transaction.hasWrites) {
        const receipt = receipts.get(transaction);
        const bytes = TOKEN_OVERHEAD_BYTES + (receipt?.length ?? 0);
        transaction.atCommit((tx) => void recordTokenCommitted(tx, token, receipt), bytes);
      }
      return await transaction.commit(through);
    } catch (error) {
      transaction.rollback();
      if (!isCronosError(error, "CONFLICT")) throw error;
      this.#deps.metrics.count("transactionConflicts");
      this.#conflictedReadWriteSet = transaction.failed;
      this.#conflictedNamespaces = [...transaction.namespaceIds];
      this.#state.visibility.reveal();
      throw this.#described(error, transaction.hasReadConflict);
    }
  }

  /** Throws the CONFLICT with which a commit would now fail because of the reads so far. */
  checkReads(transaction: InteractiveTransaction): void {
    try {
      transaction.checkReads();
    } catch (error) {
      if (!isCronosError(error, "CONFLICT")) throw error;
      this.#deps.metrics.count("transactionConflicts");
      throw this.#described(error, true);
    }
  }

  #described(conflict: CronosError, isOnlyRead: boolean): CronosError {
    const { key } = conflict.details;
    if (typeof key !== "string") return conflict;
    const { namespaceNames } = this.#state;
    const name = describeRow(
      key,
      (id) => namespaceNames.get(id) ?? this.#deps.namespaces.pathOf(id),
    );
    return new CronosError("CONFLICT", `Modified by another transaction: ${name}`, {
      cause: conflict,
      details: { ...conflict.details, name, isOnlyRead },
    });
  }

  receiptOf(transaction: InteractiveTransaction): Uint8Array | undefined {
    return receipts.get(transaction);
  }

  /** Makes the commit store these bytes with its token. outcomeOf() returns them. */
  keepWithToken(transaction: InteractiveTransaction, receipt: Uint8Array): void {
    receipts.set(transaction, receipt);
  }

  /**
   * Returns the outcome of the transaction with this token. If it has not committed, it is aborted
   * for good, even if its COMMIT is still in flight.
   */
  async outcomeOf(token: Key): Promise<CommitOutcome> {
    const { shard } = this.#deps;
    // Try a read first, which also works while the database is read-only.
    const known = findCommitOutcome(shard.current, token, shard.now);
    return known ?? (await shard.execute((tx) => findOutcomeOrAbortToken(tx, token)));
  }

  /** Rolls back the transaction. The reply still waits until the data that it read is durable. */
  rollback(transaction: InteractiveTransaction): void {
    this.#session.useTransaction(undefined);
    if (transaction.pending?.state === "pending") this.#state.visibility.seeNewest();
    transaction.rollback();
  }

  /** Lets the next transaction begin without retry priority. */
  forgetConflict(): void {
    this.#retriedReadWriteSet = undefined;
    this.#conflictedReadWriteSet = undefined;
  }
}
