/**
 * Repeats the search of a single-document write whose match another client has taken. Such writes
 * search one after another. If their searches overlapped, all would find the same document, and
 * only one of them could change it.
 *
 * A write that meets no competition never waits. One that has a turn keeps it for further searches,
 * so the writes end in the order in which they joined the queue.
 */
import { CronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import type { Clock } from "../../ports/clock.ts";
import { awaitWithTimeout } from "../../ports/sleep.ts";
import type { DocumentLocks } from "./document-locks.ts";
import { timeLeft } from "./time-limit.ts";

/** After this many losses, a sorted write may relax its order, so that it cannot starve. */
export const ORDERED_LOSSES_MAX = 5;
const SEARCHES_MAX = 1_000;
/** After this time the next turn begins, so that one very long search does not stop the others. */
const TURN_MS_MAX = 2_000;
/** The interval at which a waiting write checks killOp. */
const CHECK_INTERVAL_MS = 100;

interface TurnRequest {
  readonly locks: DocumentLocks;
  readonly clock: Clock;
  readonly deadline?: number | undefined;
  /** Throws if the write must end before its deadline. */
  readonly check: () => void;
}

interface CompetingWrite extends TurnRequest {
  /** Names the queue of the competing writes. Without it, the write takes no turns. */
  readonly queue: Key | undefined;
  readonly bucket: string;
  /** What the error recommends if the write loses every search. */
  readonly advice: string;
}

export interface Search {
  /** The number of earlier searches whose match was taken. */
  readonly losses: number;
  readonly hasTurn: boolean;
  /** Lets the next write begin before this one has returned. */
  readonly endTurn: () => void;
}

/** Calls `attempt` until it has a result. It returns undefined if it has lost its match. */
export async function searchInTurns<T>(
  write: CompetingWrite,
  attempt: (search: Search) => Promise<T | undefined>,
): Promise<T> {
  const { queue, locks, bucket, advice } = write;
  let end: (() => void) | undefined;
  const endTurn = (): void => {
    end?.();
    end = undefined;
  };
  try {
    for (let losses = 0; losses < SEARCHES_MAX; losses++) {
      if (queue !== undefined && end === undefined && (losses > 0 || locks.hasQueue(queue)))
        end = await awaitSearchTurn(queue, write);
      const result = await attempt({ losses, hasTurn: end !== undefined, endTurn });
      if (result !== undefined) return result;
      write.check();
    }
  } finally {
    endTurn();
  }
  const text = `Other clients changed the matching document of '${bucket}' ${SEARCHES_MAX} times`;
  throw new CronosError("CONFLICT", `${text}: ${advice}`);
}

/** Waits for a turn in `queue`, and returns a function that ends it. */
export async function awaitSearchTurn(
  queue: Key,
  { locks, clock, deadline, check }: TurnRequest,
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
      const waitMs = Math.min(CHECK_INTERVAL_MS, timeLeft(clock, deadline) ?? CHECK_INTERVAL_MS);
      const end = await awaitWithTimeout(clock, waitMs, begun);
      check();
      if (end !== undefined) return end;
    }
  } catch (error) {
    void begun.then((end) => end());
    throw error;
  }
}
