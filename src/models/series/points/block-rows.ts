/**
 * Blocks as rows: reading those of a series, and writing and removing them with the statistics of
 * their windows in step.
 */
import type { Key } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { BLOCK_POINTS_MAX, BlockSource, encodeBlock, encodePoint } from "./block.ts";
import type { Column } from "../columns/column.ts";
import type { Head } from "./head.ts";
import { MergedSource } from "./merged-source.ts";
import {
  forgetNewest,
  hasNewest,
  NEWEST_POINTS_MIN,
  putNewest,
  readNewest,
} from "./newest-point.ts";
import type { NewestSource } from "./newest-point.ts";
import type { PointSource } from "./point-source.ts";
import {
  allSpans,
  blockKeyIn,
  blocksBetween,
  blockWindowPrefix,
  readBlockKey,
  spanOf,
} from "../catalog/rows.ts";
import type { WindowPlace } from "../catalog/rows.ts";
import { OFFSET_END } from "../catalog/series-time.ts";
import { readStats, writeStats } from "./window-stats.ts";
import type { WindowStats } from "./window-stats.ts";

/** A block with long strings has fewer points, so that it stays below this; one point may not. */
export const BLOCK_BYTES_MAX = 1024 * 1024;
/** After so many bytes of blocks an operation begins no more, so it fits one NATS message. */
export const OPERATION_BYTES = 512 * 1024;

/** A block and its row. */
export interface StoredBlock {
  readonly key: Key;
  readonly source: BlockSource;
}

export interface SeriesWindow extends WindowPlace {
  readonly seriesId: number;
}

/** Blocks of a series in a window that may have points from `from` to `to`. */
export function readBlocks(
  view: ReadView,
  at: SeriesWindow,
  range: { readonly from: number; readonly to: number; readonly spans: number },
): StoredBlock[] {
  const blocks: StoredBlock[] = [];
  for (const { start, end } of blocksBetween(at, range)) {
    for (const [key, bytes] of view.range(start, end)) blocks.push(storedBlock(key, bytes));
  }
  return blocks;
}

/** Bytes of each of the blocks that readBlocks() gives. */
export function blockSizes(
  view: ReadView,
  at: SeriesWindow,
  range: { readonly from: number; readonly to: number; readonly spans: number },
): number[] {
  const sizes: number[] = [];
  for (const { start, end } of blocksBetween(at, range)) {
    for (const [, bytes] of view.range(start, end)) sizes.push(bytes.length);
  }
  return sizes;
}

/**
 * The block that begins first of those that end at `from` or later and begin before `to`;
 * undefined: there is none.
 */
export function firstBlock(
  view: ReadView,
  at: SeriesWindow,
  range: { readonly from: number; readonly to: number; readonly spans: number },
): PointSource | undefined {
  let first: PointSource | undefined;
  // From 1 on: then each span has a range of its own.
  const from = Math.max(1, range.from);
  for (const { start, end } of blocksBetween(at, { ...range, from })) {
    for (const [key, bytes] of view.range(start, end)) {
      const { source } = storedBlock(key, bytes);
      if (source.lastOffset < range.from) continue;
      if (first === undefined || source.firstOffset < first.firstOffset) first = source;
      break;
    }
  }
  return first;
}

/**
 * Where the block begins that begins last of those that may have points from `from` to `to`;
 * undefined: there is none.
 */
export function lastFirstOffset(
  view: ReadView,
  at: SeriesWindow,
  range: { readonly from: number; readonly to: number; readonly spans: number },
): number | undefined {
  let last: number | undefined;
  // From 1 on: then each span has a range of its own.
  const from = Math.max(1, range.from);
  for (const { start, end } of blocksBetween(at, { ...range, from })) {
    for (const [key] of view.range(start, end, { reverse: true, limit: 1 })) {
      last = Math.max(last ?? 0, readBlockKey(key).first);
    }
  }
  return last;
}

/**
 * Blocks of a series in a window that have points from `from` to `to`, up to a head, and all that
 * overlap those, and so on: no other block up to that head overlaps any of them.
 */
export function readOverlapping(
  view: ReadView,
  at: SeriesWindow,
  range: {
    readonly from: number;
    readonly to: number;
    readonly spans: number;
    readonly head: number;
  },
): StoredBlock[] {
  let { from, to } = range;
  for (;;) {
    const { spans, head } = range;
    const blocks = readBlocks(view, at, { from, to, spans }).filter(({ source }) => {
      return source.sequence <= head && source.lastOffset >= from && source.firstOffset <= to;
    });
    const first = Math.min(...blocks.map(({ source }) => source.firstOffset));
    const last = Math.max(...blocks.map(({ source }) => source.lastOffset));
    if (first >= from && last <= to) return blocks;
    from = Math.min(first, from);
    to = Math.max(last, to);
  }
}

export function storedBlock(key: Key, bytes: Uint8Array): StoredBlock {
  return { key, source: new BlockSource(bytes, readBlockKey(key)) };
}

interface NewBlock {
  readonly seriesId: number;
  readonly sequence: number;
  readonly first: number;
  readonly last: number;
  readonly points: number;
}

/** Changes of blocks of one window in one transaction; finish() writes what they come to. */
export class BlockEdit {
  readonly #tx: Transaction;
  readonly #window: WindowPlace;
  readonly #prefix: Key;
  readonly #stats: WindowStats;
  #points = 0;
  #blocks = 0;
  #bytes = 0;
  #written = 0;
  #spans = 0;
  #from = Number.POSITIVE_INFINITY;
  #to = 0;
  /** Whether rows of newest points were written. */
  #hasNewest = false;

  constructor(tx: Transaction, window: WindowPlace) {
    this.#tx = tx;
    this.#window = window;
    // Before anything is written: a read after many writes of an operation has to sort them.
    this.#stats = readStats(tx, window);
    this.#prefix = blockWindowPrefix(window);
  }

  /** Bytes of the blocks that it wrote. */
  get written(): number {
    return this.#written;
  }

  /** Whether it wrote enough for one operation. */
  get isFull(): boolean {
    return this.#written >= OPERATION_BYTES;
  }

  /**
   * Writes what a head has of a series, without repeats, as blocks: from row `start` on, at least
   * one block, and until it is full. Returns the first row that is left.
   */
  seal(seriesId: number, sealed: NewestSource, start: number): number {
    if (start === 0) this.#noteNewest(seriesId, sealed);
    const end = sealed.source.count;
    let next = start;
    do next = this.#putBlock(seriesId, sealed, { start: next, end });
    while (next < end && !this.isFull);
    return next;
  }

  /** Writes rows `start` to `end` (not included) of a source without repeats as blocks. */
  put(seriesId: number, source: PointSource, rows: { start: number; end: number }): void {
    if (rows.start === rows.end) return;
    const points = { source, columns: columnsOf(source) };
    for (let { start } = rows; start < rows.end;) {
      start = this.#putBlock(seriesId, points, { start, end: rows.end });
    }
  }

  /** Writes the first rows as one block; returns the first that is left. */
  #putBlock(
    seriesId: number,
    { source, columns }: NewestSource,
    rows: { readonly start: number; readonly end: number },
  ): number {
    const offsets = source.offsets();
    const { start } = rows;
    let points = Math.min(BLOCK_POINTS_MAX, rows.end - start);
    let bytes = encodeBlock({ offsets, columns, start, end: start + points });
    while (bytes.length > BLOCK_BYTES_MAX && points > 1) {
      points = Math.ceil(points / Math.ceil(bytes.length / BLOCK_BYTES_MAX));
      bytes = encodeBlock({ offsets, columns, start, end: start + points });
    }
    const first = offsets[start] as number;
    const last = offsets[start + points - 1] as number;
    this.#putBytes(bytes, { seriesId, sequence: source.sequence, first, last, points });
    return start + points;
  }

  /** To be called when points of a series are deleted. */
  forgetNewest(seriesId: number): void {
    if (this.#mayHaveNewest()) forgetNewest(this.#tx, this.#window, seriesId);
  }

  #noteNewest(seriesId: number, sealed: NewestSource): void {
    const at = { ...this.#window, seriesId };
    const { count, lastOffset: from } = sealed.source;
    const known = this.#mayHaveNewest() ? readNewest(this.#tx, at, seriesId) : undefined;
    if (known === undefined ? count < NEWEST_POINTS_MIN : known.lastOffset > from) return;
    const range = { from, to: OFFSET_END, spans: allSpans };
    const others = known === undefined ? readBlocks(this.#tx, at, range) : [{ source: known }];
    const rivals = others.flatMap(({ source }) => (source.lastOffset >= from ? [source] : []));
    this.#hasNewest = true;
    if (rivals.length === 0) return putNewest(this.#tx, at, sealed);
    const source = new MergedSource([sealed.source, ...rivals]);
    putNewest(this.#tx, at, { source, columns: columnsOf(source) });
  }

  #mayHaveNewest(): boolean {
    return this.#hasNewest || this.#stats.newest === 1;
  }

  /** Writes a row of a head as a block; false: that takes seal(). */
  putPoint(seriesId: number, head: Head, row: number): boolean {
    if (this.#mayHaveNewest() && hasNewest(this.#tx, this.#window, seriesId)) return false;
    const bytes = encodePoint(head, row);
    if (bytes === undefined) return false;
    const first = head.offsetOf(row);
    this.#putBytes(bytes, { seriesId, sequence: head.sequence, first, last: first, points: 1 });
    return true;
  }

  #putBytes(bytes: Uint8Array, block: NewBlock): void {
    const { seriesId, sequence, first, last } = block;
    const span = spanOf(last - first);
    this.#tx.put(blockKeyIn(this.#prefix, { seriesId, span, first, sequence }), bytes);
    this.#written += bytes.length;
    this.#spans |= 1 << span;
    this.#from = Math.min(this.#from, first);
    this.#to = Math.max(this.#to, last);
    this.#count(block.points, bytes.length, 1);
  }

  remove(block: StoredBlock): void {
    this.#tx.delete(block.key);
    this.#count(-block.source.count, -block.source.byteLength, -1);
  }

  /** Brings the window's statistics up to date after blocks were changed. */
  finish(): void {
    this.#finish(0, false);
  }

  /** Likewise, after blocks of a head were written; `isLast`: it has no more for this window. */
  finishSeal(isLast: boolean): void {
    this.#finish(isLast ? 1 : 0, true);
  }

  #finish(seals: number, isDirty: boolean): void {
    if (this.#blocks === 0 && this.#points === 0 && this.#bytes === 0 && seals === 0) return;
    const stats = this.#stats;
    const isDirtier = isDirty && this.#from <= this.#to;
    const dirty = stats.dirtyFrom <= stats.dirtyTo ? stats : { dirtyFrom: this.#from, dirtyTo: 0 };
    writeStats(this.#tx, this.#window, {
      points: stats.points + this.#points,
      blocks: stats.blocks + this.#blocks,
      bytes: stats.bytes + this.#bytes,
      spans: stats.spans | this.#spans,
      seals: stats.seals + seals,
      dirtyFrom: isDirtier ? Math.min(dirty.dirtyFrom, this.#from) : stats.dirtyFrom,
      dirtyTo: isDirtier ? Math.max(dirty.dirtyTo, this.#to) : stats.dirtyTo,
      newest: this.#mayHaveNewest() ? 1 : 0,
    });
  }

  #count(points: number, bytes: number, blocks: number): void {
    this.#points += points;
    this.#bytes += bytes;
    this.#blocks += blocks;
  }
}

export function columnsOf(source: PointSource): readonly (readonly [number, Column])[] {
  const columns: (readonly [number, Column])[] = [];
  for (const id of source.fieldIds()) {
    const column = source.column(id);
    if (column !== undefined) columns.push([id, column]);
  }
  return columns;
}
