/**
 * The documents that prepared transactions have read and written on this shard. Nothing that
 * conflicts with them runs until they are finished, so it does not matter when that happens.
 * Queries read ranges, which is why this has exact rows instead of the names of key-locks.ts.
 *
 * Whoever waits has a *claim*. Later transactions wait behind it, so nobody starves. Transactions
 * prepare from the highest shard down, so nobody waits in a circle.
 */
import type { CronosError } from "../../base/errors.ts";
import { notRunError } from "../../base/outcome.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Operation } from "../../shard/operation.ts";
import { RowsLocked } from "../../shard/spread.ts";
import { everything } from "../../shard/turns.ts";
import type { Footprint } from "../../shard/turns.ts";
import { RowFootprint } from "./row-footprint.ts";

/** As long as a call waits for a shard that is down. */
const WAIT_MS_MAX = 10_000;

export interface Hold {
  readonly footprint: Footprint;
  /** Harmless when repeated. */
  readonly release: () => void;
}

export interface Claim extends Hold {
  /** Undefined: it was granted at once. Rejects with UNAVAILABLE, and is released then. */
  readonly granted: Promise<void> | undefined;
}

interface Waiter {
  readonly footprint: Footprint;
  /** Undefined once it is granted. */
  end: ((error?: CronosError) => void) | undefined;
}

export class HeldRows {
  readonly #clock: Clock;
  readonly #holds = new Set<Hold>();
  /** Oldest first. */
  readonly #claims = new Set<Waiter>();
  #isUnchecked = false;
  #isClosed = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isEmpty(): boolean {
    return this.#holds.size === 0;
  }

  /** Nothing is prepared, and no claim of particular rows is granted. */
  get isIdle(): boolean {
    return this.isEmpty && (this.#claims.size === 0 || !this.isClaimed(everything));
  }

  /** Whether another footprint of particular rows conflicts with this one, and has its turn. */
  isClaimed(own: Footprint): boolean {
    for (const { footprint, end } of this.#claims) {
      const isOther = end === undefined && footprint !== own && footprint !== everything;
      if (isOther && conflicts(footprint, own)) return true;
    }
    return false;
  }

  get footprints(): readonly Footprint[] {
    return Array.from(this.#holds, ({ footprint }) => footprint);
  }

  /** For a transaction that is prepared now. */
  hold(footprint: Footprint): Hold {
    const hold = { footprint, release: () => void (this.#holds.delete(hold) && this.#grant()) };
    this.#holds.add(hold);
    return hold;
  }

  /** Runs the operation that finishes a prepared transaction, which never waits for another. */
  unchecked<T>(run: () => T): T {
    this.#isUnchecked = true;
    try {
      return run();
    } finally {
      this.#isUnchecked = false;
    }
  }

  isFree(footprint: Footprint): boolean {
    if (this.#isUnchecked) return true;
    for (const hold of this.#holds) if (conflicts(hold.footprint, footprint)) return false;
    return true;
  }

  /** From its grant to its release, no conflicting transaction is prepared. */
  claim(footprint: Footprint): Claim {
    const waiter: Waiter = { footprint, end: undefined };
    const release = (): void => {
      waiter.end?.(undecided());
      if (this.#claims.delete(waiter)) this.#grant();
    };
    this.#claims.add(waiter);
    if (this.#hasTurn(waiter)) return { footprint, release, granted: undefined };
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

  /** Runs a read or a write outside of transactions when its rows are free; mostly at once. */
  whenFree<T>(footprint: Footprint, run: () => T): T | Promise<Awaited<T>> {
    return this.isFree(footprint) ? run() : this.#inTurn(footprint, run);
  }

  /** Throws RowsLocked if the operation writes rows that are held. */
  check(operation: Operation): void {
    if (this.isEmpty) return;
    const footprint = new RowFootprint();
    operation.peek(footprint.writing);
    if (!footprint.isEmpty) this.require(footprint);
  }

  /** In an operation: throws RowsLocked unless the rows are free. */
  require(footprint: Footprint): void {
    if (!this.isFree(footprint)) throw new RowsLocked((run) => this.#inTurn(footprint, run));
  }

  /** Ends the waiting: background work must not keep the database from closing. */
  close(): void {
    this.#isClosed = true;
    for (const { end } of this.#claims) end?.(undecided());
    this.#claims.clear();
  }

  async #inTurn<T>(footprint: Footprint, run: () => T): Promise<Awaited<T>> {
    const { granted, release } = this.claim(footprint);
    await granted;
    // Not at once: a caller may only wait here, and repeat its write when this resolves.
    this.#clock.soon(release);
    return await run();
  }

  #hasTurn(waiter: Waiter): boolean {
    for (const earlier of this.#claims) {
      if (earlier === waiter) break;
      if (conflicts(earlier.footprint, waiter.footprint)) return false;
    }
    return this.isFree(waiter.footprint);
  }

  #grant(): void {
    for (const waiter of this.#claims) if (waiter.end && this.#hasTurn(waiter)) waiter.end();
  }
}

export function conflicts(a: Footprint, b: Footprint): boolean {
  return a.writes.overlaps(b.writes) || a.writes.overlaps(b.reads) || b.writes.overlaps(a.reads);
}

function undecided(): CronosError {
  const text = "Data is locked by a cross-shard transaction that waits for another shard";
  return notRunError(text);
}
