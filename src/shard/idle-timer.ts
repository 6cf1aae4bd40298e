/**
 * Calls a function after a period without activity. reset() only records the time, so it is cheap
 * enough for every call of a transaction. A timer that fires too early is started again. With
 * an infinite timeout, it neither sets a timer nor reads the clock.
 */
import type { Timer, Clock } from "../ports/clock.ts";

export class IdleTimer {
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  readonly #onIdle: () => void;
  #usedAt: number;
  #timer: Timer | undefined;

  constructor(clock: Clock, timeoutMs: number, onIdle: () => void) {
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
    this.#onIdle = onIdle;
    this.#usedAt = clock.monotonic();
    if (Number.isFinite(timeoutMs)) this.#timer = this.#start(timeoutMs);
  }

  reset(): void {
    if (this.#timer !== undefined) this.#usedAt = this.#clock.monotonic();
  }

  cancel(): void {
    this.#timer?.cancel();
  }

  #start(delayMs: number): Timer {
    return this.#clock.after(delayMs, () => {
      const idleMs = this.#clock.monotonic() - this.#usedAt;
      if (idleMs < this.#timeoutMs) this.#timer = this.#start(this.#timeoutMs - idleMs);
      else this.#onIdle();
    });
  }
}
