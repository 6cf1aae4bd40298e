/**
 * The memtable: the rows, deletions and deleted ranges that are not in the base tree yet.
 *
 * An entry is a value or null, a tombstone: "deleted here, whatever lower layers say". A deleted
 * range removes the memtable's own entries in it and hides the rows of lower layers; an entry
 * written later stands on its own. So a key is decided by its entry, else by the deleted ranges,
 * else by the layers below.
 *
 * Rows are kept with their old versions in a few typed arrays (memtable/), so `image()` costs one
 * small object, and memory is only given back with the whole memtable.
 */
import type { Key } from "../base/key.ts";
import type { Entry } from "./base-tree.ts";
import { GAP_ROWS_MIN, Gaps } from "./gaps.ts";
import type { LayerImage } from "./layer-image.ts";
import { RowsCursor, SpanCursor } from "./memtable/rows-cursor.ts";
import {
  DELETED,
  rowOverheadBytes,
  SWEPT,
  UNWRITTEN,
  VersionedRows,
} from "./memtable/versioned-rows.ts";
import type { RowsReader } from "./memtable/versioned-rows.ts";
import type { EntrySource } from "./merged-rows.ts";
import { OrderedTree, treeFloor } from "./ordered-tree.ts";
import { packed, PackedKey } from "./packed-key.ts";
import { firstVisible, hideRange, hides } from "./range-tombstones.ts";
import type { HiddenRanges, Span } from "./range-tombstones.ts";

/** Memory of a deleted range: two short strings on the heap, and their slots. */
const RANGE_BYTES = 480;
/** Checking so many writes against a gap costs as much as passing one of its tombstones again. */
const WRITES_PER_TOMBSTONE = 128;
/** Every put searches the gaps, so a small hash leaves none. A scan that passes it still does. */
const SWEPT_ROWS_MIN = 32;

const gapStart = new PackedKey();
const gapEnd = new PackedKey();

/** A memtable as it was at some moment. Its rows never change. */
export class MemtableImage implements LayerImage, RowsReader {
  readonly rows: VersionedRows;
  readonly version: number;
  readonly entryCount: number;
  readonly hidden: HiddenRanges | undefined;
  readonly hiddenCount: number;
  readonly bytes: number;
  readonly rowBytes: number;
  gaps: Gaps | undefined;
  shortcuts: RowsReader["shortcuts"];
  readonly #memtable: Memtable;

  constructor(memtable: Memtable, hidden: OrderedTree<Key | null>, gaps: Gaps | undefined) {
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

  lookup(key: Key): Entry | undefined {
    const entry = entryOf(this.rows, key, this);
    if (entry !== undefined || this.hidden === undefined) return entry;
    return hides(treeFloor(this.hidden, key), key) ? null : undefined;
  }

  openCursor(reverse: boolean): EntrySource {
    return new RowsCursor(this.rows, this, reverse);
  }

  addGap(gap: Span, tombstones: number): void {
    (this.gaps ??= new Gaps()).add(gap);
    const isWorthIt = this.rows.writesSince(this.version) <= tombstones * WRITES_PER_TOMBSTONE;
    if (isWorthIt) this.#memtable.addGap(gap, this.version);
  }
}

function entryOf(rows: VersionedRows, key: Key, reader?: RowsReader): Entry | undefined {
  const id = rows.keys.find(packed(key));
  const length = id === 0 ? UNWRITTEN : rows.lengthOf(id, reader);
  if (length >= 0) return rows.valueFound(length);
  return length === UNWRITTEN ? undefined : null;
}

export class Memtable {
  readonly rows: VersionedRows;
  readonly #hidden: OrderedTree<Key | null>;
  #gaps: Gaps | undefined;
  #image: MemtableImage | undefined;

  /** An empty memtable, or one that goes on from an image. */
  constructor(image?: MemtableImage) {
    this.rows = image?.rows.copyFor(image) ?? new VersionedRows();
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

  /** The value; null when the key is deleted here; undefined when lower layers decide. */
  lookup(key: Key): Entry | undefined {
    const entry = entryOf(this.rows, key);
    if (entry !== undefined || this.#hidden.size === 0) return entry;
    return hides(this.#hidden.floor(key), key) ? null : undefined;
  }

  /** Sets the entry of a key. The value may be kept, so it must not change any more. */
  set(key: Key, entry: Entry): void {
    this.#image = undefined;
    const id = this.rows.idFor(packed(key));
    if (entry === null) return this.rows.mark(id, DELETED);
    this.rows.put(id, entry);
    this.#gaps?.exclude(key);
  }

  /** Deletes the entries with start <= key < end and hides such rows of lower layers. */
  deleteRange(start: Key, end: Key | undefined): void {
    if (end !== undefined && end <= start) return;
    this.#image = undefined;
    this.#sweep({ start, end });
    hideRange(this.#hidden, start, end);
  }

  /** Notes a gap that a reader has found at an earlier version. */
  addGap(gap: Span, version: number): void {
    const { rows } = this;
    const gaps = (this.#gaps ??= new Gaps());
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

  /** The memtable as it is now. */
  image(): MemtableImage {
    return (this.#image ??= new MemtableImage(this, this.#hidden, this.#gaps));
  }

  /** Skips gaps, because models delete ever longer ranges from the same start. */
  #sweep({ start, end }: Span): void {
    const { rows } = this;
    const gaps = this.#gaps === undefined ? [] : [this.#gaps.current];
    const cursor = new SpanCursor(rows);
    let count = 0;
    let again = 0;
    let last = 0;
    let part = firstVisible(gaps, { start, end });
    while (part !== undefined) {
      for (cursor.seek(part); cursor.id !== 0; cursor.advance()) {
        last = cursor.id;
        count++;
        if (rows.lengthOf(last) >= DELETED) rows.mark(last, SWEPT);
        else again++;
      }
      part = part.end === end ? undefined : firstVisible(gaps, { start: part.end as Key, end });
    }
    if (count < (again > 0 ? GAP_ROWS_MIN : SWEPT_ROWS_MIN)) return;
    this.addGap({ start, end: `${rows.keys.keyOf(last)}\0` }, rows.version);
  }
}

/** The image of a memtable that nothing was written to. */
export const emptyImage = new Memtable().image();
