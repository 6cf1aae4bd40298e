/**
 * Finds an event in the log of fired events, given only its offset and due time. This takes a
 * search, because the log is keyed by firing order and not by offset.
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

/** The number of log rows that are read one by one before a binary search skips ahead. */
const ROWS_BEFORE_SKIP = 2;
const FIRST_REACH = 16;

type FiredEventKey = Pick<FiredSpan, "due" | "offset">;

/**
 * Returns the entry (a range of events) that contains the event in the log of fired events, or
 * undefined if it has not fired.
 */
export function findFiredSpan(
  view: ReadView,
  partition: Partition,
  event: FiredEventKey,
): FiredSpan | undefined {
  // If this event and the later ones were due when they were published, they fired in that order.
  const guess = partition.nextSequence - (partition.nextOffset - event.offset);
  const guessedRow = guess < 0 ? undefined : rowUpTo(view, partition, guess);
  const guessed = guessedRow && findSpanInFiredRow(guessedRow, event.offset);
  if (guessed !== undefined) return guessed;
  // Start at the first row that fired at or after the event's due time. No event fires before it is
  // due, and rows are in firing order.
  const log = { low: firstFiredSequence(view, partition), high: partition.nextSequence };
  const from = firstSequenceFiredSince(view, partition, { ...log, time: event.due });
  const found = searchBacklog(view, partition, { event, from });
  if (found !== undefined) return found;
  // Fall back to reading every row from `from` on. The search above assumes that events fired in
  // due-time order, which may be false after the system clock was changed.
  for (const row of view.range(partition.firedPrefix + encodeKeyU48(from), partition.firedEnd)) {
    const span = findSpanInFiredRow(row, event.offset);
    if (span !== undefined) return span;
  }
  return undefined;
}

/**
 * Looks for `offset` in the log of fired events, but only in the entry `near` and in the row that
 * has the next entry. Returns the entry that contains it, or undefined.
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
