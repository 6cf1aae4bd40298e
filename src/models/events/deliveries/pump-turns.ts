/**
 * Limits the deliveries of all groups in one turn of the event loop. One publish can give work to
 * a thousand subscriptions, and their runs of the pump would delay everything else.
 *
 * Runs beyond the limit wait for later turns. Topics take turns there, so that the jobs of one
 * topic do not wait for all groups of another. Each group waits at most once, which limits the queue.
 */
import { Fifo } from "../../../base/fifo.ts";
import { getOrCreate } from "../../../base/maps.ts";
import { schedulerOf } from "../../../ports/scheduler.ts";
import type { Scheduler, SchedulerClock } from "../../../ports/scheduler.ts";

/** About 8 ms of work. */
export const DELIVERIES_PER_TURN = 1024;
/** This many further events of a batch take about as long as a delivery. */
const EVENTS_PER_DELIVERY = 16;
const DELIVERIES_PER_EMPTY_RUN = 2;
const DELIVERIES_PER_RELEASE = 16;

export class PumpTurns {
  readonly #clock: SchedulerClock;
  readonly #scheduler: Scheduler;
  /** The waiting runs by topic id, in the order of the topics' turns. */
  readonly #waiting = new Map<number, Fifo<() => void>>();
  #deliveries = 0;
  #isEndScheduled = false;

  constructor(clock: SchedulerClock) {
    this.#clock = clock;
    this.#scheduler = schedulerOf(clock);
  }

  get isFull(): boolean {
    return this.#deliveries >= DELIVERIES_PER_TURN;
  }

  /** Skipped ranges and parked events count like the events of a batch. */
  countDelivery(events: number): void {
    this.#scheduler.noteDelivery();
    this.#count(1 + Math.floor(events / EVENTS_PER_DELIVERY));
  }

  /** Releasing a debounced successor may rewrite its block. */
  countReleases(successors: number): void {
    if (successors > 0) this.#count(successors * DELIVERIES_PER_RELEASE);
  }

  /** Runs the pump. Finding nothing takes time too, and thousands of groups can finish together. */
  run(pump: () => void): void {
    const before = this.#deliveries;
    pump();
    if (this.#deliveries === before) this.#count(DELIVERIES_PER_EMPTY_RUN);
  }

  #count(deliveries: number): void {
    this.#deliveries += deliveries;
    // A few deliveries stay in the count, so that a single job does not pay for another callback.
    if (this.#isEndScheduled || this.#deliveries < DELIVERIES_PER_TURN / 4) return;
    this.#isEndScheduled = true;
    this.#clock.soon(() => this.#beginTurn());
  }

  /** Calls `run` in a later turn that has room. The current turn must be full. */
  wait(topicId: number, run: () => void): void {
    getOrCreate(this.#waiting, topicId, () => new Fifo()).push(run);
  }

  #beginTurn(): void {
    this.#isEndScheduled = false;
    this.#deliveries = 0;
    // A topic that has more runs moves to the end, so this loop comes to it again.
    for (const [topicId, runs] of this.#waiting) {
      if (this.isFull) return;
      const run = runs.shift();
      this.#waiting.delete(topicId);
      if (runs.size > 0) this.#waiting.set(topicId, runs);
      run?.();
    }
  }
}
