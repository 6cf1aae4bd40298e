/**
 * A binary min-heap by due time. Each entry stores its own index, so removing any entry takes
 * O(log n) and leaves no tombstone.
 */
import { assert } from "./assert.ts";

/** An entry of the heap. It can be in only one heap at a time. */
export interface HeapEntry {
  readonly at: number;
  /** The entry's index in the heap's array, which the heap maintains. */
  index: number;
}

export class DueHeap<E extends HeapEntry> {
  readonly #heap: E[] = [];

  get size(): number {
    return this.#heap.length;
  }

  /** Returns the entry with the smallest `at`. */
  peek(): E | undefined {
    return this.#heap[0];
  }

  push(entry: E): void {
    this.#rise(entry, this.#heap.length);
  }

  /** Removes `entry`, which must be in this heap. */
  remove(entry: E): void {
    const { index } = entry;
    assert(this.#heap[index] === entry, "Heap entry must be where it says");
    const last = this.#heap.pop();
    if (last === undefined || last === entry) return;
    const parent = this.#heap[(index - 1) >> 1];
    if (index > 0 && parent !== undefined && last.at < parent.at) this.#rise(last, index);
    else this.#sink(last, index);
  }

  /** Sifts `entry` up, starting at the free position `index`. */
  #rise(entry: E, index: number): void {
    let at = index;
    while (at > 0) {
      const parentAt = (at - 1) >> 1;
      const parent = this.#heap[parentAt];
      if (parent === undefined || parent.at <= entry.at) break;
      this.#put(parent, at);
      at = parentAt;
    }
    this.#put(entry, at);
  }

  /** Sifts `entry` down, starting at the free position `index`. */
  #sink(entry: E, index: number): void {
    let at = index;
    for (;;) {
      const left = this.#heap[2 * at + 1];
      if (left === undefined) break;
      const right = this.#heap[2 * at + 2];
      const child = right !== undefined && right.at < left.at ? right : left;
      if (child.at >= entry.at) break;
      const childAt = child.index;
      this.#put(child, at);
      at = childAt;
    }
    this.#put(entry, at);
  }

  #put(entry: E, index: number): void {
    this.#heap[index] = entry;
    entry.index = index;
  }
}
