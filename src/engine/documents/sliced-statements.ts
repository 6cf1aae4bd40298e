/**
 * Runs the statements of a bulk request in order, in time slices. Other writes may run between two
 * statements, as in MongoDB. A disconnect does not stop the request, because a client that wants no
 * acknowledgement may leave at once.
 */
import type { Clock } from "../../ports/clock.ts";
import { schedulerOf, TIME_SLICE_MS } from "../../ports/scheduler.ts";
import type { Shard } from "../../shard/shard.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";
import type { MaybePromise } from "./documents-api.ts";
import { andThen } from "./maybe-promise.ts";

/** A slice also ends after this many statements, so that it ends on a simulated clock too. */
const SLICE_STATEMENTS = 1_000;

export interface SlicedStatements {
  readonly count: number;
  /** Runs one statement, and returns whether the next one may run. */
  readonly run: (index: number) => MaybePromise<boolean>;
}

/** Returns a promise only if a statement does, or if one slice is not enough. */
export function runStatementsInSlices(
  { shard, clock }: { readonly shard: Shard; readonly clock: Clock },
  context: SessionCallContext,
  { count, run }: SlicedStatements,
): MaybePromise<unknown> {
  if (count <= 1) return count === 1 && run(0);
  const nextSlice = schedulerOf(clock).join();
  let next = 0;
  /** Returns whether statements are left for another slice. */
  const slice = (until: number, end: number): MaybePromise<boolean> => {
    const hasTime = (): boolean => context.isAtomic || (next < end && clock.monotonic() < until);
    for (;;) {
      const goesOn = run(next++);
      if (goesOn instanceof Promise) {
        return goesOn.then((more) => more && next < count && (!hasTime() || slice(until, end)));
      }
      if (!goesOn || next === count) return false;
      if (!hasTime()) return true;
    }
  };
  const newSlice = () => slice(clock.monotonic() + TIME_SLICE_MS, next + SLICE_STATEMENTS);
  const runRest = async (checkInterrupt: () => void): Promise<void> => {
    do {
      await nextSlice();
      await context.room();
      // Stop after a lost log record, or later statements could be stored without earlier ones.
      if (context.awaited?.state === "lost") await context.settled();
      shard.longWrites.checkTime();
      checkInterrupt();
    } while (await newSlice());
  };
  return andThen(newSlice(), (hasMore) => {
    return hasMore ? shard.longWrites.run(() => context.interruptions.during(runRest)) : undefined;
  });
}
