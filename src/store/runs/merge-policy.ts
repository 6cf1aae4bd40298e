/**
 * Chooses the runs of a partition to merge next. Only runs that are adjacent in age are merged, so
 * that newer entries keep their precedence.
 *
 * If deleted rows make up a quarter of the partition's bytes, the whole partition is merged to
 * reclaim the space. Deleting half of the rows always reaches that threshold.
 *
 * Otherwise four or more runs of similar size (a tier) are merged into one. A partition therefore
 * has a few runs for each factor of four in size, and a row is rewritten about once per tier.
 */
import type { PartitionRun } from "./partitions.ts";

/** The percentage of deleted bytes at which a whole partition is merged. */
const garbagePercentMax = 25;

/** The minimum number of similarly sized run files (a tier) that are merged into one. */
const tierRuns = 4;

/**
 * A run file is merged together with the adjacent newer files only if it is at most this many times
 * their total size.
 */
const tierFactor = 2;

/**
 * Smaller run files are treated as having this size, so that they all count as similar in size and
 * are merged together.
 */
const tierBytesMin = 256 * 1024;

/** The runs to merge, as the index range [from, to) of the partition's entries. */
export interface RunMergeRange {
  readonly from: number;
  readonly to: number;
}

export function pickRunsToMerge(entries: readonly PartitionRun[]): RunMergeRange | undefined {
  if (hasGarbage(entries)) return { from: 0, to: entries.length };
  return pickTier(entries.map(({ run }) => Math.max(tierBytesMin, run.info.fileBytes)));
}

function hasGarbage(entries: readonly PartitionRun[]): boolean {
  let bytes = 0;
  let garbageBytes = 0;
  let puts = 0;
  let tombstones = 0;
  for (const { run, hiddenBytes } of entries) {
    bytes += run.info.fileBytes;
    garbageBytes += hiddenBytes;
    puts += run.info.puts;
    tombstones += run.info.tombstones;
  }
  // Always merge a partition without rows. Its tombstones and deleted ranges have nothing left to
  // hide, and the merge removes them.
  if (puts === 0) return true;
  garbageBytes += (tombstones * bytes) / puts;
  return garbageBytes * 100 >= bytes * garbagePercentMax;
}

function pickTier(sizes: readonly number[]): RunMergeRange | undefined {
  for (let from = 0; from + tierRuns <= sizes.length; from++) {
    let to = from;
    let sum = 0;
    for (; to < sizes.length; to++) {
      const bytes = sizes[to] ?? 0;
      if (to > from && bytes > tierFactor * sum) break;
      sum += bytes;
    }
    if (to - from >= tierRuns) return { from, to };
  }
  return undefined;
}
