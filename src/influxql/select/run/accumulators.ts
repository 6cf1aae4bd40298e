/**
 * Accumulators compute an aggregate for each window of a group. Here, `slot` is the window's
 * number. The input is spans: ranges of rows of one column that lie in one window. Sums, counts and
 * extremes keep a few numbers per window, while functions such as median() keep all values.
 */
import type { Column } from "../../../models/series/columns/column.ts";
import type { ColumnSummary } from "../../../models/series/columns/series-scan.ts";
import type { Int64Value } from "../../functions/int64.ts";
import { addInt, subtractInt } from "../../functions/int64.ts";
import { sequentialIndexes, stableSortIndexes } from "../../functions/stable-sort.ts";
import type { FieldValue } from "../../functions/point-stream-transform.ts";
import { fieldValueAsInt } from "../../functions/point-stream-transform.ts";
import type { MemoryAccount } from "../../memory-account.ts";
import { unlimitedMemoryAccount } from "../../memory-account.ts";
import type { AccumulatorState } from "../../shard-point-reader.ts";
import { endsStep } from "../plan/pacer.ts";
import type { PausableWork } from "../plan/pacer.ts";
import type { QueryPointBatch } from "../plan/points.ts";
import { hasValueAt, columnValueAt } from "../plan/points.ts";
import { QueryError } from "../compile/query-error.ts";

export interface ColumnRowRange {
  readonly points: QueryPointBatch;
  readonly column: Column;
  /** The row indexes to aggregate, from `from` to `to` (exclusive). */
  readonly from: number;
  readonly to: number;
  readonly slot: number;
}

/** A result value and, for selectors, the point that it came from. */
export interface AggregateResult {
  readonly value: FieldValue;
  readonly points?: QueryPointBatch;
  readonly row?: number;
}

export interface Accumulator {
  reset(): void;
  fold(span: ColumnRowRange): void;
  /**
   * Adds a whole batch using only its summary. Returns false if the caller must use fold() instead.
   */
  foldSummary(summary: ColumnSummary, slot: number): boolean;
  /**
   * Returns the results of a window in output order, usually one or none. Functions that process
   * all values of the window return pausable work instead.
   */
  results(slot: number): readonly AggregateResult[] | PausableWork<readonly AggregateResult[]>;
  /**
   * Appends the state of a window to `state`, for merge() on another accumulator of the same call.
   */
  save?(slot: number, state: AccumulatorState): void;
  /** Merges the saved state that starts at index `at`, and returns the index after it. */
  merge?(slot: number, state: Readonly<AccumulatorState>, at: number): number;
}

const none: readonly AggregateResult[] = [];

export class CountAccumulator implements Accumulator {
  readonly #counts: number[] = [];

  reset(): void {
    this.#counts.length = 0;
  }

  fold({ column, from, to, slot }: ColumnRowRange): void {
    this.#counts[slot] = (this.#counts[slot] ?? 0) + countPresent(column, from, to);
  }

  foldSummary(summary: ColumnSummary, slot: number): boolean {
    this.#counts[slot] = (this.#counts[slot] ?? 0) + summary.count;
    return true;
  }

  results(slot: number): readonly AggregateResult[] {
    const value = this.#counts[slot] ?? 0;
    return value === 0 ? none : [{ value }];
  }

  save(slot: number, state: AccumulatorState): void {
    state.push(this.#counts[slot] ?? 0);
  }

  merge(slot: number, state: Readonly<AccumulatorState>, at: number): number {
    this.#counts[slot] = (this.#counts[slot] ?? 0) + Number(state[at]);
    return at + 1;
  }
}

function countPresent({ present }: Column, from: number, to: number): number {
  if (present === undefined) return to - from;
  let count = 0;
  for (let i = from; i < to; i++) count += present[i] ?? 0;
  return count;
}

/** Implements sum() and mean(). */
export class SumAccumulator implements Accumulator {
  readonly #sums: Int64Value[] = [];
  readonly #counts: number[] = [];
  readonly #isMean: boolean;
  readonly #isInteger: boolean;

  constructor(isMean: boolean, isInteger: boolean) {
    this.#isMean = isMean;
    this.#isInteger = isInteger;
  }

  reset(): void {
    this.#sums.length = 0;
    this.#counts.length = 0;
  }

  fold(span: ColumnRowRange): void {
    const { column, from, to, slot } = span;
    const count = countPresent(column, from, to);
    if (count === 0) return;
    this.#add(slot, count, this.#isInteger ? sumInts(span) : sumFloats(span));
  }

  foldSummary({ count, sum }: ColumnSummary, slot: number): boolean {
    if (sum === undefined || (this.#isInteger && !Number.isSafeInteger(sum))) return false;
    this.#add(slot, count, sum);
    return true;
  }

  #add(slot: number, count: number, sum: Int64Value): void {
    const before = this.#sums[slot];
    this.#counts[slot] = (this.#counts[slot] ?? 0) + count;
    if (before === undefined) this.#sums[slot] = sum;
    else if (this.#isInteger) this.#sums[slot] = addInt(before, sum);
    else this.#sums[slot] = Number(before) + Number(sum);
  }

  results(slot: number): readonly AggregateResult[] {
    const sum = this.#sums[slot];
    if (sum === undefined) return none;
    return [{ value: this.#isMean ? Number(sum) / (this.#counts[slot] ?? 1) : sum }];
  }

  save(slot: number, state: AccumulatorState): void {
    state.push(this.#counts[slot] ?? 0, this.#sums[slot] ?? 0);
  }

  merge(slot: number, state: Readonly<AccumulatorState>, at: number): number {
    const count = Number(state[at]);
    if (count > 0) this.#add(slot, count, fieldValueAsInt(state[at + 1] ?? 0));
    return at + 2;
  }
}

function sumFloats({ column, from, to }: ColumnRowRange): number {
  const { values, present } = column;
  let sum = 0;
  if (!(values instanceof Float64Array)) {
    for (let i = from; i < to; i++) if (hasValueAt(column, i)) sum += Number(values[i]);
    return sum;
  }
  if (present === undefined) for (let i = from; i < to; i++) sum += values[i] ?? 0;
  else for (let i = from; i < to; i++) if (present[i] === 1) sum += values[i] ?? 0;
  return sum;
}

function sumInts(span: ColumnRowRange): Int64Value {
  const { column, from, to } = span;
  const { values, present } = column;
  if (values instanceof Float64Array) {
    let sum = 0;
    let magnitude = 0;
    for (let i = from; i < to; i++) {
      const value = present === undefined || present[i] === 1 ? (values[i] ?? 0) : 0;
      sum += value;
      magnitude += Math.abs(value);
    }
    // A small total is not enough: a partial sum may have been rounded.
    if (Number.isSafeInteger(magnitude)) return sum;
  }
  let exact: Int64Value = 0;
  for (let i = from; i < to; i++) {
    if (!hasValueAt(column, i)) continue;
    const value = columnValueAt(column, i);
    exact = addInt(exact, typeof value === "bigint" ? value : Number(value));
  }
  return exact;
}

/** Implements min(), max(), first() and last() by keeping the best point of each window. */
export class SelectorAccumulator implements Accumulator {
  readonly #values: FieldValue[] = [];
  readonly #points: QueryPointBatch[] = [];
  readonly #rows: number[] = [];
  readonly #kind: "min" | "max" | "first" | "last";
  /** Whether the selected point is needed, rather than only its value. */
  readonly #keepsPoint: boolean;

  constructor(kind: "min" | "max" | "first" | "last", keepsPoint: boolean) {
    this.#kind = kind;
    this.#keepsPoint = keepsPoint || kind === "first" || kind === "last";
  }

  reset(): void {
    this.#values.length = 0;
    this.#points.length = 0;
    this.#rows.length = 0;
  }

  fold(span: ColumnRowRange): void {
    const { points, column, slot } = span;
    const row = this.#bestRow(span);
    if (row === -1) return;
    const value = columnValueAt(column, row);
    const before = this.#values[slot];
    if (before !== undefined && !this.#isBetter(slot, before, { value, points, row })) return;
    this.#values[slot] = value;
    if (!this.#keepsPoint) return;
    this.#points[slot] = points;
    this.#rows[slot] = row;
  }

  foldSummary({ count, min, max }: ColumnSummary, slot: number): boolean {
    if (this.#keepsPoint || Number.isNaN(min)) return false;
    if (count === 0) return true;
    const value = this.#kind === "min" ? min : max;
    const before = this.#values[slot];
    const order = before === undefined ? 0 : Number(before) - value;
    const isBetter = this.#kind === "min" ? order > 0 : order < 0;
    if (before === undefined || isBetter) this.#values[slot] = value;
    return true;
  }

  #bestRow(span: ColumnRowRange): number {
    const { column, from, to } = span;
    switch (this.#kind) {
      case "first":
        for (let i = from; i < to; i++) if (hasValueAt(column, i)) return i;
        return -1;
      case "last":
        for (let i = to - 1; i >= from; i--) if (hasValueAt(column, i)) return i;
        return -1;
      case "min":
        return column.values instanceof Float64Array
          ? leastFloat(column.values, column.present, span)
          : extremeRow(column, span, -1);
      case "max":
        return column.values instanceof Float64Array
          ? greatestFloat(column.values, column.present, span)
          : extremeRow(column, span, 1);
    }
  }

  /** For equal values, the earlier point wins. For equal times, winsFirstOrLastTie() decides. */
  #isBetter(slot: number, before: FieldValue, found: Required<AggregateResult>): boolean {
    const { value, points, row } = found;
    if (this.#kind === "min" && value !== before) return value < before;
    if (this.#kind === "max" && value !== before) return value > before;
    if (!this.#keepsPoint) return false;
    const order = comparePointTimes(
      { points, row },
      { points: this.#points[slot] ?? points, row: this.#rows[slot] ?? 0 },
    );
    if (this.#kind === "last") {
      return order > 0 || (order === 0 && winsFirstOrLastTie(value, before, "last"));
    }
    if (this.#kind === "first" && order === 0) return winsFirstOrLastTie(value, before, "first");
    return order < 0;
  }

  results(slot: number): readonly AggregateResult[] {
    const value = this.#values[slot];
    if (value === undefined) return none;
    const points = this.#points[slot];
    return points === undefined ? [{ value }] : [{ value, points, row: this.#rows[slot] ?? 0 }];
  }

  /** Saves only the value, so it must not be used if the point is needed. */
  save(slot: number, state: AccumulatorState): void {
    state.push(this.#values[slot]);
  }

  merge(slot: number, state: Readonly<AccumulatorState>, at: number): number {
    const value = state[at];
    const before = this.#values[slot];
    if (value === undefined) return at + 1;
    const isBetter =
      before === undefined || (this.#kind === "min" ? value < before : value > before);
    if (isBetter) this.#values[slot] = value;
    return at + 1;
  }
}

/** Breaks a time tie for first() and last(). The greater value wins, but first() prefers false. */
export function winsFirstOrLastTie(
  value: FieldValue,
  before: FieldValue,
  kind: "first" | "last",
): boolean {
  return typeof value === "boolean" && kind === "first" ? value < before : value > before;
}

type Rows = Pick<ColumnRowRange, "from" | "to">;

function leastFloat(
  values: Float64Array,
  present: Uint8Array | undefined,
  { from, to }: Rows,
): number {
  let best = Infinity;
  let row = -1;
  for (let i = from; i < to; i++) {
    const value = values[i] ?? 0;
    if ((value < best || row === -1) && (present === undefined || present[i] === 1)) {
      best = value;
      row = i;
    }
  }
  return row;
}

function greatestFloat(
  values: Float64Array,
  present: Uint8Array | undefined,
  { from, to }: Rows,
): number {
  let best = -Infinity;
  let row = -1;
  for (let i = from; i < to; i++) {
    const value = values[i] ?? 0;
    if ((value > best || row === -1) && (present === undefined || present[i] === 1)) {
      best = value;
      row = i;
    }
  }
  return row;
}

function extremeRow(column: Column, { from, to }: Rows, sign: 1 | -1): number {
  let row = -1;
  let best: FieldValue = 0;
  for (let i = from; i < to; i++) {
    if (!hasValueAt(column, i)) continue;
    const value = columnValueAt(column, i);
    if (row !== -1 && (sign === 1 ? value <= best : value >= best)) continue;
    best = value;
    row = i;
  }
  return row;
}

export interface PointRef {
  readonly points: QueryPointBatch;
  readonly row: number;
}

/** Compares two points by time. */
export function comparePointTimes(a: PointRef, b: PointRef): number {
  const hours = a.points.startHour - b.points.startHour;
  const offsets = (a.points.offsets[a.row] ?? 0) - (b.points.offsets[b.row] ?? 0);
  return hours * 3.6e12 + offsets;
}

/** Implements spread(), the maximum minus the minimum. */
export class SpreadAccumulator implements Accumulator {
  readonly #least = new SelectorAccumulator("min", false);
  readonly #greatest = new SelectorAccumulator("max", false);
  readonly #isInteger: boolean;

  constructor(isInteger: boolean) {
    this.#isInteger = isInteger;
  }

  reset(): void {
    this.#least.reset();
    this.#greatest.reset();
  }

  fold(span: ColumnRowRange): void {
    this.#least.fold(span);
    this.#greatest.fold(span);
  }

  foldSummary(summary: ColumnSummary, slot: number): boolean {
    return this.#least.foldSummary(summary, slot) && this.#greatest.foldSummary(summary, slot);
  }

  results(slot: number): readonly AggregateResult[] {
    const least = this.#least.results(slot)[0]?.value;
    const greatest = this.#greatest.results(slot)[0]?.value;
    if (least === undefined || greatest === undefined) return none;
    if (this.#isInteger)
      return [{ value: subtractInt(fieldValueAsInt(greatest), fieldValueAsInt(least)) }];
    return [{ value: Number(greatest) - Number(least) }];
  }

  save(slot: number, state: AccumulatorState): void {
    this.#least.save(slot, state);
    this.#greatest.save(slot, state);
  }

  merge(slot: number, state: Readonly<AccumulatorState>, at: number): number {
    return this.#greatest.merge(slot, state, this.#least.merge(slot, state, at));
  }
}

/** The buffered values of a window and, if they are kept, the batch and row of each. */
export interface BufferedPoints {
  readonly values: readonly FieldValue[];
  readonly points: readonly QueryPointBatch[];
  readonly rows: readonly number[];
}

/**
 * The input that a function needs: only values, also their points, or the points sorted by time.
 */
export type PointBufferingMode = "values" | "points" | "points by time";

export type BufferedPointsReducer = (
  collected: BufferedPoints,
) => PausableWork<readonly AggregateResult[]>;

/** Buffers all values of each window for functions such as median(). */
export class BufferingAccumulator implements Accumulator {
  readonly #windows: { values: FieldValue[]; points: QueryPointBatch[]; rows: number[] }[] = [];
  readonly #finish: BufferedPointsReducer;
  readonly #keeping: PointBufferingMode;
  #heldMax = 0;
  #held = 0;
  #memory: MemoryAccount = unlimitedMemoryAccount;

  constructor(keeping: PointBufferingMode, finish: BufferedPointsReducer) {
    this.#keeping = keeping;
    this.#finish = finish;
  }

  /** Sets the memory account, and the maximum number of buffered values (0 means unlimited). */
  holdAtMost(values: number, memory: MemoryAccount): void {
    this.#heldMax = values;
    this.#memory = memory;
  }

  reset(): void {
    this.#windows.length = 0;
    this.#memory.release(this.#held * this.#valueBytes);
    this.#held = 0;
  }

  /** The estimated memory per value, which is higher if the value's point is kept too. */
  get #valueBytes(): number {
    return this.#keeping === "values" ? 12 : 32;
  }

  fold({ points, column, from, to, slot }: ColumnRowRange): void {
    const window = (this.#windows[slot] ??= { values: [], points: [], rows: [] });
    this.#held += to - from;
    if (this.#heldMax > 0 && this.#held > this.#heldMax) {
      throw new QueryError(`max-select-values limit exceeded: (${this.#held}/${this.#heldMax})`);
    }
    this.#memory.hold((to - from) * this.#valueBytes);
    for (let i = from; i < to; i++) {
      if (!hasValueAt(column, i)) continue;
      window.values.push(columnValueAt(column, i));
      if (this.#keeping === "values") continue;
      window.points.push(points);
      window.rows.push(i);
    }
  }

  foldSummary(): boolean {
    return false;
  }

  *results(slot: number): PausableWork<readonly AggregateResult[]> {
    const window = this.#windows[slot];
    if (window === undefined || window.values.length === 0) return none;
    const isByTime = this.#keeping === "points by time";
    return yield* this.#finish(isByTime ? yield* inOrder(window) : window);
  }
}

function* inOrder(collected: BufferedPoints): PausableWork<BufferedPoints> {
  const { values, points, rows } = collected;
  const compare = yield* makeTimeComparator(collected);
  let isInOrder = true;
  for (let at = 1; at < values.length && isInOrder; at++) {
    isInOrder = compare(at - 1, at) <= 0;
    if (endsStep(at)) yield;
  }
  if (isInOrder) return collected;
  const order = yield* stableSortIndexes(sequentialIndexes(values), compare);
  const sorted = {
    values: new Array<FieldValue>(values.length),
    points: new Array<QueryPointBatch>(values.length),
    rows: new Array<number>(values.length),
  };
  for (const [at, place] of order.entries()) {
    sorted.values[at] = values[place] as FieldValue;
    sorted.points[at] = points[place] as QueryPointBatch;
    sorted.rows[at] = rows[place] as number;
    if (endsStep(at)) yield;
  }
  return sorted;
}

/**
 * Returns a comparator that orders indexes of collected points by time, like comparePointTimes().
 */
export function* makeTimeComparator({
  points,
  rows,
}: BufferedPoints): PausableWork<(a: number, b: number) => number> {
  const hours = new Float64Array(points.length);
  const offsets = new Float64Array(points.length);
  for (const [place, of] of points.entries()) {
    hours[place] = of.startHour;
    offsets[place] = of.offsets[rows[place] ?? 0] ?? 0;
    if (endsStep(place)) yield;
  }
  return (a, b) => {
    const apart = (hours[a] as number) - (hours[b] as number);
    return apart * 3.6e12 + (offsets[a] as number) - (offsets[b] as number);
  };
}
