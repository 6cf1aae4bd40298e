/** Lets other work run every few milliseconds, and ends a query that was cancelled. */
import type { Clock } from "../../../ports/clock.ts";
import type { SelectContext } from "../../result.ts";

/** How long a query keeps the thread. */
const SLICE_MS = 5;

/** Work that may be long: it yields wherever it may be paused. */
export type PausedWork<T> = Generator<undefined, T, undefined>;

/** Does all of it at once. */
export function finishWork<T>(work: PausedWork<T>): T {
  for (;;) {
    const step = work.next();
    if (step.done === true) return step.value;
  }
}

export type Pace = Pick<SelectContext, "clock" | "pause" | "signal">;

/** For work that no client waits for. */
export function paceOn(clock: Clock, signal: Pace["signal"] = new AbortController().signal): Pace {
  const pause = (): Promise<void> => new Promise((resolve) => clock.soon(resolve));
  return { signal, pause, clock: () => clock.monotonic() };
}

export class Pacer<Context extends Pace = SelectContext> {
  readonly context: Context;
  #since: number;

  constructor(context: Context) {
    this.context = context;
    this.#since = context.clock();
  }

  /** Whether it is time to pause. */
  isDue(): boolean {
    return this.context.clock() - this.#since >= SLICE_MS;
  }

  /** Does work with the pauses that are due. */
  async run<T>(work: PausedWork<T>): Promise<T> {
    for (;;) {
      const step = work.next();
      if (step.done === true) return step.value;
      if (this.isDue()) await this.pause();
    }
  }

  /** @throws the reason of the signal if the query was cancelled */
  async pause(): Promise<void> {
    await this.context.pause();
    this.context.signal.throwIfAborted();
    this.#since = this.context.clock();
  }
}
