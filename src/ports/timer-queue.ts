/**
 * Holds a clock's pending timers, ordered by due time and then by insertion order.
 *
 * The queue is a binary heap with lazy removal: cancel() only marks an entry, because finding it in
 * the heap would cost O(n). Marked entries are dropped when they reach the top, or all at once when
 * they make up more than half of the heap, so that cancelled timers do not pile up.
 */

/** A queued timer, which a Clock can return directly as a `Timer`. */
export interface QueuedTimer {
  readonly due: number;
  cancel(): void;
}

class Entry implements QueuedTimer {
  readonly due: number;
  readonly sequence: number;
  readonly #queue: TimerQueue;
  /**
   * The callback. It is cleared when the timer fires or is cancelled, so that its closure can be
   * freed.
   */
  fire: (() => void) | undefined;

  constructor(queue: TimerQueue, position: { due: number; sequence: number }, fire: () => void) {
    this.#queue = queue;
    this.due = position.due;
    this.sequence = position.sequence;
    this.fire = fire;
  }

  cancel(): void {
    if (this.fire === undefined) return;
    this.fire = undefined;
    this.#queue.noteCancelled();
  }
}

/** Below this size a heap full of cancelled entries is not worth rebuilding. */
const compactSizeMin = 64;

export class TimerQueue {
  #heap: Entry[] = [];
  #sequence = 0;
  #cancelledCount = 0;

  /** The number of pending timers. */
  get size(): number {
    return this.#heap.length - this.#cancelledCount;
  }

  /** Adds a timer; `due` is in whatever unit the owner counts time. */
  add(due: number, fire: () => void): QueuedTimer {
    const entry = new Entry(this, { due, sequence: this.#sequence++ }, fire);
    this.#heap.push(entry);
    siftUp(this.#heap, this.#heap.length - 1);
    return entry;
  }

  /** Returns the earliest due time, or undefined if no timer is pending. */
  nextDue(): number | undefined {
    this.#dropCancelledFirst();
    return this.#heap[0]?.due;
  }

  /** Removes the first timer and returns its callback, if that timer is due at `now`. */
  takeDue(now: number): (() => void) | undefined {
    this.#dropCancelledFirst();
    const first = this.#heap[0];
    if (first === undefined || first.due > now) return undefined;
    removeFirst(this.#heap);
    const { fire } = first;
    first.fire = undefined;
    return fire;
  }

  /** Counts a cancelled timer and compacts the heap if needed. Only Entry.cancel() calls this. */
  noteCancelled(): void {
    this.#cancelledCount++;
    if (this.#heap.length < compactSizeMin) return;
    if (this.#cancelledCount * 2 <= this.#heap.length) return;
    // Rebuild the heap by dropping cancelled timers and sorting, since a sorted array is a valid
    // heap.
    this.#heap = this.#heap.filter((entry) => entry.fire !== undefined);
    this.#heap.sort((a, b) => (isBefore(a, b) ? -1 : 1));
    this.#cancelledCount = 0;
  }

  #dropCancelledFirst(): void {
    while (this.#heap[0] !== undefined && this.#heap[0].fire === undefined) {
      removeFirst(this.#heap);
      this.#cancelledCount--;
    }
  }
}

function isBefore(a: Entry, b: Entry): boolean {
  return a.due < b.due || (a.due === b.due && a.sequence < b.sequence);
}

function removeFirst(heap: Entry[]): void {
  const last = heap.pop();
  if (last === undefined || heap.length === 0) return;
  heap[0] = last;
  siftDown(heap);
}

function siftUp(heap: Entry[], start: number): void {
  let at = start;
  const entry = heap[at] as Entry;
  while (at > 0) {
    const parentAt = (at - 1) >> 1;
    const parent = heap[parentAt] as Entry;
    if (!isBefore(entry, parent)) break;
    heap[at] = parent;
    at = parentAt;
  }
  heap[at] = entry;
}

function siftDown(heap: Entry[]): void {
  let at = 0;
  const entry = heap[0] as Entry;
  for (;;) {
    let childAt = 2 * at + 1;
    if (childAt >= heap.length) break;
    const right = heap[childAt + 1];
    if (right !== undefined && isBefore(right, heap[childAt] as Entry)) childAt++;
    const child = heap[childAt] as Entry;
    if (!isBefore(child, entry)) break;
    heap[at] = child;
    at = childAt;
  }
  heap[at] = entry;
}
