/**
 * The result of a call for one group: times and values in the order of the result, null where a
 * window was empty. For selectors, also the point of each value.
 */
import type { Fill } from "../../ast.ts";
import type { ColumnType } from "../../column-type.ts";
import { fitInto, toInt, truncateToInt } from "../../functions/int64.ts";
import type { FieldValue, PointFunction } from "../../functions/point-function.ts";
import type { Value } from "../../result.ts";
import { isNumber } from "../plan/evaluate.ts";
import type { PausedWork } from "../plan/pacer.ts";
import type { Points } from "../plan/points.ts";
import { isWholeType } from "../../column-type.ts";

export interface CallSeries {
  readonly times: readonly bigint[];
  readonly values: readonly Value[];
  /** By place; undefined: there is no point. */
  readonly points: readonly (Points | undefined)[];
  readonly rows: readonly number[];
}

export const emptySeries: CallSeries = { times: [], values: [], points: [], rows: [] };

/** Places of a series that are looked at between two pauses. */
const STEP = 8192;

/** Runs a function of points over a series; empty windows are passed over. */
export function* transformSeries(series: CallSeries, made: PointFunction): PausedWork<CallSeries> {
  const times: bigint[] = [];
  const values: Value[] = [];
  const emit = (time: bigint, value: FieldValue): void => {
    times.push(time);
    values.push(value);
  };
  for (const [i, time] of series.times.entries()) {
    if (i % STEP === 0) yield;
    const value = series.values[i] ?? null;
    if (value !== null) made.push(time, value, emit);
  }
  yield* made.end?.(emit) ?? [];
  return { times, values, points: [], rows: [] };
}

/** The value of a call without a row where another call has one: only fill(number) fills it. */
export function missingValue(fill: Fill | undefined, type: ColumnType): Value {
  return fill?.mode === "number" ? fillNumber(fill.value, type) : null;
}

/** What fill(number) puts into a plain column: the number, whatever the type of the column is. */
export function plainFill(value: number | bigint, type: ColumnType): Value {
  return isWholeType(type) ? fillNumber(value, type) : Number(value);
}

/** The number of fill(number) as a value of a type. */
function fillNumber(value: number | bigint, type: ColumnType): Value {
  if (type === "float") return Number(value);
  if (type === "integer") return typeof value === "bigint" ? toInt(value) : truncateToInt(value);
  if (type === "unsigned") return fitInto(value, type) ?? null;
  // These types have no numbers: InfluxDB uses their zero value.
  if (type === "string") return "";
  return type === "boolean" ? false : null;
}

export interface FillOptions {
  readonly fill: Fill | undefined;
  readonly isCount: boolean;
  readonly type: ColumnType;
}

/** Fills the nulls of values on a whole grid of windows, in the order of the result. */
export function fillValues(values: Value[], options: FillOptions): void {
  const { fill, isCount, type } = options;
  const mode = fill?.mode ?? "null";
  if (mode === "null" && !isCount) return;
  if (mode === "linear") {
    fillLinear(values, type);
    return;
  }
  const constant = fillConstant(options);
  let before: Value = null;
  for (const [i, value] of values.entries()) {
    if (value !== null) before = value;
    else values[i] = mode === "previous" ? before : constant;
  }
}

/** The value of all empty windows; null: they have none, or not the same. */
export function fillConstant({ fill, isCount, type }: FillOptions): Value {
  if (fill?.mode === "number") return fillNumber(fill.value, type);
  return isCount && (fill?.mode ?? "null") === "null" ? 0 : null;
}

/** What FILL(linear) puts `at` windows after one value, when the next is `steps` after it. */
export function valueBetween(
  from: Value,
  to: Value,
  { at, steps, type }: { readonly at: number; readonly steps: number; readonly type: ColumnType },
): Value {
  if (!isNumber(from) || !isNumber(to)) return null;
  const filled = ((Number(to) - Number(from)) / steps) * at + Number(from);
  return isWholeType(type) ? fillNumber(filled, type) : filled;
}

function fillLinear(values: Value[], type: ColumnType): void {
  let before = -1;
  for (const [i, value] of values.entries()) {
    if (value === null) continue;
    const from = before === -1 ? null : (values[before] ?? null);
    for (let at = before + 1; at < i; at++) {
      values[at] = valueBetween(from, value, { at: at - before, steps: i - before, type });
    }
    before = i;
  }
}
