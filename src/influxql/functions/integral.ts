/**
 * Implements integral(): the area under the line through the points, by the trapezoidal rule. With
 * GROUP BY time, the line is split at window boundaries and each window gets its own area.
 */
import type { PointEmitter, FieldValue, PointStreamTransform } from "./point-stream-transform.ts";
import { fieldValueToFloat } from "./point-stream-transform.ts";

export interface IntegralWindow {
  readonly start: bigint;
  /** The exclusive end of the window. */
  readonly end: bigint;
}

export interface IntegralOptions {
  readonly unitNs: bigint;
  readonly isAscending: boolean;
  /** Returns the window that contains a time. It is undefined without GROUP BY time. */
  readonly windowOf: ((time: bigint) => IntegralWindow) | undefined;
  /** The timestamp of the result when there are no windows. */
  readonly stamp: bigint;
}

interface Point {
  time: bigint;
  value: number;
}

export function makeIntegralTransform(options: IntegralOptions): PointStreamTransform {
  return new Integral(options);
}

class Integral implements PointStreamTransform {
  readonly #options: IntegralOptions;
  #before: Point | undefined;
  #sum = 0;
  /** The current window's bounds in scan order. A descending scan enters a window at its end. */
  #windowFrom = 0n;
  #windowTo = 0n;

  constructor(options: IntegralOptions) {
    this.#options = options;
    this.#windowFrom = options.stamp;
  }

  push(time: bigint, fieldValue: FieldValue, emit: PointEmitter): void {
    const value = fieldValueToFloat(fieldValue);
    const before = this.#before;
    if (before === undefined) {
      this.#before = { time, value };
      this.#enterWindow(time);
      return;
    }
    if (before.time === time) {
      before.value = value;
      return;
    }
    if (this.#options.windowOf !== undefined && this.#isPast(time)) {
      this.#closeWindow(before, { time, value });
      emit(this.#windowFrom, this.#sum);
      this.#enterWindow(time);
      this.#sum = 0;
    }
    this.#add(before, { time, value });
    this.#before = { time, value };
  }

  end(emit: PointEmitter): void {
    const before = this.#before;
    if (before === undefined) return;
    const hasWindows = this.#options.windowOf !== undefined;
    if (hasWindows && before.time === this.#windowFrom) return;
    emit(this.#windowFrom, this.#sum);
  }

  #enterWindow(time: bigint): void {
    if (this.#options.windowOf === undefined) return;
    const { start, end } = this.#options.windowOf(time);
    this.#windowFrom = this.#options.isAscending ? start : end;
    this.#windowTo = this.#options.isAscending ? end : start;
  }

  #isPast(time: bigint): boolean {
    return this.#options.isAscending ? time >= this.#windowTo : time <= this.#windowTo;
  }

  /** Adds the area up to the window boundary, and moves the previous point onto the boundary. */
  #closeWindow(before: Point, next: Point): void {
    const border = this.#windowTo;
    if (before.time === border) return;
    const part = Number(border - before.time) / Number(next.time - before.time);
    const atBorder = { time: border, value: before.value + (next.value - before.value) * part };
    this.#add(before, atBorder);
    before.time = atBorder.time;
    before.value = atBorder.value;
  }

  #add(from: Point, to: Point): void {
    const elapsed = Number(to.time - from.time) / Number(this.#options.unitNs);
    this.#sum += 0.5 * (from.value + to.value) * elapsed;
  }
}
