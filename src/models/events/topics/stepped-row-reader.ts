/**
 * Reads ranges of rows in steps. No cursor stays open during a pause, so it needs no snapshot, but
 * the rows must not change meanwhile.
 */
import type { Key } from "../../../base/key.ts";
import type { Steps } from "../../../base/steps.ts";
import type { ReadView, Row } from "../../../store/base-tree.ts";
import { prefixUpperBound } from "./rows.ts";

/** A step reads this many small rows, which takes a few milliseconds. */
export const ROWS_PER_STEP = 2048;
/** A row counts once more for each multiple of this size. */
const ROW_BYTES = 1024;
/** The work of beginning a range, in rows. */
const RANGE_ROWS = 8;

export class SteppedRowReader {
  readonly #view: () => ReadView;
  /** The work of the current step. A step may cover several ranges. */
  #rows = 0;

  constructor(view: () => ReadView) {
    this.#view = view;
  }

  /** Returns whether any key begins with `prefix`. */
  hasRows(prefix: Key): boolean {
    this.#rows += RANGE_ROWS;
    const [first] = this.#view().range(prefix, prefixUpperBound(prefix), { limit: 1 });
    return first !== undefined;
  }

  /** Visits the rows whose keys begin with `prefix`, in order, from the key `start` on. */
  *forEach(prefix: Key, visit: (row: Row) => void, start = prefix): Steps<void> {
    const end = prefixUpperBound(prefix);
    let from: Key | undefined = start;
    while (from !== undefined) {
      if (this.#rows >= ROWS_PER_STEP) {
        this.#rows = 0;
        yield;
      }
      from = this.#visitStep([from, end], visit);
    }
  }

  /** Returns the key at which to continue, or undefined at the end of the range. */
  #visitStep([from, end]: readonly [Key, Key], visit: (row: Row) => void): Key | undefined {
    this.#rows += RANGE_ROWS;
    for (const row of this.#view().range(from, end)) {
      visit(row);
      this.#rows += 1 + Math.floor(row[1].length / ROW_BYTES);
      if (this.#rows >= ROWS_PER_STEP) return `${row[0]}\x00`;
    }
    return undefined;
  }
}
