/**
 * Implements linear interpolation for $linearFill and the exponential moving average for
 * $expMovingAvg.
 */
import { add, divide, multiply, subtract } from "../../bson/arithmetic.ts";
import type { BsonNumber } from "../../bson/arithmetic.ts";
import { compareValues } from "../../bson/compare.ts";
import type { Decimal128 } from "../../bson/types.ts";
import { toBsonDouble } from "../../bson/types.ts";
import { mqlError } from "../mql-error.ts";
import { shouldYieldToEventLoop } from "../pauses.ts";
import type { PausableIterable } from "../steps.ts";

export interface InterpolationSeries {
  readonly count: number;
  positionAt(index: number): BsonNumber;
  valueAt(index: number): BsonNumber | null;
}

/**
 * Yields the values of a series, replacing each null between two numbers by linear interpolation.
 */
export function* interpolateNulls(
  series: InterpolationSeries,
): PausableIterable<BsonNumber | null> {
  let left = -1;
  for (let right = 0; right < series.count; right++) {
    if (shouldYieldToEventLoop()) yield undefined;
    const value = series.valueAt(right);
    if (value === null) continue;
    if (left >= 0 && right - left > 1) yield* between(series, left, right);
    else for (let at = left + 1; at < right; at++) yield null;
    yield value;
    left = right;
  }
  for (let at = left + 1; at < series.count; at++) yield null;
}

function* between(
  { positionAt: placeAt, valueAt }: InterpolationSeries,
  left: number,
  right: number,
): Iterable<BsonNumber> {
  const x0 = placeAt(left);
  const x1 = placeAt(right);
  const [y0, y1] = [valueAt(left), valueAt(right)] as [BsonNumber, BsonNumber];
  for (let at = left + 1; at <= right; at++) {
    const position = placeAt(at);
    if (compareValues(position, placeAt(at - 1)) === 0) {
      throw mqlError(6050106, "There can be no repeated values in the sort field of $linearFill");
    }
    if (at === right) break;
    const rise = multiply(subtract(position, x0), divide(subtract(y1, y0), subtract(x1, x0)));
    yield add(y0, rise);
  }
}

/**
 * Updates an exponential moving average. `weight` is the weight of the new value, strictly between
 * 0 and 1.
 */
export function updateExpMovingAverage(
  average: BsonNumber | undefined,
  value: BsonNumber,
  weight: number | Decimal128,
): BsonNumber {
  if (average === undefined) return value;
  const own = typeof weight === "number" ? toBsonDouble(weight) : weight;
  return add(multiply(value, own), multiply(average, subtract(1, own)));
}
