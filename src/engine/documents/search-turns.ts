/**
 * Lets writes that compete for the first match in a bucket search one after another. If their long
 * searches overlapped, all would find the same document, and only one of them could change it.
 */
import type { Key } from "../../base/key.ts";
import type { Clock } from "../../ports/clock.ts";
import { awaitWithTimeout } from "../../ports/sleep.ts";
import type { DocumentLocks } from "./document-locks.ts";

/** After this time the next turn begins, so that one very long search does not stop the others. */
const TURN_MS_MAX = 2_000;
/** The interval at which a waiting write checks its time limit and killOp. */
const CHECK_INTERVAL_MS = 100;

interface TurnRequest {
  readonly locks: DocumentLocks;
  readonly clock: Clock;
  /** Throws if the write must end. */
  readonly check: () => void;
}

/** Waits for a turn in `queue`, and returns a function that ends it. */
export async function awaitSearchTurn(
  queue: Key,
  { locks, clock, check }: TurnRequest,
): Promise<() => void> {
  const turn = locks.enqueue(queue);
  const begun = (turn.begun ?? Promise.resolve()).then(() => {
    const timer = clock.after(TURN_MS_MAX, turn.end);
    return (): void => {
      timer.cancel();
      turn.end();
    };
  });
  try {
    for (;;) {
      const end = await awaitWithTimeout(clock, CHECK_INTERVAL_MS, begun);
      check();
      if (end !== undefined) return end;
    }
  } catch (error) {
    void begun.then((end) => end());
    throw error;
  }
}
