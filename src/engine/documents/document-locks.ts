/**
 * Implements MongoDB's snapshot isolation. A transaction reads a snapshot, and locks the documents
 * and unique keys that it writes. It fails immediately if another transaction holds the lock, or if
 * the document has changed since the snapshot. A write outside a transaction waits for the lock.
 *
 * Locks only decide which writer fails or waits. Writers that cannot wait, such as transact(),
 * ignore them, and the conflict check at commit then fails the lock's holder. Losing the locks in a
 * failover is therefore safe.
 */
import { CronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { compiledRulesOfBucket } from "../../models/documents/bucket-rules.ts";
import { documentIdKey } from "../../models/documents/bucket-writer.ts";
import type { WrittenDocument } from "../../models/documents/bucket-writer.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import { documentRowPrefix, indexEntryPrefix } from "../../models/documents/rows.ts";
import type { Clock } from "../../ports/clock.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import { RowsLockedError } from "../../shard/cross-shard-hooks.ts";
import type { Shard } from "../../shard/shard.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";
import { BucketCallOrder } from "./bucket-call-order.ts";
import type { MaybePromise } from "./documents-api.ts";
import { awaitInTime, timeLimitError } from "./time-limit.ts";
import { TurnQueues } from "./turn-queues.ts";

interface Lock {
  readonly holder: InteractiveTransaction;
  waiters: Set<() => void> | undefined;
}

/** Thrown to roll back a write that must wait for a lock. */
export class DocumentLockedError extends Error {
  /**
   * The key of the document lock, or a `RowsLockedError` if a prepared transaction holds the rows.
   */
  readonly by: Key | RowsLockedError;

  constructor(by: Key | RowsLockedError) {
    super("Document is locked");
    this.by = by;
  }
}

export class DocumentLocks {
  readonly callOrder: BucketCallOrder;
  /** Orders writes that pause before they change a document, which would invalidate each other's work. */
  readonly turns: TurnQueues;
  readonly #clock: Clock;
  readonly #shard: Shard;
  /** The held locks. The size limit of transactions bounds their number. */
  readonly #locks = new Map<Key, Lock>();
  readonly #locking = new WeakMap<Transaction, InteractiveTransaction>();
  /** Whether the running operation can wait for a lock. */
  #canWait = false;

  constructor(clock: Clock, shard: Shard) {
    this.#clock = clock;
    this.#shard = shard;
    this.callOrder = new BucketCallOrder(clock, shard);
    this.turns = new TurnQueues(clock);
  }

  /** Enables snapshot isolation. Must be called before the transaction reads or writes. */
  isolate(transaction: InteractiveTransaction): void {
    transaction.snapshotReads = true;
    this.#locking.set(transaction, transaction);
  }

  isIsolated(transaction: InteractiveTransaction): boolean {
    return this.#locking.has(transaction);
  }

  /**
   * Like context.write(), but outside a transaction it throws `DocumentLockedError` and writes
   * nothing if a document is locked or reserved.
   */
  write<T>(context: SessionCallContext, operation: (tx: Transaction) => T): T {
    if (!context.isAutocommit) return context.write(operation);
    try {
      return this.#writeAlone(context, operation);
    } catch (error) {
      if (error instanceof DocumentLockedError) this.callOrder.release(context);
      throw error instanceof RowsLockedError ? new DocumentLockedError(error) : error;
    }
  }

  /** Like context.atomically(), but throws `DocumentLockedError` if `run` changes reserved rows. */
  atomically<T>(context: SessionCallContext, run: () => T): T {
    if (!context.isAutocommit || this.#shard.reservations.isEmpty) return context.atomically(run);
    try {
      return context.atomically(() => {
        const result = run();
        this.#shard.respectReservations();
        return result;
      });
    } catch (error) {
      throw error instanceof RowsLockedError ? new DocumentLockedError(error) : error;
    }
  }

  #writeAlone<T>(context: SessionCallContext, operation: (tx: Transaction) => T): T {
    if (this.#locks.size === 0 && this.#shard.reservations.isEmpty) return context.write(operation);
    return context.write((tx) => {
      this.#canWait = true;
      try {
        const result = operation(tx);
        this.#shard.respectReservations();
        return result;
      } finally {
        this.#canWait = false;
      }
    });
  }

  /**
   * Checks or acquires the locks of a document. Must be called for each document that is written.
   */
  onWritten(tx: Transaction, bucket: Bucket, { before, after }: WrittenDocument): void {
    const transaction = this.#locking.get(tx);
    if (transaction === undefined && !this.#canWait) return;
    const row = documentRowPrefix(bucket.id) + documentIdKey((after ?? before) as Buffer);
    if (transaction?.isOutdated(row) === true) throw writeConflict();
    this.#acquire([row, ...uniqueKeysOf(bucket, after)], transaction);
  }

  /** Locks the rows of documents that an isolated transaction inserts on another shard. */
  lockRows(transaction: InteractiveTransaction, rows: readonly Key[]): void {
    if (rows.some((row) => transaction.isOutdated(row))) throw writeConflict();
    this.#acquire(rows, transaction);
  }

  /**
   * Locks a row for a serializable transaction, so that other writes wait. Does nothing if the row
   * is already locked.
   */
  tryLock(transaction: InteractiveTransaction, row: Key): void {
    if (!this.#locks.has(row)) this.#lock(row, transaction);
  }

  #acquire(keys: readonly Key[], transaction: InteractiveTransaction | undefined): void {
    for (const key of keys) {
      const lock = this.#locks.get(key);
      if (lock === undefined) {
        if (transaction !== undefined) this.#lock(key, transaction);
      } else if (lock.holder !== transaction) {
        throw transaction === undefined ? new DocumentLockedError(key) : writeConflict();
      }
    }
  }

  #lock(key: Key, holder: InteractiveTransaction): void {
    const lock: Lock = { holder, waiters: undefined };
    const release = (): void => {
      if (this.#locks.get(key) === lock) this.#locks.delete(key);
      for (const wake of lock.waiters ?? []) wake();
    };
    holder.onApplied(release);
    holder.onUndone(release);
    this.#locks.set(key, lock);
  }

  /**
   * Runs `attempt`. Whenever it throws `DocumentLockedError`, waits for the lock and runs it again.
   */
  retrying<T>(attempt: () => MaybePromise<T>, deadline?: number): MaybePromise<T> {
    try {
      return attempt();
    } catch (error) {
      if (!(error instanceof DocumentLockedError)) throw error;
      return this.whenReleased(error, deadline).then(() => this.retrying(attempt, deadline));
    }
  }

  /**
   * Converts a time limit to a deadline on the monotonic clock. Returns undefined if there is no
   * limit.
   */
  deadlineOf(maxTimeMs: number | undefined): number | undefined {
    return maxTimeMs ? this.#clock.monotonic() + maxTimeMs : undefined;
  }

  /** Resolves when the lock is released. Rejects with MaxTimeMSExpired at the deadline. */
  whenReleased({ by }: DocumentLockedError, deadline?: number): Promise<void> {
    if (by instanceof RowsLockedError) {
      const released = by.rerun(async () => {});
      return awaitInTime(this.#clock, deadline, released);
    }
    const lock = this.#locks.get(by);
    if (lock === undefined) return Promise.resolve();
    const waiters = (lock.waiters ??= new Set());
    return new Promise((resolve, reject) => {
      const expire = (): void => {
        waiters.delete(wake);
        reject(timeLimitError());
      };
      const timer =
        deadline === undefined
          ? undefined
          : this.#clock.after(Math.max(0, deadline - this.#clock.monotonic()), expire);
      const wake = (): void => {
        timer?.cancel();
        resolve();
      };
      waiters.add(wake);
    });
  }
}

function uniqueKeysOf(bucket: Bucket, document: Buffer | undefined): readonly Key[] {
  if (document === undefined) return [];
  return compiledRulesOfBucket(bucket)
    .indexes.filter(({ index }) => index.isUnique)
    .flatMap((rules) => {
      return rules.storedKeysOf(document).map((key) => indexEntryPrefix(rules.index.id) + key);
    });
}

function writeConflict(): CronosError {
  return new CronosError("CONFLICT", "Write conflict: another operation has written the document");
}
