/**
 * Compacts a window by merging overlapping blocks, and adjacent small blocks, into a few large
 * blocks that do not overlap. It covers the time range that was sealed since the last merge, series
 * by series, in operations of bounded size.
 *
 * A new block takes the highest sequence number of the blocks that it replaces. This is safe
 * because they include every block that overlaps it, so no other block has both the same times and
 * a sequence number in between.
 *
 * A series that is too large for one read is merged from offset to offset. Points outside of the
 * span that was read keep their sequence number.
 */
import type { Transaction } from "../../../shard/transaction.ts";
import type { Row } from "../../../store/base-tree.ts";
import { BLOCK_POINTS_MAX } from "./block.ts";
import {
  BLOCK_BYTES_MAX,
  blocksReaching,
  openStoredBlock,
  READ_BYTES,
  readBlocksIfFew,
  readCostOf,
  readLeadingBlocks,
  WindowBlockEditor,
} from "./block-rows.ts";
import type { StoredBlock } from "./block-rows.ts";
import { lowerBound } from "./bounds.ts";
import { combinePointSources } from "./concatenated-source.ts";
import type { PointSource } from "./point-source.ts";
import { allBlockDurationsMask, windowBlocksKeyRange, readBlockKey } from "../catalog/rows.ts";
import { WINDOW_OFFSET_END_NS } from "../catalog/series-time.ts";
import type { TimeWindowWithStats } from "./window-stats.ts";
import { emptyWindowStats, readWindowStats, writeWindowStats } from "./window-stats.ts";

/** The maximum number of points that one operation processes. */
const POINTS_PER_OPERATION = 8192;
/** Each series takes a seek for every class of block duration, so these take a few milliseconds. */
const SERIES_PER_OPERATION = 32;
/** The target size of the blocks merged at once. Blocks that start close together may exceed it. */
const PART_POINTS = 16_384;
const PART_BYTES = 1024 * 1024;
/**
 * The maximum bytes of blocks merged at once. More might not fit in an operation, so such blocks
 * are left for readers to merge.
 */
const PART_BYTES_MAX = 2560 * 1024;
/** Blocks that do not overlap are merged only up to this size, so the result need not be split. */
const GROUP_BYTES_MAX = BLOCK_BYTES_MAX / 2;
/** A block with at least this many points is not worth merging. */
const FULL_POINTS = (BLOCK_POINTS_MAX * 3) / 4;
/** If blocks average at most this many points, all rows are scanned instead of sought by series. */
const SMALL_POINTS = 64;
/**
 * The rows that a scan over small blocks reads per operation, and the rows per series at which it
 * starts seeking.
 */
const ROWS_PER_OPERATION = 2048;
const ROWS_OF_SERIES = 256;
/** Decoding and rewriting a row takes about as long as passing this many. */
const MERGED_ROW_COST = 8;
/** Reading this many bytes of blocks counts as processing a point. */
const READ_BYTES_PER_POINT = READ_BYTES / POINTS_PER_OPERATION;

/** Where a merge continues. */
interface Position {
  readonly seriesId: number;
  /** The offset within a series that is too large for one read. */
  readonly offset?: number | undefined;
}

/** The offsets from `start` to `end` (exclusive), for which all blocks are known. */
interface KnownSpan {
  readonly start: number;
  readonly end: number;
}

interface FoundGroups {
  readonly groups: readonly StoredBlock[][];
  /** All blocks that were read. */
  readonly blocks: readonly StoredBlock[];
  readonly span: KnownSpan;
}

const allOffsets: KnownSpan = { start: -Infinity, end: Infinity };

/** Merges the blocks of one window, step by step. */
export class BlockMerger {
  readonly #window: TimeWindowWithStats;
  #position: Position | undefined = { seriesId: 0 };

  /** `window` must carry the window's current stored statistics. */
  constructor(window: TimeWindowWithStats) {
    this.#window = window;
  }

  get isDone(): boolean {
    return this.#position === undefined;
  }

  /** Performs as much of the merge as fits in one operation. */
  step(tx: Transaction): void {
    const edit = new WindowBlockEditor(tx, this.#window);
    const { points, blocks } = this.#window.stats;
    const from = this.#position ?? { seriesId: 0 };
    const isSmall = points <= blocks * SMALL_POINTS && from.offset === undefined;
    const next = isSmall
      ? this.#mergeSmall(tx, edit, from.seriesId)
      : this.#mergeFrom(tx, edit, from);
    edit.finish();
    if (next === undefined) this.#finish(tx);
    tx.onApplied(() => {
      this.#position = next;
    });
  }

  /** Merges the blocks of a few series. Returns where to resume, or undefined if done. */
  #mergeFrom(tx: Transaction, edit: WindowBlockEditor, from: Position): Position | undefined {
    let points = 0;
    let next = from.offset === undefined ? this.#nextSeries(tx, from.seriesId) : from;
    for (let i = 0; i < SERIES_PER_OPERATION && next !== undefined; i++) {
      const merged = this.#mergeSeries(tx, edit, next);
      points += merged.points;
      next = merged.rest ?? this.#nextSeries(tx, next.seriesId + 1);
      if (points >= POINTS_PER_OPERATION || edit.isFull) break;
    }
    return next;
  }

  /** Works like #mergeFrom(), but scans the rows, which is far faster for many small series. */
  #mergeSmall(tx: Transaction, edit: WindowBlockEditor, from: number): Position | undefined {
    const { start, end } = windowBlocksKeyRange(this.#window, from);
    let rows: Row[] = [];
    let seriesId = from;
    let read = 0;
    let bytes = 0;
    for (const row of tx.range(start, end)) {
      const { seriesId: next } = readBlockKey(row[0]);
      if (next !== seriesId) {
        if (mergeRows(edit, seriesId, rows)) return { seriesId };
        read += rows.length > 1 ? rows.length * MERGED_ROW_COST : 1;
        if (read >= ROWS_PER_OPERATION || edit.isFull) return { seriesId: next };
        rows = [];
        seriesId = next;
      }
      rows.push(row);
      bytes += row[1].length;
      if (rows.length > ROWS_OF_SERIES || bytes > READ_BYTES)
        return this.#mergeFrom(tx, edit, { seriesId });
    }
    return mergeRows(edit, seriesId, rows) ? { seriesId } : undefined;
  }

  #nextSeries(tx: Transaction, from: number): Position | undefined {
    const { start, end } = windowBlocksKeyRange(this.#window, from);
    const [row] = tx.range(start, end, { limit: 1 });
    return row && { seriesId: readBlockKey(row[0]).seriesId };
  }

  /** Returns the cost in points, and where to resume if the series is unfinished. */
  #mergeSeries(
    tx: Transaction,
    edit: WindowBlockEditor,
    { seriesId, offset }: Position,
  ): { readonly points: number; readonly rest: Position | undefined } {
    const { dirtyFrom, dirtyTo } = this.#window.stats;
    const whole = offset === undefined ? this.#findGroups(tx, seriesId) : undefined;
    const { groups, blocks, span } =
      whole ?? this.#findLeadingGroups(tx, seriesId, offset ?? dirtyFrom);
    const readPoints =
      blocks.reduce((sum, { source }) => sum + readCostOf(source), 0) / READ_BYTES_PER_POINT;
    let points = 0;
    for (const group of groups) {
      const cut = rewrite(edit, seriesId, { group, span });
      points += group.reduce((sum, { source }) => sum + source.count, 0);
      if (cut === undefined && points < POINTS_PER_OPERATION && !edit.isFull) continue;
      const next =
        cut ?? group.reduce((end, { source }) => Math.max(end, source.lastOffset + 1), 0);
      return { points: points + readPoints, rest: { seriesId, offset: whole ? undefined : next } };
    }
    const rest = span.end <= dirtyTo ? { seriesId, offset: span.end } : undefined;
    return { points: points + readPoints, rest };
  }

  /**
   * Returns the groups to merge, or undefined if that would read too much. A group can reach beyond
   * the sealed range, where blocks may overlap it that an earlier merge has left, or that were sealed
   * during this one. So the range is extended until it contains the groups.
   */
  #findGroups(tx: Transaction, seriesId: number): FoundGroups | undefined {
    let { dirtyFrom: from, dirtyTo: to } = this.#window.stats;
    for (let isExtended = false; ; isExtended = true) {
      // Search all classes of block duration, because the blocks that this merge has already written
      // may be in any of them.
      const range = { from, to, spans: allBlockDurationsMask };
      const blocks = readBlocksIfFew(tx, { ...this.#window, seriesId }, range);
      if (blocks === undefined) return undefined;
      const groups = groupBlocksToMerge(blocks);
      for (const { source } of groups.flat()) {
        from = Math.min(from, source.firstOffset);
        to = Math.max(to, source.lastOffset);
      }
      if (from === range.from && to === range.to) return { groups, blocks, span: allOffsets };
      // Following a long chain of overlapping blocks would take quadratic time.
      if (isExtended) [from, to] = [0, WINDOW_OFFSET_END_NS];
    }
  }

  /** Returns the groups among the blocks that one read finds from the offset `start` on. */
  #findLeadingGroups(tx: Transaction, seriesId: number, start: number): FoundGroups {
    // From 1 on, the read does not first try the whole window.
    const from = Math.max(1, start);
    const range = { from, to: WINDOW_OFFSET_END_NS, spans: allBlockDurationsMask };
    const { blocks, end } = readLeadingBlocks(tx, { ...this.#window, seriesId }, range);
    const groups = groupBlocksToMerge(blocksReaching(blocks, start, end - 1)).filter((group) => {
      return selectLeadingBlocks(group).cut > start;
    });
    return { groups, blocks, span: { start, end } };
  }

  /**
   * Updates the statistics. Blocks that were sealed during this merge are left for the next one.
   */
  #finish(tx: Transaction): void {
    const stats = readWindowStats(tx, this.#window);
    const seals = Math.max(0, stats.seals - this.#window.stats.seals);
    const isClean = seals === 0;
    const { dirtyFrom, dirtyTo } = stats;
    writeWindowStats(tx, this.#window, {
      ...stats,
      seals,
      dirtyFrom: isClean ? emptyWindowStats.dirtyFrom : dirtyFrom,
      dirtyTo: isClean ? emptyWindowStats.dirtyTo : dirtyTo,
    });
  }
}

/** Merges the blocks of a series. Returns true if the series must be read again to finish it. */
function mergeRows(edit: WindowBlockEditor, seriesId: number, rows: readonly Row[]): boolean {
  if (rows.length < 2) return false;
  const groups = groupBlocksToMerge(rows.map(([key, bytes]) => openStoredBlock(key, bytes)));
  return groups.some((group) => {
    return rewrite(edit, seriesId, { group, span: allOffsets }) !== undefined || edit.isFull;
  });
}

/** Returns the groups of blocks that should be merged, in time order. */
export function groupBlocksToMerge(blocks: readonly StoredBlock[]): StoredBlock[][] {
  const groups: StoredBlock[][] = [];
  let group: StoredBlock[] = [];
  let bytes = 0;
  let end = Number.NEGATIVE_INFINITY;
  for (const block of blocks.toSorted((a, b) => a.source.firstOffset - b.source.firstOffset)) {
    const { source } = block;
    const isOverlapping = source.firstOffset <= end;
    // Unless they overlap, a large block is not grouped with the blocks before or after it.
    const last = group.at(-1)?.source.count ?? 0;
    const isLarge = source.count >= FULL_POINTS || (group.length === 1 && last >= FULL_POINTS);
    if (!isOverlapping && (isLarge || bytes + source.byteLength > GROUP_BYTES_MAX)) {
      groups.push(group);
      group = [];
      bytes = 0;
    }
    group.push(block);
    bytes += source.byteLength;
    end = Math.max(end, source.lastOffset);
  }
  groups.push(group);
  return groups.filter(
    (each) => each.length > 1 && selectLeadingBlocks(each).bytes <= PART_BYTES_MAX,
  );
}

/**
 * Merges the points of a group within the span, or only their first part if they are many. If later
 * points remain, it returns the offset at which they begin.
 */
function rewrite(
  edit: WindowBlockEditor,
  seriesId: number,
  { group, span }: { readonly group: readonly StoredBlock[]; readonly span: KnownSpan },
): number | undefined {
  const { blocks, cut } = selectLeadingBlocks(group);
  const { start } = span;
  const end = Math.min(cut, span.end);
  const put = (source: PointSource, from: number, to: number): void => {
    const offsets = source.offsets();
    edit.put(seriesId, source, { start: lowerBound(offsets, from), end: lowerBound(offsets, to) });
  };
  for (const block of blocks) edit.remove(block);
  put(combinePointSources(blocks.map(({ source }) => source)), start, end);
  for (const { source } of blocks) {
    if (source.firstOffset < start) put(source, -Infinity, start);
    if (source.lastOffset >= end) put(source, end, Infinity);
  }
  return group.some(({ source }) => source.lastOffset >= end) ? end : undefined;
}

/** Selects the first blocks of a group, which contain all of the group's points before `cut`. */
function selectLeadingBlocks(group: readonly StoredBlock[]): {
  readonly blocks: readonly StoredBlock[];
  readonly bytes: number;
  readonly cut: number;
} {
  const sources = group.map(({ source }) => source);
  let points = 0;
  let bytes = 0;
  for (const [i, source] of sources.entries()) {
    const cut = source.firstOffset;
    const isMuch = points >= PART_POINTS || bytes >= PART_BYTES;
    if (isMuch && rowsBefore(sources.slice(0, i), cut) >= FULL_POINTS) {
      return { blocks: group.slice(0, i), bytes, cut };
    }
    points += source.count;
    bytes += source.byteLength;
  }
  return { blocks: group, bytes, cut: Number.POSITIVE_INFINITY };
}

function rowsBefore(sources: readonly PointSource[], cut: number): number {
  return sources.reduce((sum, source) => sum + lowerBound(source.offsets(), cut), 0);
}
