/**
 * Tracks a group's progress in one partition: which fired events are queued, delivered or finished
 * (settled).
 *
 * Fired events are read ahead into a list of ranges (event-range-list.ts). A failed event counts as
 * finished there when its retry is written, because retries are delivered from separate rows
 * (retry-queue.ts).
 */
import type { Key } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { AlarmTarget } from "../timing/alarm.ts";
import type { EventBlock } from "../topics/block.ts";
import { firstFiredSequence, readFiredLog } from "../topics/fired-log.ts";
import { ParkedEventQueue } from "./parked-queue.ts";
import { EventOffsetsToSkip } from "./offsets-to-skip.ts";
import { findBlock } from "../topics/lookup.ts";
import type {
  CancelledEventCount,
  GroupPartitionState,
  FiredEventLocation,
  GroupEventState,
} from "../topics/group-partition-state.ts";
import { dueTimeLimit } from "../topics/delayed-changes.ts";
import type { Partition } from "../topics/partition.ts";
import { decodeGroupPosition } from "../topics/position.ts";
import type { StoredGroupPosition } from "../topics/position.ts";
import { RetryQueue } from "./retry-queue.ts";
import type { RetryRowRef } from "./retry-queue.ts";
import { decodeFailedEvent } from "./retry.ts";
import type { FailedEvent } from "./retry.ts";
import { deadLetterKey, groupPositionKey } from "../topics/rows.ts";
import type { CachedBlockOwner, GroupBlockCache } from "./group-block-cache.ts";
import type { FiredSpan } from "../topics/due-span.ts";
import { EventRangeList } from "./event-range-list.ts";
import type { GroupEventRange } from "./event-range-list.ts";
import type { EventSortKey } from "./event-order-heap.ts";
import { LateEventTracker } from "./late-event-tracker.ts";
import type { LostGroupRows } from "./lost-group-rows.ts";
import type { GroupWithRowWatcher } from "./row-watcher.ts";

/** The maximum number of due events that are read ahead into the in-memory queue. */
export const QUEUED_EVENTS_MAX = 4096;
/**
 * The maximum number of reads of the log of due events (the fired log) in one fill(); each takes a
 * few ms. The group may skip most of the events that are read, so filling the queue could otherwise
 * take very long.
 */
const READS_PER_FILL = 4;
/** Callers limit their work by the number of ranges, so a range of cancelled events must be cheap. */
const CANCELLED_RANGE_EVENTS_MAX = 256;

export interface GroupPartitionHooks {
  /** Called when there may be events to deliver. */
  readonly onWork: () => void;
  readonly blocks: GroupBlockCache;
  /** Queues that already reflect the stored rows. See startAt(). */
  readonly queues?: GroupPartitionQueues | undefined;
}

/** The state of a group in one partition that has a row for each event. */
export interface GroupPartitionQueues {
  readonly retries: RetryQueue;
  readonly parked: ParkedEventQueue;
  readonly leftOut: EventOffsetsToSkip;
}

export function newPartitionQueues(
  topicId: number,
  groupId: number,
  partition: number,
): GroupPartitionQueues {
  return {
    retries: new RetryQueue(topicId, groupId, partition),
    parked: new ParkedEventQueue(topicId, groupId, partition),
    leftOut: new EventOffsetsToSkip(topicId, groupId, partition),
  };
}

export class GroupPartition implements AlarmTarget, GroupPartitionState, CachedBlockOwner {
  readonly topicId: number;
  readonly groupId: number;
  readonly ephemeral: boolean;
  readonly partition: Partition;
  readonly key: Key;
  readonly retries: RetryQueue;
  readonly parked: ParkedEventQueue;
  readonly #leftOut: EventOffsetsToSkip;
  readonly #spans = new EventRangeList();
  readonly #late: LateEventTracker;
  #offsetMin = 0;
  #dueMin = 0;
  /**
   * A seek to a time skips the events due before `#dueMin`, but only below this offset. From here
   * on, events are delivered whatever their due time.
   */
  #dueMinEnd = Number.POSITIVE_INFINITY;
  /**
   * The number of queued events that were cancelled, and will be skipped when they are reached. It
   * is stored with the position, and in the partition's checkpoint. It may be too low.
   */
  #cancelled = 0;
  /** The delivered events that the running operation cancels. A restart would queue them again. */
  #cancelledOut = 0;
  /** The number of settled events in the stored position. Only a seek reduces it. */
  #storedSettled = 0;
  readonly #group: { readonly moves?: number; readonly deadLetters?: number };
  /**
   * The sequence number after the last event that was finished, moved to a retry row, or set aside
   * (parked) for its key's limit.
   */
  #finishedEnd = 0;
  #block: EventBlock | undefined;
  /** The value of the partition's `rewrites` when `#block` was read, to detect a stale block. */
  #blockRewrites = 0;
  readonly #onWork: () => void;
  readonly #blocks: GroupBlockCache;

  constructor(
    group: GroupWithRowWatcher & {
      readonly id: number;
      readonly ephemeral: boolean;
      readonly moves?: number;
      readonly deadLetters?: number;
    },
    partition: Partition,
    { onWork, blocks, queues }: GroupPartitionHooks,
  ) {
    const topicId = partition.topic.id;
    this.topicId = topicId;
    this.#group = group;
    this.groupId = group.id;
    this.ephemeral = group.ephemeral;
    this.partition = partition;
    this.#onWork = onWork;
    this.#blocks = blocks;
    this.key = groupPositionKey(topicId, group.id, partition.number);
    const { retries, parked, leftOut } =
      queues ?? newPartitionQueues(topicId, group.id, partition.number);
    this.retries = retries;
    this.parked = parked;
    this.retries.group = this.parked.group = group;
    this.#late = new LateEventTracker(partition.number, this.#spans);
    this.#leftOut = leftOut;
  }

  /** Called by the alarm when the next retry is due. */
  wake(): void {
    this.#onWork();
  }

  /** Resets the in-memory state to a stored position. A rollback passes the rows that it has `lost`. */
  moveTo(position: StoredGroupPosition, view: ReadView, lost?: LostGroupRows): void {
    this.retries.reset(view, lost);
    this.parked.reset(view, lost);
    this.#leftOut.reset(view, lost);
    this.startAt(position, view);
  }

  /** Works like moveTo(), for queues that already reflect the stored rows. */
  startAt(position: StoredGroupPosition, view: ReadView): void {
    const { gaps } = position;
    const spans = this.#spans;
    spans.reset(gaps[0]?.sequence ?? position.sequence, position.offset);
    this.#late.reset();
    this.#offsetMin = position.offsetMin;
    this.#dueMin = position.dueMin;
    this.#dueMinEnd = position.dueMinEnd ?? Number.POSITIVE_INFINITY;
    this.#cancelled = position.cancelled ?? 0;
    this.#storedSettled = gaps.reduce((rest, gap) => rest - gap.count, position.sequence);
    this.#finishedEnd = position.sequence;
    for (const [i, gap] of gaps.entries()) {
      const end = gap.sequence + gap.count;
      while (spans.read < end) this.#readTo(view, end);
      this.#appendFinished(view, gaps[i + 1]?.sequence ?? position.sequence);
    }
    this.#passRemovedEvents(view);
    this.#dropBlock();
    this.partition.onChanged();
  }

  get cancelledCount(): CancelledEventCount | undefined {
    const count = this.#cancelled + this.#cancelledOut;
    if (count === 0 || this.ephemeral) return undefined;
    return [this.#group.moves ?? 0, this.#storedSettled, count];
  }

  /** Adopts the count from the partition's checkpoint, unless the position was stored after it. */
  restoreCancelled([seeks, settled, cancelled]: CancelledEventCount): void {
    if (seeks !== this.#group.moves || settled !== this.#storedSettled) return;
    this.#cancelled = cancelled;
  }

  /**
   * The sequence number before which all events are acknowledged or copied to retry, parked or dead
   * letter rows, or were skipped, so that retention may remove them.
   */
  get settledSequence(): number {
    return this.#spans.sequence;
  }

  settledSequenceIn(view: ReadView): number | undefined {
    const row = view.get(this.key);
    if (row === undefined) return undefined;
    const { gaps, sequence } = decodeGroupPosition(row);
    return gaps[0]?.sequence ?? sequence;
  }

  /**
   * The offset that follows the last event before `settledSequence`, the point up to which the
   * group has dealt with all due events.
   */
  get committedOffset(): number {
    return this.#spans.offset;
  }

  /**
   * The number of due events that wait for a delivery or a retry. Events that the group skips are
   * included until it reaches them.
   */
  get waiting(): number {
    const { sequence, settledEvents, outEvents } = this.#spans;
    const unsettled = this.partition.nextSequence - sequence - settledEvents;
    const queued = Math.max(0, unsettled - outEvents - this.#cancelled);
    return queued + this.retries.waiting + this.parked.waiting;
  }

  /** The number of events that are due and neither acknowledged nor dead. */
  get lag(): number {
    return this.waiting + this.#spans.outEvents + this.retries.out + this.parked.out;
  }

  /**
   * Yields the sequence number ranges of the due events that the group has not finished, in order,
   * including cancelled and skipped events.
   */
  *unsettled(): Generator<{ readonly sequence: number; readonly count: number }> {
    for (const span of this.#spans) if (span.state !== "settled") yield span;
    const { read } = this.#spans;
    const count = this.partition.nextSequence - read;
    if (count > 0) yield { sequence: read, count };
  }

  /** Whether an event may be ready for delivery now. */
  get hasWork(): boolean {
    return this.#spans.queuedEvents > 0 || this.isBehind || this.retries.hasWork;
  }

  /**
   * Whether the queue is empty although the log of due events (the fired log) has unread events, so
   * fill() is needed.
   */
  get isBehind(): boolean {
    return this.#spans.queuedEvents === 0 && this.#spans.read < this.partition.durableSequence;
  }

  /**
   * Reads more events from the log of due events (the fired log) if the queue is at most half full.
   * See `isBehind`.
   */
  fill(view: ReadView): void {
    const to = this.partition.durableSequence;
    for (let reads = 0; reads < READS_PER_FILL && this.#spans.read < to; reads++) {
      if (this.#spans.queuedEvents > QUEUED_EVENTS_MAX / 2) break;
      this.#readTo(view, to);
    }
    this.#moveHead();
  }

  /**
   * Queues events that have just been durably recorded as due, if all earlier due events were read.
   * Otherwise fill() reads them later.
   */
  offer(dueSpans: readonly FiredSpan[]): void {
    const { read, queuedEvents } = this.#spans;
    if (dueSpans[0]?.sequence === read && queuedEvents <= QUEUED_EVENTS_MAX / 2) {
      for (const dueSpan of dueSpans) this.#append(dueSpan);
      this.#moveHead();
    }
    this.#onWork();
  }

  /** The due time of the first queued event, or Infinity if the queue is empty. */
  get nextDue(): number {
    return this.#spans.firstQueued()?.due ?? Number.POSITIVE_INFINITY;
  }

  /** Whether the first queued event waits for an earlier call (topics/delayed-changes.ts). */
  get isDelayed(): boolean {
    return this.#spans.queuedEvents > 0 && this.nextDue > dueTimeLimit(this.partition.topic);
  }

  /** The offset of the first queued event, or Infinity if the queue is empty. */
  get nextOffset(): number {
    return this.#spans.firstQueued()?.offset ?? Number.POSITIVE_INFINITY;
  }

  /** The sequence number of the first queued event, or Infinity if the queue is empty. */
  get nextSequence(): number {
    return this.#spans.firstQueued()?.sequence ?? Number.POSITIVE_INFINITY;
  }

  /** Returns the earliest event that is queued behind an event with a later due time. */
  earliestLate(): EventSortKey | undefined {
    return this.#late.earliest();
  }

  /**
   * Whether a requeued event precedes an event that is already finished, waits for a retry, or was
   * set aside (parked) for its key's limit.
   */
  get hasQueuedGap(): boolean {
    return this.nextSequence < this.#finishedEnd;
  }

  /**
   * Returns whether the queue is empty but may still receive events that are due by `due`. Such
   * events have yet to be written durably to the log of due events (the fired log), or to be read
   * from it.
   */
  mayStillQueue(due: number): boolean {
    const { queuedEvents, read } = this.#spans;
    const { nextSequence, nextDue } = this.partition;
    return queuedEvents === 0 && (read < nextSequence || nextDue <= due);
  }

  /**
   * Takes up to `countMax` consecutive events from the front of the queue, and marks them as
   * delivered.
   */
  take(countMax: number): GroupEventRange | undefined {
    return this.#spans.take(countMax);
  }

  /** Works like take() for the cancelled events at the front of the queue, if there are any. */
  takeCancelled(view: ReadView): GroupEventRange | undefined {
    const first = this.#spans.firstQueued();
    const block = first && this.block(view, first.offset);
    if (first === undefined || block === undefined) return undefined;
    const from = first.offset - block.firstOffset;
    const countMax = Math.min(first.count, block.count - from, CANCELLED_RANGE_EVENTS_MAX);
    let count = 0;
    while (count < countMax && block.length(from + count) === 0) count++;
    return count === 0 ? undefined : this.#spans.take(count);
  }

  /** Takes the event at `sequence` out of the queue, even if it is not at the front. */
  pick(view: ReadView, sequence: number): GroupEventRange | undefined {
    const to = Math.min(sequence + 1, this.partition.durableSequence);
    while (this.#spans.read < to) this.#readTo(view, to);
    return this.#spans.pick(sequence);
  }

  /** Returns a range of delivered events to the queue. `cancelled` of them do not count as waiting. */
  giveBack(span: GroupEventRange, cancelled = 0): void {
    this.#spans.giveBack(span);
    this.#cancelled += cancelled;
  }

  /** Undoes take() for all but the first `count` events of the range. */
  shorten(span: GroupEventRange, count: number): void {
    this.#spans.shorten(span, count);
  }

  whereIs(view: ReadView, event: FiredEventLocation): GroupEventState {
    if (this.#leftOut.has(event.offset)) return "acknowledged";
    const state = this.#spanState(event);
    if (state === "queued") return "ready";
    if (state === "out") return "out";
    const { offset } = event;
    for (const owner of [this.retries, this.parked]) {
      const row = owner.find(offset);
      if (row === undefined) continue;
      if (owner.isOut(row)) return "out";
      return owner === this.retries || hasFailed(view, row) ? "retrying" : "ready";
    }
    const location = { partition: this.partition.number, offset };
    const letter = deadLetterKey(this.topicId, this.groupId, location);
    return view.get(letter) === undefined ? "acknowledged" : "dead";
  }

  isCertainlyDead(view: ReadView, offset: number): boolean {
    const { moves = 0, deadLetters = 0 } = this.#group;
    if (moves > 0 || deadLetters === 0) return false;
    const location = { partition: this.partition.number, offset };
    return view.get(deadLetterKey(this.topicId, this.groupId, location)) !== undefined;
  }

  cancel(tx: Transaction, events: readonly FiredEventLocation[]): void {
    const counts = { queued: 0, out: 0, settled: 0 };
    const retries: Key[] = [];
    const parked: Key[] = [];
    for (const event of events) {
      const retry = this.retries.find(event.offset);
      const row = retry ?? this.parked.find(event.offset);
      if (row !== undefined) {
        tx.delete(row);
        (retry === undefined ? parked : retries).push(row);
      } else counts[this.#spanState(event)]++;
    }
    const forgetRows = (): void => {
      for (const row of retries) this.retries.removed(row);
      for (const row of parked) this.parked.removed(row);
    };
    const { queued, out } = counts;
    if (queued + out > 0) {
      // Count them at once, because the operation stores the count.
      const count = (sign: number): void => {
        this.#cancelled += sign * queued;
        this.#cancelledOut += sign * out;
      };
      count(1);
      tx.onUndone(
        () => count(-1),
        () => count(1),
      );
    }
    tx.onApplied(() => {
      this.#cancelledOut -= out;
      const { order } = this.parked.group;
      if (order === undefined) forgetRows();
      else order.cancelling(forgetRows);
    });
  }

  leaveOut(tx: Transaction, event: FiredEventLocation, offset: number): void {
    if (!this.#isBeforeStart(event)) this.#leftOut.add(tx, offset);
  }

  /** Whether the start position can skip events that were pending when it was set. */
  get skipsPendingEvents(): boolean {
    return this.#offsetMin > 0 || this.#dueMin > 0;
  }

  /** Returns how many events at the start of the span are before the group's start position. */
  countSkipped({ due, offset, count }: FiredSpan): number {
    return Math.min(count, Math.max(0, this.#startOf(due) - offset));
  }

  /** Returns whether the event is the rescheduled copy of one that this group had finished. */
  isLeftOut(offset: number): boolean {
    return this.#leftOut.has(offset);
  }

  /**
   * Returns whether to skip the event: it was removed, or it is the rescheduled copy of an event
   * that this group had already finished.
   */
  isPassedOver(block: EventBlock, offset: number): boolean {
    return block.isGone(offset - block.firstOffset) || this.#leftOut.has(offset);
  }

  *rowsIn(view: ReadView): Generator<{ readonly offset: number; readonly value: Uint8Array }> {
    yield* this.retries.rows(view);
    yield* this.parked.rows(view);
  }

  *offsetsWithRows(): Generator<number> {
    yield* this.retries.offsets();
    yield* this.parked.offsets();
  }

  hasRowsIn(view: ReadView, offsets: { readonly offset: number; readonly end: number }): boolean {
    for (let { offset } = offsets; offset < offsets.end; offset++) {
      if (this.retries.find(offset) ?? this.parked.find(offset)) return true;
    }
    const partition = this.partition.number;
    const keyOf = (offset: number): Key => {
      return deadLetterKey(this.topicId, this.groupId, { partition, offset });
    };
    const [letter] = view.range(keyOf(offsets.offset), keyOf(offsets.end), { limit: 1 });
    return letter !== undefined;
  }

  waitingEvent(view: ReadView, offset: number): FailedEvent | undefined {
    const row = this.retries.find(offset) ?? this.parked.find(offset);
    const value = row === undefined ? undefined : view.get(row);
    return value === undefined ? undefined : decodeFailedEvent(value);
  }

  /**
   * Takes the event from the retries or from the events set aside (parked) for a per-key limit.
   * Returns undefined if it waits in neither.
   */
  pickRow(view: ReadView, offset: number): RetryRowRef | undefined {
    return this.retries.pick(view, offset) ?? this.parked.pick(view, offset);
  }

  /**
   * Records that a delivery skips queued events that no longer exist. Returns how many of them were
   * counted as cancelled, for giveBack().
   */
  passOver(events = 1): number {
    const counted = Math.min(events, this.#cancelled);
    this.#cancelled -= counted;
    return counted;
  }

  markSettled(tx: Transaction, span: GroupEventRange): void {
    const before = this.#storedSettled;
    const mark = (): void => {
      this.#spans.markSettled(span);
      this.#storedSettled = this.#spans.sequence + this.#spans.settledEvents;
    };
    mark();
    this.#finishedEnd = Math.max(this.#finishedEnd, span.sequence + span.count);
    tx.onUndone(() => {
      this.#spans.unmarkSettled(span);
      this.#storedSettled = before;
    }, mark);
    this.#leftOut.remove(tx, span.offset, span.count);
  }

  /**
   * Computes the position to store, including all events marked as finished. It changes no state,
   * because the operation may be undone.
   */
  position(): StoredGroupPosition {
    const dueMinEnd = Number.isFinite(this.#dueMinEnd) ? { dueMinEnd: this.#dueMinEnd } : {};
    const start = { offsetMin: this.#offsetMin, dueMin: this.#dueMin, ...dueMinEnd };
    const position = { ...this.#spans.position(), ...start };
    return this.#cancelled > 0 ? { ...position, cancelled: this.#cancelled } : position;
  }

  /**
   * Whether the position lies beyond the partition's end, so that future events would be skipped.
   */
  get isAhead(): boolean {
    const end = this.partition.nextOffset;
    return this.#offsetMin > end || (this.#dueMin > 0 && this.#dueMinEnd > end);
  }

  /** Moves the in-memory position past the finished events, after the position was stored. */
  advance(): void {
    this.#spans.advance();
    this.partition.onChanged();
    this.#dropIdleBlock();
  }

  /** Returns the block that contains `offset`, and caches it for the next call. */
  block(view: ReadView, offset: number): EventBlock | undefined {
    const last = this.#block;
    const { rewrites } = this.partition;
    if (last !== undefined && offset >= last.firstOffset && offset < last.endOffset) {
      if (this.#blockRewrites === rewrites) return last;
    }
    this.#blockRewrites = rewrites;
    this.#block = findBlock(view, this.partition, offset);
    if (this.#block !== undefined) this.#blocks.hold(this, this.#block.bytes.length);
    return this.#block;
  }

  /** Called by the block cache to evict this partition's block. */
  forgetBlock(): void {
    this.#block = undefined;
  }

  /** Releases the cached block when the group or its position in this partition is removed. */
  close(): void {
    this.#dropBlock();
  }

  #spanState({ span: dueSpan, offset }: FiredEventLocation): GroupEventRange["state"] {
    if (dueSpan === undefined) return "settled";
    const sequence = dueSpan.sequence + offset - dueSpan.offset;
    if (sequence < this.#spans.read) return this.#spans.find(sequence)?.state ?? "settled";
    return this.#isBeforeStart({ span: dueSpan, offset }) ? "settled" : "queued";
  }

  #isBeforeStart({ span: dueSpan, offset }: FiredEventLocation): boolean {
    return offset < (dueSpan === undefined ? this.#offsetMin : this.#startOf(dueSpan.due));
  }

  /** Returns the lowest offset that the group consumes among events with this due time. */
  #startOf(due: number): number {
    return due < this.#dueMin ? Math.max(this.#offsetMin, this.#dueMinEnd) : this.#offsetMin;
  }

  #moveHead(): void {
    this.#spans.moveHead();
    this.partition.onChanged();
    this.#dropIdleBlock();
  }

  /** Releases the cached block, which may be megabytes large, if no events are outstanding. */
  #dropIdleBlock(): void {
    if (this.#spans.isEmpty) this.#dropBlock();
  }

  #dropBlock(): void {
    if (this.#block === undefined) return;
    this.#block = undefined;
    this.#blocks.release(this);
  }

  #readTo(view: ReadView, to: number): void {
    const { read, queuedEvents } = this.#spans;
    const eventsMax = Math.max(1, QUEUED_EVENTS_MAX - queuedEvents);
    const dueSpans = readFiredLog(view, this.partition, { from: read, to, eventsMax });
    for (const dueSpan of dueSpans) this.#append(dueSpan);
    // If the log of due events (the fired log) has no entries in this range, treat the range as
    // finished. Retention removed them, and it removes only events that the group has finished or
    // that are older than the group.
    if (dueSpans.length === 0) this.#appendFinished(view, to);
  }

  /**
   * Queues a range of due events. Those before the group's start position are added as already
   * finished.
   */
  #append(dueSpan: FiredSpan): void {
    this.#spans.appendSettled(dueSpan.sequence, dueSpan.offset);
    const { count } = dueSpan;
    const leftOut = this.countSkipped(dueSpan);
    if (leftOut > 0) this.#spans.append(dueSpan, { from: 0, to: leftOut, isLeftOut: true });
    if (leftOut === count) return;
    this.#spans.append(dueSpan, { from: leftOut, to: count, isLeftOut: false });
    this.#late.appended(dueSpan);
  }

  /**
   * A stored position can precede the oldest event: "earliest" is sequence 0, and passing events from
   * before the group's start stores nothing. The removed events must not count as backlog.
   */
  #passRemovedEvents(view: ReadView): void {
    if (this.#spans.read >= this.partition.nextSequence) return;
    const first = firstFiredSequence(view, this.partition);
    if (first <= this.#spans.read) return;
    this.#appendFinished(view, first);
    this.#spans.moveHead();
  }

  #appendFinished(view: ReadView, to: number): void {
    if (to === this.#spans.read) return;
    const [last] = readFiredLog(view, this.partition, { from: to - 1, to, eventsMax: 1 });
    const endOffset = last === undefined ? this.#spans.offset : last.offset + last.count;
    this.#spans.appendSettled(to, endOffset);
  }
}

function hasFailed(view: ReadView, row: Key): boolean {
  const value = view.get(row);
  return value !== undefined && decodeFailedEvent(value).failures > 0;
}
