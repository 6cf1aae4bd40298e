/**
 * Wraps a cursor for a loop that drains it within this process. An ordinary cursor yields to the
 * event loop only during a slow batch, and awaiting a ready batch does not yield. Such a loop would
 * therefore block the process until the last document.
 */
import type { DocumentCursor, MaybePromise } from "./documents-api.ts";
import { nextSlice, TIME_SLICE_MS } from "../../ports/scheduler.ts";
import type { SchedulerClock } from "../../ports/scheduler.ts";

export class YieldingCursor implements DocumentCursor {
  readonly #cursor: DocumentCursor;
  readonly #clock: SchedulerClock;
  /**
   * The start of the current time slice, which includes the caller's processing of the documents.
   */
  #began: number | undefined;

  constructor(cursor: DocumentCursor, clock: SchedulerClock) {
    this.#cursor = cursor;
    this.#clock = clock;
  }

  get isExhausted(): boolean {
    return this.#cursor.isExhausted;
  }

  next(count: number, bytesMax: number): MaybePromise<readonly Buffer[]> {
    const now = this.#clock.monotonic();
    this.#began ??= now;
    if (now - this.#began <= TIME_SLICE_MS) return this.#cursor.next(count, bytesMax);
    return nextSlice(this.#clock).then(() => {
      this.#began = this.#clock.monotonic();
      return this.#cursor.next(count, bytesMax);
    });
  }

  close(): void {
    this.#cursor.close();
  }
}
