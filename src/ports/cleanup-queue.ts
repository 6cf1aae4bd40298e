/**
 * Spreads a burst of cleanup over time, such as that for thousands of clients that leave together.
 * The first jobs of each turn of the event loop run at once, so a steady trickle never waits. The
 * others run in order, in upkeep slices.
 *
 * Each job belongs to something that is limited, such as a connection, which also limits the queue.
 */
import { must } from "../base/assert.ts";
import { Fifo } from "../base/fifo.ts";
import { nextUpkeepSlice, TIME_SLICE_MS } from "./scheduler.ts";
import type { SchedulerClock } from "./scheduler.ts";

export interface CleanupQueueOptions {
  /** Names the slices in reports. */
  readonly operation: string;
  /** The total cost of the jobs in one slice, and of those that run at once in one turn. */
  readonly costMax: number;
  /** Completes work that the jobs have only begun, so that it counts toward their slice. */
  readonly afterSlice?: () => void;
}

interface Job {
  readonly run: () => void;
  readonly cost: number;
}

export class CleanupQueue {
  readonly #clock: SchedulerClock;
  readonly #options: CleanupQueueOptions;
  readonly #waiting = new Fifo<Job>();
  #costInTurn = 0;
  #msInTurn = 0;
  #isDraining = false;
  #isClosed = false;

  constructor(clock: SchedulerClock, options: CleanupQueueOptions) {
    this.#clock = clock;
    this.#options = options;
  }

  /** Runs a job now or later. It must not throw. Its cost counts as at least 1. */
  add(run: () => void, cost = 1): void {
    if (this.#isClosed) return run();
    const job = { run, cost: Math.max(1, cost) };
    if (this.#costInTurn >= this.#options.costMax || this.#msInTurn >= TIME_SLICE_MS) {
      this.#waiting.push(job);
      if (!this.#isDraining) void this.#drain();
      return;
    }
    if (this.#costInTurn === 0) this.#clock.soon(() => (this.#costInTurn = this.#msInTurn = 0));
    this.#costInTurn += job.cost;
    const since = this.#clock.monotonic();
    run();
    this.#msInTurn += this.#clock.monotonic() - since;
  }

  /** Runs the waiting jobs now, and all later ones at once. */
  close(): void {
    this.#isClosed = true;
    while (this.#waiting.size > 0) must(this.#waiting.shift()).run();
  }

  async #drain(): Promise<void> {
    this.#isDraining = true;
    while (this.#waiting.size > 0) {
      await nextUpkeepSlice(this.#clock, this.#options.operation);
      if (!this.#isClosed) this.#runSlice();
    }
    this.#isDraining = false;
  }

  #runSlice(): void {
    const end = this.#clock.monotonic() + TIME_SLICE_MS;
    let left = this.#options.costMax;
    do {
      const { run, cost } = must(this.#waiting.shift());
      left -= cost;
      run();
    } while (left > 0 && this.#waiting.size > 0 && this.#clock.monotonic() < end);
    this.#options.afterSlice?.();
  }
}
