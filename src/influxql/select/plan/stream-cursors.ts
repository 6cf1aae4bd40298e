/** Cursors that track the current batch and row of each stream during a merge. */
import type { CellValue } from "../../result.ts";
import type { PointStream, StreamStep } from "./groups.ts";
import type { EventLoopPacer } from "./pacer.ts";
import type { QueryPointBatch } from "./points.ts";
import { hasValueAt } from "./points.ts";
import type { StreamMergeHeap } from "./stream-heap.ts";
import type { ScanTimeBounds } from "../compile/time-bounds.ts";

export interface StreamCursorOptions {
  readonly pacer: EventLoopPacer;
  readonly bounds: ScanTimeBounds;
  /**
   * A stored point is included only if it has a value in at least one of the input columns with
   * these indexes.
   */
  readonly driving: readonly number[];
  /** An estimate of how many rows the caller needs. */
  readonly rowsWanted: number;
}

/**
 * Cursors addressed by stream index. They also write each stream's current time to the
 * `StreamMergeHeap` that orders the merge.
 */
export interface StreamCursors {
  /** Opens a stream at its first point. Returns false if it is empty. */
  open(streamIndex: number, stream: PointStream): boolean | Promise<boolean>;
  /** Advances a stream to its next point. Returns false at the end. */
  next(streamIndex: number): boolean | Promise<boolean>;
  /** Returns a stream's current batch. rowOf() returns its current row in that batch. */
  pointsOf(streamIndex: number): QueryPointBatch;
  rowOf(streamIndex: number): number;
  /** Returns a value of a stream's current point. */
  valueOf(streamIndex: number, slot: number): CellValue;
}

/**
 * Returns whether a point counts for the query: it is a subquery row, or has a value in one of the
 * input columns listed in `driving`.
 */
export function hasQueriedValue(
  points: QueryPointBatch,
  row: number,
  driving: readonly number[],
): boolean {
  if (points.isRows) return true;
  for (const slot of driving) {
    const column = points.column(slot);
    if (column !== undefined && hasValueAt(column, row)) return true;
  }
  return false;
}

/** Returns the next batch of a stream, or undefined at its end. */
type Next = () => QueryPointBatch | undefined | Promise<QueryPointBatch | undefined>;

/** Keeps every stream open with its current batch, which is fast but suits only few streams. */
export class UnpagedStreamCursors implements StreamCursors {
  readonly #heap: StreamMergeHeap;
  readonly #bounds: ScanTimeBounds;
  readonly #driving: readonly number[];
  readonly #pacer: EventLoopPacer;
  readonly #step: 1 | -1;
  readonly #next: Next[] = [];
  readonly #points: QueryPointBatch[] = [];
  readonly #rows: number[] = [];

  constructor(heap: StreamMergeHeap, { bounds, driving, pacer }: StreamCursorOptions) {
    this.#heap = heap;
    this.#bounds = bounds;
    this.#driving = driving;
    this.#pacer = pacer;
    this.#step = bounds.isAscending ? 1 : -1;
  }

  open(streamIndex: number, stream: PointStream): boolean | Promise<boolean> {
    this.#next[streamIndex] = reader(stream, this.#bounds, this.#pacer);
    return this.#nextBatch(streamIndex);
  }

  next(streamIndex: number): boolean | Promise<boolean> {
    this.#rows[streamIndex] = (this.#rows[streamIndex] ?? 0) + this.#step;
    return this.#skipToIncludedRow(streamIndex) || this.#nextBatch(streamIndex);
  }

  pointsOf(streamIndex: number): QueryPointBatch {
    return this.#points[streamIndex] as QueryPointBatch;
  }

  rowOf(streamIndex: number): number {
    return this.#rows[streamIndex] ?? 0;
  }

  valueOf(streamIndex: number, slot: number): CellValue {
    return this.pointsOf(streamIndex).value(slot, this.rowOf(streamIndex));
  }

  #nextBatch(streamIndex: number): boolean | Promise<boolean> {
    for (;;) {
      const points = this.#next[streamIndex]?.();
      if (points instanceof Promise) return this.#nextBatchLater(streamIndex, points);
      if (points === undefined) return false;
      if (this.#enter(streamIndex, points)) return true;
    }
  }

  async #nextBatchLater(
    streamIndex: number,
    first: Promise<QueryPointBatch | undefined>,
  ): Promise<boolean> {
    for (
      let points = await first;
      points !== undefined;
      points = await this.#next[streamIndex]?.()
    ) {
      if (this.#enter(streamIndex, points)) return true;
    }
    return false;
  }

  #enter(streamIndex: number, points: QueryPointBatch): boolean {
    this.#points[streamIndex] = points;
    this.#rows[streamIndex] = this.#step === 1 ? 0 : points.count - 1;
    return this.#skipToIncludedRow(streamIndex);
  }

  /** Skips to the next included row of the current batch. Returns false if there is none. */
  #skipToIncludedRow(streamIndex: number): boolean {
    const points = this.pointsOf(streamIndex);
    let row = this.rowOf(streamIndex);
    for (; row >= 0 && row < points.count; row += this.#step) {
      if (!hasQueriedValue(points, row, this.#driving)) continue;
      this.#rows[streamIndex] = row;
      this.#heap.hours[streamIndex] = points.startHour;
      this.#heap.offsets[streamIndex] = points.offsets[row] ?? 0;
      return true;
    }
    return false;
  }
}

function reader(stream: PointStream, bounds: ScanTimeBounds, pacer: EventLoopPacer): Next {
  const source = stream.read(bounds);
  if (!(Symbol.iterator in source)) {
    const steps = source[Symbol.asyncIterator]();
    return () => nextBatchOf(steps, pacer);
  }
  const steps = source[Symbol.iterator]();
  return () => {
    // Any batch may take long to read, even one that has few rows or none for the query.
    while (!pacer.isDue()) {
      const { done, value } = steps.next();
      if (done === true) return undefined;
      if (value !== undefined) return value;
    }
    return pacer.pause().then(() => nextBatchOf(steps, pacer));
  };
}

async function nextBatchOf(
  steps: Iterator<StreamStep> | AsyncIterator<StreamStep>,
  pacer: EventLoopPacer,
): Promise<QueryPointBatch | undefined> {
  for (;;) {
    const { done, value } = await steps.next();
    if (done === true) return undefined;
    if (value !== undefined) return value;
    if (pacer.isDue()) await pacer.pause();
  }
}
