/**
 * Selects the stream with the next point during a merge. Streams in the current storage window are
 * kept in a binary heap, while the others wait for their window.
 *
 * The order of points with equal times depends on the heap's internal layout, and clients rely on
 * the order of InfluxDB 1.x. The heap therefore moves its elements exactly as 1.x does (Go's
 * container/heap, with one heap per shard that is filled in series order).
 */
export class StreamMergeHeap {
  /** The time of each stream's current point, as a window start hour and an offset. */
  readonly hours: number[] = [];
  readonly offsets: number[] = [];
  readonly #isLessAtOneTime: (a: number, b: number) => boolean;
  readonly #sign: 1 | -1;
  #heap: number[] = [];
  #waiting: number[] = [];

  constructor(isAscending: boolean, isLessAtOneTime: (a: number, b: number) => boolean) {
    this.#sign = isAscending ? 1 : -1;
    this.#isLessAtOneTime = isLessAtOneTime;
  }

  /** Adds a stream that is positioned at its first point. */
  add(stream: number): void {
    this.#waiting.push(stream);
  }

  /** Removes and returns the stream with the next point, or undefined if none is left. */
  pop(): number | undefined {
    if (this.#heap.length === 0) this.#enterWindow();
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
  #enterWindow(): void {
    const { hours } = this;
    let next: number | undefined;
    for (const stream of this.#waiting) {
      const hour = hours[stream] ?? 0;
      if (next === undefined || (hour - next) * this.#sign < 0) next = hour;
    }
    const later: number[] = [];
    for (const stream of this.#waiting) {
      (hours[stream] === next ? this.#heap : later).push(stream);
    }
    this.#waiting = later;
    if (!isSorted(this.#heap)) this.#heap = Array.from(Uint32Array.from(this.#heap).sort());
    const count = this.#heap.length;
    for (let at = (count >> 1) - 1; at >= 0; at--) this.#down(at, count);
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
