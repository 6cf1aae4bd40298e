/**
 * How long a stored event makes others with its id duplicates: while it is unfinished, and for the
 * topic's dedup time after that (finish-times.ts). With a dedup time of 0 no event does.
 */
import type { ReadView } from "../../../store/base-tree.ts";
import { findDueSpan } from "../topics/due-index.ts";
import type { GroupEventState } from "../topics/fired-listener.ts";
import { findFiredSpan } from "../topics/fired-place.ts";
import type { StoredPlace } from "../topics/lookup.ts";
import type { Partition } from "../topics/partition.ts";
import { consumedUntil, graceMs, lastFinish } from "./finish-times.ts";

export interface StoredAt {
  readonly partition: Partition;
  readonly offset: number;
  readonly stored: StoredPlace;
}

/** When and where an event was stored. */
export type Origin = readonly [createdAt: number, partition: number, offset: number];

/**
 * `replace` and `allowDuplicate` can leave several remembered events with one id. A duplicate gets
 * the receipt of the oldest, because the order of the index changes with restarts and moves.
 */
export function isOlder(event: Origin, other: Origin | undefined): boolean {
  if (other === undefined) return true;
  return (event[0] - other[0] || event[1] - other[1] || event[2] - other[2]) < 0;
}

/** `dead`: finished, but a redrive may bring it back. */
export type Progress = "unfinished" | "dead" | "finished";

/** `now` is the wall clock: shard time may be far ahead, and would end the dedup time early. */
export function isRemembered(view: ReadView, event: StoredAt, now: number): boolean {
  const { partition, offset, stored } = event;
  const { dedupTtlMs } = partition.topic.settings;
  if (dedupTtlMs === 0) return false;
  // No event is finished before it is due, so nearly all duplicates need no further read.
  if (stored.due + graceMs(partition) + dedupTtlMs > now) return true;
  const finishedAt = lastFinish(view, partition, { offset, end: offset + 1 });
  if (finishedAt > 0 && finishedAt + dedupTtlMs > now) return true;
  return progressOf(view, event) === "unfinished";
}

/** An event is finished when every group has acknowledged it or given it up. */
export function progressOf(view: ReadView, { partition, offset, stored }: StoredAt): Progress {
  const { due, isRemoved } = stored;
  const isPending = !isRemoved && findDueSpan(view, partition, { due, offset }) !== undefined;
  if (isPending) return "unfinished";
  const groups = [...partition.positions].filter(({ ephemeral }) => !ephemeral);
  if (groups.length === 0) {
    // The first group will receive it.
    return isRemoved || due <= consumedUntil(view, partition) ? "finished" : "unfinished";
  }
  const span = isRemoved ? undefined : findFiredSpan(view, partition, { due, offset });
  const states = groups.map((group) => group.whereIs(view, { span, offset }));
  if (!states.every(isFinal)) return "unfinished";
  return states.includes("dead") ? "dead" : "finished";
}

function isFinal(state: GroupEventState): boolean {
  return state === "acknowledged" || state === "dead";
}
