/**
 * The memtable holds the rows, deletions and deleted ranges that are not in the base tree yet.
 *
 * An entry is a value or null. Null is a tombstone, which hides the key in lower layers. A range
 * deletion removes the memtable's entries in the range and hides the rows of lower layers, but does
 * not affect later writes. So a lookup checks the key's entry first, then the deleted ranges, and
 * then the layers below.
 *
 * Rows and their old versions are kept in a few typed arrays (memtable/). `image()` therefore costs
 * one small object, and memory is freed only with the whole memtable.
 */
import type { Key } from "../base/key.ts";
import type { ValueOrTombstone } from "./base-tree.ts";
import { SKIP_RANGE_TOMBSTONES_MIN, TombstoneSkipRanges } from "./tombstone-skip-ranges.ts";
import type { LayerSnapshot } from "./layer-snapshot.ts";
import { MemtableEntryCursor, KeyIdRangeCursor } from "./memtable/memtable-entry-cursor.ts";
import {
  rowOverheadBytes,
  UNWRITTEN_ROW_MARKER,
  VersionedRows,
} from "./memtable/versioned-rows.ts";
import type { VersionedReadState } from "./memtable/versioned-rows.ts";
import type { LayerEntryCursor } from "./merged-rows.ts";
import { OrderedTree, treeFloor } from "./ordered-tree.ts";
import { packKey, PackedKey } from "./packed-key.ts";
import { firstUndeletedRange, addDeletedRange, isKeyInDeletedRange } from "./range-tombstones.ts";
import type { DeletedRanges, RowKeyRange } from "./range-tombstones.ts";

/** The estimated memory of a deleted range: two short strings on the heap and their tree slots. */
const RANGE_BYTES = 480;
/**
 * When a scan of an older snapshot finds consecutive tombstones, the memtable records their range
 * for later scans to skip (tombstone-skip-ranges.ts), but only if at most this many writes per
 * tombstone have happened since. Each of those writes must be checked against the range, and
 * checking more would cost more than scanning the tombstones again.
 */
const WRITES_PER_TOMBSTONE = 128;
/**
 * A range deletion that removes at least this many entries is recorded as a range for scans to skip
 * (tombstone-skip-ranges.ts). Every put searches those ranges, so deleting a small Redis hash
 * should not add one. A later scan can still add it.
 */
const SWEPT_ROWS_MIN = 32;
/** A range deletion gives this many rows a new version, and only marks the others (sweep-marks.ts). */
export const VERSIONED_ROWS_MAX = 8192;

const gapStart = new PackedKey();
const gapEnd = new PackedKey();

/** A memtable as it was at some moment. Its rows never change. */
export class MemtableSnapshot implements LayerSnapshot, VersionedReadState {
  readonly rows: VersionedRows;
  readonly version: number;
  readonly entryCount: number;
  readonly hidden: DeletedRanges | undefined;
  readonly hiddenCount: number;
  readonly bytes: number;
  readonly rowBytes: number;
  gaps: TombstoneSkipRanges | undefined;
  shortcuts: VersionedReadState["shortcuts"];
  readonly #memtable: Memtable;

  constructor(
    memtable: Memtable,
    hidden: OrderedTree<Key | null>,
    gaps: TombstoneSkipRanges | undefined,
  ) {
    this.#memtable = memtable;
    this.rows = memtable.rows;
    this.version = this.rows.pin();
    this.entryCount = this.rows.keys.count;
    this.hidden = hidden.size === 0 ? undefined : hidden.capture();
    this.hiddenCount = hidden.size;
    this.bytes = memtable.bytes;
    this.rowBytes = memtable.rowBytes;
    this.gaps = gaps?.copy();
  }

  lookup(key: Key): ValueOrTombstone | undefined {
    const entry = entryOf(this.rows, key, this);
    if (entry !== undefined || this.hidden === undefined) return entry;
    return isKeyInDeletedRange(treeFloor(this.hidden, key), key) ? null : undefined;
  }

  openCursor(reverse: boolean): LayerEntryCursor {
    return new MemtableEntryCursor(this.rows, this, reverse);
  }

  addGap(gap: RowKeyRange, tombstones: number): void {
    (this.gaps ??= new TombstoneSkipRanges()).add(gap);
    const isWorthIt = this.rows.writesSince(this.version) <= tombstones * WRITES_PER_TOMBSTONE;
    if (isWorthIt) this.#memtable.addGap(gap, this.version);
  }
}

function entryOf(
  rows: VersionedRows,
  key: Key,
  reader?: VersionedReadState,
): ValueOrTombstone | undefined {
  const id = rows.keys.find(packKey(key));
  const length = id === 0 ? UNWRITTEN_ROW_MARKER : rows.lengthOf(id, reader);
  if (length >= 0) return rows.valueFound(length);
  return length === UNWRITTEN_ROW_MARKER ? undefined : null;
}

export class Memtable {
  readonly rows: VersionedRows;
  readonly #hidden: OrderedTree<Key | null>;
  #gaps: TombstoneSkipRanges | undefined;
  #snapshot: MemtableSnapshot | undefined;

  /** Creates an empty memtable, or a copy of the state in `image`. */
  constructor(image?: MemtableSnapshot) {
    this.rows =
      image?.rows.copyFor(image, image.rowBytes - image.hiddenCount * rowOverheadBytes) ??
      new VersionedRows();
    this.#hidden = new OrderedTree(image?.hidden, image?.hiddenCount);
    this.#gaps = image?.gaps?.copy();
  }

  /** Memory in use, including replaced values. */
  get bytes(): number {
    return this.rows.bytes + this.#hidden.size * RANGE_BYTES;
  }

  /** Estimated size of what a flush would write. Deletions make it smaller. */
  get rowBytes(): number {
    return this.rows.rowBytes + this.#hidden.size * rowOverheadBytes;
  }

  /**
   * Returns the value, null if this memtable deletes the key, or undefined if lower layers must be
   * checked.
   */
  lookup(key: Key): ValueOrTombstone | undefined {
    const entry = entryOf(this.rows, key);
    if (entry !== undefined || this.#hidden.size === 0) return entry;
    return isKeyInDeletedRange(this.#hidden.floor(key), key) ? null : undefined;
  }

  /** Sets the entry of a key. The value may be kept, so it must not change any more. */
  set(key: Key, entry: ValueOrTombstone): void {
    this.#snapshot = undefined;
    const id = this.rows.idFor(packKey(key));
    if (entry === null) return this.rows.delete(id);
    this.rows.put(id, entry);
    this.#gaps?.exclude(key);
  }

  /** Deletes the entries with start <= key < end and hides such rows of lower layers. */
  deleteRange(start: Key, end: Key | undefined): void {
    if (end !== undefined && end <= start) return;
    this.#snapshot = undefined;
    this.#sweep({ start, end });
    addDeletedRange(this.#hidden, start, end);
  }

  /** Works like deleteRange(), but keeps this memtable's own entries. */
  hideLowerLayers(start: Key, end: Key | undefined): void {
    if (end !== undefined && end <= start) return;
    this.#snapshot = undefined;
    addDeletedRange(this.#hidden, start, end);
  }

  /**
   * Records a key range in which a scan at `version` found only deleted rows, excluding the keys
   * that were put since.
   */
  addGap(gap: RowKeyRange, version: number): void {
    const { rows } = this;
    const gaps = (this.#gaps ??= new TombstoneSkipRanges());
    gaps.add(gap);
    if (version === rows.version) return;
    gapStart.pack(gap.start);
    gapEnd.pack(gap.end ?? "");
    const { words } = rows.keys.list;
    rows.eachWriteSince(version, (id) => {
      if (rows.lengthOf(id) < 0 || gapStart.compare(words, id) > 0) return;
      if (gap.end === undefined || gapEnd.compare(words, id) > 0) gaps.exclude(rows.keys.keyOf(id));
    });
  }

  /** Returns an immutable snapshot of the current state. */
  image(): MemtableSnapshot {
    return (this.#snapshot ??= new MemtableSnapshot(this, this.#hidden, this.#gaps));
  }

  /**
   * Marks the entries in a key range as removed. It skips subranges that are already known to be
   * deleted, because data models repeatedly delete growing ranges with the same start.
   */
  #sweep({ start, end }: RowKeyRange): void {
    const { rows } = this;
    const gaps = this.#gaps === undefined ? [] : [this.#gaps.current];
    const cursor = new KeyIdRangeCursor(rows);
    let count = 0;
    let again = 0;
    let last = 0;
    let part = firstUndeletedRange(gaps, { start, end });
    while (part !== undefined) {
      for (cursor.seek(part); cursor.id !== 0; cursor.advance()) {
        last = cursor.id;
        if (++count > VERSIONED_ROWS_MAX) {
          // One sweep takes all remaining parts, because a memtable can mark only a few.
          part = { start: rows.keys.keyOf(last), end };
          cursor.seek(part);
          last = rows.sweepMany(cursor);
        } else if (!rows.sweep(last)) again++;
      }
      part =
        part.end === end ? undefined : firstUndeletedRange(gaps, { start: part.end as Key, end });
    }
    if (count < (again > 0 ? SKIP_RANGE_TOMBSTONES_MIN : SWEPT_ROWS_MIN)) return;
    this.addGap({ start, end: `${rows.keys.keyOf(last)}\0` }, rows.version);
  }
}

/** The snapshot of a memtable that nothing was written to. */
export const emptyMemtableSnapshot = new Memtable().image();
