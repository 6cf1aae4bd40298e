/**
 * The port for time. All code outside `ports/` uses a Clock, never Date or setTimeout. Two
 * implementations: real-clock.ts (the machine's) and simulated-clock.ts (moves only through
 * advance()).
 */
import type { WallTimeMs } from "../base/ids.ts";

/** A timer that has not fired yet. */
export interface Timer {
  /** Cancels the timer. Does nothing if the timer has already fired. */
  cancel(): void;
}

export interface Clock {
  /** Returns the wall-clock time in whole Unix ms. The time may jump in either direction. */
  now(): WallTimeMs;
  /**
   * Returns fractional milliseconds from an arbitrary origin, for measuring durations. Never
   * decreases.
   */
  monotonic(): number;
  /**
   * Returns the processor time of the process in milliseconds. Without this method, all time counts
   * as processor time.
   */
  processorMs?(): number;
  /** Works like processorMs() for the calling thread alone, if the system reports that. */
  threadMs?(): number | undefined;
  /** Returns how long the event loop has waited for something to do, in milliseconds. */
  idleMs?(): number;
  /**
   * Runs `fire` once, as soon as now() >= at and never earlier. If the wall clock jumps forward
   * past `at`, the timer fires within 250 ms of real time; if it jumps back, the timer waits.
   * Timers fire in order of `at`. A timer that is already due fires in a later tick of the event
   * loop, never inside this call. A timer does not keep the process alive.
   */
  at(at: number, fire: () => void): Timer;
  /**
   * Runs `notice` asynchronously, within about a second, whenever the wall clock is set back by 100
   * ms or more. Does not keep the process alive.
   */
  onSetBack(notice: () => void): Timer;
  /** Runs `run` once, after the current phase of the event loop; before any later timer. */
  soon(run: () => void): void;
  /**
   * Runs `run` once, as soon as the microtask queue is empty and before any timer or I/O callback.
   */
  afterPromises(run: () => void): void;
  /** Keeps the process alive until the result is cancelled, for callers that wait for a timer. */
  keepAlive(): Timer;
  /** Runs `fire` once after `delayMs` of monotonic time. Does not keep the process alive. */
  after(delayMs: number, fire: () => void): Timer;
  /** Calls an application's handler. A simulated clock waits for the handler before it advances. */
  handle<T>(run: () => T): T;
  /**
   * Registers a disk write in progress. A simulated clock waits for the write before it advances.
   */
  write(written: Promise<unknown>): void;
}
