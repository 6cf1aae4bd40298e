/**
 * Feeds the points of a group to the accumulators of its functions, window by window. Streams are
 * read one at a time, unless the result depends on the order of tied points. They are then merged
 * in the order of InfluxDB 1.x.
 */
import type { PushedDownAggregateCall } from "../../shard-point-reader.ts";
import type { Accumulator } from "./accumulators.ts";
import type { TimeBuckets } from "./buckets.ts";
import type { PointStream } from "../plan/groups.ts";
import type { RandomAccessList } from "../plan/list.ts";
import { readPointBlocks } from "./merge-points.ts";
import type { EventLoopPacer } from "../plan/pacer.ts";
import type { QueryPointBatch } from "../plan/points.ts";
import type { ScanTimeBounds } from "../compile/time-bounds.ts";

/** An accumulator together with the index of the input column from which it reads values. */
export interface ColumnAccumulator {
  readonly slot: number;
  readonly accumulator: Accumulator;
  /** The description of the call for shards, or undefined if it is not pushed down. */
  readonly shared?: PushedDownAggregateCall | undefined;
}

/** A scan that feeds all per-window functions with the same time bounds. */
export interface WindowAggregationScan {
  readonly bounds: ScanTimeBounds;
  /** Whether the streams are merged by time, rather than read one after another. */
  readonly isByTime: boolean;
  readonly buckets: TimeBuckets;
  readonly leaves: ColumnAccumulator[];
}

type ScanPart = Pick<WindowAggregationScan, "buckets" | "leaves">;

const LEAVES_PER_STEP = 16;

interface FoldOptions {
  readonly pacer: EventLoopPacer;
  readonly tieSlots: readonly number[];
}

export async function accumulateStreams(
  streams: RandomAccessList<PointStream>,
  scan: WindowAggregationScan,
  options: FoldOptions,
): Promise<void> {
  const isInOrder = streams.length === 1 && scan.bounds.isAscending;
  if (scan.isByTime && !isInOrder) return foldByTime(streams, scan, options);
  const { pacer } = options;
  const parts = divideScan(scan);
  for (const stream of streams) {
    const source = stream.read(scan.bounds);
    if (Symbol.iterator in source) {
      for (const points of source) {
        for (const part of parts) {
          if (points !== undefined) accumulatePoints(points, part);
          if (pacer.isDue()) await pacer.pause();
        }
      }
    } else {
      for await (const points of source) {
        for (const part of parts) {
          if (points !== undefined) accumulatePoints(points, part);
          if (pacer.isDue()) await pacer.pause();
        }
      }
    }
    if (pacer.isDue()) await pacer.pause();
  }
}

/** Divides the functions of a scan into parts that can each take a batch without a pause. */
export function divideScan(scan: ScanPart): readonly ScanPart[] {
  const { buckets, leaves } = scan;
  if (leaves.length <= LEAVES_PER_STEP) return [scan];
  const parts: ScanPart[] = [];
  for (let at = 0; at < leaves.length; at += LEAVES_PER_STEP)
    parts.push({ buckets, leaves: leaves.slice(at, at + LEAVES_PER_STEP) });
  return parts;
}

export function accumulatePoints(points: QueryPointBatch, { buckets, leaves }: ScanPart): void {
  const slot = buckets.locate(points.startHour, points.firstOffset);
  if (points.lastOffset < buckets.endOffset) {
    foldWhole(points, slot, leaves);
    return;
  }
  const { offsets, count } = points;
  for (let from = 0; from < count;) {
    const at = buckets.locate(points.startHour, offsets[from] ?? 0);
    const to = endOfRun(offsets, from + 1, buckets.endOffset);
    for (const leaf of leaves) {
      const column = points.column(leaf.slot);
      if (column !== undefined) leaf.accumulator.fold({ points, column, from, to, slot: at });
    }
    from = to;
  }
}

/** Returns the first index at or after `from` whose offset is at least `end`. */
function endOfRun(offsets: Float64Array, from: number, end: number): number {
  let low = from;
  let step = 1;
  let high = from;
  while (high < offsets.length && (offsets[high] ?? Infinity) < end) {
    low = high + 1;
    high += step;
    step *= 2;
  }
  high = Math.min(high, offsets.length);
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((offsets[middle] ?? Infinity) < end) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Aggregates a batch that lies within one window, using its summary where possible. */
function foldWhole(
  points: QueryPointBatch,
  slot: number,
  leaves: readonly ColumnAccumulator[],
): void {
  for (const leaf of leaves) {
    const summary = points.summary(leaf.slot);
    if (summary === "absent") continue;
    if (summary !== undefined && leaf.accumulator.foldSummary(summary, slot)) continue;
    const column = points.column(leaf.slot);
    if (column === undefined) continue;
    leaf.accumulator.fold({ points, column, from: 0, to: points.count, slot });
  }
}

async function foldByTime(
  streams: RandomAccessList<PointStream>,
  { bounds, buckets, leaves }: WindowAggregationScan,
  { pacer, tieSlots }: FoldOptions,
): Promise<void> {
  for (const { slot, accumulator } of leaves) {
    const options = { bounds, pacer, tieSlots, driving: [slot], rowsWanted: Infinity };
    for await (const block of readPointBlocks(streams, options)) {
      for (const [i, points] of block.points.entries()) {
        const from = block.rows[i] ?? 0;
        const column = points.column(slot);
        if (column === undefined) continue;
        const window = buckets.locate(points.startHour, points.offsets[from] ?? 0);
        accumulator.fold({ points, column, from, to: from + 1, slot: window });
      }
    }
  }
}
