/** How late timers fire: the time for which a request may wait before the server looks at it. */
import type { Clock, Timer } from "../ports/clock.ts";

/** One wake-up per this many ms: an idle server stays idle. */
const INTERVAL_MS = 100;
/** A minute of them. */
const SAMPLES_MAX = 600;

export class EventLoopDelay {
  readonly #clock: Clock;
  readonly #samples: number[] = [];
  #count = 0;
  #timer: Timer | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#wait();
  }

  /** Of about the last minute. */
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
