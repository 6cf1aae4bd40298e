/**
 * Starts in-process handlers one at a time: the next starts once the previous one has returned or
 * is waiting for I/O or a timer. Otherwise a handler that crashes the process immediately would
 * also fail events whose handlers had finished or not yet started. See
 * models/events/deliveries/crash-marker-file.ts.
 *
 * The handlers of hundreds of topics can be due together, so the queue regularly lets the event loop
 * run. Deliveries are urgent, so it does not wait in the scheduler.
 */
import { Fifo } from "../../base/fifo.ts";
import type { Clock } from "../../ports/clock.ts";

/** The time that starting handlers may use before the queue yields one turn of the event loop. */
export const HANDLER_STARTS_MS = 10;

export class HandlerStartQueue {
  readonly #clock: Clock;
  readonly #waiting = new Fifo<() => void>();
  /** The event whose handler started last and has not yet finished or yielded to the event loop. */
  #begun: object | undefined;
  #isPlanned = false;
  #wokeAt: number | undefined;
  #usedMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** True while a handler is starting, during which no other handler may start. */
  get isStarting(): boolean {
    return this.#begun !== undefined;
  }

  /** Calls `wake` when the next handler may start. Callers are served in FIFO order. */
  next(wake: () => void): void {
    this.#waiting.push(wake);
    this.#plan();
  }

  /** Records that the event's handler is starting. */
  begin(event: object): void {
    this.#begun = event;
    this.#plan();
  }

  /** Records that the event's handler has finished. */
  end(event: object): void {
    if (this.#begun === event) this.#begun = undefined;
  }

  #plan(): void {
    if (this.#isPlanned) return;
    this.#isPlanned = true;
    this.#clock.afterPromises(this.#wakeNext);
  }

  readonly #wakeNext = (): void => {
    // All microtasks have run, so an unfinished handler must be waiting for I/O or a timer.
    this.#begun = undefined;
    if (this.#wokeAt !== undefined) this.#usedMs += this.#clock.monotonic() - this.#wokeAt;
    this.#wokeAt = undefined;
    if (this.#waiting.size > 0 && this.#usedMs >= HANDLER_STARTS_MS) {
      this.#usedMs = 0;
      return this.#clock.soon(this.#wakeNext);
    }
    this.#isPlanned = false;
    const wake = this.#waiting.shift();
    if (wake === undefined) return;
    this.#wokeAt = this.#clock.monotonic();
    wake();
    this.#plan();
  };
}
