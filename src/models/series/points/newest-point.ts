/**
 * Stores the newest point of each series in a window in a separate row. A query for the last values
 * of many series then reads these adjacent rows instead of blocks.
 *
 *   key     the window's block prefix, u32 0 (an id that no series has), series u32
 *   value   sequence, offset, the point encoded as a block (block.ts)
 *
 * Invariant: if the row exists, it holds the newest point of all the series' blocks in the window,
 * with its fields merged from all of them. A missing row implies nothing, because series with few
 * points get no row and a delete removes it. Sealing writes the row. Merging changes no points and
 * so leaves it alone.
 */
import { encodeKeyU32 } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { BlockPointSource, encodeBlock } from "./block.ts";
import type { Column } from "../columns/column.ts";
import type { PointSource } from "./point-source.ts";
import { windowBlocksPrefix } from "../catalog/rows.ts";
import type { TimeWindowId } from "../catalog/rows.ts";
import { SeriesByteReader, SeriesByteWriter } from "../columns/series-bytes.ts";
import { WINDOW_OFFSET_END_NS } from "../catalog/series-time.ts";

/**
 * The minimum number of points that a series needs in the in-memory head to get a newest-point row.
 * With fewer, its blocks are just as fast to read.
 */
export const POINTS_TO_CACHE_NEWEST_MIN = 4;

/**
 * Returns that minimum for heads that the memory budget has made smaller than `nominalBytes`. They
 * are sealed more often, and updating the row costs more than writing a block of a few points.
 */
export function pointsToCacheNewest(headBytes: number, nominalBytes = headBytes): number {
  return POINTS_TO_CACHE_NEWEST_MIN * (nominalBytes > headBytes ? nominalBytes / headBytes : 1);
}

const noSeries = encodeKeyU32(0);
const U32_MAX = 0xffffffff;
const row = new SeriesByteWriter();

/** Returns the newest point in the series' blocks, or undefined if it is not recorded. */
export function readNewestPoint(
  view: ReadView,
  at: TimeWindowId,
  seriesId: number,
): PointSource | undefined {
  const bytes = view.get(newestKey(at, seriesId));
  if (bytes === undefined) return undefined;
  const reader = new SeriesByteReader(bytes);
  const sequence = reader.integerInRange(0, U32_MAX);
  const first = reader.integerInRange(0, WINDOW_OFFSET_END_NS);
  return new BlockPointSource(bytes.subarray(reader.at), { sequence, first });
}

/** Returns whether the series has a newest-point row in the window. */
export function hasNewestPoint(view: ReadView, at: TimeWindowId, seriesId: number): boolean {
  return view.get(newestKey(at, seriesId)) !== undefined;
}

/** Stores the last point of a source, which must have no duplicate times, as the newest point. */
export function putNewestPoint(
  tx: Transaction,
  at: TimeWindowId & { readonly seriesId: number },
  { source, columns }: PointSourceWithColumns,
): void {
  const { count, sequence, lastOffset } = source;
  row.at = 0;
  row.integer(sequence);
  row.integer(lastOffset);
  const offsets = source.offsets();
  row.raw(encodeBlock({ offsets, columns, start: count - 1, end: count }));
  tx.put(newestKey(at, at.seriesId), row.written());
}

export interface PointSourceWithColumns {
  readonly source: PointSource;
  readonly columns: readonly (readonly [fieldId: number, column: Column])[];
}

export function deleteNewestPoint(tx: Transaction, at: TimeWindowId, seriesId: number): void {
  tx.delete(newestKey(at, seriesId));
}

function newestKey(at: TimeWindowId, seriesId: number): Key {
  return windowBlocksPrefix(at) + noSeries + encodeKeyU32(seriesId);
}
