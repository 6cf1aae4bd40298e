/** Finds the series that have points in a window, and checks whether they have points elsewhere. */
import type { ReadView } from "../../../store/base-tree.ts";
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

export interface SeriesPresenceQuery {
  readonly seriesId: number;
  readonly policyIds: readonly number[];
  readonly but?: TimeWindowId | undefined;
}

/** Returns whether a series has points in any window of the given policies except `series.but`. */
export function hasPointsInOtherWindows(
  view: ReadView,
  series: SeriesPresenceQuery,
  recent: { readonly heads: readonly HeadBuffer[]; readonly drops: DropMarkerRegistry },
): boolean {
  const { seriesId, policyIds, but } = series;
  const isElsewhere = ({ policyId, startHour }: TimeWindowId): boolean => {
    return policyId !== but?.policyId || startHour !== but.startHour;
  };
  for (const head of recent.heads) {
    for (const window of head.windows()) {
      if (!policyIds.includes(window.policyId) || !isElsewhere(window)) continue;
      if (window.series.get(seriesId) === NO_ROW) continue;
      if (!recent.drops.window(head, window)) return true;
    }
  }
  return policyIds.some((policyId) => {
    for (const window of readWindowsWithStats(view, policyWindowsKeyRange(policyId))) {
      if (!isElsewhere(window)) continue;
      const ranges = blockKeyRangesForTimeRange({ ...window, seriesId }, wholeWindow);
      for (const { start, end } of ranges) {
        for (const _row of view.range(start, end, { limit: 1 })) return true;
      }
    }
    return false;
  });
}
