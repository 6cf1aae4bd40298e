/**
 * Work on many documents, in steps: a step is a result, or undefined, which means that time has
 * passed and others may have a turn. So the same code runs in one go inside of a transaction, and
 * over many turns of the event loop elsewhere.
 *
 * What reads steps and makes others of them must pass each undefined on.
 */
export type Steps<T> = Iterable<T | undefined>;

/** Pauses that end with one result. */
export type Working<T> = Generator<undefined, T, undefined>;

/** All results, without giving others a turn. */
export function* resultsOf<T>(steps: Steps<T>): Iterable<T> {
  for (const step of steps) if (step !== undefined) yield step;
}

/** Without the first `skip` results, and at most `limit` of the others. */
export function* sliced<T>(steps: Steps<T>, skip: number, limit: number | undefined): Steps<T> {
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
