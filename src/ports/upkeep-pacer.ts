/** Divides background work that consists of many small steps into time slices. */
import { nextUpkeepSlice, TIME_SLICE_MS } from "./scheduler.ts";
import type { SchedulerClock } from "./scheduler.ts";

/** A slice also ends after this many steps, because a simulated clock stands still. */
export const SLICE_STEPS_MAX = 256;

export class UpkeepPacer {
  readonly #clock: SchedulerClock;
  readonly #operation: string;
  #endsAt: number;
  #steps = 0;

  /** The first slice begins at once. `operation` names the work in reports. */
  constructor(clock: SchedulerClock, operation: string) {
    this.#clock = clock;
    this.#operation = operation;
    this.#endsAt = clock.monotonic() + TIME_SLICE_MS;
  }

  /** Counts a step, and returns whether nextSlice() must be awaited before another one. */
  isSliceOver(): boolean {
    return ++this.#steps >= SLICE_STEPS_MAX || this.#clock.monotonic() >= this.#endsAt;
  }

  async nextSlice(): Promise<void> {
    await nextUpkeepSlice(this.#clock, this.#operation);
    this.#endsAt = this.#clock.monotonic() + TIME_SLICE_MS;
    this.#steps = 0;
  }
}
