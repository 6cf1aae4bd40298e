/**
 * A flush stores blocks of points before the rows that describe them. Without those rows, queries
 * skip the blocks, a merge counts their window as empty, and new points lose against theirs.
 */
import type { Key } from "../../base/key.ts";
import {
  isBlockKey,
  pointBlockPrefix,
  prefixKeyRange,
  readBlockKey,
  readWindowStatsKey,
  windowRowsKeyRange,
  windowStatsKey,
  windowStatsPrefix,
} from "../../models/series/catalog/rows.ts";
import type { TimeWindowId } from "../../models/series/catalog/rows.ts";
import { openStoredBlock } from "../../models/series/points/block-rows.ts";
import { closeHead } from "../../models/series/points/sealer.ts";
import {
  emptyWindowStats,
  readWindowStats,
  writeWindowStats,
} from "../../models/series/points/window-stats.ts";
import type { WindowStats } from "../../models/series/points/window-stats.ts";
import type { Shard } from "../../shard/shard.ts";
import type { ReadView } from "../../store/base-tree.ts";

/** Derives the statistics of all windows, and the number of the next head, from the blocks. */
export async function recountWindows(shard: Shard): Promise<void> {
  let lastHead = 0;
  for (const window of listWindows(shard.tip)) {
    const { stats, head } = countBlocks(shard.tip, window);
    lastHead = Math.max(lastHead, head);
    if (!describes(readWindowStats(shard.tip, window), stats))
      await shard.execute((tx) => writeWindowStats(tx, window, stats));
  }
  if (lastHead > 0) await shard.execute((tx) => closeHead(tx, lastHead));
}

/** Returns the windows that have statistics or blocks. */
function listWindows(view: ReadView): TimeWindowId[] {
  const keys = new Set<Key>();
  const stats = prefixKeyRange(windowStatsPrefix);
  for (const [key] of view.range(stats.start, stats.end)) keys.add(key);
  const blocks = prefixKeyRange(pointBlockPrefix);
  for (let from: Key | undefined = blocks.start; from !== undefined;) {
    const [row] = view.range(from, blocks.end, { limit: 1 });
    if (row === undefined) break;
    // Both kinds of keys have the window at the same position.
    const window = readWindowStatsKey(row[0]);
    keys.add(windowStatsKey(window));
    from = windowRowsKeyRange(window).end;
  }
  return Array.from(keys, readWindowStatsKey);
}

/** Returns statistics that mark the whole window as unmerged, and the highest head of its blocks. */
function countBlocks(view: ReadView, window: TimeWindowId): { stats: WindowStats; head: number } {
  const stats = { ...emptyWindowStats, seals: 1, dirtyFrom: 0 };
  let head = 0;
  const { start, end } = windowRowsKeyRange(window);
  for (const [key, bytes] of view.range(start, end)) {
    if (!isBlockKey(key)) {
      stats.newest = 1;
      continue;
    }
    const { count, lastOffset, sequence } = openStoredBlock(key, bytes).source;
    stats.points += count;
    stats.blocks++;
    stats.bytes += bytes.length;
    stats.spans |= 1 << readBlockKey(key).span;
    stats.dirtyTo = Math.max(stats.dirtyTo, lastOffset);
    head = Math.max(head, sequence);
  }
  return { stats, head };
}

/** `spans` and `newest` may claim more than the window has. */
function describes(stored: WindowStats, found: WindowStats): boolean {
  const counts = ["points", "blocks", "bytes"] as const;
  const hasFlags = (found.spans & ~stored.spans) === 0 && found.newest <= stored.newest;
  return hasFlags && counts.every((name) => stored[name] === found[name]);
}
