/** Divides the work of rules into time slices. */
import type { CancelSignal } from "../../../base/cancellation.ts";
import type { Clock } from "../../../ports/clock.ts";
import { schedulerOf, TIME_SLICE_MS } from "../../../ports/scheduler.ts";

/** Returns a function that pauses if the slice is over, and throws once `signal` is aborted. */
export function createRulePacer(
  clock: Clock,
  signal: CancelSignal,
): () => Promise<void> | undefined {
  const pause = schedulerOf(clock).join();
  let since = clock.monotonic();
  return () => {
    signal.throwIfAborted();
    if (clock.monotonic() - since < TIME_SLICE_MS) return undefined;
    return pause().then(() => {
      since = clock.monotonic();
      signal.throwIfAborted();
    });
  };
}
