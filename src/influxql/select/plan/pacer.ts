/** Lets other work run every few milliseconds, and ends a query that was cancelled. */
import type { Clock } from "../../../ports/clock.ts";
import type { SelectContext } from "../../result.ts";
import { nextUpkeepSlice, TIME_SLICE_MS } from "../../../ports/scheduler.ts";

/**
 * A potentially long computation, written as a generator that yields wherever its caller may let
 * the event loop run.
 */
export type PausableWork<T> = Generator<undefined, T, undefined>;

/** The number of values that a simple loop handles between two chances to pause. */
export const STEP_VALUES = 4096;

/** Returns whether a loop over values must yield at this index. */
export function endsStep(index: number): boolean {
  return index % STEP_VALUES === STEP_VALUES - 1;
}

/** Runs the work to completion without yielding to the event loop. */
export function runWithoutPausing<T>(work: PausableWork<T>): T {
  for (;;) {
    const step = work.next();
    if (step.done === true) return step.value;
  }
}

export type PacingContext = Pick<SelectContext, "clock" | "pause" | "signal">;

/**
 * Creates what an EventLoopPacer needs for background work, which has no client request to supply
 * it.
 */
export function createPacingContext(
  clock: Clock,
  signal: PacingContext["signal"] = new AbortController().signal,
): PacingContext {
  const pause = (): Promise<void> => nextUpkeepSlice(clock, "a continuous query");
  return { signal, pause, clock: () => clock.monotonic() };
}

export class EventLoopPacer<Context extends PacingContext = SelectContext> {
  readonly context: Context;
  #since: number;

  constructor(context: Context) {
    this.context = context;
    this.#since = context.clock();
  }

  /** Returns whether the current time slice is used up. */
  isDue(): boolean {
    return this.context.clock() - this.#since >= TIME_SLICE_MS;
  }

  /** Runs the work to completion, yielding to the event loop whenever a time slice is used up. */
  async run<T>(work: PausableWork<T>): Promise<T> {
    for (;;) {
      const step = work.next();
      if (step.done === true) return step.value;
      if (this.isDue()) await this.pause();
    }
  }

  /** Yields to the event loop. Throws the signal's reason if the query was cancelled. */
  async pause(): Promise<void> {
    await this.context.pause();
    this.context.signal.throwIfAborted();
    this.#since = this.context.clock();
  }
}
