/** Lets a limited number of events through: those of a group, or of one key in it. */
import type { Key } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { Sleeper } from "../timing/alarm.ts";
import type { Limits, RateLimit } from "./group-limits.ts";
import { RateWindow } from "./rate-window.ts";
import type { Times } from "./rate-window.ts";

/**
 * Starts within a rate's period up to this are not stored, which would cost a sync before each
 * delivery. The group waits for one period after a restart instead.
 */
const UNSTORED_MS_MAX = 1000;

/** Whether the starts that count for this rate are stored. */
export function isStoredRate(rate: RateLimit | undefined): boolean {
  return rate !== undefined && rate.perMs > UNSTORED_MS_MAX;
}

export class Gate implements Sleeper {
  inWork = 0;
  #window: RateWindow | undefined;
  #concurrency: number;
  readonly #onOpen: () => void;
  #isChanged = false;

  /** `onOpen` is called when it may have room again. */
  constructor({ concurrency, rate }: Limits, onOpen: () => void) {
    this.#concurrency = concurrency ?? Number.POSITIVE_INFINITY;
    this.#window = rate === undefined ? undefined : new RateWindow(rate);
    this.#onOpen = onOpen;
  }

  /** What began lately counts for the new rate, too. */
  change({ concurrency, rate }: Limits, now: number): void {
    this.#concurrency = concurrency ?? Number.POSITIVE_INFINITY;
    if (rate === undefined) this.#window = undefined;
    else if (this.#window === undefined) this.#window = new RateWindow(rate);
    else this.#window.change(rate, now);
  }

  /** Events that may begin now, monotonic ms. */
  room(now: number): number {
    const free = this.#concurrency - this.inWork;
    return this.#window === undefined ? free : Math.min(free, this.#window.room(now));
  }

  /** When time alone gives it room again; Infinity: an event in work must end first. */
  opensAt(now: number): number {
    if (this.inWork >= this.#concurrency) return Number.POSITIVE_INFINITY;
    return this.rateOpensAt(now);
  }

  /** When its rate allows the next start, whatever is in work. */
  rateOpensAt(now: number): number {
    return this.#window?.opensAt(now) ?? now;
  }

  begin(now: number): void {
    this.inWork++;
    this.#window?.begin(now);
    this.#isChanged = true;
  }

  /** The event that was counted last has not started after all. */
  refund(): void {
    this.#window?.refund();
    this.#isChanged = true;
  }

  end(): void {
    this.inWork--;
    this.#onOpen();
  }

  /** Nothing has to be remembered of it. */
  isIdle(now: number): boolean {
    return this.inWork === 0 && (this.#window === undefined || this.#window.isEmpty(now));
  }

  wake(): void {
    this.#onOpen();
  }

  /** Stores the recent starts, if its rate needs that. */
  store(tx: Transaction, row: Key, time: Times): void {
    const window = this.#window;
    if (!this.#isChanged || window === undefined || !isStoredRate(window.limit)) return;
    tx.put(row, window.encode(time));
    this.#isChanged = false;
    tx.onUndone(() => {
      this.#isChanged = true;
    });
  }

  restore(value: Uint8Array, time: Times): void {
    this.#window?.restore(value, time);
  }
}
