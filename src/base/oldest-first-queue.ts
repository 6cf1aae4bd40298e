/** A queue that returns its items by a number that grows with their creation, not by their arrival. */
export class OldestFirstQueue<T> {
  readonly #numberOf: (item: T) => number;
  /** The items, newest first. */
  readonly #items: T[] = [];

  constructor(numberOf: (item: T) => number) {
    this.#numberOf = numberOf;
  }

  get size(): number {
    return this.#items.length;
  }

  /** An old item is added quickly. Items with the same number are returned in their order. */
  push(item: T): void {
    const number = this.#numberOf(item);
    this.#items.splice(this.#items.findLastIndex((it) => this.#numberOf(it) > number) + 1, 0, item);
  }

  shift(): T | undefined {
    return this.#items.pop();
  }
}
