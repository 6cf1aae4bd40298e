/** Splits a long loop into time slices, yielding to the event loop every few milliseconds. */
import { nextSlice, TIME_SLICE_MS } from "../../ports/scheduler.ts";
import type { SchedulerClock } from "../../ports/scheduler.ts";

/** Calls `work` for each item in order, yielding to the event loop between time slices. */
export async function forEachInTimeSlices<T>(
  items: Iterable<T>,
  work: (item: T) => void,
  clock: SchedulerClock,
): Promise<void> {
  let began = clock.monotonic();
  for (const item of items) {
    if (clock.monotonic() - began > TIME_SLICE_MS) {
      await nextSlice(clock);
      began = clock.monotonic();
    }
    work(item);
  }
}
