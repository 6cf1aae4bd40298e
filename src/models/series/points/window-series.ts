/** Finds the series that have points in a window, and checks whether they have points elsewhere. */
import type { ReadView, Row } from "../../../store/base-tree.ts";
import type { DropMarkerRegistry } from "./drop-markers.ts";
import type { HeadBuffer } from "./head-buffer.ts";
import {
  allBlockDurationsMask,
  blockKeyRangesForTimeRange,
  windowBlocksKeyRange,
  readBlockKey,
  policyWindowsKeyRange,
} from "../catalog/rows.ts";
import type { TimeWindowId } from "../catalog/rows.ts";
import { NO_ROW } from "../index/newest-row-by-series.ts";
import { readWindowsWithStats } from "./window-stats.ts";

/** A seek costs about as much as scanning this many rows. */
const SCANNED_ROWS_PER_SERIES_MAX = 16;
const SCANNED_GAP_MAX = 8;
const SCANNED_BYTES_MAX = 192 * 1024;
const ROW_OVERHEAD_BYTES = 128;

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
    for (const window of readWindowsWithStats(view, policyWindowsKeyRange(policyId))) {
      if (!isElsewhere(window)) continue;
      const scanned = scanSmallSeries(view, window, empty);
      empty = empty.filter((seriesId, index) => {
        const rows = scanned[index];
        return rows === undefined ? !hasBlocks(view, { ...window, seriesId }) : rows.length === 0;
      });
    }
  }
  return empty;
}

function hasBlocks(view: ReadView, at: TimeWindowId & { readonly seriesId: number }): boolean {
  for (const { start, end } of blockKeyRangesForTimeRange(at, wholeWindow))
    for (const _row of view.range(start, end, { limit: 1 })) return true;
  return false;
}
