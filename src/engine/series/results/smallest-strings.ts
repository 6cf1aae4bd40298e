/**
 * Collects the n smallest of many strings, in UTF-16 order. Unless n is large, only n strings are
 * kept in memory.
 */
import { Heap } from "../../../base/heap.ts";
import { sortInSteps } from "../state/steps.ts";
import type { PausableSteps } from "../state/steps.ts";

/**
 * The largest n for which a heap is used. For a larger n, all strings are kept and sorted at the
 * end.
 */
const HEAP_MAX = 10_000;

export class SmallestStrings {
  readonly #count: number;
  readonly #all: string[] = [];
  /** A max-heap of the smallest strings so far. */
  readonly #first = new Heap<string>((a, b) => a > b);

  constructor(count: number) {
    this.#count = count;
  }

  add(text: string): void {
    if (this.#count > HEAP_MAX) this.#all.push(text);
    else if (this.#first.size < this.#count) this.#first.push(text);
    else if (text < (this.#first.peek() ?? "")) this.#first.replace(text);
  }

  /**
   * Returns the kept strings in order, which may be more than n. The collector cannot be used
   * afterwards.
   */
  sorted(): PausableSteps<string[]> {
    for (let last = this.#first.pop(); last !== undefined; last = this.#first.pop()) {
      this.#all.push(last);
    }
    return sortInSteps(this.#all);
  }
}
