/**
 * The interface of functions that transform a time-ordered stream of points, such as derivative(),
 * elapsed() and moving_average(). Each instance serves one group of one query.
 */
import type { PausableWork } from "../select/plan/pacer.ts";
import type { Int64Value } from "./int64.ts";

/** A value of a field: integers are doubles or bigints (int64.ts). */
export type FieldValue = number | bigint | string | boolean;

export type PointEmitter = (time: bigint, value: FieldValue) => void;

export interface PointStreamTransform {
  /** Takes the next point; values are never null. */
  push(time: bigint, value: FieldValue, emit: PointEmitter): void;
  /** Called after the last point. It may return further work for the caller to run. */
  end?(emit: PointEmitter): PausableWork<void> | void;
}

/** Converts a field value for functions that compute with floats. */
export function fieldValueToFloat(value: FieldValue): number {
  return Number(value);
}

/** Narrows the value of an integer column to the type Int64Value. */
export function fieldValueAsInt(value: FieldValue): Int64Value {
  return typeof value === "bigint" ? value : Number(value);
}
