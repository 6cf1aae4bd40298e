/**
 * Gives a transaction that failed with a conflict priority when it is retried.
 *
 * Optimistic transactions on a few hot rows mostly abort each other, and short transactions starve
 * long ones. So a failed transaction declares what it read and wrote, and its retry gets a priority
 * on those rows:
 *
 *   waiting ── no earlier priority conflicts with it ──▶ begun ──▶ ended: the transaction was
 *                                                           applied, has ended or took too long
 *
 * A commit waits if it would write rows that a begun priority reads. A priority waits only for
 * earlier priorities, and nothing waits for a transaction without one, so there are no deadlocks.
 * Priorities are advisory: the read set is always checked at commit.
 *
 * Plain operations ignore priorities, except for an exclusive priority, which blocks all writes, and
 * one that has reserved its rows (row-reservations.ts).
 */
import type { Key } from "../base/key.ts";
import type { Clock, Timer } from "../ports/clock.ts";
import { schedulerOf } from "../ports/scheduler.ts";
import type { KeyRange } from "./commit-history.ts";
import type { WantedRows, WriteSink } from "./write-overlay.ts";

/** The maximum number of retry priorities at a time. Further retries run without priority. */
const PRIORITIES_MAX = 256;
/**
 * The maximum number of times that one commit waits for a retried transaction that has priority
 * over it.
 */
export const RETRY_PRIORITY_WAITS_MAX = 3;
/**
 * A retry priority expires when its transaction is idle for IDLE_MS_MAX, and at the latest after
 * PRIORITY_MS_MAX.
 */
const IDLE_MS_MAX = 1_000;
export const PRIORITY_MS_MAX = 10_000;
/**
 * Each condition extends the idle time. A client prepares thousands of calls on runs before it sends
 * the first, and the commit drafts them before it tests the conditions.
 */
const IDLE_MS_PER_CONDITION = 1;
/** The shard counts as contended for this long after a retry has begun. */
const CONTENDED_MS = 1_000;
/** More single keys than this, or more ranges, are replaced by one range that covers them. */
const KEYS_MAX = 1_000;

export interface StoredKeyRangeSet {
  readonly keys: readonly Key[];
  readonly ranges: readonly KeyRange[];
}

/** A set of keys, made up of single keys and key ranges. */
export class KeyRangeSet implements WriteSink {
  #keys: Set<Key>;
  readonly #ranges: KeyRange[];
  /** The ranges before this position have replaced others, and are not replaced again. */
  #covering = 0;

  constructor(stored?: StoredKeyRangeSet) {
    this.#keys = new Set(stored?.keys);
    this.#ranges = [...(stored?.ranges ?? [])];
  }

  get isEmpty(): boolean {
    return this.#keys.size + this.#ranges.length === 0;
  }

  toJSON(): StoredKeyRangeSet {
    return { keys: [...this.#keys], ranges: this.#ranges };
  }

  *rows(): Iterable<WantedRows> {
    yield* this.#keys;
    yield* this.#ranges;
  }

  put(key: Key): void {
    this.#keys.add(key);
    if (this.#keys.size <= KEYS_MAX) return;
    let start = key;
    let last = key;
    for (const each of this.#keys) {
      if (each < start) start = each;
      if (each > last) last = each;
    }
    this.#keys = new Set();
    this.#addCovering({ start, end: `${last}\0` });
  }

  delete(key: Key): void {
    this.put(key);
  }

  deleteRange(start: Key, end: Key | undefined): void {
    if (this.#ranges.push({ start, end }) - this.#covering <= KEYS_MAX) return;
    const all = { start, end };
    for (const each of this.#ranges.splice(this.#covering)) {
      if (each.start < all.start) all.start = each.start;
      if (all.end !== undefined && isBefore(all.end, each.end)) all.end = each.end;
    }
    this.#addCovering(all);
  }

  #addCovering(range: KeyRange): void {
    this.#ranges.splice(this.#covering++, 0, range);
  }

  /**
   * Removes the single keys of `other`, and leaves ranges unchanged. This drops written keys from a
   * read set, since a write already conflicts with everything.
   */
  removeKeysOf(other: KeyRangeSet): void {
    for (const key of other.#keys) this.#keys.delete(key);
  }

  has(key: Key): boolean {
    if (this.#keys.has(key)) return true;
    return this.#ranges.some(({ start, end }) => key >= start && isBefore(key, end));
  }

  overlaps(other: KeyRangeSet): boolean {
    const [few, many] = this.#keys.size < other.#keys.size ? [this, other] : [other, this];
    for (const key of few.#keys) if (many.#keys.has(key)) return true;
    return this.#rangesOverlap(other) || other.#rangesOverlap(this);
  }

  /** Returns whether any range of this set overlaps a key or a range of `other`. */
  #rangesOverlap(other: KeyRangeSet): boolean {
    return this.#ranges.some(({ start, end }) => {
      for (const key of other.#keys) if (key >= start && isBefore(key, end)) return true;
      return other.#ranges.some((each) => isBefore(each.start, end) && isBefore(start, each.end));
    });
  }
}

/** The keys that a transaction has read and written. */
export interface ReadWriteSet {
  readonly reads: KeyRangeSet;
  readonly writes: KeyRangeSet;
  /** Like `reads`, with the rows of which only a part matters, such as the header of a hash. */
  readonly dependencies?: KeyRangeSet;
  /** See InteractiveTransaction.addCondition(). */
  readonly conditions?: ReadonlySet<Key> | undefined;
}

/**
 * A read and write set that covers all keys. A retry priority on it is exclusive, which blocks all
 * other writes.
 */
export const allKeysReadWriteSet: ReadWriteSet = (() => {
  const area = new KeyRangeSet();
  area.deleteRange("", undefined);
  return { reads: area, writes: area };
})();

export class RetryPriority {
  /** Resolves when the transaction may begin. */
  readonly begun: Promise<void>;
  /** Resolves when other transactions no longer have to wait for this priority. */
  readonly ended: Promise<void>;
  readonly footprint: ReadWriteSet;
  hasBegun = false;
  /** Whether its transaction has yet to take a snapshot. */
  isStarting = false;
  /** Whether it reserves namespaces once it has begun (row-reservations.ts). */
  reservesNamespaces = false;
  /** The number of waits that keep it from expiring. Only the registry may change it. */
  suspensions = 0;
  /** Called when the priority expires, with the time for which it was held. */
  onOverdue: ((heldMs: number) => void) | undefined;
  readonly #priorities: RetryPriorityRegistry;
  #resolve!: () => void;

  constructor(
    priorities: RetryPriorityRegistry,
    footprint: ReadWriteSet,
    earlier: readonly Promise<void>[],
  ) {
    this.#priorities = priorities;
    this.footprint = footprint;
    this.ended = new Promise((resolve) => {
      this.#resolve = resolve;
    });
    this.begun = Promise.all(earlier).then(() => priorities.begin(this));
  }

  /** Releases the priority. It is safe to call more than once. */
  end(): void {
    this.#priorities.remove(this);
    this.#resolve();
  }

  /** Ends the priority because its transaction has taken too long. */
  expire(heldMs: number): void {
    this.end();
    this.onOverdue?.(heldMs);
  }
}

interface PriorityState {
  readonly idleMsMax: number;
  begunAt: number;
  usedAt: number;
  timer: Timer | undefined;
}

/** Returns a promise while a new priority must not begin. */
type PriorityDelay = (isExclusive: boolean) => Promise<void> | undefined;

export class RetryPriorityRegistry {
  readonly #clock: Clock;
  /**
   * The active priority that covers all keys and so blocks all other writes, if any. No other
   * priority is active at the same time.
   */
  exclusive: RetryPriority | undefined;
  /**
   * All retry priorities, both active ones and those that wait for an earlier one to end, oldest
   * first.
   */
  readonly #priorities = new Map<RetryPriority, PriorityState>();

  readonly #delay: PriorityDelay | undefined;
  #contendedUntil: number | undefined;

  constructor(clock: Clock, delay?: PriorityDelay) {
    this.#delay = delay;
    this.#clock = clock;
  }

  /**
   * Returns a priority for a retry on the keys that its failed attempt read and wrote
   * (`footprint`), or undefined if too many priorities exist.
   */
  take(footprint: ReadWriteSet, idleMsMax = IDLE_MS_MAX): RetryPriority | undefined {
    this.noteRetry();
    if (this.#priorities.size >= PRIORITIES_MAX) return undefined;
    const earlier = this.overlapping(footprint);
    const waits = earlier.map(({ ended }) => ended);
    const delay = this.#delay?.(footprint === allKeysReadWriteSet);
    const priority = new RetryPriority(this, footprint, delay ? [...waits, delay] : waits);
    if (waits.length > 0) {
      // The program may be waiting for nothing but the expiry of an earlier priority.
      const alive = this.#clock.keepAlive();
      void Promise.race([priority.begun, priority.ended]).then(() => alive.cancel());
    }
    const extraMs = (footprint.conditions?.size ?? 0) * IDLE_MS_PER_CONDITION;
    this.#priorities.set(priority, {
      idleMsMax: idleMsMax + extraMs,
      begunAt: 0,
      usedAt: 0,
      timer: undefined,
    });
    return priority;
  }

  /** Returns the priorities for which a new one with this footprint would wait. */
  overlapping(footprint: ReadWriteSet): RetryPriority[] {
    return [...this.#priorities.keys()].filter((priority) => {
      const { reads, writes } = priority.footprint;
      return writes.overlaps(footprint.reads) || footprint.writes.overlaps(reads);
    });
  }

  /** Whether an exclusive priority is active, or waiting to begin. */
  get hasExclusive(): boolean {
    return [...this.#priorities.keys()].some(({ footprint }) => footprint === allKeysReadWriteSet);
  }

  /**
   * Returns an earlier priority whose transaction would conflict with these writes. `own` is the
   * committing transaction's priority, if it has one.
   */
  findBlocking(
    writes: () => KeyRangeSet,
    own: RetryPriority | undefined,
    skipsStarting = false,
  ): RetryPriority | undefined {
    if (this.#priorities.size === 0) return undefined;
    const area = writes();
    for (const priority of this.#priorities.keys()) {
      if (priority === own) return undefined;
      if (skipsStarting && priority.isStarting) continue;
      if (priority.hasBegun && priority.footprint.reads.overlaps(area)) return priority;
    }
    return undefined;
  }

  /** Resets the idle time of a priority because its transaction has made a call. */
  markUsed(priority: RetryPriority): void {
    const state = this.#priorities.get(priority);
    if (state !== undefined) state.usedAt = this.#clock.monotonic();
  }

  /** Notes that a transaction is retried, possibly after a conflict on another shard. */
  noteRetry(): void {
    this.#contendedUntil = this.#clock.monotonic() + CONTENDED_MS;
  }

  /**
   * Resolves when a commit that the priority has blocked may continue. The writers that an exclusive
   * transaction has delayed go first, because they may be earlier calls of the same client.
   */
  whenPassed(priority: RetryPriority): Promise<void> {
    if (priority !== this.exclusive) return priority.ended;
    return priority.ended.then(() => new Promise((resolve) => this.#clock.afterPromises(resolve)));
  }

  /**
   * Notes a call of a remote client's transaction. While transactions conflict, the longer each one
   * takes, the more of them conflict and wait for each other.
   */
  noteRemoteCall(): void {
    if (this.#contendedUntil === undefined) return;
    const now = this.#clock.monotonic();
    if (now < this.#contendedUntil) schedulerOf(this.#clock).expectCall(now);
    else this.#contendedUntil = undefined;
  }

  /** Returns a promise if priorities reserve namespaces, or will when they have begun. */
  whenNoneReservesNamespaces(): Promise<void> | undefined {
    const reserving = [...this.#priorities.keys()].filter((it) => it.reservesNamespaces);
    if (reserving.length === 0) return undefined;
    return Promise.all(reserving.map(({ ended }) => ended)).then(() => {});
  }

  endAll(): void {
    for (const priority of this.#priorities.keys()) priority.end();
  }

  hasBegunBesides(own: RetryPriority | undefined): boolean {
    for (const priority of this.#priorities.keys())
      if (priority !== own && priority.hasBegun) return true;
    return false;
  }

  /**
   * Keeps a priority from expiring, until the result is called with the time that does not count.
   * If suspensions overlap, only the time of the one that ends last is deducted.
   */
  suspend(priority: RetryPriority | undefined): ((pausedMs: number) => void) | undefined {
    const state = priority && this.#priorities.get(priority);
    if (priority === undefined || state === undefined) return undefined;
    state.timer?.cancel();
    priority.suspensions++;
    return (pausedMs) => {
      if (--priority.suspensions > 0 || !this.#priorities.has(priority)) return;
      state.begunAt += pausedMs;
      this.markUsed(priority);
      // A transaction that is about to end must not be reported as overdue.
      state.timer = this.#clock.after(0, () => this.#watch(priority));
    };
  }

  /**
   * Waits without using up the time limits of a priority. `wait` must not depend on a writer, which
   * may be waiting for the priority.
   */
  async excuse(priority: RetryPriority, wait: Promise<void>): Promise<void> {
    const since = this.#clock.monotonic();
    const resume = this.suspend(priority);
    try {
      await wait;
    } finally {
      resume?.(this.#clock.monotonic() - since);
    }
  }

  /** Waits for a time slice. Others wait for the priority, so the slice overtakes long queries. */
  nextSlice(priority: RetryPriority): Promise<void> {
    return this.excuse(priority, schedulerOf(this.#clock).join()());
  }

  /** Activates a priority and starts its timer. Only `RetryPriority` may call this. */
  begin(priority: RetryPriority): void {
    const state = this.#priorities.get(priority);
    // It may have ended while it was waiting.
    if (state === undefined) return;
    priority.hasBegun = true;
    if (priority.footprint === allKeysReadWriteSet) {
      this.exclusive = priority;
      // The program may be waiting for nothing but a call that this priority blocks.
      const alive = this.#clock.keepAlive();
      void priority.ended.then(() => alive.cancel());
    }
    state.begunAt = state.usedAt = this.#clock.monotonic();
    this.#watch(priority);
  }

  /** Removes a priority that has ended. Only `RetryPriority` may call this. */
  remove(priority: RetryPriority): void {
    this.#priorities.get(priority)?.timer?.cancel();
    this.#priorities.delete(priority);
    if (this.exclusive === priority) this.exclusive = undefined;
  }

  #watch(priority: RetryPriority): void {
    const state = this.#priorities.get(priority);
    if (state === undefined) return;
    const now = this.#clock.monotonic();
    const { begunAt } = state;
    const left = Math.min(state.usedAt + state.idleMsMax, begunAt + PRIORITY_MS_MAX) - now;
    if (left <= 0) priority.expire(now - begunAt);
    else state.timer = this.#clock.after(left, () => this.#watch(priority));
  }
}

function isBefore(key: Key, end: Key | undefined): boolean {
  return end === undefined || key < end;
}
