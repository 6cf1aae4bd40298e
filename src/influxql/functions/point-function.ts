/**
 * The interface of functions that transform a time-ordered stream of points, such as derivative(),
 * elapsed() and moving_average(). Each instance serves one group of one query.
 */
import type { PausableWork } from "../select/plan/pacer.ts";
import type { Int } from "./int64.ts";

/** A value of a field: integers are doubles or bigints (int64.ts). */
export type FieldValue = number | bigint | string | boolean;

export type EmitPoint = (time: bigint, value: FieldValue) => void;

export interface PointFunction {
  /** Takes the next point; values are never null. */
  push(time: bigint, value: FieldValue, emit: EmitPoint): void;
  /** Called after the last point. It may return further work for the caller to run. */
  end?(emit: EmitPoint): PausableWork<void> | void;
}

/** Converts a field value for functions that compute with floats. */
export function floatOf(value: FieldValue): number {
  return Number(value);
}

/** Narrows the value of an integer column to the type Int. */
export function intOf(value: FieldValue): Int {
  return typeof value === "bigint" ? value : Number(value);
}
