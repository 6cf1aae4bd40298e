/**
 * Decides when a publisher may start its next call: immediately or at a fixed rate, until the time
 * or event limit is reached.
 */
import type { BenchOptions } from "./bench-options.ts";
import type { EventDeliveryCounter } from "./event-delivery-counter.ts";

/**
 * Returns a function that waits until the next call is due, and returns false when the run is over.
 * At a fixed rate the start times are set in advance, so missed calls are sent immediately and a
 * slow server does not lower the load.
 */
export function createPublishPacer(
  options: Pick<BenchOptions, "batch" | "durationMs" | "events" | "rate">,
  tally: Pick<EventDeliveryCounter, "taken">,
): () => boolean | Promise<boolean> {
  const start = performance.now();
  const isOver = (): boolean =>
    options.events > 0
      ? tally.taken >= options.events
      : performance.now() - start >= options.durationMs;
  if (options.rate === 0) return () => !isOver();
  const intervalMs = (options.batch * 1000) / options.rate;
  let callCount = 0;
  return async () => {
    const waitMs = start + callCount++ * intervalMs - performance.now();
    if (waitMs > 0) await new Promise((resolve) => setTimeout(resolve, waitMs));
    return !isOver();
  };
}
