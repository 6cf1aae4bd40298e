/** Continues a long call of an interactive transaction in time slices. */
import type { Clock } from "../../ports/clock.ts";
import { schedulerOf } from "../../ports/scheduler.ts";

/**
 * After this long, the call ends without further pauses. The transaction may hold locks on other
 * shards, which expire after twice this time.
 */
const TRANSACTION_PAUSES_MS_MAX = 5_000;

/**
 * `advance` runs one slice, or all remaining steps. `onPause` receives a function that completes
 * the call at once, for when another call of the transaction cannot wait.
 */
export async function continueStepsInTransaction<T>(
  advance: (isLast: boolean) => IteratorResult<undefined, T>,
  clock: Clock,
  onPause: (complete: () => void) => void,
): Promise<T> {
  const nextSlice = schedulerOf(clock).join();
  const deadline = clock.monotonic() + TRANSACTION_PAUSES_MS_MAX;
  let outcome: (() => T) | undefined;
  const run = (isLast: boolean): void => {
    if (outcome !== undefined) return;
    try {
      const step = advance(isLast);
      if (step.done === true) outcome = () => step.value;
    } catch (error) {
      outcome = () => {
        throw error;
      };
    }
  };
  for (;;) {
    onPause(() => run(true));
    await nextSlice();
    run(clock.monotonic() >= deadline);
    if (outcome !== undefined) return outcome();
  }
}
