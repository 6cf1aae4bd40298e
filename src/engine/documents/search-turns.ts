/**
 * Repeats the search of a single-document write whose match another client has taken. Such writes
 * search one after another. If their searches overlapped, all would find the same document, and
 * only one of them could change it.
 *
 * A write that meets no competition never waits. One that has a turn keeps it for further searches,
 * so later writes cannot take its match.
 */
import { CronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { isDocument } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { formatValueForError } from "../../mql/format-value-for-error.ts";
import type { Clock } from "../../ports/clock.ts";
import { TIME_SLICE_MS } from "../../ports/scheduler.ts";
import { awaitWithTimeout } from "../../ports/sleep.ts";
import type { DocumentLocks } from "./document-locks.ts";
import type { FindRequest } from "./documents-api.ts";
import { timeLeft } from "./time-limit.ts";

const SEARCHES_MAX = 1_000;
/** After this time the next turn begins, so that one very long search does not stop the others. */
const TURN_MS_MAX = 2_000;
/** Shorter turns may consist of waiting for the disk, with a search that fits in one operation. */
const SLOW_TURN_MS = 5 * TIME_SLICE_MS;
/** Queries that differ only in later fields of their filter count as equal. */
const COMPARED_FIELDS_MAX = 16;
const RANGE_OPERATORS = new Set(["$lt", "$lte", "$gt", "$gte"]);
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
  readonly query: Pick<FindRequest, "filter" | "sort">;
  /** What the error recommends if the write loses every search. */
  readonly advice: string;
}

type QueryInQueue = Pick<CompetingWrite, "queue" | "deadline" | "query">;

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
  const twins = keyOfTwins(write);
  const presence = twins === undefined ? undefined : locks.turns.join(twins);
  const hasTwin = presence?.begun !== undefined;
  try {
    for (let losses = 0; losses < SEARCHES_MAX; losses++) {
      if (queue !== undefined && (losses > 0 || hasTwin || locks.turns.has(queue)))
        end ??= await awaitSearchTurn(queue, write);
      const result = await attempt({ losses, hasTurn: end !== undefined, endTurn });
      if (result !== undefined) return result;
      write.check();
    }
  } finally {
    endTurn();
    presence?.end();
  }
  const text = `Other clients changed the matching document of '${bucket}' ${SEARCHES_MAX} times`;
  throw new CronosError("CONFLICT", `${text}: ${advice}`);
}

/**
 * Whether the write will wait behind a slow search for the same query. It must then use hardly any
 * time before its turn: writes that fail at their limit come back faster than the queue moves.
 */
export function hasSlowTwin(locks: DocumentLocks, write: QueryInQueue & { queue: Key }): boolean {
  if (write.deadline === undefined || locks.turns.turnMs(write.queue) < SLOW_TURN_MS) return false;
  const twins = keyOfTwins(write);
  return twins !== undefined && locks.turns.has(twins);
}

/**
 * Identifies writes with a time limit and the same query. They take turns from the start, because
 * many overlapping searches would all reach their limit before any has lost its match. If different
 * queries have the same key, their writes merely take turns too.
 */
function keyOfTwins({ queue, deadline, query: { filter, sort } }: QueryInQueue): Key | undefined {
  if (queue === undefined || deadline === undefined) return undefined;
  const parts = [queue, formatValueForError(sort)];
  for (const [path, condition] of filter ?? []) {
    if (parts.length === 2 + COMPARED_FIELDS_MAX) break;
    parts.push(`${path} ${describeCondition(condition)}`);
  }
  return parts.join("\0");
}

/** Leaves out the bound of an open range, because claims of due work each pass the current time. */
function describeCondition(condition: BsonValue): string {
  const [operator = ""] = isDocument(condition) && condition.size === 1 ? condition.keys() : [];
  return RANGE_OPERATORS.has(operator) ? operator : formatValueForError(condition);
}

/** Waits for a turn in `queue`, and returns a function that ends it. */
export async function awaitSearchTurn(queue: Key, request: TurnRequest): Promise<() => void> {
  const { locks, clock, deadline } = request;
  const turn = locks.turns.join(queue, deadline);
  try {
    await awaitChecking(turn.begun ?? Promise.resolve(), request);
  } catch (error) {
    turn.end();
    throw error;
  }
  const timer = clock.after(TURN_MS_MAX, turn.end);
  return () => {
    timer.cancel();
    turn.end();
  };
}

async function awaitChecking(
  begun: Promise<void>,
  { clock, deadline, check }: TurnRequest,
): Promise<void> {
  const hasBegun = begun.then(() => true);
  for (;;) {
    const waitMs = Math.min(CHECK_INTERVAL_MS, timeLeft(clock, deadline) ?? CHECK_INTERVAL_MS);
    const result = await awaitWithTimeout(clock, waitMs, hasBegun);
    check();
    if (result === true) return;
  }
}
