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
import type { ReadView } from "../../../store/base-tree.ts";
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
   * The number of earliest event ranges to keep while the log of fired events is read. Up to twice
   * as many are in memory temporarily.
   */
  readonly spansMax: number;
  /**
   * The number of event ranges that is enough for one window (the next portion of a replay), so
   * that reading the log of fired events can stop.
   */
  readonly spansMin: number;
  /**
   * The maximum number of ranges of pending events in one window (the next portion of a replay).
   */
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

/**
 * A range of events with consecutive offsets and the same schedule time. The `due` field holds that
 * schedule time.
 */
export interface ReplayEventRange extends PartitionDueSpan {
  /**
   * Whether the events had not fired when the range was read, so that they may have been
   * rescheduled since.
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
  /** The ranges of events that have not fired yet, in replay order. */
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

  /**
   * Adds an event that was rescheduled to a later time, unless that time is past this window's end,
   * where a later window finds it.
   */
  addMoved(span: PartitionDueSpan): void {
    if (this.next === undefined || !startsAfter(span, this.next)) this.#moved.push(span);
  }

  /** Removes and returns the earliest range of events. */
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
 * Builds the next portion (window) of the replay, which follows the position `after`. Writes can
 * happen whenever the generator yields to the event loop, so `view` must be a snapshot.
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
  for (const found of mergeDueIndexes(view, range.partitions, after)) {
    if (found === undefined) {
      yield;
      continue;
    }
    const { partition, due, offset, count } = found;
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

/**
 * The state of a ReplayWindow under construction, while sections (zones) of the log of fired events
 * are read.
 */
interface ZoneReading {
  readonly range: ReplayRange;
  readonly fired: EarliestSpanHeap;
  readonly after: DueOrderPosition;
  readonly spansMin: number;
}

/**
 * Collects events from sections (zones) of the log of fired events until there are enough for a
 * ReplayWindow. Returns the position up to which no event is missing, or undefined if nothing was
 * left out.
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
 * Collects the events that follow `reading.after` from one section (zone) of the log of fired
 * events, and narrows the zone's time bounds to the times found. Returns the number of event ranges
 * examined since the generator last yielded.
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
      // Each event that was published late is read, even if they all form one span.
      const isLate = firedRowMinScheduleTime(row) !== 0;
      const spans = decodeFiredRowSpans(row);
      for (const { count } of spans) steps += isLate ? count : 1;
      for (const span of isLate ? lateSpans(view, partition, spans) : spans) {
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

/**
 * Adds to `fired` those events of `found.span` that the replay covers and that follow the position
 * `after`.
 */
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

/**
 * Regroups events into ranges by the schedule time in each event's message. This is needed for
 * events published after that time, because their stored due time is the time of publishing.
 */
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
