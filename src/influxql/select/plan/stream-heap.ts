/**
 * Which of many streams has the next point: the streams that stand in the window of time that is
 * read, as a binary heap of their numbers, and those that wait for a later window.
 *
 * Points of equal time come in the order that the heap happens to have, and clients have got used
 * to the order of 1.x: so the heap moves its streams exactly as the one of 1.x (Go's container/heap
 * with one heap per shard, filled in the order of series) does.
 */
export class StreamHeap {
  /** By stream: start of the window that its point lies in, and the point's offset there. */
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

  /** Adds a stream that stands at a point. */
  add(stream: number): void {
    this.#waiting.push(stream);
  }

  /** Removes the stream that is next; undefined: there is none. */
  pop(): number | undefined {
    if (this.#heap.length === 0) this.#enterWindow();
    const last = this.#heap.length - 1;
    if (last < 0) return undefined;
    this.#swap(0, last);
    this.#down(0, last);
    return this.#heap.pop();
  }

  /** Puts a stream back that moved on; `hour`: where it stood before. */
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

  /** Builds the heap of all streams in the next window, in their order. */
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
