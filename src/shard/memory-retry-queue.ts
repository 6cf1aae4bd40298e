/**
 * Paces the retries of transactions that were rolled back for lack of memory. If they all began
 * again at once, they would take the memory that the remaining ones need to end.
 *
 * One retry begins whenever a large transaction ends by itself, and one more at each interval.
 */
import { Fifo } from "../base/fifo.ts";
import type { Clock, Timer } from "../ports/clock.ts";

const INTERVAL_MS = 1_000;

export class MemoryRetryQueue {
  readonly #clock: Clock;
  readonly #hasLargeTransactions: () => boolean;
  readonly #waiting = new Fifo<() => void>();
  #timer: Timer | undefined;

  constructor(clock: Clock, hasLargeTransactions: () => boolean) {
    this.#clock = clock;
    this.#hasLargeTransactions = hasLargeTransactions;
  }

  turn(): Promise<void> {
    this.#timer ??= this.#clock.after(INTERVAL_MS, () => this.#tick());
    return new Promise((resume) => this.#waiting.push(resume));
  }

  admit(count = 1): void {
    for (let left = Math.min(count, this.#waiting.size); left > 0; left--)
      this.#waiting.shift()?.();
    if (this.#waiting.size > 0) return;
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #tick(): void {
    this.#timer = this.#clock.after(INTERVAL_MS, () => this.#tick());
    this.admit(this.#hasLargeTransactions() ? 1 : Math.ceil(this.#waiting.size / 2));
  }
}
