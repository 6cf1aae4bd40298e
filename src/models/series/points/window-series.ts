/** Finds the series that have points in a window, and checks whether they have points elsewhere. */
import type { ReadView, Row } from "../../../store/base-tree.ts";
import { lowerBound, upperBound } from "./bounds.ts";
import type { DropMarkerRegistry } from "./drop-markers.ts";
import type { HeadBuffer } from "./head-buffer.ts";
import {
  allBlockDurationsMask,
  blockKeyRangesForTimeRange,
  windowBlocksKeyRange,
  readBlockKey,
  readWindowStatsKey,
  policyWindowsKeyRange,
} from "../catalog/rows.ts";
import type { TimeWindowId } from "../catalog/rows.ts";
import { NO_ROW } from "../index/newest-row-by-series.ts";

/** A seek costs about as much as scanning this many rows. */
const SCANNED_ROWS_PER_SERIES_MAX = 16;
const SCANNED_GAP_MAX = 8;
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

/**
 * Returns how many of the first ascending ids have no blocks in the window. It stops early when the
 * lookups are used up.
 */
export function skipAbsentSeries(
  view: ReadView,
  at: TimeWindowId,
  { seriesIds, budget }: { readonly seriesIds: Uint32Array; readonly budget: { lookups: number } },
): number {
  let skipped = 0;
  while (skipped < seriesIds.length && budget.lookups > 0) {
    budget.lookups--;
    const first = seriesIds[skipped] as number;
    const end = upperBound(seriesIds, first + IDS_PER_SEEK);
    const found = findSeriesWithBlocks(view, at, { first, last: seriesIds[end - 1] as number });
    skipped = found === undefined ? end : lowerBound(seriesIds, found);
    if (seriesIds[skipped] === found) break;
  }
  return skipped;
}

/**
 * Returns the block rows of each of the first series, for as long as one scan is cheaper than a seek
 * for each: the ascending ids must be close together, and the series small.
 */
export function scanSmallSeries(view: ReadView, at: TimeWindowId, ids: Uint32Array): Row[][] {
  const [first = 0] = ids;
  const last = ids.at(-1) ?? 0;
  // Deleted rows between distant series would escape the limits.
  if (ids.length < 2 || last - first >= ids.length * SCANNED_GAP_MAX) return [];
  const { start } = windowBlocksKeyRange(at, first);
  const end = blockKeyRangesForTimeRange({ ...at, seriesId: last }, wholeWindow)[0]?.end;
  const found: Row[][] = [];
  let own: Row[] = [];
  let visited = 0;
  let bytes = 0;
  for (const row of view.range(start, end)) {
    const { seriesId } = readBlockKey(row[0]);
    for (; (ids[found.length] as number) < seriesId; own = [], visited = 0) found.push(own);
    bytes += ROW_OVERHEAD_BYTES + row[1].length;
    if (++visited > SCANNED_ROWS_PER_SERIES_MAX || bytes > SCANNED_BYTES_MAX) return found;
    if (seriesId === ids[found.length]) own.push(row);
  }
  for (; found.length < ids.length; own = []) found.push(own);
  return found;
}

export interface SeriesPresenceQuery {
  /** In ascending order. */
  readonly seriesIds: Uint32Array;
  readonly policyIds: readonly number[];
  readonly but?: TimeWindowId | undefined;
}

/** Returns the series that have no points in any window of the given policies except `but`. */
export function findSeriesWithoutPoints(
  view: ReadView,
  { seriesIds, policyIds, but }: SeriesPresenceQuery,
  recent: { readonly heads: readonly HeadBuffer[]; readonly drops: DropMarkerRegistry },
): Uint32Array {
  const isElsewhere = ({ policyId, startHour }: TimeWindowId): boolean => {
    return policyId !== but?.policyId || startHour !== but.startHour;
  };
  let empty = seriesIds;
  for (const head of recent.heads) {
    for (const window of head.windows()) {
      if (!policyIds.includes(window.policyId) || !isElsewhere(window)) continue;
      if (recent.drops.window(head, window)) continue;
      empty = empty.filter((seriesId) => window.series.get(seriesId) === NO_ROW);
    }
  }
  for (const policyId of policyIds) {
    const { start, end } = policyWindowsKeyRange(policyId);
    // Most series that remain have points in the newest windows.
    for (const [key] of view.range(start, end, { reverse: true })) {
      if (empty.length === 0) return empty;
      const window = readWindowStatsKey(key);
      if (isElsewhere(window)) empty = seriesWithoutBlocks(view, window, empty);
    }
  }
  return empty;
}

function seriesWithoutBlocks(view: ReadView, at: TimeWindowId, ids: Uint32Array): Uint32Array {
  const scanned = scanSmallSeries(view, at, ids);
  const budget = { lookups: Number.POSITIVE_INFINITY };
  /** The position of the next series that is known to have blocks. */
  let present = -1;
  return ids.filter((_, index) => {
    const rows = scanned[index];
    if (rows !== undefined) return rows.length === 0;
    if (present < index)
      present = index + skipAbsentSeries(view, at, { seriesIds: ids.subarray(index), budget });
    return index !== present;
  });
}
