/** Concatenates several scans. Each scan is opened only when the previous one is exhausted. */
import type { RangeScanOptions, Row } from "./base-tree.ts";

/** Opens one of the scans to concatenate. That scan returns at most `limit` rows. */
export type ScanOpener = (limit: number) => Iterable<Row>;

const finished: IteratorResult<Row, undefined> = { done: true, value: undefined };

/** The rows of a chained scan. They can be iterated only once. */
export class ChainedRowIterator implements IterableIterator<Row> {
  readonly #parts: Iterator<ScanOpener>;
  #rows: Iterator<Row> | undefined = undefined;
  #left: number;

  /**
   * `parts` yields the scans to concatenate, in the order in which they are read. It is closed when
   * the iteration ends.
   */
  constructor(parts: Iterator<ScanOpener>, { limit }: RangeScanOptions) {
    this.#parts = parts;
    this.#left = limit ?? Number.POSITIVE_INFINITY;
  }

  [Symbol.iterator](): this {
    return this;
  }

  next(): IteratorResult<Row, undefined> {
    if (this.#left <= 0) return this.return();
    try {
      for (;;) {
        const step = this.#rows?.next();
        if (step !== undefined && step.done !== true) {
          // Close the scan at the last row, in case the caller never calls next() again.
          if (--this.#left <= 0) this.return();
          return step;
        }
        const part = this.#parts.next();
        if (part.done === true) return this.return();
        this.#rows = part.value(this.#left)[Symbol.iterator]();
      }
    } catch (error) {
      this.return();
      throw error;
    }
  }

  /** Closes the open cursors. A for...of loop calls this when it exits early. */
  return(): IteratorResult<Row, undefined> {
    this.#left = 0;
    this.#rows?.return?.();
    this.#rows = undefined;
    this.#parts.return?.();
    return finished;
  }
}
