/** Runs the steps of a long computation in time slices. */
import type { Steps } from "../base/steps.ts";
import type { Clock } from "./clock.ts";
import { schedulerOf, TIME_SLICE_MS } from "./scheduler.ts";
import type { SchedulerClock } from "./scheduler.ts";

/** This bounds what a slice writes, and ends a slice under a clock that stands still. */
const SLICE_STEPS_MAX = 32;

/** Work that takes only one step never reads the clock. */
export function runSlice<T>(
  steps: Steps<T>,
  clock: Pick<Clock, "monotonic">,
  ms = TIME_SLICE_MS,
): IteratorResult<undefined, T> {
  let step = steps.next();
  if (step.done === true) return step;
  const end = clock.monotonic() + ms;
  for (let count = 1; count < SLICE_STEPS_MAX && clock.monotonic() < end; count++) {
    step = steps.next();
    if (step.done === true) break;
  }
  return step;
}

/** Something that must know about the pauses of its work, such as a transaction with time limits. */
export interface PauseOwner {
  pause(nextSlice: () => Promise<void>): Promise<void>;
}

/** Runs all steps, with pauses. The steps must not keep a view of the store across a pause. */
export async function runInSlices<T>(
  steps: Steps<T>,
  clock: SchedulerClock,
  owner?: PauseOwner,
): Promise<T> {
  const nextSlice = schedulerOf(clock).join();
  for (;;) {
    const step = runSlice(steps, clock);
    if (step.done === true) return step.value;
    await (owner?.pause(nextSlice) ?? nextSlice());
  }
}
