/**
 * Gaps: ranges in which a layer and all layers below it have no rows, only deleted ones.
 *
 * Until the next flush, a deleted row is a tombstone above the old row, and a scan has to pass
 * both. At the head of a queue, each read would pass everything that was ever taken from it. So a
 * scan that has passed a run of tombstones notes it as a gap, and later scans jump over it. A put
 * splits the gap that it falls into.
 *
 * Gaps are only hints: they are not flushed, and may be forgotten.
 */
import type { Key } from "../base/key.ts";
import { OrderedTree, TreeCursor } from "./ordered-tree.ts";
import { firstVisible, hideRange, hides, lastVisible } from "./range-tombstones.ts";
import type { HiddenRanges, Span } from "./range-tombstones.ts";

/** Passing fewer tombstones costs less than a jump. */
export const GAP_ROWS_MIN = 8;
/** Beyond this all gaps are forgotten: most of them are then fragments that puts have left. */
const GAPS_MAX = 16_384;

export class Gaps {
  #ranges: OrderedTree<Key | null>;

  constructor(ranges = new OrderedTree<Key | null>()) {
    this.#ranges = ranges;
  }

  /** Valid until the next change. */
  get current(): HiddenRanges {
    return this.#ranges.current;
  }

  copy(): Gaps {
    return new Gaps(new OrderedTree(this.#ranges.capture(), this.#ranges.size));
  }

  add({ start, end }: Span): void {
    if (this.#ranges.size >= GAPS_MAX) this.#ranges = new OrderedTree();
    hideRange(this.#ranges, start, end);
  }

  has(key: Key): boolean {
    return this.#ranges.size > 0 && hides(this.#ranges.floor(key), key);
  }

  /** A row was written. */
  exclude(key: Key): void {
    if (!this.has(key)) return;
    const after = `${key}\0`;
    const gap = new TreeCursor(this.current);
    gap.seekBefore(after);
    const start = gap.key as Key;
    const end = gap.value ?? null;
    if (start < key) this.#ranges.set(start, key);
    else this.#ranges.deleteRange(key, after, () => {});
    if (end === null || after < end) this.#ranges.set(after, end);
    if (this.#ranges.size > GAPS_MAX) this.#ranges = new OrderedTree();
  }

  /** The span without the gap in which a scan of it would begin; undefined if nothing is left. */
  skip(span: Span, reverse: boolean): Span | undefined {
    if (reverse) {
      const last = lastVisible([this.current], span);
      return last && { start: span.start, end: last.end };
    }
    if (!this.has(span.start)) return span;
    const first = firstVisible([this.current], span);
    return first && { start: first.start, end: span.end };
  }
}
