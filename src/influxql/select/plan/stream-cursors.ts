/** Cursors that track the current batch and row of each stream during a merge. */
import type { Value } from "../../result.ts";
import type { PointStream } from "./groups.ts";
import type { QueryPointBatch } from "./points.ts";
import { hasValueAt } from "./points.ts";
import type { StreamHeap } from "./stream-heap.ts";
import type { TimeBounds } from "../compile/time-bounds.ts";

export interface CursorOptions {
  readonly bounds: TimeBounds;
  /**
   * A stored point is included only if it has a value in at least one of the input columns with
   * these indexes.
   */
  readonly driving: readonly number[];
  /** An estimate of how many rows the caller needs. */
  readonly rowsWanted: number;
}

/**
 * Cursors addressed by stream index. They also write each stream's current time to the `StreamHeap`
 * that orders the merge.
 */
export interface StreamCursors {
  /** Opens a stream at its first point. Returns false if it is empty. */
  open(place: number, stream: PointStream): boolean | Promise<boolean>;
  /** Advances a stream to its next point. Returns false at the end. */
  next(place: number): boolean | Promise<boolean>;
  /** Returns a stream's current batch. rowOf() returns its current row in that batch. */
  pointsOf(place: number): QueryPointBatch;
  rowOf(place: number): number;
  /** Returns a value of a stream's current point. */
  valueOf(place: number, slot: number): Value;
}

/**
 * Returns whether a point counts for the query: it is a subquery row, or has a value in one of the
 * input columns listed in `driving`.
 */
export function isPointIncluded(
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

type Next = () => QueryPointBatch | undefined | Promise<QueryPointBatch | undefined>;

/** Keeps every stream open with its current batch, which is fast but suits only few streams. */
export class OpenStreamCursors implements StreamCursors {
  readonly #heap: StreamHeap;
  readonly #bounds: TimeBounds;
  readonly #driving: readonly number[];
  readonly #step: 1 | -1;
  readonly #next: Next[] = [];
  readonly #points: QueryPointBatch[] = [];
  readonly #rows: number[] = [];

  constructor(heap: StreamHeap, { bounds, driving }: CursorOptions) {
    this.#heap = heap;
    this.#bounds = bounds;
    this.#driving = driving;
    this.#step = bounds.isAscending ? 1 : -1;
  }

  open(place: number, stream: PointStream): boolean | Promise<boolean> {
    this.#next[place] = reader(stream, this.#bounds);
    return this.#nextBatch(place);
  }

  next(place: number): boolean | Promise<boolean> {
    this.#rows[place] = (this.#rows[place] ?? 0) + this.#step;
    return this.#settle(place) || this.#nextBatch(place);
  }

  pointsOf(place: number): QueryPointBatch {
    return this.#points[place] as QueryPointBatch;
  }

  rowOf(place: number): number {
    return this.#rows[place] ?? 0;
  }

  valueOf(place: number, slot: number): Value {
    return this.pointsOf(place).value(slot, this.rowOf(place));
  }

  #nextBatch(place: number): boolean | Promise<boolean> {
    for (;;) {
      const points = this.#next[place]?.();
      if (points instanceof Promise) return this.#nextBatchLater(place, points);
      if (points === undefined) return false;
      if (this.#enter(place, points)) return true;
    }
  }

  async #nextBatchLater(
    place: number,
    first: Promise<QueryPointBatch | undefined>,
  ): Promise<boolean> {
    for (let points = await first; points !== undefined; points = await this.#next[place]?.()) {
      if (this.#enter(place, points)) return true;
    }
    return false;
  }

  #enter(place: number, points: QueryPointBatch): boolean {
    this.#points[place] = points;
    this.#rows[place] = this.#step === 1 ? 0 : points.count - 1;
    return this.#settle(place);
  }

  /** Skips to the next included row of the current batch. Returns false if there is none. */
  #settle(place: number): boolean {
    const points = this.pointsOf(place);
    let row = this.rowOf(place);
    for (; row >= 0 && row < points.count; row += this.#step) {
      if (!isPointIncluded(points, row, this.#driving)) continue;
      this.#rows[place] = row;
      this.#heap.hours[place] = points.startHour;
      this.#heap.offsets[place] = points.offsets[row] ?? 0;
      return true;
    }
    return false;
  }
}

function reader(stream: PointStream, bounds: TimeBounds): Next {
  const source = stream.read(bounds);
  if (Symbol.iterator in source) {
    const iterator = source[Symbol.iterator]();
    return () => {
      const { done, value } = iterator.next();
      return done === true ? undefined : value;
    };
  }
  const iterator = source[Symbol.asyncIterator]();
  return async () => {
    const { done, value } = await iterator.next();
    return done === true ? undefined : value;
  };
}
