/** Continues a long call of an interactive transaction in time slices. */
import type { Clock } from "../../ports/clock.ts";
import { schedulerOf } from "../../ports/scheduler.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";

export interface LongTransactionCall<T> {
  /** Runs one slice, or all remaining steps. */
  readonly advance: (isLast: boolean) => IteratorResult<undefined, T>;
  /** Receives a function that completes the call at once, for when another call cannot wait. */
  readonly onPause?: (complete: () => void) => void;
}

export async function continueStepsInTransaction<T>(
  transaction: InteractiveTransaction,
  clock: Clock,
  { advance, onPause }: LongTransactionCall<T>,
): Promise<T> {
  const nextSlice = schedulerOf(clock).join();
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
    onPause?.(() => run(true));
    await transaction.pause(nextSlice);
    run(false);
    if (outcome !== undefined) return outcome();
  }
}
