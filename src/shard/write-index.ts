/**
 * An ordered index of a transaction's writes, with entries and deleted ranges as in a memtable.
 * Unlike a memtable, it is cheap to create, can hold values that are still being filled, and can
 * undo a write.
 */
import type { Key } from "../base/key.ts";
import type { ValueOrTombstone } from "../store/base-tree.ts";
import { TombstoneSkipRanges } from "../store/tombstone-skip-ranges.ts";
import type { LayerSnapshot } from "../store/layer-snapshot.ts";
import type { LayerEntryCursor } from "../store/merged-rows.ts";
import { OrderedTree, TreeCursor, treeFloor, treeGet } from "../store/ordered-tree.ts";
import type { TreeNode } from "../store/ordered-tree.ts";
import { addDeletedRange, isKeyInDeletedRange } from "../store/range-tombstones.ts";
import type { RowKeyRange } from "../store/range-tombstones.ts";

const ignore = (): void => {};

export class BufferedWriteIndex {
  readonly #entries = new OrderedTree<ValueOrTombstone>();
  readonly #hidden = new OrderedTree<Key | null>();
  readonly #keepsGaps: boolean;
  #gaps: TombstoneSkipRanges | undefined;
  #writes = 0;

  /**
   * `keepsGaps` makes scans remember ranges of deleted rows and skip them later (see
   * tombstone-skip-ranges.ts). It may be true only if the underlying rows do not change during the
   * transaction.
   */
  constructor(keepsGaps: boolean) {
    this.#keepsGaps = keepsGaps;
  }

  /** Returns the written value, null if the key was deleted, or undefined if it was not written. */
  lookup(key: Key): ValueOrTombstone | undefined {
    const entry = this.#entries.get(key);
    if (entry !== undefined || this.#hidden.size === 0) return entry;
    return isKeyInDeletedRange(this.#hidden.floor(key), key) ? null : undefined;
  }

  /** Sets the key's entry, and returns the previous entry, if any. */
  set(key: Key, entry: ValueOrTombstone): ValueOrTombstone | undefined {
    this.#writes++;
    if (entry !== null) this.#gaps?.exclude(key);
    return this.#entries.set(key, entry);
  }

  /** Undoes the newest set(). */
  unset(key: Key, replaced: ValueOrTombstone | undefined): void {
    this.#writes++;
    this.#gaps?.exclude(key);
    if (replaced === undefined) this.#entries.deleteRange(key, `${key}\0`, ignore);
    else this.#entries.set(key, replaced);
  }

  deleteRange(start: Key, end: Key | undefined): void {
    if (end !== undefined && end <= start) return;
    this.#entries.deleteRange(start, end, ignore);
    addDeletedRange(this.#hidden, start, end);
  }

  /** Returns an immutable snapshot of the writes so far. */
  image(): LayerSnapshot {
    const entries = this.#entries.capture();
    const hidden = this.#hidden.size === 0 ? undefined : this.#hidden.capture();
    const writes = this.#writes;
    return {
      entryCount: this.#entries.size,
      hidden,
      gaps: this.#gaps?.copy(),
      lookup: (key) => {
        const entry = treeGet(entries, key);
        if (entry !== undefined || hidden === undefined) return entry;
        return isKeyInDeletedRange(treeFloor(hidden, key), key) ? null : undefined;
      },
      openCursor: (reverse) => new TreeSource(entries, reverse),
      addGap: (gap) => {
        if (this.#keepsGaps && writes === this.#writes)
          (this.#gaps ??= new TombstoneSkipRanges()).add(gap);
      },
    };
  }
}

class TreeSource implements LayerEntryCursor {
  key: Key | undefined = undefined;
  value: ValueOrTombstone | undefined = undefined;
  readonly #cursor: TreeCursor<ValueOrTombstone>;
  readonly #reverse: boolean;
  #span: RowKeyRange | undefined = undefined;

  constructor(entries: TreeNode<ValueOrTombstone>, reverse: boolean) {
    this.#cursor = new TreeCursor(entries);
    this.#reverse = reverse;
  }

  seek(span: RowKeyRange): void {
    this.#span = span;
    if (this.#reverse) this.#cursor.seekBefore(span.end);
    else this.#cursor.seek(span.start);
    this.#take(span);
  }

  advance(): void {
    if (this.#span === undefined) return;
    if (this.#reverse) this.#cursor.previous();
    else this.#cursor.next();
    this.#take(this.#span);
  }

  close(): void {
    this.#span = undefined;
    this.key = undefined;
  }

  #take(span: RowKeyRange): void {
    const { key } = this.#cursor;
    if (key === undefined) this.close();
    else if (this.#reverse ? key < span.start : span.end !== undefined && key >= span.end) {
      this.close();
    } else {
      this.key = key;
      this.value = this.#cursor.value;
    }
  }
}
