/** Measures how late timers fire, which shows how long a request may wait for the event loop. */
import type { Clock, Timer } from "../ports/clock.ts";

/** The sampling interval. It is long enough to keep an idle server's CPU use negligible. */
const INTERVAL_MS = 100;
/** The number of samples to keep, which covers one minute. */
const SAMPLES_MAX = 600;

export class EventLoopDelayMonitor {
  readonly #clock: Clock;
  readonly #samples: number[] = [];
  #count = 0;
  #timer: Timer | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#wait();
  }

  /** The mean and maximum delay over roughly the last minute. */
  get recent(): { readonly meanMs: number; readonly maxMs: number } {
    const sum = this.#samples.reduce((total, each) => total + each, 0);
    const meanMs = sum / Math.max(1, this.#samples.length);
    return { meanMs: rounded(meanMs), maxMs: rounded(Math.max(0, ...this.#samples)) };
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #wait(): void {
    const due = this.#clock.monotonic() + INTERVAL_MS;
    this.#timer = this.#clock.after(INTERVAL_MS, () => {
      this.#samples[this.#count++ % SAMPLES_MAX] = Math.max(0, this.#clock.monotonic() - due);
      this.#wait();
    });
  }
}

function rounded(ms: number): number {
  return Math.round(ms * 10) / 10;
}
