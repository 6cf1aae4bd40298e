/** Cursors for scanning a memtable's rows. */
import type { Key } from "../../base/key.ts";
import type { ValueOrTombstone } from "../base-tree.ts";
import type { LayerEntryCursor } from "../merged-rows.ts";
import { packKey, PackedKey } from "../packed-key.ts";
import type { RowKeyRange } from "../range-tombstones.ts";
import { SKIPPED_ROWS_MAX } from "../value-search.ts";
import type { ValueSearch } from "../value-search.ts";
import { SortedKeyCursor } from "./sorted-key-index.ts";
import { UNWRITTEN_ROW_MARKER } from "./versioned-rows.ts";
import type { VersionedReadState, VersionedRows } from "./versioned-rows.ts";

/**
 * Iterates over the ids of the keys in a key range. It may also visit keys beyond the range that
 * were added after seek().
 */
export class KeyIdRangeCursor {
  /** The id of the current key, or 0 at the end. */
  id = 0;
  readonly #cursor: SortedKeyCursor;
  readonly #reverse: boolean;
  /** The id of the first key beyond the scanned range, in the direction of the scan. */
  #stop = 0;

  constructor(rows: VersionedRows, reverse = false) {
    this.#cursor = new SortedKeyCursor(rows.order, reverse);
    this.#reverse = reverse;
  }

  seek({ start, end }: RowKeyRange): void {
    this.id = 0;
    if (end !== undefined && end <= start) return;
    this.#stop = this.#seek(this.#reverse ? start : end);
    const first = this.#seek(this.#reverse ? end : start);
    if (first !== this.#stop) this.id = first;
  }

  advance(): void {
    if (this.id === 0) return;
    this.#cursor.advance();
    this.id = this.#cursor.id === this.#stop ? 0 : this.#cursor.id;
  }

  /** Moves past many keys at once. See SortedKeyCursor.take(). */
  take(ids: Int32Array): number {
    if (this.id === 0) return 0;
    const count = this.#cursor.take(ids, this.#stop);
    this.id = this.#cursor.id === this.#stop ? 0 : this.#cursor.id;
    return count;
  }

  #seek(bound: Key | undefined): number {
    this.#cursor.seek(bound === undefined ? undefined : packKey(bound));
    return this.#cursor.id;
  }
}

/** The cursor of ids may call packKey() as it moves, so a bound needs a buffer of its own. */
const skipBound = new PackedKey();

/** Iterates over a memtable's entries as of the reader's version. */
export class MemtableEntryCursor implements LayerEntryCursor {
  key: Key | undefined = undefined;
  value: ValueOrTombstone | undefined = undefined;
  readonly #rows: VersionedRows;
  readonly #reader: VersionedReadState;
  readonly #ids: KeyIdRangeCursor;
  readonly #direction: 1 | -1;
  /** Whether `#ids` has already moved past the current entry. */
  #isAhead = false;

  constructor(rows: VersionedRows, reader: VersionedReadState, reverse: boolean) {
    this.#rows = rows;
    this.#reader = reader;
    this.#ids = new KeyIdRangeCursor(rows, reverse);
    this.#direction = reverse ? -1 : 1;
  }

  seek(span: RowKeyRange): void {
    this.#ids.seek(span);
    this.#read();
  }

  advance(): void {
    if (!this.#isAhead) this.#ids.advance();
    this.#read();
  }

  skip(search: ValueSearch, bound: Key | undefined): void {
    if (this.#isAhead) return;
    const rows = this.#rows;
    const ids = this.#ids;
    const { words } = rows.keys.list;
    const stop = bound === undefined ? undefined : skipBound.pack(bound);
    let last = 0;
    let count = 0;
    for (; ids.id !== 0 && count <= SKIPPED_ROWS_MAX; ids.advance(), count++) {
      if (!rows.isMismatch(ids.id, this.#reader, search)) break;
      if (stop !== undefined && stop.compare(words, ids.id) * this.#direction <= 0) break;
      last = ids.id;
    }
    this.#isAhead = count > 0;
    if (count <= 1) return;
    search.skipped += count - 1;
    this.value = rows.valueFound(rows.lengthOf(last, this.#reader));
    this.key = rows.keys.keyOf(last);
  }

  close(): void {
    this.#ids.id = 0;
    this.key = undefined;
  }

  #read(): void {
    this.#isAhead = false;
    const rows = this.#rows;
    for (const ids = this.#ids; ids.id !== 0; ids.advance()) {
      const length = rows.lengthOf(ids.id, this.#reader);
      if (length === UNWRITTEN_ROW_MARKER) continue;
      this.value = length < 0 ? null : rows.valueFound(length);
      this.key = rows.keys.keyOf(ids.id);
      return;
    }
    this.key = undefined;
  }
}
