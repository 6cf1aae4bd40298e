/** Iterates over several sorted segments as if they were one. */
import { Heap } from "../../base/heap.ts";
import type { ReadView } from "../../store/base-tree.ts";

/** Iterates over the entries of a segment. */
export interface SegmentCursor {
  /** Moves to the next entry, or to the first entry on the first call. Returns false at the end. */
  next(view: ReadView): boolean;
}

export class MergedCursors<Cursor extends SegmentCursor> {
  readonly #cursors: Heap<Cursor>;

  /**
   * `isBefore` compares the current entries of two cursors. The segments must be unchanged in every
   * view that is passed here or to advance().
   */
  constructor(
    view: ReadView,
    cursors: readonly Cursor[],
    isBefore: (a: Cursor, b: Cursor) => boolean,
  ) {
    this.#cursors = new Heap(isBefore);
    for (const cursor of cursors) if (cursor.next(view)) this.#cursors.push(cursor);
  }

  /** The cursor with the smallest current entry, or undefined when all cursors are exhausted. */
  get first(): Cursor | undefined {
    return this.#cursors.peek();
  }

  /** Moves to the next entry. */
  advance(view: ReadView): void {
    const cursor = this.#cursors.peek();
    if (cursor?.next(view) === true) this.#cursors.replace(cursor);
    else this.#cursors.pop();
  }
}
