/**
 * Paces the steps of background tasks. Each is short, but thousands can become ready together: the
 * streams that one write wakes, or the rules of all tenants at a full minute. The first few of a
 * turn of the event loop begin at once. The others begin in order, and share a part of each
 * later turn.
 */
import { Fifo } from "../base/fifo.ts";
import { getOrCreate } from "../base/maps.ts";
import { TIME_SLICE_MS } from "./scheduler.ts";
import type { SchedulerClock } from "./scheduler.ts";

/** Tasks that are woken together begin before any has used time, so their number is limited too. */
const AT_ONCE_MAX = 8;
/**
 * The time for waiting tasks in each turn. Streams must keep up with writes, which get 10 ms. In the
 * scheduler's queue, they would fall behind beside a few long queries.
 */
const SLICE_MS = 2 * TIME_SLICE_MS;
/** This ends a slice under a clock that stands still. */
const SLICE_TASKS_MAX = 256;

export class BackgroundPacer {
  readonly #clock: SchedulerClock;
  /** Each task waits at most once at a time, so the limits on tasks also limit this queue. */
  readonly #waiting = new Fifo<() => void>();
  #turn: { readonly end: number; begun: number } | undefined;
  #isDraining = false;

  constructor(clock: SchedulerClock) {
    this.#clock = clock;
  }

  /** Returns a promise if the task must wait. It resolves after those of all earlier calls. */
  admit(): Promise<void> | undefined {
    if (!this.#isDraining && this.#hasRoomInTurn()) return undefined;
    const admitted = new Promise<void>((resolve) => this.#waiting.push(resolve));
    if (!this.#isDraining) void this.#drain();
    return admitted;
  }

  #hasRoomInTurn(): boolean {
    const now = this.#clock.monotonic();
    if (this.#turn === undefined) {
      this.#turn = { end: now + TIME_SLICE_MS, begun: 0 };
      this.#clock.soon(() => (this.#turn = undefined));
    }
    return this.#turn.begun++ < AT_ONCE_MAX && now < this.#turn.end;
  }

  async #drain(): Promise<void> {
    this.#isDraining = true;
    while (this.#waiting.size > 0) {
      await new Promise<void>((resolve) => this.#clock.soon(resolve));
      const end = this.#clock.monotonic() + SLICE_MS;
      for (let count = 0; count < SLICE_TASKS_MAX && this.#waiting.size > 0; count++) {
        this.#waiting.shift()?.();
        // The task runs until it waits for something else, and only then is its time known.
        await new Promise<void>((resolve) => this.#clock.afterPromises(resolve));
        if (this.#clock.monotonic() >= end) break;
      }
    }
    this.#isDraining = false;
  }
}

const pacers = new WeakMap<SchedulerClock, BackgroundPacer>();

export function backgroundPacerOf(clock: SchedulerClock): BackgroundPacer {
  return getOrCreate(pacers, clock, () => new BackgroundPacer(clock));
}
