/**
 * Paces the steps of background tasks. Each is short, but thousands can become ready together: the
 * streams that one write wakes, or the rules of all tenants at a full minute. The first few of a
 * turn of the event loop begin at once. The others wait in the scheduler, in order. Each
 * task waits at most once at a time, so the limits on tasks also limit that queue.
 */
import { getOrCreate } from "../base/maps.ts";
import { schedulerOf, TIME_SLICE_MS } from "./scheduler.ts";
import type { SchedulerClock } from "./scheduler.ts";

/** Tasks that are woken together begin before any has used time, so their number is limited too. */
const AT_ONCE_MAX = 8;

export class BackgroundPacer {
  readonly #clock: SchedulerClock;
  #turn: { readonly end: number; begun: number } | undefined;

  constructor(clock: SchedulerClock) {
    this.#clock = clock;
  }

  /** Returns a promise if the task must wait. It resolves after those of all earlier calls. */
  admit(): Promise<void> | undefined {
    const scheduler = schedulerOf(this.#clock);
    return !scheduler.hasWaitingTasks && this.#hasRoomInTurn() ? undefined : scheduler.queueTask();
  }

  #hasRoomInTurn(): boolean {
    const now = this.#clock.monotonic();
    if (this.#turn === undefined) {
      this.#turn = { end: now + TIME_SLICE_MS, begun: 0 };
      this.#clock.soon(() => (this.#turn = undefined));
    }
    return this.#turn.begun++ < AT_ONCE_MAX && now < this.#turn.end;
  }
}

const pacers = new WeakMap<SchedulerClock, BackgroundPacer>();

export function backgroundPacerOf(clock: SchedulerClock): BackgroundPacer {
  return getOrCreate(pacers, clock, () => new BackgroundPacer(clock));
}
