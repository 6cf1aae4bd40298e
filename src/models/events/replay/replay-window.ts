/**
 * Finds the next *window* of a replay: a bounded number of spans that follow a position, in the
 * order of (schedule time, partition, offset).
 *
 *   zones by their start   ├──────┤
 *                            ├────────┤
 *                                  ├───────┤
 *   window             after ▸─────▸ next      the window is complete, because no unread zone
 *                                              starts before `next`
 *
 * Zones (replay-zones.ts) are read in the order of their start times until the window is large
 * enough, and only the earliest spansMax spans are kept. So memory is bounded for any order of the
 * fired log, but a zone is read more often the more zones it overlaps. Pending events come from the
 * due index, which is already in order.
 */
import { Heap } from "../../../base/heap.ts";
import { encodeKeyU48 } from "../../../base/key.ts";
import type { ReadView, Row } from "../../../store/base-tree.ts";
import type { EventBlock } from "../topics/block.ts";
import {
  firedRowEndSequence,
  decodeFiredRowSpans,
  firedRowMinScheduleTime,
} from "../topics/fired-log.ts";
import { findBlock } from "../topics/lookup.ts";
import type { DueOrderPosition } from "../changes/pending-merge.ts";
import { mergeDueIndexes, positionBeforeDueTime } from "../changes/pending-merge.ts";
import type { Partition } from "../topics/partition.ts";
import type { ReplayRange } from "./replay-range.ts";
import type { FiredLogZoneMap, FiredLogZone } from "./replay-zones.ts";
import type { PartitionDueSpan } from "./earliest-span-heap.ts";
import { isSpanBefore, EarliestSpanHeap } from "./earliest-span-heap.ts";
import type { DueSpan } from "../topics/due-span.ts";
import { readScheduleTime } from "../messages/schedule-time.ts";

export interface ReplayWindowLimits {
  /**
   * The number of event ranges to keep while the fired log is read. Up to twice as many are held
   * temporarily.
   */
  readonly spansMax: number;
  /** The number of event ranges at which a window is large enough to stop reading the fired log. */
  readonly spansMin: number;
  /** The maximum number of event ranges that one window takes from the due index. */
  readonly pendingMax: number;
}

/** The default limits, with which a replay window takes at most 12 MiB. */
export const defaultReplayWindowLimits: ReplayWindowLimits = Object.freeze({
  spansMax: 262_144,
  spansMin: 2048,
  pendingMax: 1024,
});

/**
 * The number of event ranges that are examined before the event loop may run (a few ms of work).
 */
const SPANS_PER_STEP = 2048;

/** Events with consecutive offsets and the same schedule time, which is called `due`. */
export interface ReplayEventRange extends PartitionDueSpan {
  /**
   * Whether the span came from the due index, so that its events may have been rescheduled since.
   */
  readonly isPending: boolean;
}

/**
 * The next part of a replay: a bounded set of event ranges, which take() returns in replay order.
 */
export class ReplayWindow {
  /** The position at which the next window starts, or undefined if this is the last window. */
  readonly next: DueOrderPosition | undefined;
  readonly #fired: EarliestSpanHeap;
  /** The ranges of pending events from the due index, in replay order. */
  readonly #pending: readonly PartitionDueSpan[];
  #pendingAt = 0;
  /** The events that were rescheduled to a later time after the window was built. */
  readonly #moved = new Heap<PartitionDueSpan>(isSpanBefore);

  constructor(
    spans: { readonly fired: EarliestSpanHeap; readonly pending: readonly PartitionDueSpan[] },
    next: DueOrderPosition | undefined,
  ) {
    this.#fired = spans.fired;
    this.#fired.order(next);
    this.#pending = spans.pending;
    this.next = next;
  }

  get isEmpty(): boolean {
    return this.#earliest() === undefined;
  }

  /** Adds an event that was moved to a later time, unless the next window will have it. */
  addMoved(span: PartitionDueSpan): void {
    if (this.next === undefined || !startsAfter(span, this.next)) this.#moved.push(span);
  }

  /** Removes and returns the earliest span. */
  take(): ReplayEventRange | undefined {
    const span = this.#earliest();
    if (span === undefined) return undefined;
    if (span === this.#moved.peek()) this.#moved.pop();
    else if (span === this.#pending[this.#pendingAt]) this.#pendingAt++;
    else {
      this.#fired.pop();
      return { ...span, isPending: false };
    }
    return { ...span, isPending: true };
  }

  #earliest(): PartitionDueSpan | undefined {
    let first = this.#fired.peek();
    for (const other of [this.#pending[this.#pendingAt], this.#moved.peek()]) {
      if (other !== undefined && (first === undefined || isSpanBefore(other, first))) first = other;
    }
    return first;
  }
}

/** Returns whether the span starts after the position. */
function startsAfter(span: PartitionDueSpan, position: DueOrderPosition): boolean {
  return isSpanBefore({ ...position, count: 0 }, span);
}

/** Returns the position of the span's last event. */
function endOf({ due, partition, offset, count }: PartitionDueSpan): DueOrderPosition {
  return { due, partition, offset: offset + count - 1 };
}

/** The state that all windows of a replay share. */
export interface ReplayWindowContext {
  readonly range: ReplayRange;
  readonly zones: FiredLogZoneMap;
  readonly limits: ReplayWindowLimits;
}

/**
 * Builds the window that follows `after`. The generator often yields to let the event loop run, so
 * `view` must be a snapshot.
 */
export function* buildNextReplayWindow(
  view: ReadView,
  source: ReplayWindowContext,
  after: DueOrderPosition,
): Generator<undefined, ReplayWindow> {
  const { range, zones, limits } = source;
  yield* zones.extend(view);
  const fired = new EarliestSpanHeap(limits.spansMax);
  const reading = { range, fired, after, spansMin: limits.spansMin };
  let next = yield* readZones(view, zones.inOrder(after.due), reading);
  const pending: PartitionDueSpan[] = [];
  let left = limits.pendingMax;
  for (const { partition, due, offset, count } of mergeDueIndexes(view, range.partitions, after)) {
    const span = { partition: partition.number, due, offset, count };
    if (due >= range.to || (next !== undefined && startsAfter(span, next))) break;
    const cut = range.cut(partition, span);
    if (cut !== undefined) pending.push({ ...span, offset: cut.offset, count: cut.count });
    if (--left > 0) continue;
    next = endOf(span);
    break;
  }
  return new ReplayWindow({ fired, pending }, next);
}

/** The state of a window while zones (sections of the fired log) are being read into it. */
interface ZoneReading {
  readonly range: ReplayRange;
  readonly fired: EarliestSpanHeap;
  readonly after: DueOrderPosition;
  readonly spansMin: number;
}

/**
 * Reads zones (sections of the fired log) until the window is large enough. Returns the position up
 * to which the collected events are complete, or undefined if nothing was left out.
 */
function* readZones(
  view: ReadView,
  zones: readonly FiredLogZone[],
  reading: ZoneReading,
): Generator<undefined, DueOrderPosition | undefined> {
  const { fired, spansMin } = reading;
  let countAt = spansMin;
  let steps = 0;
  for (const zone of zones) {
    const { bound } = fired;
    if (bound !== undefined && zone.from > bound.due) return endOf(bound);
    if (fired.size >= countAt) {
      if (fired.countBefore(zone.from) >= spansMin) return positionBeforeDueTime(zone.from);
      countAt = fired.size * 1.25;
    }
    steps = yield* readZone(view, zone, { reading, steps });
  }
  return fired.bound === undefined ? undefined : endOf(fired.bound);
}

/**
 * Adds the events of one zone (a section of the fired log) that follow `after`, and narrows the
 * zone's time range to the exact bounds. Returns the number of steps since the generator last
 * yielded.
 */
function* readZone(
  view: ReadView,
  zone: FiredLogZone,
  state: { readonly reading: ZoneReading; readonly steps: number },
): Generator<undefined, number> {
  const { partition } = zone;
  const endKey = partition.firedPrefix + encodeKeyU48(zone.end);
  const times = { from: Number.MAX_SAFE_INTEGER, to: 0 };
  let sequence = zone.start;
  let { steps } = state;
  while (sequence < zone.end) {
    let last = zone.end;
    for (const row of view.range(partition.firedPrefix + encodeKeyU48(sequence), endKey)) {
      for (const span of scheduledSpans(view, partition, row)) {
        steps++;
        addSpan(state.reading, { partition, span, times });
      }
      if (steps < SPANS_PER_STEP) continue;
      last = firedRowEndSequence(row);
      break;
    }
    sequence = last;
    if (steps < SPANS_PER_STEP) continue;
    steps = 0;
    yield undefined;
  }
  zone.from = times.from;
  zone.to = times.to;
  return steps;
}

/** Adds the part of a span that is in the range and after the position. */
function addSpan(
  { range, fired, after }: ZoneReading,
  found: {
    readonly partition: Partition;
    readonly span: DueSpan;
    /** The earliest and the latest schedule time seen so far. */
    readonly times: { from: number; to: number };
  },
): void {
  const { partition, span, times } = found;
  const { due } = span;
  if (due < range.from || due >= range.to) return;
  const cut = range.cut(partition, span);
  if (cut === undefined) return;
  if (due < times.from) times.from = due;
  if (due > times.to) times.to = due;
  if (due < after.due) return;
  const { number } = partition;
  let { offset, count } = cut;
  if (due === after.due) {
    if (number < after.partition) return;
    const skipped = number > after.partition ? 0 : Math.max(0, after.offset + 1 - offset);
    offset += skipped;
    count -= skipped;
  }
  if (count > 0) fired.add({ due, partition: number, offset, count });
}

/** Returns the spans of a fired log row, with schedule times in place of due times. */
function scheduledSpans(view: ReadView, partition: Partition, row: Row): Iterable<DueSpan> {
  const spans = decodeFiredRowSpans(row);
  return firedRowMinScheduleTime(row) === 0 ? spans : lateSpans(view, partition, spans);
}

/** Yields the spans of events that were published late, reading each event's own schedule time. */
function* lateSpans(
  view: ReadView,
  partition: Partition,
  spans: readonly DueSpan[],
): Generator<DueSpan, void> {
  let block: EventBlock | undefined;
  for (const { offset: first, count } of spans) {
    let span = { due: 0, offset: first, count: 0 };
    for (let offset = first; offset < first + count; offset++) {
      if (block === undefined || offset < block.firstOffset || offset >= block.endOffset) {
        block = findBlock(view, partition, offset);
      }
      const position = offset - (block?.firstOffset ?? 0);
      if (block === undefined || block.isGone(position)) continue;
      const start = block.start(position);
      const due = readScheduleTime(block.bytes, start, start + block.length(position));
      if (due === span.due && offset === span.offset + span.count) {
        span.count++;
        continue;
      }
      if (span.count > 0) yield span;
      span = { due, offset, count: 1 };
    }
    if (span.count > 0) yield span;
  }
}
