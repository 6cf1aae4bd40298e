/**
 * Defines the iterators through which queries pause. Each step is either a result or undefined,
 * which marks a point where the consumer may yield to the event loop. The same code can therefore
 * run synchronously inside a transaction, and across many ticks elsewhere.
 *
 * Code that transforms steps must forward every undefined.
 */
export type PausableIterable<T> = Iterable<T | undefined>;

/**
 * A computation that yields undefined wherever the event loop may run, and then returns one result.
 */
export type Pausable<T> = Generator<undefined, T, undefined>;

/** Yields only the results, skipping the undefined steps at which the event loop could run. */
export function* skipYieldPoints<T>(steps: PausableIterable<T>): Iterable<T> {
  for (const step of steps) if (step !== undefined) yield step;
}

/** Skips the first `skip` results, then yields at most `limit` results. */
export function* skipAndLimit<T>(
  steps: PausableIterable<T>,
  skip: number,
  limit: number | undefined,
): PausableIterable<T> {
  let skipped = 0;
  let count = 0;
  for (const step of steps) {
    if (step === undefined) yield undefined;
    else if (skipped < skip) skipped++;
    else {
      yield step;
      if (++count === limit) return;
    }
  }
}
