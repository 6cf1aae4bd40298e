/**
 * A gap is a key range in which a layer and the layers below it contain only deleted rows.
 *
 * Until the next flush, a deleted row is a tombstone above the old row, and a scan has to step over
 * both. Each read of a queue's head would step over everything that was ever removed from the
 * queue. So a scan records a long sequence of tombstones as a gap, and later scans seek past it. A
 * put splits the gap that it falls into.
 *
 * Gaps are only hints. They are not flushed, and may be discarded.
 */
import type { Key } from "../base/key.ts";
import { OrderedTree, TreeCursor } from "./ordered-tree.ts";
import {
  firstUndeletedRange,
  addDeletedRange,
  isKeyInDeletedRange,
  lastUndeletedRange,
} from "./range-tombstones.ts";
import type { DeletedRanges, RowKeyRange } from "./range-tombstones.ts";

/**
 * The minimum number of consecutive tombstones that are recorded as a range for scans to skip.
 * Stepping over fewer is cheaper than a seek.
 */
export const SKIP_RANGE_TOMBSTONES_MIN = 8;
/**
 * The maximum number of recorded ranges of deleted rows. Beyond it all are discarded, since most
 * are then small fragments of ranges that puts have split.
 */
const GAPS_MAX = 16_384;

export class TombstoneSkipRanges {
  #ranges: OrderedTree<Key | null>;

  constructor(ranges = new OrderedTree<Key | null>()) {
    this.#ranges = ranges;
  }

  /**
   * The key ranges known to contain only deleted rows. The result is valid until the next change.
   */
  get current(): DeletedRanges {
    return this.#ranges.current;
  }

  copy(): TombstoneSkipRanges {
    return new TombstoneSkipRanges(new OrderedTree(this.#ranges.capture(), this.#ranges.size));
  }

  add({ start, end }: RowKeyRange): void {
    if (this.#ranges.size >= GAPS_MAX) this.#ranges = new OrderedTree();
    addDeletedRange(this.#ranges, start, end);
  }

  has(key: Key): boolean {
    return this.#ranges.size > 0 && isKeyInDeletedRange(this.#ranges.floor(key), key);
  }

  /**
   * Splits the recorded range of deleted rows around a newly written key, if a range contains it,
   * so that scans do not skip the key.
   */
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

  /**
   * Narrows the key range `span` so that a scan starts past any known run of deleted rows. Returns
   * undefined if nothing is left.
   */
  skip(span: RowKeyRange, reverse: boolean): RowKeyRange | undefined {
    if (reverse) {
      const last = lastUndeletedRange([this.current], span);
      return last && { start: span.start, end: last.end };
    }
    if (!this.has(span.start)) return span;
    const first = firstUndeletedRange([this.current], span);
    return first && { start: first.start, end: span.end };
  }
}
