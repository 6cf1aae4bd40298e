/**
 * The result of a call for one group: times and values in the order of the result, null where a
 * window was empty. For selectors, also the point of each value.
 */
import type { Fill } from "../../ast.ts";
import type { ColumnType } from "../../column-type.ts";
import { toIntegerInRange, wrapToInt64, truncateToInt } from "../../functions/int64.ts";
import type { FieldValue, PointStreamTransform } from "../../functions/point-stream-transform.ts";
import type { CellValue } from "../../result.ts";
import { isNumber } from "../plan/evaluate.ts";
import { endsStep } from "../plan/pacer.ts";
import type { PausableWork } from "../plan/pacer.ts";
import type { QueryPointBatch } from "../plan/points.ts";
import { isIntegerType } from "../../column-type.ts";

export interface FunctionResultSeries {
  readonly times: readonly bigint[];
  readonly values: readonly CellValue[];
  /** The batch that each value was selected from, or undefined for a computed value. */
  readonly points: readonly (QueryPointBatch | undefined)[];
  readonly rows: readonly number[];
}

export const emptyFunctionResultSeries: FunctionResultSeries = {
  times: [],
  values: [],
  points: [],
  rows: [],
};

/** Applies a point function to a series, skipping empty windows. */
export function* transformSeries(
  series: FunctionResultSeries,
  made: PointStreamTransform,
): PausableWork<FunctionResultSeries> {
  const times: bigint[] = [];
  const values: CellValue[] = [];
  const emit = (time: bigint, value: FieldValue): void => {
    times.push(time);
    values.push(value);
  };
  for (const [i, time] of series.times.entries()) {
    if (endsStep(i)) yield;
    const value = series.values[i] ?? null;
    if (value !== null) made.push(time, value, emit);
  }
  yield* made.end?.(emit) ?? [];
  return { times, values, points: [], rows: [] };
}

/**
 * Returns a call's value in a row that only other calls produced: null, except with fill(number).
 */
export function fillValueForMissingResult(fill: Fill | undefined, type: ColumnType): CellValue {
  return fill?.mode === "number" ? fillNumber(fill.value, type) : null;
}

/**
 * Returns the fill(number) value of a plain column, which is numeric whatever the column's type.
 */
export function plainColumnFillValue(value: number | bigint, type: ColumnType): CellValue {
  return isIntegerType(type) ? fillNumber(value, type) : Number(value);
}

/** Converts the argument of fill(number) to a column's type. */
function fillNumber(value: number | bigint, type: ColumnType): CellValue {
  if (type === "float") return Number(value);
  if (type === "integer")
    return typeof value === "bigint" ? wrapToInt64(value) : truncateToInt(value);
  if (type === "unsigned") return toIntegerInRange(value, type) ?? null;
  // For strings and booleans, InfluxDB fills with the type's zero value.
  if (type === "string") return "";
  return type === "boolean" ? false : null;
}

export interface FillOptions {
  readonly fill: Fill | undefined;
  readonly isCount: boolean;
  readonly type: ColumnType;
}

/** Applies fill() in place to an array that has one value per window, in result order. */
export function* fillEmptyWindowsInPlace(
  values: CellValue[],
  options: FillOptions,
): PausableWork<void> {
  const { fill, isCount, type } = options;
  const mode = fill?.mode ?? "null";
  if (mode === "null" && !isCount) return;
  if (mode === "linear") return yield* fillLinear(values, type);
  const constant = constantFillValue(options);
  let before: CellValue = null;
  for (const [i, value] of values.entries()) {
    if (endsStep(i)) yield;
    if (value !== null) before = value;
    else values[i] = mode === "previous" ? before : constant;
  }
}

/** Returns the constant that fills empty windows, or null if the fill mode has no constant. */
export function constantFillValue({ fill, isCount, type }: FillOptions): CellValue {
  if (fill?.mode === "number") return fillNumber(fill.value, type);
  return isCount && (fill?.mode ?? "null") === "null" ? 0 : null;
}

/**
 * Interpolates for FILL(linear) at `at` windows after `from`, where `to` is `steps` windows away.
 */
export function interpolateValue(
  from: CellValue,
  to: CellValue,
  { at, steps, type }: { readonly at: number; readonly steps: number; readonly type: ColumnType },
): CellValue {
  if (!isNumber(from) || !isNumber(to)) return null;
  const filled = ((Number(to) - Number(from)) / steps) * at + Number(from);
  return isIntegerType(type) ? fillNumber(filled, type) : filled;
}

function* fillLinear(values: CellValue[], type: ColumnType): PausableWork<void> {
  let before = -1;
  for (const [i, value] of values.entries()) {
    if (endsStep(i)) yield;
    if (value === null) continue;
    const from = before === -1 ? null : (values[before] ?? null);
    for (let at = before + 1; at < i; at++) {
      values[at] = interpolateValue(from, value, { at: at - before, steps: i - before, type });
      if (endsStep(at)) yield;
    }
    before = i;
  }
}
