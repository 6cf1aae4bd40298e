/**
 * Remembers that a removed event has succeeded without a result. A missing result row does not show
 * that, because the result may have expired. An empty row for each event would triple the cost of
 * retention after a backlog, so the mark is in the event's block: an empty payload field after the id.
 *
 * A mark is never removed. It counts for the topic's `retentionMs` after the stored finish time.
 */
import type { ReadView } from "../../../store/base-tree.ts";
import { lastFinishTime } from "./finish-times.ts";
import type { LocatedEvent } from "./known-id.ts";

/** The tag of the Event message's field 3, and the length 0. */
export const SUCCESS_MARK = Uint8Array.of(0x1a, 0);

/** `now` is the wall-clock time, as in retention. */
export function hasValidSuccessMark(view: ReadView, event: LocatedEvent, now: number): boolean {
  const { partition, offset, stored } = event;
  if (!stored.isRemoved || stored.end !== stored.idEnd + SUCCESS_MARK.length) return false;
  const { retentionMs } = partition.topic.settings;
  const finishedAt = lastFinishTime(view, partition, { offset, end: offset + 1 });
  return retentionMs === 0 || finishedAt + retentionMs > now;
}
