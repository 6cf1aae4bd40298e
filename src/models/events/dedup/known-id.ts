/**
 * Decides whether a stored event makes new events with its id duplicates. It does so while it is
 * unfinished, and for the topic's `dedupTtlMs` after that (finish-times.ts). A `dedupTtlMs` of 0
 * disables deduplication.
 */
import type { ReadView } from "../../../store/base-tree.ts";
import { findDueSpan } from "../topics/due-index.ts";
import type { GroupEventState } from "../topics/group-partition-state.ts";
import { findFiredSpan } from "../topics/fired-search.ts";
import type { StoredEventBytes } from "../topics/lookup.ts";
import type { Partition } from "../topics/partition.ts";
import { readConsumedDueTime, dedupGraceMs, lastFinishTime } from "./finish-times.ts";

export interface LocatedEvent {
  readonly partition: Partition;
  readonly offset: number;
  readonly stored: StoredEventBytes;
}

/** The creation time and location of a stored event. */
export type EventCreationOrder = readonly [createdAt: number, partition: number, offset: number];

/**
 * Returns whether `event` was stored before `other`. `replace` and `allowDuplicate` can leave
 * several events with one id, and a duplicate publish reports the oldest. The index order cannot
 * decide that, because it changes with restarts and moves between shards.
 */
export function wasEventStoredBefore(
  event: EventCreationOrder,
  other: EventCreationOrder | undefined,
): boolean {
  if (other === undefined) return true;
  return (event[0] - other[0] || event[1] - other[1] || event[2] - other[2]) < 0;
}

/** An event's progress across all groups. A `dead` event is finished, but may be redriven. */
export type EventCompletionState = "unfinished" | "dead" | "finished";

/**
 * Returns whether a new event with this event's id would still be a duplicate. `now` must be
 * wall-clock time, because the shard's clock, which never goes back, may be far ahead and would
 * expire the id early.
 */
export function isIdInDedupWindow(view: ReadView, event: LocatedEvent, now: number): boolean {
  const { partition, offset, stored } = event;
  const { dedupTtlMs } = partition.topic.settings;
  if (dedupTtlMs === 0) return false;
  // An id cannot have expired if its event was due recently, since no event finishes before it is
  // due. This decides nearly all duplicates without a further read.
  if (stored.due + dedupGraceMs(partition) + dedupTtlMs > now) return true;
  const finishedAt = lastFinishTime(view, partition, { offset, end: offset + 1 });
  if (finishedAt > 0 && finishedAt + dedupTtlMs > now) return true;
  return eventCompletionStateOf(view, event) === "unfinished";
}

/**
 * Returns the event's progress. It is unfinished until every group has acknowledged it or made it a
 * dead letter.
 */
export function eventCompletionStateOf(
  view: ReadView,
  { partition, offset, stored }: LocatedEvent,
): EventCompletionState {
  const { due, isRemoved } = stored;
  const isPending = !isRemoved && findDueSpan(view, partition, { due, offset }) !== undefined;
  if (isPending) return "unfinished";
  const groups = [...partition.positions].filter(({ ephemeral }) => !ephemeral);
  if (groups.length === 0) {
    // An unconsumed event is unfinished, because the first group to be created will receive it.
    return isRemoved || due <= readConsumedDueTime(view, partition) ? "finished" : "unfinished";
  }
  const span = isRemoved ? undefined : findFiredSpan(view, partition, { due, offset });
  const states = groups.map((group) => group.whereIs(view, { span, offset }));
  if (!states.every(isFinal)) return "unfinished";
  return states.includes("dead") ? "dead" : "finished";
}

function isFinal(state: GroupEventState): boolean {
  return state === "acknowledged" || state === "dead";
}
