/**
 * Merges the pending events of several partitions in the order of (due time, partition, offset),
 * starting after a position. A position identifies the last event that was returned, so it stays
 * valid while events fire or are added.
 */
import { Heap } from "../../../base/heap.ts";
import type { Key } from "../../../base/key.ts";
import { StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { ReadView, Row } from "../../../store/base-tree.ts";
import { rangeWithStops } from "../../../store/tombstone-limited-scan.ts";
import { dueSpanKey, decodeDueSpan, findDueSpan } from "../topics/due-index.ts";
import type { Partition } from "../topics/partition.ts";
import type { DueSpan } from "../topics/due-span.ts";

/**
 * The position of an event in the order of (due time, partition, offset). A replay sorts by the
 * time that the publisher requested, and puts that time in `due`.
 */
export interface DueOrderPosition {
  readonly due: number;
  readonly partition: number;
  readonly offset: number;
}

/** A range of consecutive events with the same due time, together with its partition. */
export interface DueSpanWithPartition extends DueSpan {
  readonly partition: Partition;
}

type RowsWithStops = Iterator<Row | undefined>;

interface Cursor {
  readonly rows: RowsWithStops;
  span: DueSpanWithPartition;
}

/** Returns whether the event range `a` sorts before `b`. The ranges must not overlap. */
function isEarlier(a: DueSpanWithPartition, b: DueSpanWithPartition): boolean {
  if (a.due !== b.due) return a.due < b.due;
  if (a.partition !== b.partition) return a.partition.number < b.partition.number;
  return a.offset < b.offset;
}

/** Returns a position that precedes every event due at `from` or later. */
export function positionBeforeDueTime(from: number): DueOrderPosition {
  return { due: from, partition: -1, offset: -1 };
}

/** Returns the range of events without those at or before the position `after`. */
function cutAfter(span: DueSpanWithPartition, after: DueOrderPosition): DueSpanWithPartition {
  if (span.due !== after.due || span.partition.number !== after.partition) return span;
  const skipped = Math.max(0, after.offset + 1 - span.offset);
  return { ...span, offset: span.offset + skipped, count: span.count - skipped };
}

/**
 * Yields the ranges of pending events that follow the position `after`, trimming the first range if
 * necessary. Among many deleted rows it yields undefined, and the caller should then pause. So
 * `view` must be a snapshot.
 */
export function* mergeDueIndexes(
  view: ReadView,
  partitions: readonly Partition[],
  after: DueOrderPosition,
): Generator<DueSpanWithPartition | undefined, void> {
  const cursors = new Heap<Cursor>((a, b) => isEarlier(a.span, b.span));
  const opened: RowsWithStops[] = [];
  try {
    for (const partition of partitions) {
      const range = { start: startKey(view, partition, after), end: partition.duesEnd };
      const rows = rangeWithStops(view, range)[Symbol.iterator]();
      opened.push(rows);
      const span = yield* nextSpan(rows, partition);
      if (span !== undefined) cursors.push({ rows, span: cutAfter(span, after) });
    }
    for (let first = cursors.peek(); first !== undefined; first = cursors.peek()) {
      yield first.span;
      const span = yield* nextSpan(first.rows, first.span.partition);
      if (span === undefined) cursors.pop();
      else {
        first.span = span;
        cursors.replace(first);
      }
    }
  } finally {
    for (const rows of opened) rows.return?.();
  }
}

function* nextSpan(
  rows: RowsWithStops,
  partition: Partition,
): Steps<DueSpanWithPartition | undefined> {
  const meter = new StepMeter();
  for (let row = rows.next(); row.done !== true; row = rows.next()) {
    if (row.value !== undefined) return { partition, ...decodeDueSpan(row.value) };
    if (meter.add(0)) yield;
  }
  return undefined;
}

/**
 * Returns the key at which to start reading the partition's index of pending events, to get those
 * that follow `after`.
 */
function startKey(view: ReadView, partition: Partition, after: DueOrderPosition): Key {
  const { due } = after;
  if (partition.number > after.partition) return dueSpanKey(partition, due, 0);
  if (partition.number < after.partition) return dueSpanKey(partition, due + 1, 0);
  const offset = after.offset + 1;
  const span = findDueSpan(view, partition, { due, offset });
  return dueSpanKey(partition, due, span?.offset ?? offset);
}
