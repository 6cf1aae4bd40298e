/**
 * Collects the n smallest of many strings, in UTF-16 order. Unless n is large, only n strings are
 * kept in memory.
 */
import { Heap } from "../../../base/heap.ts";
import { sortStringsPausable } from "../state/steps.ts";
import type { PausableSteps } from "../state/steps.ts";

/**
 * The largest n for which a heap is used. For a larger n, all strings are kept and sorted at the
 * end.
 */
const HEAP_MAX = 10_000;

export class SmallestStringsCollector {
  readonly #count: number;
  readonly #all: string[] = [];
  /** A max-heap of the smallest strings so far. */
  readonly #heap = new Heap<string>((a, b) => a > b);

  constructor(count: number) {
    this.#count = count;
  }

  add(text: string): void {
    if (this.#count > HEAP_MAX) this.#all.push(text);
    else if (this.#heap.size < this.#count) this.#heap.push(text);
    else if (text < (this.#heap.peek() ?? "")) this.#heap.replace(text);
  }

  /**
   * Returns the kept strings in order, which may be more than n. The collector cannot be used
   * afterwards.
   */
  sorted(): PausableSteps<string[]> {
    for (let last = this.#heap.pop(); last !== undefined; last = this.#heap.pop()) {
      this.#all.push(last);
    }
    return sortStringsPausable(this.#all);
  }
}
