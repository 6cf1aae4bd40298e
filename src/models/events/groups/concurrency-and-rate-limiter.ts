/**
 * Enforces a concurrency limit and a rate limit, either for a whole group or for one of its keys.
 */
import type { Key } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { AlarmTarget } from "../timing/alarm.ts";
import type { ConcurrencyAndRateLimits, RateLimit } from "./group-limits.ts";
import { RateLimitWindow } from "./rate-window.ts";
import type { ClockReading } from "./rate-window.ts";

/**
 * For a rate limit whose period is at most this long, the start times of events are not stored,
 * which saves a disk sync before each delivery. Instead, the group waits for one period after a
 * restart.
 */
const UNSTORED_MS_MAX = 1000;

/**
 * Returns whether the start times of the events that count toward this rate limit are stored on
 * disk.
 */
export function isRateLimitUsagePersisted(rate: RateLimit | undefined): boolean {
  return rate !== undefined && rate.perMs > UNSTORED_MS_MAX;
}

export class ConcurrencyAndRateLimiter implements AlarmTarget {
  inProgress = 0;
  #window: RateLimitWindow | undefined;
  #concurrency: number;
  readonly #onOpen: () => void;
  #isChanged = false;

  /** `onOpen` is called when the limits may allow an event to start again. */
  constructor({ concurrency, rate }: ConcurrencyAndRateLimits, onOpen: () => void) {
    this.#concurrency = concurrency ?? Number.POSITIVE_INFINITY;
    this.#window = rate === undefined ? undefined : new RateLimitWindow(rate);
    this.#onOpen = onOpen;
  }

  /** Changes the limits. Recently started events also count toward the new rate limit. */
  change({ concurrency, rate }: ConcurrencyAndRateLimits, now: number): void {
    this.#concurrency = concurrency ?? Number.POSITIVE_INFINITY;
    if (rate === undefined) this.#window = undefined;
    else if (this.#window === undefined) this.#window = new RateLimitWindow(rate);
    else this.#window.change(rate, now);
  }

  /** The number of events that the concurrency limit alone would allow to start. */
  get freeSlots(): number {
    return this.#concurrency - this.inProgress;
  }

  /** Returns the number of events that may start at the monotonic time `now`. */
  capacity(now: number): number {
    const free = this.freeSlots;
    return this.#window === undefined ? free : Math.min(free, this.#window.capacity(now));
  }

  /** Returns when the next event may start, or Infinity if a running event must finish first. */
  opensAt(now: number): number {
    if (this.inProgress >= this.#concurrency) return Number.POSITIVE_INFINITY;
    return this.rateOpensAt(now);
  }

  /** Returns when the rate allows the next start, ignoring the concurrency limit. */
  rateOpensAt(now: number): number {
    return this.#window?.opensAt(now) ?? now;
  }

  begin(now: number): void {
    this.inProgress++;
    this.#window?.begin(now);
    this.#isChanged = true;
  }

  /** Removes the most recent start from the rate, because its event did not start after all. */
  refund(): void {
    this.#window?.refund();
    this.#isChanged = true;
  }

  end(): void {
    this.inProgress--;
    this.#onOpen();
  }

  /**
   * Returns whether this limiter can be discarded: it has no running events and no recent starts.
   */
  isIdle(now: number): boolean {
    return this.inProgress === 0 && (this.#window === undefined || this.#window.isEmpty(now));
  }

  wake(): void {
    this.#onOpen();
  }

  /**
   * Stores the start times of recent events if they have changed and the rate limit's period
   * exceeds UNSTORED_MS_MAX.
   */
  store(tx: Transaction, row: Key, time: ClockReading): void {
    const window = this.#window;
    if (!this.#isChanged || window === undefined || !isRateLimitUsagePersisted(window.limit))
      return;
    tx.put(row, window.encode(time));
    this.#isChanged = false;
    // The window may change while a commit is paused, so it then stays marked as changed.
    tx.onUndone(
      () => (this.#isChanged = true),
      () => {},
    );
  }

  restore(value: Uint8Array, time: ClockReading): void {
    this.#window?.restore(value, time);
  }
}
