/**
 * Iterates over the pending or the fired events of all partitions of a topic in time order,
 * forwards or backwards. A position identifies the last visited event, so it stays valid while
 * events are added and removed.
 */
import { Heap } from "../../../base/heap.ts";
import { encodeKeyU48, KEY_U48_MAX } from "../../../base/key.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { TombstoneLimitedScan } from "../../../store/tombstone-limited-scan.ts";
import { dueSpanKey, decodeDueSpan, findDueSpan } from "../topics/due-index.ts";
import type { DueSpan, FiredSpan } from "../topics/due-span.ts";
import {
  decodeFiredRowSpans,
  firedRowTime,
  firstFiredSequence,
  firedRowKeyForSequence,
} from "../topics/fired-log.ts";
import { firstSequenceFiredSince } from "../topics/fired-search.ts";
import type { Partition } from "../topics/partition.ts";
import { timeFromDueIndexKey } from "../topics/rows.ts";

/**
 * A position in time order. `order` breaks ties: it is the offset of an event that is still
 * scheduled, or else the event's sequence number in the log of due events.
 */
export type TimeTraversalPosition = readonly [time: number, partition: number, order: number];

/** Events with the same time, consecutive offsets and consecutive `order` values. */
export interface TimedEventRange extends DueSpan {
  readonly partition: Partition;
  /**
   * The due time if the events are still scheduled, or else the time at which they were released to
   * consumers (fired).
   */
  readonly time: number;
  readonly order: number;
  /**
   * The events' entry in the log of due events (the fired log), or undefined if they are still
   * scheduled.
   */
  readonly fired: FiredSpan | undefined;
}

export interface TimeTraversalOptions {
  readonly partitions: readonly Partition[];
  /** The exclusive starting position, in the direction of the iteration. */
  readonly after: TimeTraversalPosition;
  readonly reverse: boolean;
}

/** Among many deleted rows it yields an empty range, whose position a later call can start at. */
export function pendingEventRanges(
  view: ReadView,
  walk: TimeTraversalOptions,
): Generator<TimedEventRange> {
  return merged(walk, (partition) => pendingOf(view, partition, walk));
}

/**
 * Yields the fired events in time order. `firstOf` gives a partition's lowest wanted sequence
 * number.
 */
export function firedEventRanges(
  view: ReadView,
  walk: TimeTraversalOptions,
  firstOf: (partition: Partition) => number,
): Generator<TimedEventRange> {
  return merged(walk, (partition) =>
    firedOf(view, partition, { ...walk, first: firstOf(partition) }),
  );
}

/** Returns the sequence number of the first stored event that fired at `time` or later. */
export function firedSequenceAtTime(view: ReadView, partition: Partition, time: number): number {
  const low = firstFiredSequence(view, partition);
  return firstSequenceFiredSince(view, partition, { time, low, high: partition.nextSequence });
}

function* pendingOf(
  view: ReadView,
  partition: Partition,
  walk: TimeTraversalOptions,
): Generator<TimedEventRange> {
  const {
    after: [time, number, order],
    reverse,
  } = walk;
  // Among the events that are due exactly at `time`, only those beyond this offset are visited.
  const bound = partition.number === number ? order : partition.number < number ? KEY_U48_MAX : -1;
  const offset = Math.max(0, bound);
  const holder = reverse
    ? undefined
    : findDueSpan(view, partition, { due: time, offset: Math.min(offset, KEY_U48_MAX - 1) });
  const key = dueSpanKey(partition, time, holder?.offset ?? offset);
  const start = reverse ? partition.duesPrefix : key;
  const end = reverse ? key : partition.duesEnd;
  const scan = new TombstoneLimitedScan(start, end, reverse);
  for (let reached = time; ;) {
    for (const row of scan.rows(view)) {
      const span = decodeDueSpan(row);
      const run = { partition, time: span.due, order: span.offset, fired: undefined, ...span };
      if (span.due !== time) yield run;
      else yield* cut(run, reverse ? { from: 0, to: bound } : { from: bound + 1, to: Infinity });
      reached = span.due;
    }
    if (scan.stoppedAt === undefined) return;
    // The stop lies between two times, because a live row may contain the offset of a deleted one.
    const due = timeFromDueIndexKey(scan.stoppedAt) + (reverse ? 1 : -1);
    // This is the highest order that a page token accepts.
    const last = reverse ? 0 : KEY_U48_MAX - 1;
    if (reverse ? due < reached : due > reached)
      yield { partition, time: due, due, order: last, offset: last, count: 0, fired: undefined };
  }
}

function* firedOf(
  view: ReadView,
  partition: Partition,
  {
    after: [time, number, order],
    reverse,
    first,
  }: TimeTraversalOptions & { readonly first: number },
): Generator<TimedEventRange> {
  if (first >= partition.nextSequence) return;
  const own = partition.number === number ? order + (reverse ? 0 : 1) : undefined;
  const edge =
    own ?? firedSequenceAtTime(view, partition, partition.number < number ? time + 1 : time);
  const from = reverse ? first : Math.max(first, edge);
  const to = reverse ? edge : partition.nextSequence;
  if (from >= to) return;
  const start = firedRowKeyForSequence(view, partition, from);
  const end = partition.firedPrefix + encodeKeyU48(to);
  for (const row of view.range(start, end, { reverse })) {
    const firedAt = firedRowTime(row);
    const spans = decodeFiredRowSpans(row);
    for (const fired of reverse ? spans.toReversed() : spans) {
      const { due, offset, count, sequence } = fired;
      yield* cut(
        { partition, time: firedAt, order: sequence, fired, due, offset, count },
        { from, to },
      );
    }
  }
}

/** Returns the part of the event range with from <= order < to, or an empty array. */
function cut(
  run: TimedEventRange,
  { from, to }: { readonly from: number; readonly to: number },
): TimedEventRange[] {
  const skipped = Math.max(0, from - run.order);
  const count = Math.min(run.count, to - run.order) - skipped;
  if (count === run.count) return [run];
  if (count <= 0) return [];
  return [{ ...run, order: run.order + skipped, offset: run.offset + skipped, count }];
}

interface Head {
  readonly rest: Generator<TimedEventRange>;
  run: TimedEventRange;
}

function* merged(
  { partitions, reverse }: TimeTraversalOptions,
  runsOf: (partition: Partition) => Generator<TimedEventRange>,
): Generator<TimedEventRange> {
  const heads = new Heap<Head>(({ run: a }, { run: b }) => {
    const difference = a.time - b.time || a.partition.number - b.partition.number;
    return reverse ? difference > 0 : difference < 0;
  });
  const all = partitions.map(runsOf);
  try {
    for (const rest of all) {
      const first = rest.next();
      if (first.done !== true) heads.push({ rest, run: first.value });
    }
    for (let head = heads.peek(); head !== undefined; head = heads.peek()) {
      yield head.run;
      const next = head.rest.next();
      if (next.done === true) heads.pop();
      else heads.replace(Object.assign(head, { run: next.value }));
    }
  } finally {
    for (const rest of all) rest.return(undefined);
  }
}
