/**
 * Wakes the feeds that are waiting for changes. Each of them then reads its new changes, so many
 * feeds are woken in time slices. One that waits for its turn reads several commits at once.
 */
import type { Clock } from "../../ports/clock.ts";
import { schedulerOf, TIME_SLICE_MS } from "../../ports/scheduler.ts";

/** A feed reads for up to about a millisecond before it pauses by itself. */
const FEEDS_PER_STEP = 4;
/** This ends a slice under a clock that stands still. */
const SLICE_STEPS_MAX = 64;

export class ChangeFeedNotifier {
  readonly #clock: Clock;
  readonly #waiting = new Set<() => void>();
  /** The feeds that have changes to read and the scans of logs, in the order of their turns. */
  readonly #due = new Set<() => void>();
  #isWaking = false;
  #isTurnUsed = false;
  #isClosed = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Wakes all feeds, for example because a log has moved. */
  wakeAll(): void {
    for (const each of this.#waiting) this.wake(each);
    if (this.#isClosed) this.#wakeNext(Number.POSITIVE_INFINITY);
  }

  /** Ends the wait of `run`, unless it has ended already. */
  wake(run: () => void): void {
    if (this.#waiting.delete(run)) this.runSoon(run);
  }

  /** Calls `run` at once if nothing is queued, and otherwise in its turn. */
  runSoon(run: () => void): void {
    this.#due.add(run);
    if (!this.#isWaking) void this.#wakeInSlices();
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Signals that no more changes will arrive. */
  close(): void {
    this.#isClosed = true;
    this.wakeAll();
  }

  /** Calls `run` once, when it is woken. Returns a function that cancels the call. */
  next(run: () => void): () => void {
    this.#waiting.add(run);
    return () => this.#waiting.delete(run) || this.#due.delete(run);
  }

  /**
   * Ends the wait of `run` without a change. It queues like the others: many timers can fire in one
   * turn, and those of feeds that are already queued would let them all read at once.
   */
  timeOut(run: () => void): void {
    if (this.#waiting.delete(run)) this.#queue(run);
  }

  /**
   * Paces the reads and replies that arrive from other processes, often hundreds at a time. The first
   * of a turn continues at once. For the others, it returns a promise that resolves in a slice.
   */
  admit(): Promise<void> | undefined {
    if (this.#isTurnUsed || this.#due.size > 0) return new Promise((run) => this.#queue(run));
    this.#isTurnUsed = true;
    this.#clock.soon(() => (this.#isTurnUsed = false));
    return undefined;
  }

  #queue(run: () => void): void {
    this.#due.add(run);
    if (!this.#isWaking) void this.#wakeInSlices({ pausesFirst: true });
  }

  async #wakeInSlices({ pausesFirst = false } = {}): Promise<void> {
    const clock = this.#clock;
    this.#isWaking = true;
    if (pausesFirst) await schedulerOf(clock).join()();
    do {
      const end = clock.monotonic() + TIME_SLICE_MS;
      for (let steps = 0; steps < SLICE_STEPS_MAX && this.#due.size > 0; steps++) {
        this.#wakeNext(FEEDS_PER_STEP);
        // The feeds read in their own promises, which must count toward the slice.
        await new Promise<void>((resolve) => clock.afterPromises(resolve));
        if (clock.monotonic() >= end) break;
      }
      // Each slice counts as a request's first, so that changes overtake long queries.
      if (this.#due.size > 0) await schedulerOf(clock).join()();
    } while (this.#due.size > 0);
    this.#isWaking = false;
  }

  #wakeNext(count: number): void {
    let left = count;
    for (const each of this.#due) {
      if (left-- === 0) return;
      this.#due.delete(each);
      each();
    }
  }
}
