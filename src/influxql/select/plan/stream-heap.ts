/**
 * Selects the stream with the next point during a merge. Streams in the current storage window are
 * kept in a binary heap, while the others wait for their window.
 *
 * The order of points with equal times depends on the heap's internal layout, and clients rely on
 * the order of InfluxDB 1.x. The heap therefore moves its elements exactly as 1.x does (Go's
 * container/heap, with one heap per shard that is filled in series order).
 */
import { endsStep, runWithoutPausing } from "./pacer.ts";
import type { PausableWork } from "./pacer.ts";

/** A window with more streams is worth entering in steps. */
const FEW_STREAMS = 4096;

export class StreamMergeHeap {
  /** The time of each stream's current point, as a window start hour and an offset. */
  readonly hours: number[];
  readonly offsets: number[];
  readonly #isLessAtOneTime: (a: number, b: number) => boolean;
  readonly #sign: 1 | -1;
  #heap: number[] = [];
  #waiting: number[] = [];

  constructor(
    count: number,
    isAscending: boolean,
    isLessAtOneTime: (a: number, b: number) => boolean,
  ) {
    // Many streams are opened out of order, which would turn growing arrays into hash tables.
    this.hours = new Array<number>(count).fill(0);
    this.offsets = new Array<number>(count).fill(0);
    this.#sign = isAscending ? 1 : -1;
    this.#isLessAtOneTime = isLessAtOneTime;
  }

  /** Adds a stream that is positioned at its first point. */
  add(stream: number): void {
    this.#waiting.push(stream);
  }

  /** Whether the next pop() would take long, unless the caller runs enterWindow() first. */
  get isBeforeLargeWindow(): boolean {
    return this.#heap.length === 0 && this.#waiting.length > FEW_STREAMS;
  }

  /** Removes and returns the stream with the next point, or undefined if none is left. */
  pop(): number | undefined {
    if (this.#heap.length === 0 && this.#waiting.length > 0) runWithoutPausing(this.enterWindow());
    const last = this.#heap.length - 1;
    if (last < 0) return undefined;
    this.#swap(0, last);
    this.#down(0, last);
    return this.#heap.pop();
  }

  /** Reinserts a stream after it has advanced. `hour` is the window of its previous point. */
  push(stream: number, hour: number): void {
    if (this.hours[stream] !== hour) {
      this.#waiting.push(stream);
      return;
    }
    const heap = this.#heap;
    heap.push(stream);
    let at = heap.length - 1;
    while (at > 0) {
      const parent = (at - 1) >> 1;
      if (!this.#isLess(at, parent)) break;
      this.#swap(at, parent);
      at = parent;
    }
  }

  /** Builds the heap from the streams in the next window, starting in stream order. */
  *enterWindow(): PausableWork<void> {
    const { hours } = this;
    let next: number | undefined;
    const waiting = this.#waiting;
    for (let at = 0; at < waiting.length; at++) {
      const hour = hours[waiting[at] ?? 0] ?? 0;
      if (next === undefined || (hour - next) * this.#sign < 0) next = hour;
      if (endsStep(at)) yield;
    }
    this.#waiting = [];
    for (let at = 0; at < waiting.length; at++) {
      const stream = waiting[at] ?? 0;
      (hours[stream] === next ? this.#heap : this.#waiting).push(stream);
      if (endsStep(at)) yield;
    }
    if (!isSorted(this.#heap)) yield* this.#sortByStream();
    const count = this.#heap.length;
    for (let at = (count >> 1) - 1; at >= 0; at--) {
      this.#down(at, count);
      if (endsStep(at)) yield;
    }
  }

  *#sortByStream(): PausableWork<void> {
    const heap = this.#heap;
    if (heap.length <= FEW_STREAMS) return void heap.sort((a, b) => a - b);
    const isInHeap = new Uint8Array(this.hours.length);
    for (let at = 0; at < heap.length; at++) {
      isInHeap[heap[at] ?? 0] = 1;
      if (endsStep(at)) yield;
    }
    for (let stream = 0, at = 0; at < heap.length; stream++) {
      if (isInHeap[stream] === 1) heap[at++] = stream;
      if (endsStep(stream)) yield;
    }
  }

  #down(start: number, count: number): void {
    for (let at = start; ;) {
      const left = at * 2 + 1;
      if (left >= count) return;
      const right = left + 1;
      const least = right < count && this.#isLess(right, left) ? right : left;
      if (!this.#isLess(least, at)) return;
      this.#swap(at, least);
      at = least;
    }
  }

  #swap(a: number, b: number): void {
    const heap = this.#heap;
    const one = heap[a] ?? 0;
    heap[a] = heap[b] ?? 0;
    heap[b] = one;
  }

  #isLess(a: number, b: number): boolean {
    const one = this.#heap[a] ?? 0;
    const two = this.#heap[b] ?? 0;
    const order = ((this.offsets[one] ?? 0) - (this.offsets[two] ?? 0)) * this.#sign;
    return order < 0 || (order === 0 && this.#isLessAtOneTime(one, two));
  }
}

function isSorted(numbers: readonly number[]): boolean {
  for (let i = 1; i < numbers.length; i++) {
    if ((numbers[i - 1] ?? 0) > (numbers[i] ?? 0)) return false;
  }
  return true;
}
