/**
 * Keeps the earliest spans (ranges of consecutive events with one due time) of an unordered stream.
 * It uses typed arrays, because a replay keeps several hundred thousand spans. A set has two
 * phases:
 *
 *   collecting   add() appends; at twice the number to keep, the later half is dropped, and
 *                spans later than the kept half are ignored from then on
 *   ordered      after order(), the set is a min-heap, and nothing more can be added
 *
 * Spans are ordered by (due time, partition, offset), and must not overlap.
 */
import { assert } from "../../../base/assert.ts";
import type { DueOrderPosition } from "../changes/pending-merge.ts";

const CAPACITY_MIN = 1024;

/** A range of consecutive events with the same due time, together with its partition number. */
export interface PartitionDueSpan {
  readonly due: number;
  readonly partition: number;
  readonly offset: number;
  readonly count: number;
}

export class EarliestSpanHeap {
  readonly #keptMax: number;
  #due = new Float64Array(CAPACITY_MIN);
  #offset = new Float64Array(CAPACITY_MIN);
  #count = new Uint32Array(CAPACITY_MIN);
  #partition = new Uint16Array(CAPACITY_MIN);
  #size = 0;
  #bound: PartitionDueSpan | undefined;
  #isOrdered = false;

  /** Keeps at least the `keptMax` earliest event ranges, and at most twice as many. */
  constructor(keptMax: number) {
    this.#keptMax = keptMax;
  }

  get size(): number {
    return this.#size;
  }

  /**
   * The cutoff: event ranges later than this one were dropped to limit memory. Undefined if none
   * were dropped.
   */
  get bound(): PartitionDueSpan | undefined {
    return this.#bound;
  }

  add(span: PartitionDueSpan): void {
    assert(!this.#isOrdered, "Spans must be added before they are put in order");
    const bound = this.#bound;
    if (bound !== undefined && !isSpanBefore(span, bound)) return;
    if (this.#size >= 2 * this.#keptMax) {
      this.#keepNearest();
      this.add(span);
      return;
    }
    if (this.#size === this.#due.length) this.#grow();
    this.#put(this.#size++, span);
  }

  /** Returns the number of event ranges that are due before `time`. */
  countBefore(time: number): number {
    let count = 0;
    for (let i = 0; i < this.#size; i++) if ((this.#due[i] as number) < time) count++;
    return count;
  }

  /**
   * Drops the event ranges that start after the position `next`, if it is given, and arranges the
   * rest as a min-heap.
   */
  order(next: DueOrderPosition | undefined): void {
    if (next !== undefined) this.#dropBehind(next);
    for (let at = (this.#size >> 1) - 1; at >= 0; at--) this.#sink(at, this.#span(at));
    this.#isOrdered = true;
    this.#bound = undefined;
  }

  /** Returns the earliest event range. Call order() first. */
  peek(): PartitionDueSpan | undefined {
    return this.#size === 0 ? undefined : this.#span(0);
  }

  /** Removes and returns the earliest event range. Call order() first. */
  pop(): PartitionDueSpan | undefined {
    assert(this.#isOrdered, "Spans must be in order before they are taken");
    const first = this.peek();
    if (first === undefined) return undefined;
    const last = this.#span(--this.#size);
    if (this.#size > 0) this.#sink(0, last);
    return first;
  }

  #span(i: number): PartitionDueSpan {
    return {
      due: this.#due[i] as number,
      partition: this.#partition[i] as number,
      offset: this.#offset[i] as number,
      count: this.#count[i] as number,
    };
  }

  #put(i: number, span: PartitionDueSpan): void {
    this.#due[i] = span.due;
    this.#partition[i] = span.partition;
    this.#offset[i] = span.offset;
    this.#count[i] = span.count;
  }

  #move(from: number, to: number): void {
    this.#due[to] = this.#due[from] as number;
    this.#partition[to] = this.#partition[from] as number;
    this.#offset[to] = this.#offset[from] as number;
    this.#count[to] = this.#count[from] as number;
  }

  /** Returns whether the span at index `i` sorts before `span`. */
  #isBefore(i: number, span: PartitionDueSpan): boolean {
    const due = this.#due[i] as number;
    if (due !== span.due) return due < span.due;
    const partition = this.#partition[i] as number;
    if (partition !== span.partition) return partition < span.partition;
    return (this.#offset[i] as number) < span.offset;
  }

  #dropBehind({ due, partition, offset }: DueOrderPosition): void {
    const nextPosition = { due, partition, offset: offset + 1, count: 0 };
    let kept = 0;
    for (let i = 0; i < this.#size; i++) if (this.#isBefore(i, nextPosition)) this.#move(i, kept++);
    this.#size = kept;
  }

  /** Drops all but the earliest `keptMax` event ranges. */
  #keepNearest(): void {
    const kept = this.#keptMax;
    let low = 0;
    let high = this.#size - 1;
    // Quickselect: narrow [low, high] until the first `kept` spans are earlier than the rest.
    while (low < high) {
      const split = this.#partitionAround(low, high);
      if (split < kept - 1) low = split + 1;
      else if (split > kept - 1) high = split - 1;
      else break;
    }
    this.#size = kept;
    this.#bound = this.#span(kept - 1);
  }

  /**
   * The partition step of quickselect: splits [low, high] around its middle element, and returns
   * that element's final index.
   */
  #partitionAround(low: number, high: number): number {
    const pivot = this.#span((low + high) >>> 1);
    this.#move(high, (low + high) >>> 1);
    let split = low;
    for (let i = low; i < high; i++) {
      if (!this.#isBefore(i, pivot)) continue;
      if (i !== split) this.#swap(i, split);
      split++;
    }
    this.#move(split, high);
    this.#put(split, pivot);
    return split;
  }

  #swap(a: number, b: number): void {
    const span = this.#span(a);
    this.#move(b, a);
    this.#put(b, span);
  }

  /** Sifts `span` down the heap, starting at the free index `start`. */
  #sink(start: number, span: PartitionDueSpan): void {
    let at = start;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= this.#size) break;
      if (child + 1 < this.#size && this.#isBeforeOther(child + 1, child)) child++;
      if (!this.#isBefore(child, span)) break;
      this.#move(child, at);
      at = child;
    }
    this.#put(at, span);
  }

  #isBeforeOther(a: number, b: number): boolean {
    const due = (this.#due[a] as number) - (this.#due[b] as number);
    if (due !== 0) return due < 0;
    const partition = (this.#partition[a] as number) - (this.#partition[b] as number);
    if (partition !== 0) return partition < 0;
    return (this.#offset[a] as number) < (this.#offset[b] as number);
  }

  #grow(): void {
    const capacity = this.#due.length * 2;
    const due = new Float64Array(capacity);
    const offset = new Float64Array(capacity);
    const count = new Uint32Array(capacity);
    const partition = new Uint16Array(capacity);
    due.set(this.#due);
    offset.set(this.#offset);
    count.set(this.#count);
    partition.set(this.#partition);
    this.#due = due;
    this.#offset = offset;
    this.#count = count;
    this.#partition = partition;
  }
}

/** Returns whether `a` sorts before `b` by (due time, partition, offset). */
export function isSpanBefore(a: PartitionDueSpan, b: PartitionDueSpan): boolean {
  if (a.due !== b.due) return a.due < b.due;
  if (a.partition !== b.partition) return a.partition < b.partition;
  return a.offset < b.offset;
}
