/**
 * Finds an event in the fired log, given only its offset and due time. This takes a search, because
 * the log is in firing order.
 */
import { encodeKeyU48 } from "../../../base/key.ts";
import type { ReadView, Row } from "../../../store/base-tree.ts";
import {
  firedRowEndSequence,
  findSpanInFiredRow,
  firedRowFirstEvent,
  firedRowTime,
  firstFiredSequence,
} from "./fired-log.ts";
import type { Partition } from "./partition.ts";
import { sequenceFromFiredLogKey } from "./rows.ts";
import type { FiredSpan } from "./due-span.ts";

/** The number of rows that are read sequentially before the search skips ahead. */
const ROWS_BEFORE_SKIP = 2;
const FIRST_REACH = 16;

type FiredEventKey = Pick<FiredSpan, "due" | "offset">;

/** Returns the span of the fired log that contains the event, or undefined if it has not fired. */
export function findFiredSpan(
  view: ReadView,
  partition: Partition,
  event: FiredEventKey,
): FiredSpan | undefined {
  // Start at the first row that fired at or after the event's due time. No event fires before it is
  // due, and rows are in firing order.
  const log = { low: firstFiredSequence(view, partition), high: partition.nextSequence };
  const from = firstSequenceFiredSince(view, partition, { ...log, time: event.due });
  const found = searchBacklog(view, partition, { event, from });
  if (found !== undefined) return found;
  // Fall back to a full scan, because after a clock step the due times may be in any order.
  for (const row of view.range(partition.firedPrefix + encodeKeyU48(from), partition.firedEnd)) {
    const span = findSpanInFiredRow(row, event.offset);
    if (span !== undefined) return span;
  }
  return undefined;
}

/**
 * Returns the fired log entry that contains `offset`, looking only at the entry `near` and at the
 * row that holds the entry after it.
 */
export function findFiredSpanNear(
  view: ReadView,
  partition: Partition,
  { near, offset }: { readonly near: FiredSpan; readonly offset: number },
): FiredSpan | undefined {
  if (offset >= near.offset && offset < near.offset + near.count) return near;
  const row = rowUpTo(view, partition, near.sequence + near.count);
  return row && findSpanInFiredRow(row, offset);
}

/**
 * Searches forward from the sequence number `from`. After a downtime or a burst, a million events
 * may fire between an event's due time and the event itself. They fire in the order of (due time,
 * offset), so a binary search skips them. Events published in the meantime break that order, and
 * may end a skip early.
 */
function searchBacklog(
  view: ReadView,
  partition: Partition,
  search: { readonly event: FiredEventKey; readonly from: number },
): FiredSpan | undefined {
  const { event } = search;
  let { from } = search;
  for (let rows = 1; ; rows++) {
    const start = partition.firedPrefix + encodeKeyU48(from);
    const [row] = view.range(start, partition.firedEnd, { limit: 1 });
    if (row === undefined) return undefined;
    const span = findSpanInFiredRow(row, event.offset);
    if (span !== undefined) return span;
    from = firedRowEndSequence(row);
    if (rows < ROWS_BEFORE_SKIP || startsAfter(row, event)) continue;
    for (let low = from, high = partition.nextSequence; low < high;) {
      const middle = Math.floor((low + high) / 2);
      const probe = rowUpTo(view, partition, middle) as Row;
      if (startsAfter(probe, event)) high = sequenceFromFiredLogKey(probe[0]);
      else {
        from = Math.max(from, sequenceFromFiredLogKey(probe[0]));
        low = Math.max(middle + 1, firedRowEndSequence(probe));
      }
    }
  }
}

function startsAfter(row: Row, event: FiredEventKey): boolean {
  const { due, offset } = firedRowFirstEvent(row);
  return due > event.due || (due === event.due && offset > event.offset);
}

/**
 * Returns the sequence number, within [low, high], of the first row that fired at or after `time`.
 */
export function firstSequenceFiredSince(
  view: ReadView,
  partition: Partition,
  search: { readonly time: number; readonly low: number; readonly high: number },
): number {
  const { time } = search;
  let { low, high } = search;
  // Most searches are for recent events, so the first probes are near the end.
  for (let reach = FIRST_REACH; low < high; reach *= FIRST_REACH) {
    const middle = Math.max(Math.floor((low + high) / 2), high - reach);
    const row = rowUpTo(view, partition, middle);
    if (row !== undefined && firedRowTime(row) >= time) high = sequenceFromFiredLogKey(row[0]);
    else low = Math.max(middle + 1, row === undefined ? 0 : firedRowEndSequence(row));
  }
  return low;
}

/** Returns the last row that starts at or before `sequence`. */
function rowUpTo(view: ReadView, partition: Partition, sequence: number): Row | undefined {
  const end = partition.firedPrefix + encodeKeyU48(sequence + 1);
  for (const row of view.range(partition.firedPrefix, end, { reverse: true, limit: 1 })) return row;
  return undefined;
}
