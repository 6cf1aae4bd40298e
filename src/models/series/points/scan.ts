/**
 * Converts the sources of a series in a window to batches. A source that overlaps no other is
 * passed through undecoded, with its summaries. Overlapping sources are merged first.
 */
import { lowerBound, upperBound } from "./bounds.ts";
import type { Column } from "../columns/column.ts";
import { sliceColumn } from "../columns/column.ts";
import { MergedPointSource } from "./merged-source.ts";
import { pointsInPart, splitOverlap } from "./overlap-parts.ts";
import type { PointSource } from "./point-source.ts";
import type { ColumnSummary, PointBatch } from "../columns/series-scan.ts";

/** The maximum number of points in a batch. */
const BATCH_POINTS_MAX = 8192;

/** Marks where the reader of a scan may pause. See ScanRange.mayPause. */
export const emptyBatch: PointBatch = {
  startHour: 0,
  count: 0,
  firstOffset: 0,
  lastOffset: 0,
  offsets: () => new Float64Array(0),
  column: () => undefined,
  summary: () => "absent",
};

/** The part of a window that is requested. */
export interface WindowScanOptions {
  readonly startHour: number;
  /** The inclusive range of time offsets to read. */
  readonly from: number;
  readonly to: number;
  readonly descending: boolean;
  readonly fieldIds: readonly number[];
}

/** Yields the points of the sources in batches. All sources must share one series and window. */
export function* scanPointSources(
  sources: readonly PointSource[],
  part: WindowScanOptions,
): Generator<PointBatch, void, undefined> {
  const inside = sources.filter((each) => {
    return each.lastOffset >= part.from && each.firstOffset <= part.to;
  });
  const clusters = groupOverlappingSources(inside);
  if (part.descending) clusters.reverse();
  for (const cluster of clusters) {
    const [first] = cluster as [PointSource];
    const isAlone = cluster.length === 1 && !first.hasRepeats;
    yield* isAlone ? slicesOf(first, part) : mergedSlicesOf(cluster, part);
  }
}

function* mergedSlicesOf(
  cluster: readonly PointSource[],
  options: WindowScanOptions,
): Generator<PointBatch> {
  const parts = splitOverlap(cluster);
  if (options.descending) parts.reverse();
  for (const part of parts) yield* slicesOf(new MergedPointSource(pointsInPart(part)), options);
}

/** Groups overlapping sources, and returns the groups in time order. */
export function groupOverlappingSources(sources: readonly PointSource[]): PointSource[][] {
  const clusters: PointSource[][] = [];
  let last: PointSource[] = [];
  let end = Number.NEGATIVE_INFINITY;
  for (const source of sources.toSorted((a, b) => a.firstOffset - b.firstOffset)) {
    if (source.firstOffset > end) clusters.push((last = []));
    last.push(source);
    end = Math.max(end, source.lastOffset);
  }
  return clusters;
}

function* slicesOf(source: PointSource, part: WindowScanOptions): Generator<PointBatch> {
  const { from, to, descending } = part;
  const start = source.firstOffset >= from ? 0 : lowerBound(source.offsets(), from);
  const end = source.lastOffset <= to ? source.count : upperBound(source.offsets(), to);
  const slices = Math.ceil((end - start) / BATCH_POINTS_MAX);
  for (let i = 0; i < slices; i++) {
    const at = start + (descending ? slices - 1 - i : i) * BATCH_POINTS_MAX;
    yield new SourceBatch(source, part, [at, Math.min(at + BATCH_POINTS_MAX, end)]);
  }
}

class SourceBatch implements PointBatch {
  readonly startHour: number;
  readonly count: number;
  readonly #source: PointSource;
  readonly #fieldIds: readonly number[];
  readonly #start: number;
  readonly #end: number;

  constructor(source: PointSource, part: WindowScanOptions, rows: readonly [number, number]) {
    this.startHour = part.startHour;
    [this.#start, this.#end] = rows;
    this.count = this.#end - this.#start;
    this.#source = source;
    this.#fieldIds = part.fieldIds;
  }

  get firstOffset(): number {
    if (this.#start === 0) return this.#source.firstOffset;
    return this.#source.offsets()[this.#start] as number;
  }

  get lastOffset(): number {
    if (this.#end === this.#source.count) return this.#source.lastOffset;
    return this.#source.offsets()[this.#end - 1] as number;
  }

  offsets(): Float64Array {
    const offsets = this.#source.offsets();
    return this.#isWhole ? offsets : offsets.subarray(this.#start, this.#end);
  }

  column(field: number): Column | undefined {
    const column = this.#source.column(this.#fieldIds[field] as number);
    if (column === undefined || this.#isWhole) return column;
    return sliceColumn(column, this.#start, this.#end);
  }

  textBytes(): number {
    return this.#source.textBytes?.(this.#fieldIds) ?? 0;
  }

  summary(field: number): ColumnSummary | "absent" | undefined {
    const summary = this.#source.summary(this.#fieldIds[field] as number);
    return this.#isWhole || summary === "absent" ? summary : undefined;
  }

  get #isWhole(): boolean {
    return this.count === this.#source.count;
  }
}
