/**
 * Rows that somebody wants to know about if they are written: what WATCH needs. A watch is a flag
 * beside the ranges it is for, and each write looks for itself among them; so a watch that is
 * forgotten keeps nothing alive, however long it stays. Without watches writes pay nothing.
 *
 * Two ranges that are watched are the same one or have no row in common. Where there is nothing, a
 * deletion changes nothing.
 */
import { assert } from "../base/assert.ts";
import type { Key } from "../base/key.ts";
import { OrderedTree, TreeCursor } from "../store/ordered-tree.ts";
import type { WriteSink } from "./write-overlay.ts";

/** start <= key < end. */
export interface WatchedRange {
  readonly start: Key;
  readonly end: Key;
  /** It has no rows: only what is put there counts. */
  readonly isEmpty?: boolean;
}

export interface RowsWatch {
  /** Something in its ranges was written since it began, be it lost by now. */
  readonly isTouched: boolean;
  /** Forgets it. Harmless when repeated. */
  close(): void;
}

interface Watch {
  isTouched: boolean;
}

interface Entry {
  readonly end: Key;
  /** With whether the range was empty when the watch began. */
  readonly watches: Map<Watch, boolean>;
}

export class WatchedRows implements WriteSink {
  /** Sees every write before it joins the tip, and a rollback as a deletion of all rows. */
  listener: WriteSink | undefined;
  readonly #entries = new OrderedTree<Entry>();

  /** Whether writes must be shown. */
  get active(): boolean {
    return this.#entries.size > 0 || this.listener !== undefined;
  }

  watch(ranges: readonly WatchedRange[]): RowsWatch {
    const watch: Watch = { isTouched: false };
    for (const range of ranges) this.#entryOf(range).watches.set(watch, range.isEmpty === true);
    return {
      get isTouched() {
        return watch.isTouched;
      },
      close: () => {
        for (const range of ranges) this.#remove(range, watch);
      },
    };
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
    const entry = this.#entries.floor(key);
    if (entry !== undefined && key < entry.end) touch(entry, isDeleted);
  }

  #entryOf({ start, end }: WatchedRange): Entry {
    const before = this.#entries.floor(start);
    const known = this.#entries.get(start);
    if (known !== undefined) {
      assert(known.end === end, "Watched ranges that begin alike must end alike");
      return known;
    }
    assert(before === undefined || before.end <= start, "Watched ranges must not overlap");
    const entry: Entry = { end, watches: new Map() };
    this.#entries.set(start, entry);
    return entry;
  }

  #remove({ start }: WatchedRange, watch: Watch): void {
    const entry = this.#entries.get(start);
    if (entry?.watches.delete(watch) !== true || entry.watches.size > 0) return;
    this.#entries.deleteRange(start, `${start}\0`, ignore);
  }
}

function touch({ watches }: Entry, isDeleted: boolean): void {
  for (const [watch, wasEmpty] of watches) if (!isDeleted || !wasEmpty) watch.isTouched = true;
}

function ignore(): void {}
