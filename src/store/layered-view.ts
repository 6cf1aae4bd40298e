/**
 * Combines the layers of a store into one view. The layers are, newest first:
 *
 *   top     the active memtable, or an image of it
 *   layers  frozen memtables, newest first
 *   base    the base tree, or a snapshot of it
 *
 * The newest layer that has a key wins. A scan merges one cursor per layer. Each cursor skips the
 * ranges that newer layers have deleted, so a long deleted range costs one seek. So does a sequence
 * of tombstones after the first scan over it (tombstone-skip-ranges.ts).
 */
import type { Key } from "../base/key.ts";
import { countRowRead } from "../base/steps.ts";
import type { ValueOrTombstone, RangeScanOptions, ReadView, Row } from "./base-tree.ts";
import { copyRowIfBorrowed } from "./borrowed-row.ts";
import { SKIP_RANGE_TOMBSTONES_MIN } from "./tombstone-skip-ranges.ts";
import type { LayerSnapshot } from "./layer-snapshot.ts";
import { keyRangeContains, MergedRowIterator, RangeDeletionFilter } from "./merged-rows.ts";
import type { LayerEntryCursor, TombstoneObserver } from "./merged-rows.ts";
import { emptyMemtableSnapshot } from "./memtable.ts";
import type { MemtableSnapshot } from "./memtable.ts";
import type { DeletedRanges, RowKeyRange } from "./range-tombstones.ts";

/**
 * Holds a frozen memtable in the stack of layers. It becomes empty once the memtable is flushed.
 */
export class MemtableLayer {
  #snapshot: MemtableSnapshot;

  constructor(image: MemtableSnapshot) {
    this.#snapshot = image;
  }

  get image(): MemtableSnapshot {
    return this.#snapshot;
  }

  /** Frees the memtable after its flush. Reads then fall through to the base tree. */
  drop(): void {
    this.#snapshot = emptyMemtableSnapshot;
  }
}

/** Looks `key` up in the frozen layers and the base tree. */
export function getFromLowerLayers(
  layers: readonly MemtableLayer[],
  base: ReadView,
  key: Key,
): Uint8Array | undefined {
  for (let i = 0; i < layers.length; i++) {
    const entry = (layers[i] as MemtableLayer).image.lookup(key);
    if (entry !== undefined) return entry ?? undefined;
  }
  const row = base.get(key);
  if (row !== undefined) countRowRead(row.length);
  return row;
}

/**
 * A stable view of a stack of layers. The layers may change only in ways that do not affect reads.
 */
export class LayeredView<Top extends LayerSnapshot = LayerSnapshot> implements ReadView {
  readonly top: Top;
  readonly layers: readonly MemtableLayer[];
  readonly base: ReadView;

  constructor(top: Top, layers: readonly MemtableLayer[], base: ReadView) {
    this.top = top;
    this.layers = layers;
    this.base = base;
  }

  get(key: Key): Uint8Array | undefined {
    const entry = this.top.lookup(key);
    if (entry !== undefined) return entry ?? undefined;
    return getFromLowerLayers(this.layers, this.base, key);
  }

  range(start: Key, end: Key | undefined, options: RangeScanOptions = {}): Iterable<Row> {
    const scan = new LayeredScan(this, { start, end }, options);
    return new MergedRowIterator(() => scan.open(), options, scan);
  }
}

/** The number of deleted rows that a BaseSource reads ahead. */
const TOMBSTONES_AHEAD_MAX = 1024;

/**
 * Reads the base. Below the writes of a transaction, the base is a layered view itself. If the scan
 * may stop at deleted rows, this cursor presents those of the base as its own tombstones.
 */
class BaseSource implements LayerEntryCursor {
  key: Key | undefined = undefined;
  #row: Row | undefined = undefined;
  readonly #base: ReadView;
  readonly #options: RangeScanOptions;
  #span: RowKeyRange | undefined = undefined;
  #rows: Iterator<Row> | undefined = undefined;
  /** The keys of the deleted rows that precede `#row`. The cursor is at the one at `#passed`. */
  #tombstones: Key[] | undefined = undefined;
  #passed = 0;

  constructor(base: ReadView, options: RangeScanOptions) {
    const { reverse = false, where, search, stopsAtTombstone } = options;
    this.#base = base;
    this.#options = {
      reverse,
      search,
      borrows: where !== undefined,
      stopsAtTombstone:
        stopsAtTombstone && ((key) => (this.#tombstones ??= []).push(key) >= TOMBSTONES_AHEAD_MAX),
    };
  }

  /** The current row's value. Throws if the row is damaged. */
  get value(): ValueOrTombstone | undefined {
    return this.#tombstones === undefined ? this.#row?.[1] : null;
  }

  seek(span: RowKeyRange): void {
    this.close();
    this.#span = span;
    this.#rows = this.#base.range(span.start, span.end, this.#options)[Symbol.iterator]();
    this.advance();
  }

  advance(): void {
    if (this.#tombstones !== undefined) return this.#passTombstone(this.#tombstones);
    const step = this.#rows?.next();
    if (step === undefined || step.done === true) this.#rows = this.#row = undefined;
    else this.#row = step.value;
    this.#passed = 0;
    this.key = this.#tombstones?.[0] ?? this.#row?.[0];
  }

  #passTombstone(tombstones: readonly Key[]): void {
    const last = tombstones[this.#passed] as Key;
    this.key = tombstones[++this.#passed];
    if (this.key !== undefined) return;
    this.#tombstones = undefined;
    this.key = this.#row?.[0];
    if (tombstones.length < TOMBSTONES_AHEAD_MAX) return;
    const { start, end } = this.#span as RowKeyRange;
    this.seek(this.#options.reverse === true ? { start, end: last } : { start: `${last}\0`, end });
  }

  keep(): void {
    if (this.key !== undefined && this.#row !== undefined) this.#row = copyRowIfBorrowed(this.#row);
  }

  close(): void {
    this.#rows?.return?.();
    this.#rows = undefined;
    this.#tombstones = undefined;
    this.key = undefined;
  }
}

/**
 * Opens the cursors of one scan, and records long runs of tombstones so that later scans can skip
 * them (tombstone-skip-ranges.ts).
 */
class LayeredScan implements TombstoneObserver {
  readonly #view: LayeredView;
  readonly #span: RowKeyRange;
  readonly #options: RangeScanOptions;
  readonly #reverse: boolean;
  /**
   * The cursors, newest layer first. The last one reads the base tree and has no entry in
   * `#snapshots`.
   */
  readonly #sources: LayerEntryCursor[] = [];
  readonly #snapshots: LayerSnapshot[] = [];
  #lastRow: Key | undefined = undefined;
  #lastTombstone: Key = "";
  #tombstones = 0;

  constructor(view: LayeredView, span: RowKeyRange, options: RangeScanOptions) {
    this.#view = view;
    this.#span = span;
    this.#options = options;
    this.#reverse = options.reverse ?? false;
  }

  open(): LayerEntryCursor[] {
    const { top, layers, base } = this.#view;
    let span: RowKeyRange | undefined = this.#span;
    let hidden: DeletedRanges[] = [];
    for (let layer = -1; layer < layers.length; layer++) {
      const image = layer < 0 ? top : (layers[layer] as MemtableLayer).image;
      if (image.gaps !== undefined) span = image.gaps.skip(span, this.#reverse);
      if (span === undefined) return this.#sources;
      if (image.entryCount > 0 || image.gaps !== undefined) {
        this.#snapshots.push(image);
        this.#add(image.openCursor(this.#reverse), hidden, span);
      }
      if (image.hidden !== undefined) hidden = [...hidden, image.hidden];
    }
    this.#add(new BaseSource(base, this.#options), hidden, span);
    return this.#sources;
  }

  pass(key: Key, source: LayerEntryCursor): void {
    this.#lastTombstone = key;
    this.#tombstones++;
    const layer = Math.min(this.#sources.indexOf(source), this.#snapshots.length - 1);
    for (let upper = 0; upper <= layer; upper++) {
      const { gaps } = this.#snapshots[upper] as LayerSnapshot;
      if (gaps?.has(key) !== true) continue;
      const { start, end } = this.#span;
      const rest = this.#reverse ? { start, end: `${key}\0` } : { start: key, end };
      // Count a skipped range of deleted rows as half of the tombstones needed to record a new
      // range. Two consecutive ranges then reach that threshold and are recorded as one.
      this.#tombstones += SKIP_RANGE_TOMBSTONES_MIN / 2;
      return this.#jump(this.#sources.slice(upper), gaps.skip(rest, this.#reverse));
    }
  }

  endAt(row: Key | undefined): void {
    // A search leaves out live rows, so it does not know where a sequence of tombstones begins.
    if (this.#tombstones >= SKIP_RANGE_TOMBSTONES_MIN && this.#options.search === undefined) {
      const before = this.#lastRow;
      const last = this.#lastTombstone;
      const gap = this.#reverse
        ? { start: last, end: before ?? this.#span.end }
        : { start: before === undefined ? this.#span.start : `${before}\0`, end: `${last}\0` };
      this.#view.top.addGap(gap, this.#tombstones);
    }
    this.#tombstones = 0;
    this.#lastRow = row;
  }

  #add(source: LayerEntryCursor, hidden: readonly DeletedRanges[], span: RowKeyRange): void {
    const visible =
      hidden.length === 0 ? source : new RangeDeletionFilter(source, hidden, this.#reverse);
    visible.seek(span);
    this.#sources.push(visible);
  }

  #jump(sources: readonly LayerEntryCursor[], rest: RowKeyRange | undefined): void {
    for (const source of sources) {
      if (rest === undefined) source.close();
      else if (source.key !== undefined && !keyRangeContains(rest, source.key)) source.seek(rest);
    }
  }
}
