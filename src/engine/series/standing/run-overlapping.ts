/**
 * Runs continuous queries so that they share their waits for the disk:
 *
 *   a   read │ results ······ progress ······
 *   b        │ read │ results ······ progress ······
 *   c               │ read │ results ······ progress ······
 *
 * Only one query at a time reads, because all queries share one limit on memory.
 */
import { SerialQueue } from "../../../base/serial-queue.ts";
import type { BackgroundPacer } from "../../../ports/background-pacer.ts";

export const OVERLAPPING_RUNS_MAX = 32;

export interface OverlappingRunOptions<Query> {
  readonly pacer: BackgroundPacer;
  /** Returns true if `later` must not begin before `earlier` has ended. */
  readonly mustFollow: (later: Query, earlier: Query) => boolean;
  /** Runs a query. The next one begins when it has called `onRead`, or has ended. */
  readonly run: (query: Query, onRead: () => void) => Promise<void>;
}

/** After a failure, begins no further run, and rejects when those in progress have ended. */
export async function runOverlapping<Query>(
  queries: Iterable<Query>,
  { pacer, mustFollow, run }: OverlappingRunOptions<Query>,
): Promise<void> {
  const inProgress = new Map<Query, Promise<void>>();
  const reads = new SerialQueue();
  const errors: unknown[] = [];
  const runAfter = async (query: Query, earlier: readonly Promise<void>[]): Promise<void> => {
    await Promise.all(earlier);
    const onRead = await takeTurn(reads);
    try {
      await pacer.admit();
      if (errors.length === 0) await run(query, onRead);
    } catch (error) {
      errors.push(error);
    }
    onRead();
    inProgress.delete(query);
  };
  for (const query of queries) {
    if (inProgress.size >= OVERLAPPING_RUNS_MAX) await Promise.race(inProgress.values());
    if (errors.length > 0) break;
    const earlier: Promise<void>[] = [];
    for (const [other, ended] of inProgress) if (mustFollow(query, other)) earlier.push(ended);
    inProgress.set(query, runAfter(query, earlier));
  }
  await Promise.all(inProgress.values());
  if (errors.length > 0) throw errors[0];
}

/** Resolves, when the earlier turns have ended, with the function that ends this one. */
function takeTurn(queue: SerialQueue): Promise<() => void> {
  return new Promise((begin) => void queue.run(() => new Promise<void>((end) => begin(end))));
}
