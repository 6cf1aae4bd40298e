/**
 * Locks the documents that prepared transactions have read and written on this shard. No
 * conflicting operation runs until they are finished, so they can finish at any time. Queries read
 * ranges, which is why this tracks exact rows and ranges instead of the lock names of key-locks.ts.
 *
 * A waiting operation has a *claim*, and later transactions queue behind it, which prevents
 * starvation. Transactions prepare from the highest shard down, which prevents deadlocks.
 */
import type { CronosError } from "../../base/errors.ts";
import { notRunError } from "../../base/outcome.ts";
import type { Clock } from "../../ports/clock.ts";
import type { OperationTransaction } from "../../shard/operation.ts";
import { RowsLockedError } from "../../shard/cross-shard-hooks.ts";
import { allKeysReadWriteSet } from "../../shard/retry-priorities.ts";
import type { ReadWriteSet } from "../../shard/retry-priorities.ts";
import { observerOf } from "../../shard/write-overlay.ts";
import type { WantedRows } from "../../shard/write-overlay.ts";
import { DocumentReadWriteSet } from "./document-read-write-set.ts";

/**
 * How long an operation waits for locked rows. It equals the time that a call waits for a shard
 * that is down.
 */
const WAIT_MS_MAX = 10_000;

export interface RowLock {
  readonly footprint: ReadWriteSet;
  /** Releases the rows. Calling it again has no effect. */
  readonly release: () => void;
}

export interface QueuedRowLock extends RowLock {
  /**
   * Resolves when the lock request is granted, and is undefined if that was immediate. On timeout
   * the request is withdrawn, and this rejects with UNAVAILABLE.
   */
  readonly granted: Promise<void> | undefined;
}

interface Waiter {
  readonly footprint: ReadWriteSet;
  /**
   * Ends the wait for the rows, with an error if one is given. It is undefined once the lock
   * request is granted.
   */
  end: ((error?: CronosError) => void) | undefined;
}

export class RowLockTable {
  readonly #clock: Clock;
  readonly #holds = new Set<RowLock>();
  /** The waiting and granted requests to use rows (see claim()), oldest first. */
  readonly #claims = new Set<Waiter>();
  #isUnchecked = false;
  #isClosed = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isEmpty(): boolean {
    return this.#holds.size === 0;
  }

  /**
   * Whether no rows are locked, either by a prepared transaction or by a granted claim() request.
   * Requests for all rows do not count.
   */
  get isIdle(): boolean {
    return this.isEmpty && (this.#claims.size === 0 || !this.isClaimed(allKeysReadWriteSet));
  }

  /**
   * Returns whether `own` conflicts with the rows that another caller of claim() has been granted.
   * Requests for all rows do not count.
   */
  isClaimed(own: ReadWriteSet): boolean {
    for (const { footprint, end } of this.#claims) {
      const isOther = end === undefined && footprint !== own && footprint !== allKeysReadWriteSet;
      if (isOther && readWriteSetsConflict(footprint, own)) return true;
    }
    return false;
  }

  get footprints(): readonly ReadWriteSet[] {
    return Array.from(this.#holds, ({ footprint }) => footprint);
  }

  /** Locks the rows of a transaction that has just been prepared. */
  hold(footprint: ReadWriteSet): RowLock {
    const hold = { footprint, release: () => void (this.#holds.delete(hold) && this.#grant()) };
    this.#holds.add(hold);
    return hold;
  }

  /**
   * Calls `run` without conflict checks. This is for finishing a prepared transaction, which must
   * never wait for another.
   */
  unchecked<T>(run: () => T): T {
    const before = this.#isUnchecked;
    this.#isUnchecked = true;
    try {
      return run();
    } finally {
      this.#isUnchecked = before;
    }
  }

  isFree(footprint: ReadWriteSet): boolean {
    if (this.#isUnchecked) return true;
    for (const hold of this.#holds)
      if (readWriteSetsConflict(hold.footprint, footprint)) return false;
    return true;
  }

  /**
   * Queues a request to use the rows. While it is granted, no conflicting transaction can prepare.
   */
  claim(footprint: ReadWriteSet): QueuedRowLock {
    const waiter: Waiter = { footprint, end: undefined };
    const release = (): void => {
      waiter.end?.(undecided());
      if (this.#claims.delete(waiter)) this.#grant();
    };
    this.#claims.add(waiter);
    if (this.#canGrant(waiter)) return { footprint, release, granted: undefined };
    const granted = new Promise<void>((resolve, reject) => {
      const timer = this.#clock.after(WAIT_MS_MAX, release);
      waiter.end = (error) => {
        timer.cancel();
        waiter.end = undefined;
        if (error === undefined) resolve();
        else reject(error);
      };
    });
    if (this.#isClosed) release();
    return { footprint, release, granted };
  }

  /**
   * Runs a read or write outside of a transaction once its rows are free, which is usually
   * immediately.
   */
  whenFree<T>(footprint: ReadWriteSet, run: () => T): T | Promise<Awaited<T>> {
    return this.isFree(footprint) ? run() : this.withClaim(footprint, run);
  }

  /** Throws RowsLockedError if the operation writes rows that another transaction has locked. */
  check(operation: OperationTransaction): void {
    if (this.isEmpty || this.#isUnchecked) return;
    if (operation.staged !== undefined) {
      const locked = new DocumentReadWriteSet();
      operation.showTo(observerOf(locked.writing, () => this.#lockedRows()));
      if (this.isFree(locked)) return;
    }
    // The claim of an operation that must wait has all its rows.
    const footprint = new DocumentReadWriteSet();
    operation.peek(footprint.writing);
    if (!footprint.isEmpty) this.require(footprint);
  }

  *#lockedRows(): Iterable<WantedRows> {
    for (const { footprint } of this.#holds) {
      yield* footprint.reads.rows();
      yield* footprint.writes.rows();
    }
  }

  /**
   * Throws RowsLockedError unless the rows are free. It is for synchronous operations, which cannot
   * wait; the error lets the caller rerun them once the rows are free.
   */
  require(footprint: ReadWriteSet): void {
    if (!this.isFree(footprint)) throw new RowsLockedError((run) => this.withClaim(footprint, run));
  }

  /**
   * Rejects all requests that are waiting for rows, so that background work cannot keep the
   * database from closing.
   */
  close(): void {
    this.#isClosed = true;
    for (const { end } of this.#claims) end?.(undecided());
    this.#claims.clear();
  }

  /** Works like whenFree(), and also waits for earlier claims, whose transactions may write the rows. */
  async withClaim<T>(footprint: ReadWriteSet, run: () => T): Promise<Awaited<T>> {
    const { granted, release } = this.claim(footprint);
    await granted;
    // Release the rows in a later tick, because `run` may only signal the end of the wait to a
    // caller that then retries its write.
    this.#clock.soon(release);
    return await run();
  }

  #canGrant(waiter: Waiter): boolean {
    for (const earlier of this.#claims) {
      if (earlier === waiter) break;
      if (readWriteSetsConflict(earlier.footprint, waiter.footprint)) return false;
    }
    return this.isFree(waiter.footprint);
  }

  #grant(): void {
    for (const waiter of this.#claims) if (waiter.end && this.#canGrant(waiter)) waiter.end();
  }
}

export function readWriteSetsConflict(a: ReadWriteSet, b: ReadWriteSet): boolean {
  return a.writes.overlaps(b.writes) || a.writes.overlaps(b.reads) || b.writes.overlaps(a.reads);
}

function undecided(): CronosError {
  const text = "Data is locked by a cross-shard transaction that waits for another shard";
  return notRunError(text);
}
