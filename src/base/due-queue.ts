/**
 * Orders keys by the time at which they need background work, so that upkeep visits only the keys
 * that are due. A key has at most one time.
 */
import { DueHeap } from "./due-heap.ts";
import type { HeapEntry } from "./due-heap.ts";

interface Entry<Key> extends HeapEntry {
  readonly key: Key;
}

export class DueQueue<Key> {
  readonly #entries = new Map<Key, Entry<Key>>();
  readonly #heap = new DueHeap<Entry<Key>>();

  /** The earliest time of any key, or Infinity if the queue is empty. */
  get nextAt(): number {
    return this.#heap.peek()?.at ?? Number.POSITIVE_INFINITY;
  }

  /** Makes the key due at `at`, unless it is due earlier. Infinity means never. */
  add(key: Key, at: number): void {
    if (at >= (this.#entries.get(key)?.at ?? Number.POSITIVE_INFINITY)) return;
    this.delete(key);
    const entry = { key, at, index: 0 };
    this.#entries.set(key, entry);
    this.#heap.push(entry);
  }

  delete(key: Key): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    this.#entries.delete(key);
    this.#heap.remove(entry);
  }

  /** Removes and returns the keys that are due at `now`, earliest first. */
  takeDue(now: number): Key[] {
    const keys: Key[] = [];
    for (let next = this.#heap.peek(); next && next.at <= now; next = this.#heap.peek()) {
      keys.push(next.key);
      this.delete(next.key);
    }
    return keys;
  }
}
