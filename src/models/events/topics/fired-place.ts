/**
 * Finding a fired event's place in the fired log, which is in the order of firing: what is known of
 * an event is its offset and when it was due.
 */
import { keyU48 } from "../../../base/key.ts";
import type { ReadView, Row } from "../../../store/base-tree.ts";
import { firedRowEnd, firedRowSpans, firedRowTime, firstSequence } from "./fired.ts";
import type { Partition } from "./partition.ts";
import { firedKeySequence } from "./rows.ts";
import type { FiredSpan } from "./due-span.ts";

/** The span of the fired log that holds the event; undefined when it did not fire. */
export function findFiredSpan(
  view: ReadView,
  partition: Partition,
  event: { readonly due: number; readonly offset: number },
): FiredSpan | undefined {
  const { due, offset } = event;
  // No event fires before it is due, and rows are in the order of the times of firing.
  const all = { time: due, low: firstSequence(view, partition), high: partition.nextSequence };
  const from = partition.firedPrefix + keyU48(firstSequenceSince(view, partition, all));
  for (const row of view.range(from, partition.firedEnd)) {
    for (const span of firedRowSpans(row)) {
      if (offset >= span.offset && offset < span.offset + span.count) return span;
    }
  }
  return undefined;
}

/** Sequence of the first row that fired at `time` or later, which is from `low` to `high`. */
export function firstSequenceSince(
  view: ReadView,
  partition: Partition,
  search: { readonly time: number; readonly low: number; readonly high: number },
): number {
  const { time } = search;
  let { low, high } = search;
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    const row = rowUpTo(view, partition, middle);
    if (row !== undefined && firedRowTime(row) >= time) high = firedKeySequence(row[0]);
    else low = Math.max(middle + 1, row === undefined ? 0 : firedRowEnd(row));
  }
  return low;
}

/** The last row that starts at or before `sequence`. */
function rowUpTo(view: ReadView, partition: Partition, sequence: number): Row | undefined {
  const end = partition.firedPrefix + keyU48(sequence + 1);
  for (const row of view.range(partition.firedPrefix, end, { reverse: true, limit: 1 })) return row;
  return undefined;
}
