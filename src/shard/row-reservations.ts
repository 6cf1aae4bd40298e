/**
 * Protects a transaction that plain writes keep aborting. Its next attempt reserves what the last
 * one read, and writers that can wait do so until its retry priority ends (retry-priorities.ts).
 * Writes to other rows continue. Reservations are advisory: the read set is still checked at commit.
 *
 * Some writers do not declare their rows, and must not run twice: scripts, synchronous transactions
 * and writes of ordered maps. If they abort that attempt too, the next one also reserves its
 * namespaces, and these *undeclared writes* wait before they start.
 */
import type { Key } from "../base/key.ts";
import type { Clock } from "../ports/clock.ts";
import { RealClock } from "../ports/real-clock.ts";
import { RowsLockedError } from "./cross-shard-hooks.ts";
import { KeyRangeSet } from "./retry-priorities.ts";
import type { RetryPriority } from "./retry-priorities.ts";
import { observerOf } from "./write-overlay.ts";
import type { WriteObserver } from "./write-overlay.ts";

interface ObservedOperation {
  showTo(observer: WriteObserver): void;
}

/** Most conflicts are rare accidents, which a retry resolves without delaying anyone. */
export const CONFLICTS_BEFORE_RESERVING = 3;
export const CONFLICTS_BEFORE_RESERVING_NAMESPACES = CONFLICTS_BEFORE_RESERVING + 1;
const STANDSTILL_MS = 1_000;

const realClock = new RealClock();

export class RowReservations {
  /** How many operations check() has refused. Callers compare it to detect that they must wait. */
  refusals = 0;
  readonly #clock: Clock;
  /** The reserving priorities, with the ids of the namespaces that each has reserved. */
  readonly #active = new Map<RetryPriority, readonly number[]>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isEmpty(): boolean {
    return this.#active.size === 0;
  }

  /** Reserves the rows of a priority, and these namespaces, until it ends. */
  add(priority: RetryPriority, namespaceIds: readonly number[]): void {
    this.#active.set(priority, namespaceIds);
    // The transaction may be awaiting a write that it blocks. Its priority then expires, but not on
    // a simulated clock that nobody moves.
    const since = this.#clock.monotonic();
    const check = (): void => {
      if (this.#clock.monotonic() - since >= STANDSTILL_MS / 2) return;
      if (priority.suspensions > 0) timer = realClock.after(STANDSTILL_MS, check);
      else priority.expire(STANDSTILL_MS);
    };
    let timer = realClock.after(STANDSTILL_MS, check);
    void priority.ended.then(() => {
      timer.cancel();
      this.#active.delete(priority);
    });
  }

  isHeldBy(priority: RetryPriority | undefined): boolean {
    return priority !== undefined && this.#active.has(priority);
  }

  /** Returns whether a reservation depends on one of these rows, even only in part. */
  covers(rows: readonly Key[]): boolean {
    return this.#holderOf(rows) !== undefined;
  }

  /** Returns a promise if covers() is true. */
  whenFree(rows: readonly Key[]): Promise<void> | undefined {
    const holder = this.#holderOf(rows);
    return holder && this.#wait(holder);
  }

  /**
   * Returns a promise if an undeclared write to this namespace must wait. The write then starts
   * without asking again, so that overlapping reservations cannot starve it.
   */
  whenNamespaceFree(id: number | "all"): Promise<void> | undefined {
    if (this.isEmpty) return undefined;
    const waits = [...this.#active]
      .filter(([, ids]) => (id === "all" ? ids.length > 0 : ids.includes(id)))
      .map(([priority]) => this.#wait(priority));
    return waits.length === 0 ? undefined : Promise.all(waits).then(() => {});
  }

  #holderOf(rows: readonly Key[]): RetryPriority | undefined {
    for (const priority of this.#active.keys()) {
      const { reads, dependencies = reads } = priority.footprint;
      if (rows.some((row) => dependencies.has(row))) return priority;
    }
    return undefined;
  }

  /** Throws RowsLockedError if the operation's writes would abort a reserving transaction. */
  check(operation: ObservedOperation): void {
    const writes = new KeyRangeSet();
    const reserved = () => [...this.#active.keys()].flatMap((it) => [...it.footprint.reads.rows()]);
    operation.showTo(observerOf(writes, reserved));
    for (const priority of this.#active.keys()) {
      if (!priority.footprint.reads.overlaps(writes)) continue;
      this.refusals++;
      throw new RowsLockedError((run) => this.#wait(priority).then(run));
    }
  }

  /** Returns a promise if the operation writes a row that is a reserved condition, and `isChanged`. */
  whenConditionsFree(
    operation: ObservedOperation,
    isChanged: (row: Key) => boolean,
  ): Promise<void> | undefined {
    for (const priority of this.#active.keys()) {
      const { conditions } = priority.footprint;
      if (conditions === undefined) continue;
      const rows: Key[] = [];
      const put = (row: Key): void => void (conditions.has(row) && rows.push(row));
      operation.showTo({ wantedRows: () => conditions, put, delete: put, deleteRange: () => {} });
      if (rows.some(isChanged)) return this.#wait(priority);
    }
    return undefined;
  }

  #wait(priority: RetryPriority): Promise<void> {
    const alive = realClock.keepAlive();
    return priority.ended.then(() => alive.cancel());
  }
}
