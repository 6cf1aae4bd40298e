/** Splits a long loop into time slices, yielding to the event loop every few milliseconds. */
import type { Clock } from "../../ports/clock.ts";

const SLICE_MS = 5;

/** Calls `work` for each item in order, yielding to the event loop between time slices. */
export async function forEachInTimeSlices<T>(
  items: Iterable<T>,
  work: (item: T) => void,
  clock: Pick<Clock, "monotonic" | "soon">,
): Promise<void> {
  let began = clock.monotonic();
  for (const item of items) {
    if (clock.monotonic() - began > SLICE_MS) {
      await new Promise<void>((resolve) => clock.soon(resolve));
      began = clock.monotonic();
    }
    work(item);
  }
}
