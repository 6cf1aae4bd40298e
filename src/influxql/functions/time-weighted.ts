/**
 * time_weighted_integral() and time_weighted_mean(): the area under the straight lines between the
 * points, and that area divided by its duration. Unlike integral(), every window that a line
 * crosses gets its share, also a window without points.
 */
import { maxBigInt, minBigInt } from "../../base/bigints.ts";
import { QueryError } from "../select/compile/query-error.ts";
import type { IntegralOptions } from "./integral.ts";
import type { PointEmitter, FieldValue, PointStreamTransform } from "./point-stream-transform.ts";
import { fieldValueToFloat } from "./point-stream-transform.ts";

export interface TimeWeightedOptions extends IntegralOptions {
  readonly isMean: boolean;
  /** The query's inclusive time range. Points outside it are used only for interpolation. */
  readonly from: bigint;
  readonly to: bigint;
  /** The maximum number of windows, or 0 for no limit. */
  readonly windowsMax: number;
}

interface Point {
  readonly time: bigint;
  readonly value: number;
}

interface OpenWindow {
  readonly stamp: bigint;
  /** The area so far, in units of value × nanoseconds. */
  area: number;
  duration: bigint;
  /** The last point's value, which is used as the mean if `duration` is 0. */
  value: number;
}

export class TimeWeightedTransform implements PointStreamTransform {
  readonly #options: TimeWeightedOptions;
  readonly #start: bigint;
  readonly #end: bigint;
  #before: Point | undefined;
  #open: OpenWindow | undefined;
  #windows = 0;

  constructor(options: TimeWeightedOptions) {
    const { from, to } = options;
    this.#options = options;
    // Move a bound that is 1 ns inside a whole microsecond back onto it. `time > t` and `time < t`
    // were converted to t ± 1 ns, but the area should extend to t itself.
    this.#start = (from - 1n) % 1000n === 0n ? from - 1n : from;
    this.#end = (to + 1n) % 1000n === 0n ? to + 1n : to;
  }

  push(time: bigint, fieldValue: FieldValue, emit: PointEmitter): void {
    const before = this.#before;
    const point = { time, value: fieldValueToFloat(fieldValue) };
    this.#before = point;
    if (before !== undefined) this.#addLine(before, point, emit);
    const { from, to } = this.#options;
    if (time >= from && time <= to) this.#enter(time, emit).value = point.value;
  }

  end(emit: PointEmitter): void {
    const open = this.#open;
    if (open === undefined) return;
    const { isMean, unitNs, windowOf } = this.#options;
    const { stamp, area, duration, value } = open;
    if (isMean) emit(stamp, duration === 0n ? value : area / Number(duration));
    else if (duration > 0n || windowOf === undefined) emit(stamp, area / Number(unitNs));
  }

  #addLine(before: Point, point: Point, emit: PointEmitter): void {
    const { isAscending, windowOf } = this.#options;
    const [early, late] = isAscending ? [before, point] : [point, before];
    const valueAt = (time: bigint): number => {
      const part = Number(time - early.time) / Number(late.time - early.time);
      return early.value + (late.value - early.value) * part;
    };
    let low = maxBigInt(early.time, this.#start);
    let high = minBigInt(late.time, this.#end);
    while (low < high) {
      const inside = isAscending ? low : high - 1n;
      const { start = low, end = high } = windowOf?.(inside) ?? {};
      const from = maxBigInt(low, start);
      const to = minBigInt(high, end);
      const open = this.#enter(inside, emit);
      open.area += 0.5 * (valueAt(from) + valueAt(to)) * Number(to - from);
      open.duration += to - from;
      if (isAscending) low = to;
      else high = from;
    }
  }

  /**
   * Returns the window that contains `time`. If that is a new window, the previous one is emitted.
   */
  #enter(time: bigint, emit: PointEmitter): OpenWindow {
    const { windowOf, windowsMax } = this.#options;
    const stamp = windowOf?.(time).start ?? this.#options.stamp;
    if (this.#open?.stamp === stamp) return this.#open;
    if (++this.#windows > windowsMax && windowsMax > 0) {
      throw new QueryError(`max-select-buckets limit exceeded: (${this.#windows}/${windowsMax})`);
    }
    this.end(emit);
    return (this.#open = { stamp, area: 0, duration: 0n, value: 0 });
  }
}
