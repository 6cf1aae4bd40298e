/** Finds the series that have blocks in a window. */
import type { ReadView, Row } from "../../../store/base-tree.ts";
import { lowerBound, upperBound } from "./bounds.ts";
import {
  allBlockDurationsMask,
  blockKeyRangesForTimeRange,
  windowBlocksKeyRange,
  readBlockKey,
} from "../catalog/rows.ts";
import type { TimeWindowId } from "../catalog/rows.ts";

/** A seek costs about as much as scanning this many rows. */
const SCANNED_ROWS_PER_SERIES_MAX = 16;
/** One scan reads this many small series in the time of a lookup. */
const SCANNED_SERIES_PER_LOOKUP = 4;
const SCANNED_BYTES_MAX = 192 * 1024;
const ROW_OVERHEAD_BYTES = 128;
/** A seek spans at most this many ids, because it reads through the deleted rows between them. */
export const IDS_PER_SEEK = 8192;

const wholeWindow = { from: 0, to: Number.POSITIVE_INFINITY, spans: allBlockDurationsMask };

/** Returns up to `limit` ascending ids, starting at `from`, of series with blocks in the window. */
export function listSeriesIdsWithBlocks(
  view: ReadView,
  at: TimeWindowId,
  { from, limit }: { readonly from: number; readonly limit: number },
): number[] {
  const ids: number[] = [];
  let next = from;
  while (ids.length < limit && next <= 0xffffffff) {
    const { start, end } = windowBlocksKeyRange(at, next);
    const [row] = view.range(start, end, { limit: 1 });
    if (row === undefined) break;
    const { seriesId } = readBlockKey(row[0]);
    ids.push(seriesId);
    next = seriesId + 1;
  }
  return ids;
}

/** Returns the lowest id of the inclusive span that has blocks, or with `reverse` the highest. */
export function findSeriesWithBlocks(
  view: ReadView,
  at: TimeWindowId,
  span: { readonly first: number; readonly last: number; readonly reverse?: boolean },
): number | undefined {
  const { start } = windowBlocksKeyRange(at, span.first);
  const end = blockKeyRangesForTimeRange({ ...at, seriesId: span.last }, wholeWindow)[0]?.end;
  const [row] = view.range(start, end, { limit: 1, reverse: span.reverse === true });
  return row && readBlockKey(row[0]).seriesId;
}

export interface ScannedSeries {
  readonly seriesId: number;
  /** All its block rows, or undefined if it has too many for a scan. */
  readonly rows: readonly Row[] | undefined;
}

export interface WindowScan {
  /** How many of the first ids the scan has covered: at least one. */
  readonly covered: number;
  /** The series among them that have blocks. */
  readonly found: readonly ScannedSeries[];
}

/**
 * Looks for the first of the ascending ids with one seek, and continues for as long as scanning is
 * cheaper than the next seek. Ids that the window lacks cost nothing.
 */
export function scanWindowSeries(
  view: ReadView,
  at: TimeWindowId,
  { seriesIds, budget }: { readonly seriesIds: Uint32Array; readonly budget: { lookups: number } },
): WindowScan {
  const ids = seriesIds.subarray(0, upperBound(seriesIds, (seriesIds[0] as number) + IDS_PER_SEEK));
  const { start } = windowBlocksKeyRange(at, ids[0] as number);
  const last = { ...at, seriesId: ids.at(-1) as number };
  const rows = view.range(start, blockKeyRangesForTimeRange(last, wholeWindow)[0]?.end);
  const scan = collectSeries(rows, ids, Math.max(1, budget.lookups) * SCANNED_SERIES_PER_LOOKUP);
  budget.lookups -= Math.max(1, Math.ceil(scan.found.length / SCANNED_SERIES_PER_LOOKUP));
  return scan;
}

function collectSeries(rows: Iterable<Row>, ids: Uint32Array, seriesMax: number): WindowScan {
  const found: { readonly seriesId: number; rows: Row[] | undefined }[] = [];
  let visited = 0;
  let bytes = 0;
  for (const row of rows) {
    const { seriesId } = readBlockKey(row[0]);
    const position = lowerBound(ids, seriesId);
    const isWanted = ids[position] === seriesId;
    if (isWanted && found.at(-1)?.seriesId !== seriesId) {
      if (found.length >= seriesMax) return { covered: position, found };
      found.push({ seriesId, rows: [] });
      visited = 0;
    }
    const own = isWanted ? found.at(-1) : undefined;
    own?.rows?.push(row);
    bytes += ROW_OVERHEAD_BYTES + row[1].length;
    if (++visited <= SCANNED_ROWS_PER_SERIES_MAX && bytes <= SCANNED_BYTES_MAX) continue;
    if (own !== undefined) own.rows = undefined;
    return { covered: isWanted ? position + 1 : position, found };
  }
  return { covered: ids.length, found };
}
