/**
 * Reads the block rows of a series, and writes and removes blocks while keeping the window
 * statistics up to date.
 */
import { must } from "../../../base/assert.ts";
import type { Key } from "../../../base/key.ts";
import { finishSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { KeyRange } from "../../../shard/commit-history.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView, Row } from "../../../store/base-tree.ts";
import {
  BLOCK_POINTS_MAX,
  BlockPointSource,
  encodeBlock,
  encodeSinglePointBlock,
} from "./block.ts";
import type { Column } from "../columns/column.ts";
import { fieldTypeCodes } from "../columns/field-type.ts";
import type { HeadBuffer } from "./head-buffer.ts";
import { MergedPointSource } from "./merged-source.ts";
import {
  deleteNewestPoint,
  hasNewestPoint,
  POINTS_TO_CACHE_NEWEST_MIN,
  putNewestPoint,
  readNewestPoint,
} from "./newest-point.ts";
import type { PointSourceWithColumns } from "./newest-point.ts";
import type { PointSource } from "./point-source.ts";
import {
  blockKeyInWindow,
  blockKeyRangesForTimeRange,
  windowBlocksPrefix,
  readBlockKey,
  blockDurationClassOf,
  offsetBeyondBlock,
} from "../catalog/rows.ts";
import type { TimeWindowId } from "../catalog/rows.ts";
import { WINDOW_OFFSET_END_NS } from "../catalog/series-time.ts";
import { readWindowStats, writeWindowStats } from "./window-stats.ts";
import type { WindowStats } from "./window-stats.ts";

/**
 * The size limit of a block. Long strings reduce its point count; only a single point may exceed
 * it.
 */
export const BLOCK_BYTES_MAX = 1024 * 1024;
/** The characters of a block's strings. The rest is for their lengths and the other columns. */
const BLOCK_TEXT_MAX = (BLOCK_BYTES_MAX * 7) / 8;
/**
 * An operation starts no new block after writing this many bytes, so it fits in one NATS message.
 */
export const BLOCK_BYTES_PER_OPERATION = 512 * 1024;

/** The cost of the blocks that one step reads in each class of block duration. */
export const READ_BYTES = 4 * 1024 * 1024;
/** Reading a small block takes about as long as reading this many bytes. */
const BLOCK_OVERHEAD_BYTES = 2048;
/** How often readOverlappingBlocks() extends its range. */
const EXTENSIONS_MAX = 2;

export function readCostOf(block: { readonly byteLength: number }): number {
  return block.byteLength + BLOCK_OVERHEAD_BYTES;
}

/** A block together with its row key. */
export interface StoredBlock {
  readonly key: Key;
  readonly source: BlockPointSource;
}

export interface SeriesWindowId extends TimeWindowId {
  readonly seriesId: number;
}

/**
 * Yields the block rows of a key range, and undefined after every READ_BYTES. A key does not say
 * where its block ends, so even a read of one point may pass all blocks of a minute. No cursor is
 * open at undefined, so the caller may pause there.
 */
function* rowsInSteps(view: ReadView, keys: KeyRange, reverse = false): Generator<Row | undefined> {
  for (let { start, end } = keys; ;) {
    let bytes = 0;
    for (const row of view.range(start, end, { reverse })) {
      yield row;
      bytes += readCostOf(row[1]);
      if (bytes < READ_BYTES) continue;
      if (reverse) end = row[0];
      else start = `${row[0]}\x00`;
      break;
    }
    if (bytes < READ_BYTES) return;
    yield;
  }
}

/** Returns the blocks of a series in a window that may have points between `from` and `to`. */
export function* readBlocks(
  view: ReadView,
  at: SeriesWindowId,
  range: { readonly from: number; readonly to: number; readonly spans: number },
): Steps<StoredBlock[]> {
  const blocks: StoredBlock[] = [];
  for (const keys of blockKeyRangesForTimeRange(at, range)) {
    for (const row of rowsInSteps(view, keys)) {
      if (row === undefined) yield;
      else blocks.push(openStoredBlock(row[0], row[1]));
    }
  }
  return blocks;
}

/** Works like readBlocks(), but gives up after a few megabytes. */
export function readBlocksIfFew(
  view: ReadView,
  at: SeriesWindowId,
  range: { readonly from: number; readonly to: number; readonly spans: number },
): StoredBlock[] | undefined {
  const blocks: StoredBlock[] = [];
  let bytes = 0;
  for (const { start, end } of blockKeyRangesForTimeRange(at, range)) {
    for (const [key, value] of view.range(start, end)) {
      if (bytes >= READ_BYTES) return undefined;
      blocks.push(openStoredBlock(key, value));
      bytes += readCostOf(value);
    }
  }
  return blocks;
}

/** All blocks that may have points in the part of a range before the offset `end`. */
export interface LeadingBlocks {
  readonly blocks: StoredBlock[];
  /** It is greater than the start of the range, and infinite if no blocks were left out. */
  readonly end: number;
}

/** Works like readBlocks(), but stops after a few megabytes. */
export function readLeadingBlocks(
  view: ReadView,
  at: SeriesWindowId,
  range: { readonly from: number; readonly to: number; readonly spans: number },
): LeadingBlocks {
  return finishSteps(readLeadingBlocksInSteps(view, at, range));
}

export function* readLeadingBlocksInSteps(
  view: ReadView,
  at: SeriesWindowId,
  range: { readonly from: number; readonly to: number; readonly spans: number },
): Steps<LeadingBlocks> {
  const blocks: StoredBlock[] = [];
  let end = Number.POSITIVE_INFINITY;
  for (const keys of blockKeyRangesForTimeRange(at, range)) {
    let bytes = 0;
    let earlierBytes = 0;
    for (const row of rowsInSteps(view, keys)) {
      if (row === undefined) {
        yield;
        continue;
      }
      const [key, value] = row;
      const block = openStoredBlock(key, value);
      const { firstOffset, lastOffset } = block.source;
      // A read passes earlier blocks again, so it must gain at least as much, or the cost is quadratic.
      if (bytes >= Math.max(READ_BYTES, earlierBytes) && firstOffset > range.from) {
        end = Math.min(end, firstOffset);
        break;
      }
      blocks.push(block);
      if (lastOffset < range.from) earlierBytes += readCostOf(value);
      else bytes += readCostOf(value);
    }
  }
  // The keys of a whole window are not in time order. From 1 on, each class has its own range.
  if (end < Infinity && range.from <= 0 && range.to >= WINDOW_OFFSET_END_NS)
    return yield* readLeadingBlocksInSteps(view, at, { ...range, from: 1 });
  return { blocks, end };
}

/**
 * Works like readLeadingBlocks() from the end of the range. The result has all blocks that may have
 * points from `start` on, which is within the range.
 */
export function* readTrailingBlocks(
  view: ReadView,
  at: SeriesWindowId,
  range: { readonly from: number; readonly to: number; readonly spans: number },
): Steps<{ readonly blocks: StoredBlock[]; readonly start: number }> {
  const blocks: StoredBlock[] = [];
  let start = range.from;
  for (const keys of blockKeyRangesForTimeRange(at, { ...range, from: Math.max(1, range.from) })) {
    // The blocks before `next` begin where no unread block of this class has points.
    let next = blocks.length;
    let gainedBytes = 0;
    let bytes = 0;
    for (const row of rowsInSteps(view, keys, true)) {
      if (row === undefined) {
        yield;
        continue;
      }
      const [key, value] = row;
      const beyond = offsetBeyondBlock(key);
      while ((blocks[next]?.source.firstOffset ?? -1) >= beyond)
        gainedBytes += readCostOf((blocks[next++] as StoredBlock).source);
      if (gainedBytes >= Math.max(READ_BYTES, bytes - gainedBytes)) start = Math.max(start, beyond);
      if (beyond <= start) break;
      blocks.push(openStoredBlock(key, value));
      bytes += readCostOf(value);
    }
  }
  return { blocks, start };
}

/** Yields the size in bytes of each block that readBlocks() would return. */
export function* readBlockByteSizes(
  view: ReadView,
  at: SeriesWindowId,
  range: { readonly from: number; readonly to: number; readonly spans: number },
): Iterable<number> {
  for (const { start, end } of blockKeyRangesForTimeRange(at, range)) {
    for (const [, bytes] of view.range(start, end)) yield bytes.length;
  }
}

/** Returns the earliest-starting block that overlaps the range, or undefined if there is none. */
export function* readEarliestBlockInRange(
  view: ReadView,
  at: SeriesWindowId,
  range: { readonly from: number; readonly to: number; readonly spans: number },
): Steps<PointSource | undefined> {
  let first: PointSource | undefined;
  // Starting at 1 or later makes blockKeyRangesForTimeRange() return a separate range for each
  // class of block duration.
  const from = Math.max(1, range.from);
  for (const keys of blockKeyRangesForTimeRange(at, { ...range, from })) {
    for (const row of rowsInSteps(view, keys)) {
      if (row === undefined) {
        yield;
        continue;
      }
      const { source } = openStoredBlock(row[0], row[1]);
      if (source.lastOffset < range.from) continue;
      if (first === undefined || source.firstOffset < first.firstOffset) first = source;
      break;
    }
  }
  return first;
}

/**
 * Returns the latest start offset of the blocks that may overlap the range, or undefined if there
 * are none.
 */
export function latestBlockStartOffset(
  view: ReadView,
  at: SeriesWindowId,
  range: { readonly from: number; readonly to: number; readonly spans: number },
): number | undefined {
  let last: number | undefined;
  // Starting at 1 or later makes blockKeyRangesForTimeRange() return a separate range for each
  // class of block duration.
  const from = Math.max(1, range.from);
  for (const { start, end } of blockKeyRangesForTimeRange(at, { ...range, from })) {
    for (const [key] of view.range(start, end, { reverse: true, limit: 1 })) {
      last = Math.max(last ?? 0, readBlockKey(key).first);
    }
  }
  return last;
}

/** The blocks that reach into the offsets from `start` to `end` (exclusive). */
export interface BlocksInSpan extends LeadingBlocks {
  readonly start: number;
}

/**
 * Returns the leading blocks of a series that overlap the range. If that takes only a few small
 * reads, the span is extended until no block reaches beyond it. Only blocks with a sequence number
 * up to `range.head` are considered.
 */
export function readOverlappingBlocks(
  view: ReadView,
  at: SeriesWindowId,
  range: {
    readonly from: number;
    readonly to: number;
    readonly spans: number;
    readonly head: number;
  },
): BlocksInSpan {
  const { spans, head } = range;
  const leading = readLeadingBlocks(view, at, range);
  let read = leading.blocks;
  let { from } = range;
  let to = Math.min(range.to, leading.end - 1);
  for (let extensions = 0; ; extensions++) {
    const blocks = blocksReaching(read, from, to).filter(({ source }) => source.sequence <= head);
    const found = { blocks, start: from, end: to + 1 };
    if (leading.end < Infinity || extensions === EXTENSIONS_MAX) return found;
    for (const { source } of blocks) {
      from = Math.min(from, source.firstOffset);
      to = Math.max(to, source.lastOffset);
    }
    if (from === found.start && to + 1 === found.end) return found;
    const wider = readBlocksIfFew(view, at, { from, to, spans });
    if (wider === undefined) return found;
    read = wider;
  }
}

/** Returns the blocks that reach into the inclusive range of offsets. */
export function blocksReaching(
  blocks: readonly StoredBlock[],
  from: number,
  to: number,
): StoredBlock[] {
  return blocks.filter(({ source }) => source.lastOffset >= from && source.firstOffset <= to);
}

export function openStoredBlock(key: Key, bytes: Uint8Array): StoredBlock {
  return { key, source: new BlockPointSource(bytes, readBlockKey(key)) };
}

interface NewBlock {
  readonly seriesId: number;
  readonly sequence: number;
  readonly first: number;
  readonly last: number;
  readonly points: number;
}

/** Modifies the blocks of one window in one transaction. finish() then updates the statistics. */
export class WindowBlockEditor {
  readonly #tx: Transaction;
  readonly #window: TimeWindowId;
  readonly #prefix: Key;
  readonly #stats: WindowStats;
  readonly #newestMin: number;
  #points = 0;
  #blocks = 0;
  #bytes = 0;
  #written = 0;
  #spans = 0;
  #from = Number.POSITIVE_INFINITY;
  #to = 0;
  /** Whether this edit has written newest-point rows. */
  #hasNewest = false;

  /** A series gets its first newest-point row when at least `newestMin` points are sealed. */
  constructor(tx: Transaction, window: TimeWindowId, newestMin = POINTS_TO_CACHE_NEWEST_MIN) {
    this.#tx = tx;
    this.#newestMin = newestMin;
    this.#window = window;
    // Read before writing, because a read after many writes forces the transaction to sort them.
    this.#stats = readWindowStats(tx, window);
    this.#prefix = windowBlocksPrefix(window);
  }

  /** The total size in bytes of the blocks written so far. */
  get written(): number {
    return this.#written;
  }

  /** Whether this edit has reached the size limit of one operation. */
  get isFull(): boolean {
    return this.#written >= BLOCK_BYTES_PER_OPERATION;
  }

  /**
   * Writes the deduplicated in-memory points of one series as blocks, beginning at row `start`.
   * Writes at least one block, stops when the edit is full, and returns the first unwritten row.
   */
  seal(seriesId: number, sealed: PointSourceWithColumns, start: number): number {
    const end = sealed.source.count;
    let next = start;
    do next = this.#putBlock(seriesId, sealed, { start: next, end });
    while (next < end && !this.isFull);
    return next;
  }

  /**
   * Writes rows `start` to `end` (exclusive) as blocks. The source must have no duplicate times.
   */
  put(seriesId: number, source: PointSource, rows: { start: number; end: number }): void {
    if (rows.start === rows.end) return;
    const points = { source, columns: readPointSourceColumns(source) };
    for (let { start } = rows; start < rows.end;) {
      start = this.#putBlock(seriesId, points, { start, end: rows.end });
    }
  }

  /** Writes as many rows as fit in one block, and returns the first unwritten row. */
  #putBlock(
    seriesId: number,
    { source, columns }: PointSourceWithColumns,
    rows: { readonly start: number; readonly end: number },
  ): number {
    const offsets = source.offsets();
    const { start } = rows;
    let points = rowsThatMayFit(columns, start, Math.min(BLOCK_POINTS_MAX, rows.end - start));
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

  /**
   * Removes the series' newest-point row. It must be called when points of the series are deleted.
   */
  forgetNewest(seriesId: number): void {
    if (this.#mayHaveNewest()) deleteNewestPoint(this.#tx, this.#window, seriesId);
  }

  /**
   * Must be called before a head's first seal() of a series, which has `count` points in that head.
   * `sealed` needs to contain only the last of them.
   */
  updateNewestPoint(seriesId: number, sealed: PointSourceWithColumns, count: number): void {
    const at = { ...this.#window, seriesId };
    const from = sealed.source.lastOffset;
    const known = this.#mayHaveNewest() ? readNewestPoint(this.#tx, at, seriesId) : undefined;
    if (known === undefined ? count < this.#newestMin : known.lastOffset > from) return;
    // Each class of block duration costs a seek per series, so search only those that are in use.
    const range = { from, to: WINDOW_OFFSET_END_NS, spans: this.#stats.spans | this.#spans };
    const read = known === undefined ? readLeadingBlocks(this.#tx, at, range) : undefined;
    // The row is optional, so a late point does not search a large series for its newest one.
    if (read !== undefined && read.end < Infinity) return;
    const others = known === undefined ? must(read).blocks.map(({ source }) => source) : [known];
    const newest = others.reduce((last, { lastOffset }) => Math.max(last, lastOffset), from);
    const rivals = others.filter(({ lastOffset }) => lastOffset === newest);
    this.#hasNewest = true;
    if (rivals.length === 0) return putNewestPoint(this.#tx, at, sealed);
    const source = new MergedPointSource([sealed.source, ...rivals]);
    putNewestPoint(this.#tx, at, { source, columns: readPointSourceColumns(source) });
  }

  #mayHaveNewest(): boolean {
    return this.#hasNewest || this.#stats.newest === 1;
  }

  /**
   * Writes a single in-memory point as a block. Returns false if the caller must use seal()
   * instead.
   */
  putPoint(seriesId: number, head: HeadBuffer, row: number): boolean {
    if (this.#mayHaveNewest() && hasNewestPoint(this.#tx, this.#window, seriesId)) return false;
    const bytes = encodeSinglePointBlock(head, row);
    if (bytes === undefined) return false;
    const first = head.offsetOf(row);
    this.#putBytes(bytes, { seriesId, sequence: head.sequence, first, last: first, points: 1 });
    return true;
  }

  #putBytes(bytes: Uint8Array, block: NewBlock): void {
    const { seriesId, sequence, first, last } = block;
    const span = blockDurationClassOf(last - first);
    this.#tx.put(blockKeyInWindow(this.#prefix, { seriesId, span, first, sequence }), bytes);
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

  /**
   * Updates the window's statistics after in-memory points were written as blocks. `isLast` means
   * that their head has no more points for this window.
   */
  finishSeal(isLast: boolean): void {
    this.#finish(isLast ? 1 : 0, true);
  }

  #finish(seals: number, isDirty: boolean): void {
    if (this.#blocks === 0 && this.#points === 0 && this.#bytes === 0 && seals === 0) return;
    const stats = this.#stats;
    const isDirtier = isDirty && this.#from <= this.#to;
    const dirty = stats.dirtyFrom <= stats.dirtyTo ? stats : { dirtyFrom: this.#from, dirtyTo: 0 };
    writeWindowStats(this.#tx, this.#window, {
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

/**
 * Returns how many of `count` rows can share a block, judged by their strings, so that long ones are
 * not encoded in vain. A repeated string counts once, because a dictionary stores it once.
 */
function rowsThatMayFit(
  columns: PointSourceWithColumns["columns"],
  start: number,
  count: number,
): number {
  let texts: { readonly values: readonly string[]; readonly seen: Set<string> }[] | undefined;
  let all = 0;
  for (const [, column] of columns) {
    if (column.type !== fieldTypeCodes.string) continue;
    (texts ??= []).push({ values: column.values, seen: new Set() });
    for (let row = 0; row < count; row++) all += column.values[start + row]?.length ?? 0;
  }
  if (texts === undefined || all <= BLOCK_TEXT_MAX) return count;
  let length = 0;
  for (let row = 0; row < count; row++) {
    for (const { values, seen } of texts) {
      const text = values[start + row] ?? "";
      if (!seen.has(text)) length += text.length;
      seen.add(text);
    }
    if (length > BLOCK_TEXT_MAX) return Math.max(1, row);
  }
  return count;
}

export function readPointSourceColumns(
  source: PointSource,
): readonly (readonly [number, Column])[] {
  const columns: (readonly [number, Column])[] = [];
  for (const id of source.fieldIds()) {
    const column = source.column(id);
    if (column !== undefined) columns.push([id, column]);
  }
  return columns;
}
