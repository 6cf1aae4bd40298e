/** Runs independent writes without waiting for the disk between them, so that they share fsyncs. */

/** After backpressure, this many operations may run in one turn of the event loop. */
const WRITES_AHEAD_MAX = 16;

/**
 * Takes a write that has begun. It resolves when the next may begin, and rejects once an earlier one
 * has failed.
 */
export type AddWrite = (write: Promise<unknown>) => Promise<void>;

/**
 * Runs `begin`, which must pause between its writes. Settles only when all writes have ended, also
 * after a failure, so that the caller knows what was applied.
 */
export async function overlapCommits(begin: (add: AddWrite) => Promise<void>): Promise<void> {
  const pending: Promise<unknown>[] = [];
  const errors: unknown[] = [];
  const onError = (error: unknown): void => void errors.push(error);
  await begin(async (write) => {
    pending.push(write.catch(onError));
    if (pending.length >= WRITES_AHEAD_MAX) await pending.shift();
    if (errors.length > 0) throw errors[0];
  }).catch(onError);
  await Promise.all(pending);
  if (errors.length > 0) throw errors[0];
}
