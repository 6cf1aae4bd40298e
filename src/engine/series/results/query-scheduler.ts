/**
 * Schedules the time slices of paused queries. Only one query resumes in each event loop tick, so a
 * new request waits for one slice rather than for all queries.
 *
 * Young queries, which have had few slices, go first, so light queries finish quickly. The other
 * queries resume in the order in which they paused, and get at least every fourth tick.
 */
import type { Clock } from "../../../ports/clock.ts";

/** The number of time slices for which a query has priority: about 100 ms of work. */
const PRIORITY_SLICES = 20;
const OTHERS_EVERY = 4;

type Resume = () => void;

export class QueryScheduler {
  readonly #clock: Clock;
  readonly #priorityQueue: Resume[] = [];
  readonly #normalQueue: Resume[] = [];
  #ticks = 0;
  #isWoken = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns the function that one query awaits between its time slices. */
  join(): () => Promise<void> {
    let had = 0;
    return () => {
      const queue = had++ < PRIORITY_SLICES ? this.#priorityQueue : this.#normalQueue;
      return new Promise((resolve) => {
        queue.push(resolve);
        this.#wake();
      });
    };
  }

  #wake(): void {
    if (this.#isWoken) return;
    this.#isWoken = true;
    this.#clock.soon(() => {
      this.#isWoken = false;
      const isForOthers = ++this.#ticks % OTHERS_EVERY === 0;
      const first = isForOthers ? this.#normalQueue : this.#priorityQueue;
      const second = isForOthers ? this.#priorityQueue : this.#normalQueue;
      (first.shift() ?? second.shift())?.();
      if (this.#priorityQueue.length + this.#normalQueue.length > 0) this.#wake();
    });
  }
}
