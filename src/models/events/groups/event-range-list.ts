/**
 * A linked list of the fired events between a group's position and the point up to which the fired
 * log was read, in firing order. Each node is a range of consecutive events (a span), which is
 * queued, "out" (delivered) or settled (finished: acknowledged, skipped, or moved to a retry,
 * parked or dead letter row):
 *
 *   … settled | span ── span ── span ── span | not read yet …
 *             head                      read
 *
 *   queued ──take──▶ out ──settle──▶ settled
 *      ◀───give back───┘
 *
 * The head moves past settled spans. Settled spans that follow an unsettled span are merged and
 * kept. The unsettled spans before the last settled span form the gaps of the stored position.
 */
import { assert } from "../../../base/assert.ts";
import type { FiredSpan } from "../topics/due-span.ts";
import type { UnfinishedSequenceRange } from "../topics/position.ts";

type SpanState = "queued" | "out" | "settled";

/**
 * A range of events that are consecutive in the log of due events (the fired log) and have the same
 * state. Adjacent finished ("settled") ranges may be merged.
 */
export interface GroupEventRange {
  sequence: number;
  count: number;
  due: number;
  offset: number;
  /** The offset after the range's last event. */
  endOffset: number;
  state: SpanState;
  /** Whether the events were delivered before, and were requeued without being handled. */
  wasOut: boolean;
  next: GroupEventRange | undefined;
}

export class EventRangeList {
  /** The oldest unfinished range, and the newest range. */
  #head: GroupEventRange | undefined;
  #tail: GroupEventRange | undefined;
  /** The starting point of the search for a queued range. No earlier range is queued. */
  #queued: GroupEventRange | undefined;
  #queuedEvents = 0;
  #outEvents = 0;
  /**
   * The number of finished ranges that follow the oldest unfinished range, and the number of their
   * events.
   */
  #settledSpans = 0;
  #settledEvents = 0;
  /** The sequence number before which all events are finished. */
  #sequence = 0;
  #offset = 0;
  /**
   * The sequence number up to which the log of due events (the fired log) was read into this list.
   */
  #read = 0;

  /**
   * Discards all ranges and continues at this position of the log of due events (the fired log).
   */
  reset(sequence: number, offset: number): void {
    this.#head = this.#tail = this.#queued = undefined;
    this.#queuedEvents = this.#outEvents = this.#settledSpans = this.#settledEvents = 0;
    this.#sequence = this.#read = sequence;
    this.#offset = offset;
  }

  get sequence(): number {
    return this.#sequence;
  }

  /**
   * The offset that follows the last event before `sequence`, the point up to which all events are
   * finished.
   */
  get offset(): number {
    return this.#offset;
  }

  get read(): number {
    return this.#read;
  }

  get queuedEvents(): number {
    return this.#queuedEvents;
  }

  get outEvents(): number {
    return this.#outEvents;
  }

  /** The number of finished events that follow the oldest unfinished event. */
  get settledEvents(): number {
    return this.#settledEvents;
  }

  get isEmpty(): boolean {
    return this.#head === undefined;
  }

  /** Yields the ranges in order, starting at the head. */
  *[Symbol.iterator](): Iterator<GroupEventRange> {
    for (let span = this.#head; span !== undefined; span = span.next) yield span;
  }

  /** Returns the first queued range, which take() would use next. */
  firstQueued(): GroupEventRange | undefined {
    let span = this.#queued;
    while (span !== undefined && span.state !== "queued") span = span.next;
    return (this.#queued = span);
  }

  /**
   * Takes up to `countMax` events from the front of the queue, as one range in the state "out"
   * (delivered).
   */
  take(countMax: number): GroupEventRange | undefined {
    const span = this.firstQueued();
    if (span === undefined) return undefined;
    if (span.count > countMax) this.#split(span, countMax);
    this.#queued = span.next;
    return this.#putOut(span);
  }

  /** Takes the event at `sequence` out of the queue. Returns undefined if it is not queued. */
  pick(sequence: number): GroupEventRange | undefined {
    let span = this.find(sequence);
    if (span?.state !== "queued") return undefined;
    if (span.sequence < sequence) {
      this.#split(span, sequence - span.sequence);
      span = span.next as GroupEventRange;
    }
    if (span.count > 1) this.#split(span, 1);
    return this.#putOut(span);
  }

  /** Returns the range that contains `sequence`, if it is in the list. */
  find(sequence: number): GroupEventRange | undefined {
    let span = this.#head;
    while (span !== undefined && span.sequence + span.count <= sequence) span = span.next;
    return span !== undefined && span.sequence <= sequence ? span : undefined;
  }

  /** Returns a range of delivered events to the queue. */
  giveBack(span: GroupEventRange): void {
    assert(span.state === "out", "Only a span in progress can be requeued");
    span.state = "queued";
    span.wasOut = true;
    this.#queuedEvents += span.count;
    this.#outEvents -= span.count;
    if (this.#queued === undefined || span.sequence < this.#queued.sequence) this.#queued = span;
  }

  /** Undoes take() for all but the first `count` events of the range. */
  shorten(span: GroupEventRange, count: number): void {
    const { wasOut } = span;
    if (count > 0) this.#split(span, count);
    const rest = count > 0 ? (span.next as GroupEventRange) : span;
    this.giveBack(rest);
    rest.wasOut = wasOut;
  }

  markSettled(span: GroupEventRange): void {
    assert(span.state === "out", "Only a span that is out can be settled");
    span.state = "settled";
    this.#settledSpans++;
    this.#settledEvents += span.count;
    this.#outEvents -= span.count;
  }

  /** Undoes markSettled() after the operation that was to store the outcome failed. */
  unmarkSettled(span: GroupEventRange): void {
    span.state = "out";
    this.#settledSpans--;
    this.#settledEvents -= span.count;
    this.#outEvents += span.count;
  }

  /**
   * Computes the group position to store, including all ranges passed to markSettled(). It changes
   * no state, because the operation may be undone.
   */
  position(): {
    readonly sequence: number;
    readonly offset: number;
    readonly gaps: UnfinishedSequenceRange[];
  } {
    const gaps: UnfinishedSequenceRange[] = [];
    let sequence = this.#sequence;
    let offset = this.#offset;
    let left = this.#settledSpans;
    for (let span = this.#head; span !== undefined && left > 0; span = span.next) {
      if (span.state !== "settled") continue;
      left--;
      if (span.sequence > sequence) gaps.push({ sequence, count: span.sequence - sequence });
      if (gaps.length === 0) offset = span.endOffset;
      sequence = span.sequence + span.count;
    }
    return { sequence, offset, gaps };
  }

  /**
   * Moves the head past finished ranges and merges the other finished ranges, once the group
   * position is stored.
   */
  advance(): void {
    this.moveHead();
    let left = this.#settledSpans;
    for (let span = this.#head; span !== undefined && left > 0; span = span.next) {
      if (span.state === "settled") left -= this.#merge(span);
    }
  }

  moveHead(): void {
    while (this.#head !== undefined && this.#head.state === "settled") {
      const span = this.#head;
      this.#settledSpans--;
      this.#settledEvents -= span.count;
      this.#sequence = span.sequence + span.count;
      this.#offset = span.endOffset;
      if (this.#queued === span) this.#queued = span.next;
      this.#head = span.next;
      // Unlink the range. Otherwise a reference to its delivery would keep all later ranges in
      // memory.
      span.next = undefined;
    }
    if (this.#head === undefined) this.#tail = this.#queued = undefined;
  }

  /** Appends part of a range of fired events, which must directly follow the events read so far. */
  append(
    dueSpan: FiredSpan,
    part: { readonly from: number; readonly to: number; readonly isLeftOut: boolean },
  ): void {
    const { from, to, isLeftOut } = part;
    this.#push({
      sequence: dueSpan.sequence + from,
      count: to - from,
      due: dueSpan.due,
      offset: dueSpan.offset + from,
      endOffset: dueSpan.offset + to,
      state: isLeftOut ? "settled" : "queued",
      wasOut: false,
      next: undefined,
    });
  }

  /**
   * Appends the events up to sequence `to` as finished, because they were finished earlier or
   * removed.
   */
  appendSettled(to: number, endOffset: number): void {
    if (to === this.#read) return;
    const count = to - this.#read;
    const place = { sequence: this.#read, count, due: 0, offset: 0, endOffset };
    this.#push({ ...place, state: "settled", wasOut: false, next: undefined });
  }

  #putOut(span: GroupEventRange): GroupEventRange {
    span.state = "out";
    this.#queuedEvents -= span.count;
    this.#outEvents += span.count;
    return span;
  }

  #push(span: GroupEventRange): void {
    assert(span.sequence === this.#read, "Spans must follow each other without a hole");
    this.#read += span.count;
    const last = this.#tail;
    if (span.state === "settled") this.#settledEvents += span.count;
    if (last?.state === "settled" && span.state === "settled") {
      last.count += span.count;
      last.endOffset = span.endOffset;
      return;
    }
    if (last === undefined) this.#head = span;
    else last.next = span;
    this.#tail = span;
    if (span.state === "settled") this.#settledSpans++;
    else {
      this.#queuedEvents += span.count;
      this.#queued ??= span;
    }
  }

  #split(span: GroupEventRange, count: number): void {
    assert(count > 0 && count < span.count, "A span must be split inside");
    // List the fields explicitly: this runs for nearly every event, and V8 needs one object shape.
    const rest: GroupEventRange = {
      sequence: span.sequence + count,
      count: span.count - count,
      due: span.due,
      offset: span.offset + count,
      endOffset: span.endOffset,
      state: span.state,
      wasOut: span.wasOut,
      next: span.next,
    };
    span.count = count;
    span.endOffset = span.offset + count;
    span.next = rest;
    if (this.#tail === span) this.#tail = rest;
  }

  /**
   * Merges the directly following finished ranges into `span`. Returns their count, including
   * `span`.
   */
  #merge(span: GroupEventRange): number {
    let merged = 1;
    while (span.next !== undefined && span.next.state === "settled") {
      const { next } = span;
      span.count += next.count;
      span.endOffset = next.endOffset;
      span.next = next.next;
      if (this.#tail === next) this.#tail = span;
      if (this.#queued === next) this.#queued = next.next;
      next.next = undefined;
      merged++;
      this.#settledSpans--;
    }
    return merged;
  }
}
