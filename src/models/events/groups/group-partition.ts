/**
 * A group's position in one partition: which fired events wait, are in progress, or are settled.
 *
 * Fired events are read ahead into a list of spans (span-list.ts). A failed event's span is settled
 * when its retry is written: retries come from rows of their own (retry-queue.ts).
 */
import type { Key } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { Sleeper } from "../timing/alarm.ts";
import type { Block } from "../topics/block.ts";
import { readFired } from "../topics/fired.ts";
import { ParkedQueue } from "./parked-queue.ts";
import { LeftOut } from "./left-out.ts";
import { findBlock } from "../topics/lookup.ts";
import type { FiredListener, FiredPlace, GroupEventState } from "../topics/fired-listener.ts";
import type { Partition } from "../topics/partition.ts";
import type { Position } from "../topics/position.ts";
import { RetryQueue } from "./retry-queue.ts";
import type { Retry } from "./retry-queue.ts";
import { decodeFailed } from "./retry.ts";
import { deadLetterKey, positionKey } from "../topics/rows.ts";
import type { BlockHolder, HeldBlocks } from "./held-blocks.ts";
import type { FiredSpan } from "../topics/due-span.ts";
import { SpanList } from "./span-list.ts";
import type { GroupSpan } from "./span-list.ts";
import type { Watched } from "./row-watcher.ts";

/** Events read ahead of the deliveries; more stay in the store. */
export const QUEUED_EVENTS_MAX = 4096;
/** Reads of the fired log in one fill(), a few ms each: most may be of events that are left out. */
const READS_PER_FILL = 4;

export interface GroupPartitionHooks {
  /** There may be something to deliver. */
  readonly onWork: () => void;
  readonly blocks: HeldBlocks;
}

export class GroupPartition implements Sleeper, FiredListener, BlockHolder {
  readonly topicId: number;
  readonly groupId: number;
  readonly ephemeral: boolean;
  readonly partition: Partition;
  readonly key: Key;
  readonly retries: RetryQueue;
  readonly parked: ParkedQueue;
  readonly #leftOut: LeftOut;
  readonly #spans = new SpanList();
  #offsetMin = 0;
  #dueMin = 0;
  /** Events from this offset on are wanted whenever they are due. */
  #dueMinEnd = Number.POSITIVE_INFINITY;
  /** Queued events that were cancelled: they are passed over when their turn comes. */
  #cancelled = 0;
  /** The sequence after the last event that was settled or got a row. */
  #settledEnd = 0;
  #block: Block | undefined;
  /** The partition's `rewrites` when it was read. */
  #blockRewrites = 0;
  readonly #onWork: () => void;
  readonly #blocks: HeldBlocks;

  constructor(
    group: Watched & { readonly id: number; readonly ephemeral: boolean },
    partition: Partition,
    { onWork, blocks }: GroupPartitionHooks,
  ) {
    const topicId = partition.topic.id;
    this.topicId = topicId;
    this.groupId = group.id;
    this.ephemeral = group.ephemeral;
    this.partition = partition;
    this.#onWork = onWork;
    this.#blocks = blocks;
    this.key = positionKey(topicId, group.id, partition.number);
    this.retries = new RetryQueue(topicId, group.id, partition.number);
    this.parked = new ParkedQueue(topicId, group.id, partition.number);
    this.retries.group = this.parked.group = group;
    this.#leftOut = new LeftOut(topicId, group.id, partition.number);
  }

  /** The next retry is due. */
  wake(): void {
    this.#onWork();
  }

  /** Moves to a stored position and forgets everything that was read. */
  moveTo(position: Position, view: ReadView): void {
    const { gaps } = position;
    const spans = this.#spans;
    spans.reset(gaps[0]?.sequence ?? position.sequence, position.offset);
    this.#offsetMin = position.offsetMin;
    this.#dueMin = position.dueMin;
    this.#dueMinEnd = position.dueMinEnd ?? Number.POSITIVE_INFINITY;
    this.#cancelled = 0;
    this.#settledEnd = position.sequence;
    for (const [i, gap] of gaps.entries()) {
      const end = gap.sequence + gap.count;
      while (spans.read < end) this.#readTo(view, end);
      this.#appendSettled(view, gaps[i + 1]?.sequence ?? position.sequence);
    }
    this.retries.reset(view);
    this.parked.reset(view);
    this.#leftOut.reset(view);
    this.#dropBlock();
  }

  /** Sequence before which everything is settled: what retention may remove. */
  get settledSequence(): number {
    return this.#spans.sequence;
  }

  /** Offset after the last event, in fired order, up to which all are settled. */
  get committedOffset(): number {
    return this.#spans.offset;
  }

  /** Events that fired and wait to be delivered (again). Left-out ones count until passed. */
  get waiting(): number {
    const { sequence, settledEvents, outEvents } = this.#spans;
    const unsettled = this.partition.nextSequence - sequence - settledEvents;
    const queued = Math.max(0, unsettled - outEvents - this.#cancelled);
    return queued + this.retries.waiting + this.parked.waiting;
  }

  /** Events that are due and neither acknowledged nor dead. */
  get lag(): number {
    return this.waiting + this.#spans.outEvents + this.retries.out + this.parked.out;
  }

  /** What is not settled of the fired log, in order. Includes what was cancelled or is left out. */
  *unsettled(): Generator<{ readonly sequence: number; readonly count: number }> {
    for (const span of this.#spans) if (span.state !== "settled") yield span;
    const { read } = this.#spans;
    const count = this.partition.nextSequence - read;
    if (count > 0) yield { sequence: read, count };
  }

  /** Something waits to be delivered now. */
  get hasWork(): boolean {
    return this.#spans.queuedEvents > 0 || this.isBehind || this.retries.hasWork;
  }

  /** Nothing is queued, but not all that fired was read: fill() is to be called again. */
  get isBehind(): boolean {
    return this.#spans.queuedEvents === 0 && this.#spans.read < this.partition.durableSequence;
  }

  /** Reads on in the fired log if little is queued; see isBehind. */
  fill(view: ReadView): void {
    const to = this.partition.durableSequence;
    for (let reads = 0; reads < READS_PER_FILL && this.#spans.read < to; reads++) {
      if (this.#spans.queuedEvents > QUEUED_EVENTS_MAX / 2) break;
      this.#readTo(view, to);
    }
    this.#moveHead();
  }

  /** Adds spans that have just become durable, if everything before them was read. */
  offer(dueSpans: readonly FiredSpan[]): void {
    const { read, queuedEvents } = this.#spans;
    if (dueSpans[0]?.sequence === read && queuedEvents <= QUEUED_EVENTS_MAX / 2) {
      for (const dueSpan of dueSpans) this.#append(dueSpan);
      this.#moveHead();
    }
    this.#onWork();
  }

  /** Due time of the event that take() would begin with; Infinity when none is queued. */
  get nextDue(): number {
    return this.#spans.firstQueued()?.due ?? Number.POSITIVE_INFINITY;
  }

  /** Offset of that event; Infinity when none is queued. */
  get nextOffset(): number {
    return this.#spans.firstQueued()?.offset ?? Number.POSITIVE_INFINITY;
  }

  /** An event is back in the queue, and one that fired after it is settled or has a row. */
  get hasQueuedGap(): boolean {
    return (this.#spans.firstQueued()?.sequence ?? Number.POSITIVE_INFINITY) < this.#settledEnd;
  }

  /** The queue is empty, but events due by `due` may yet have to fire, be stored or be read. */
  mayStillQueue(due: number): boolean {
    const { queuedEvents, read } = this.#spans;
    const { nextSequence, nextDue } = this.partition;
    return queuedEvents === 0 && (read < nextSequence || nextDue <= due);
  }

  /** The next queued events, at most `countMax`, as one span that is now out. */
  take(countMax: number): GroupSpan | undefined {
    return this.#spans.take(countMax);
  }

  /** Removes the event at `sequence` from the queue, wherever it is in it. */
  pick(view: ReadView, sequence: number): GroupSpan | undefined {
    const to = Math.min(sequence + 1, this.partition.durableSequence);
    while (this.#spans.read < to) this.#readTo(view, to);
    return this.#spans.pick(sequence);
  }

  /** Returns a span in progress to the waiting ones. */
  giveBack(span: GroupSpan): void {
    this.#spans.giveBack(span);
  }

  /** Undoes take() for all but the first `count` events of the span. */
  shorten(span: GroupSpan, count: number): void {
    this.#spans.shorten(span, count);
  }

  whereIs(view: ReadView, event: FiredPlace): GroupEventState {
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
    const place = { partition: this.partition.number, offset };
    const letter = deadLetterKey(this.topicId, this.groupId, place);
    return view.get(letter) === undefined ? "acknowledged" : "dead";
  }

  cancel(tx: Transaction, event: FiredPlace): void {
    for (const owner of [this.retries, this.parked]) {
      const row = owner.find(event.offset);
      if (row === undefined) continue;
      tx.delete(row);
      tx.onApplied(() => owner.removed(row));
      return;
    }
    if (this.#spanState(event) === "queued") tx.onApplied(() => this.#cancelled++);
  }

  leaveOut(tx: Transaction, event: FiredPlace, offset: number): void {
    if (!this.#isBeforeStart(event)) this.#leftOut.add(tx, offset);
  }

  /** The event no longer exists, or the group is done with it. */
  isPassedOver(block: Block, offset: number): boolean {
    return block.isGone(offset - block.firstOffset) || this.#leftOut.has(offset);
  }

  *rowsIn(view: ReadView): Generator<{ readonly offset: number; readonly value: Uint8Array }> {
    yield* this.retries.rows(view);
    yield* this.parked.rows(view);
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

  eventOfRow(view: ReadView, offset: number): Uint8Array | undefined {
    const row = this.retries.find(offset) ?? this.parked.find(offset);
    const value = row === undefined ? undefined : view.get(row);
    return value === undefined ? undefined : decodeFailed(value).event;
  }

  /** Removes the event from the rows where it waits; undefined when it does not. */
  pickRow(view: ReadView, offset: number): Retry | undefined {
    return this.retries.pick(view, offset) ?? this.parked.pick(view, offset);
  }

  /** Puts the span of a cancelled event back, to be passed over. */
  giveBackCancelled(span: GroupSpan): void {
    this.#spans.giveBack(span);
    this.#cancelled += span.count;
  }

  /** A queued event that no longer exists was left out of a delivery. */
  passOver(): void {
    if (this.#cancelled > 0) this.#cancelled--;
  }

  markSettled(tx: Transaction, span: GroupSpan): void {
    this.#spans.markSettled(span);
    this.#settledEnd = Math.max(this.#settledEnd, span.sequence + span.count);
    tx.onUndone(() => this.#spans.unmarkSettled(span));
    this.#leftOut.remove(tx, span.offset, span.count);
  }

  /** The position with everything that is marked settled. Changes nothing: it may be undone. */
  position(): Position {
    const dueMinEnd = Number.isFinite(this.#dueMinEnd) ? { dueMinEnd: this.#dueMinEnd } : {};
    const start = { offsetMin: this.#offsetMin, dueMin: this.#dueMin, ...dueMinEnd };
    return { ...this.#spans.position(), ...start };
  }

  /** Events that are still to be published would be left out. */
  get isAhead(): boolean {
    const end = this.partition.nextOffset;
    return this.#offsetMin > end || (this.#dueMin > 0 && this.#dueMinEnd > end);
  }

  /** Moves on over what is settled; the position was stored. */
  advance(): void {
    this.#spans.advance();
    this.#dropIdleBlock();
  }

  /** The block that holds `offset`; the one of the last call is kept. */
  block(view: ReadView, offset: number): Block | undefined {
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

  /** Others need the room. */
  forgetBlock(): void {
    this.#block = undefined;
  }

  /** The group is gone, or is nowhere any more. */
  close(): void {
    this.#dropBlock();
  }

  #spanState({ span: dueSpan, offset }: FiredPlace): GroupSpan["state"] {
    if (dueSpan === undefined) return "settled";
    const sequence = dueSpan.sequence + offset - dueSpan.offset;
    if (sequence < this.#spans.read) return this.#spans.find(sequence)?.state ?? "settled";
    return this.#isBeforeStart({ span: dueSpan, offset }) ? "settled" : "queued";
  }

  #isBeforeStart({ span: dueSpan, offset }: FiredPlace): boolean {
    return offset < (dueSpan === undefined ? this.#offsetMin : this.#startOf(dueSpan.due));
  }

  /** Of events due then, those of smaller offsets are left out. */
  #startOf(due: number): number {
    return due < this.#dueMin ? Math.max(this.#offsetMin, this.#dueMinEnd) : this.#offsetMin;
  }

  #moveHead(): void {
    this.#spans.moveHead();
    this.#dropIdleBlock();
  }

  /** The block is not needed soon, and may have megabytes. */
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
    const dueSpans = readFired(view, this.partition, { from: read, to, eventsMax });
    for (const dueSpan of dueSpans) this.#append(dueSpan);
    // What retention removed was settled, or is older than the group.
    if (dueSpans.length === 0) this.#appendSettled(view, to);
  }

  /** Appends a span as spans: settled as far as the group leaves its events out. */
  #append(dueSpan: FiredSpan): void {
    this.#spans.appendSettled(dueSpan.sequence, dueSpan.offset);
    const { count } = dueSpan;
    const leftOut = Math.min(count, Math.max(0, this.#startOf(dueSpan.due) - dueSpan.offset));
    if (leftOut > 0) this.#spans.append(dueSpan, { from: 0, to: leftOut, isLeftOut: true });
    if (leftOut < count)
      this.#spans.append(dueSpan, { from: leftOut, to: count, isLeftOut: false });
  }

  #appendSettled(view: ReadView, to: number): void {
    if (to === this.#spans.read) return;
    const [last] = readFired(view, this.partition, { from: to - 1, to, eventsMax: 1 });
    const endOffset = last === undefined ? this.#spans.offset : last.offset + last.count;
    this.#spans.appendSettled(to, endOffset);
  }
}

function hasFailed(view: ReadView, row: Key): boolean {
  const value = view.get(row);
  return value !== undefined && decodeFailed(value).failures > 0;
}
