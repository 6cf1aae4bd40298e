/**
 * Detects writes to watched key ranges, for the WATCH command. A watch is only a flag, which each
 * write to its ranges sets. So an abandoned watch retains no data, however long it stays open.
 * Writes cost nothing extra while there are no watches.
 *
 * Two watched ranges must be either identical or disjoint. A deletion in a range that was empty
 * does not count as a write.
 *
 * The ranges of a large watch outlast it. Each later write and each new range removes one of them,
 * and the end of the last watch removes all.
 */
import { assert, must } from "../base/assert.ts";
import { Fifo } from "../base/fifo.ts";
import type { Key } from "../base/key.ts";
import { OrderedTree, TreeCursor } from "../store/ordered-tree.ts";
import type { WantedRows, WriteObserver } from "./write-overlay.ts";

/** A watch with more ranges is removed gradually, because each takes a few microseconds. */
export const RANGES_REMOVED_AT_ONCE_MAX = 256;

/** The keys with start <= key < end. */
export interface WatchedRange {
  readonly start: Key;
  readonly end: Key;
  /** Whether the range has no rows, in which case only puts trigger the watch. */
  readonly isEmpty?: boolean;
}

export interface RowWatchHandle {
  /**
   * Whether any watched range was written since the watch began, even if a failed log append later
   * undid that write.
   */
  readonly isTouched: boolean;
  /** Removes the watch. It is safe to call more than once. */
  close(): void;
}

interface Watch {
  isTouched: boolean;
  isOpen: boolean;
}

interface Entry {
  readonly start: Key;
  readonly end: Key;
  /** Maps each watch to whether the range was empty when the watch began. */
  readonly watches: Map<Watch, boolean>;
}

export class RowWatchRegistry implements WriteObserver {
  /**
   * Receives writes before they are applied. A rollback is reported as a deletion of all rows.
   */
  listener: WriteObserver | undefined;
  #entries = new OrderedTree<Entry>();
  #watchCount = 0;
  /** The closed watches that still have entries. */
  readonly #closed = new Fifo<{ readonly watch: Watch; readonly entries: Entry[] }>();

  /** Whether there are watches or a listener, in which case writes must be sent to this sink. */
  get active(): boolean {
    return this.#entries.size > 0 || this.listener !== undefined;
  }

  watch(ranges: readonly WatchedRange[]): RowWatchHandle {
    this.#removeClosed(ranges.length);
    const watch: Watch = { isTouched: false, isOpen: true };
    const entries = ranges.map((range) => {
      const entry = this.#entryOf(range);
      entry.watches.set(watch, range.isEmpty === true);
      return entry;
    });
    this.#watchCount++;
    return {
      get isTouched() {
        return watch.isTouched;
      },
      close: () => {
        if (!watch.isOpen) return;
        watch.isOpen = false;
        if (--this.#watchCount === 0) {
          this.#entries = new OrderedTree();
          this.#closed.clear();
        } else if (entries.length > RANGES_REMOVED_AT_ONCE_MAX)
          this.#closed.push({ watch, entries });
        else for (const entry of entries) this.#remove(entry, watch);
      },
    };
  }

  *wantedRows(): Iterable<WantedRows> {
    yield* this.listener?.wantedRows() ?? [];
    const cursor = new TreeCursor(this.#entries.capture());
    for (cursor.seek(""); cursor.key !== undefined; cursor.next())
      yield { start: cursor.key, end: cursor.value?.end };
  }

  put(key: Key, value: Uint8Array): void {
    this.listener?.put(key, value);
    this.#written(key, false);
  }

  delete(key: Key): void {
    this.listener?.delete(key);
    this.#written(key, true);
  }

  deleteRange(start: Key, end: Key | undefined): void {
    if (end !== undefined && end <= start) return;
    this.listener?.deleteRange(start, end);
    this.#written(start, true);
    const cursor = new TreeCursor(this.#entries.capture());
    for (cursor.seek(start); cursor.key !== undefined; cursor.next()) {
      if (end !== undefined && cursor.key >= end) return;
      if (cursor.value !== undefined) touch(cursor.value, true);
    }
  }

  #written(key: Key, isDeleted: boolean): void {
    this.#removeClosed(1);
    const entry = this.#entries.floor(key);
    if (entry !== undefined && key < entry.end) touch(entry, isDeleted);
  }

  #entryOf({ start, end }: WatchedRange): Entry {
    const before = this.#entries.floor(start);
    if (before?.start === start) {
      assert(before.end === end, "Watched ranges that begin alike must end alike");
      return before;
    }
    assert(before === undefined || before.end <= start, "Watched ranges must not overlap");
    const entry: Entry = { start, end, watches: new Map() };
    this.#entries.set(start, entry);
    return entry;
  }

  #removeClosed(count: number): void {
    for (let left = count; left > 0 && this.#closed.size > 0; left--) {
      const { watch, entries } = must(this.#closed.peek());
      this.#remove(must(entries.pop()), watch);
      if (entries.length === 0) this.#closed.shift();
    }
  }

  #remove({ start, watches }: Entry, watch: Watch): void {
    if (!watches.delete(watch) || watches.size > 0) return;
    this.#entries.deleteRange(start, `${start}\0`, ignore);
  }
}

function touch({ watches }: Entry, isDeleted: boolean): void {
  for (const [watch, wasEmpty] of watches)
    if (watch.isOpen && (!isDeleted || !wasEmpty)) watch.isTouched = true;
}

function ignore(): void {}
