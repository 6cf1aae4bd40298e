/**
 * Implements derivative, difference, their non-negative variants, cumulative_sum, moving_average
 * and elapsed.
 *
 * These rules come from InfluxDB 1.x. derivative and difference skip a point with the same time as
 * the previous one. difference and cumulative_sum preserve integers, which wrap as int64. In
 * descending order, derivative negates the elapsed time, but elapsed does not.
 */
import { addInt, toNumberIfSafe, subtractInt, wrapToUint64 } from "./int64.ts";
import type { FieldValue, PointStreamTransform } from "./point-stream-transform.ts";
import { fieldValueToFloat, fieldValueAsInt } from "./point-stream-transform.ts";

export interface DerivativeOptions extends DifferenceOptions {
  /** The result is the change per this many nanoseconds. */
  readonly unitNs: bigint;
  readonly isAscending: boolean;
}

export function makeDerivativeTransform(options: DerivativeOptions): PointStreamTransform {
  const unit = Number(options.unitNs);
  let before: { time: bigint; value: FieldValue } | undefined;
  return {
    push(time, value, emit) {
      if (before === undefined) {
        before = { time, value };
        return;
      }
      if (before.time === time) return;
      const change = Number(changeOf(value, before.value, options));
      const elapsed = Number(options.isAscending ? time - before.time : before.time - time);
      before = { time, value };
      if (options.isNonNegative && change < 0) return;
      emit(time, change / (elapsed / unit));
    },
  };
}

export interface DifferenceOptions {
  readonly isNonNegative: boolean;
  readonly isInteger: boolean;
  readonly isUnsigned?: boolean;
}

export function makeDifferenceTransform(options: DifferenceOptions): PointStreamTransform {
  let before: { time: bigint; value: FieldValue } | undefined;
  return {
    push(time, value, emit) {
      if (before !== undefined && before.time === time) return;
      const last = before;
      before = { time, value };
      if (last === undefined) return;
      const change = changeOf(value, last.value, options);
      if (options.isNonNegative && change < 0) return;
      emit(time, options.isUnsigned === true ? wrapToUint64(change) : change);
    },
  };
}

/** Returns `to` minus `from`. For unsigned integers, the result is exact and may be negative. */
function changeOf(to: FieldValue, from: FieldValue, options: DifferenceOptions): number | bigint {
  if (options.isUnsigned === true) return toNumberIfSafe(BigInt(to) - BigInt(from));
  return options.isInteger
    ? subtractInt(fieldValueAsInt(to), fieldValueAsInt(from))
    : fieldValueToFloat(to) - fieldValueToFloat(from);
}

export function makeCumulativeSumTransform(
  isInteger: boolean,
  isUnsigned = false,
): PointStreamTransform {
  let sum: number | bigint = 0;
  return {
    push(time, value, emit) {
      sum = isInteger
        ? addInt(sum, fieldValueAsInt(value))
        : Number(sum) + fieldValueToFloat(value);
      emit(time, isUnsigned ? wrapToUint64(sum) : sum);
    },
  };
}

export interface MovingAverageOptions {
  /** The number of points to average, which is at least 2. */
  readonly size: number;
  readonly isInteger: boolean;
  readonly isUnsigned?: boolean;
}

export function makeMovingAverageTransform(options: MovingAverageOptions): PointStreamTransform {
  const { size, isInteger, isUnsigned = false } = options;
  const window: FieldValue[] = [];
  let position = 0;
  let sum: number | bigint = 0;
  const add = (value: FieldValue): void => {
    if (isUnsigned) sum = BigInt(sum) + BigInt(value);
    else
      sum = isInteger
        ? addInt(sum, fieldValueAsInt(value))
        : Number(sum) + fieldValueToFloat(value);
  };
  const remove = (value: FieldValue): void => {
    if (isUnsigned) sum = BigInt(sum) - BigInt(value);
    else
      sum = isInteger
        ? subtractInt(sum, fieldValueAsInt(value))
        : Number(sum) - fieldValueToFloat(value);
  };
  return {
    push(time, value, emit) {
      const oldest = window.length === size ? window[position] : undefined;
      if (oldest !== undefined) remove(oldest);
      window[position] = value;
      add(value);
      position = (position + 1) % size;
      if (window.length === size) emit(time, Number(sum) / size);
    },
  };
}

/** Creates elapsed(), which emits the time since the previous point in whole units of `unitNs`. */
export function makeElapsedTransform(unitNs: bigint): PointStreamTransform {
  let before: bigint | undefined;
  return {
    push(time, _value, emit) {
      if (before !== undefined) emit(time, Number((time - before) / unitNs));
      before = time;
    },
  };
}
