/**
 * Measures how long this thread has worked, so that a busy or paused machine does not use up a time
 * limit. Some systems only report the processor time of all threads together, so each interval counts
 * with the reported time or with the elapsed time, whichever is less.
 */
import type { Clock } from "./clock.ts";

/** Reading the processor time is a system call, so shorter intervals count in full. */
const INTERVAL_MS = 20;

export type StopwatchClock = Pick<Clock, "monotonic" | "processorMs" | "threadMs">;

export class ProcessorStopwatch {
  readonly #clock: StopwatchClock;
  #totalMs = 0;
  #readAt = Number.NEGATIVE_INFINITY;
  #processorMs = 0;

  constructor(clock: StopwatchClock) {
    this.#clock = clock;
  }

  /** Returns milliseconds from an arbitrary origin, accurate to INTERVAL_MS. */
  read(now = this.#clock.monotonic()): number {
    const elapsedMs = now - this.#readAt;
    if (elapsedMs < INTERVAL_MS) return this.#totalMs + elapsedMs;
    const processorMs = this.#clock.threadMs?.() ?? this.#clock.processorMs?.() ?? now;
    this.#totalMs += Math.min(elapsedMs, processorMs - this.#processorMs);
    this.#readAt = now;
    this.#processorMs = processorMs;
    return this.#totalMs;
  }
}
