/**
 * Numbers the windows of GROUP BY time(), so that per-window state can be kept in arrays. If the
 * range has a start and not too many windows, a window's number is its position in the range
 * (*dense* numbering). Otherwise, windows are numbered as they are encountered.
 *
 * locate() also reports where the window ends, so it is called only once per run of points in a
 * window.
 */
import { floorDivide } from "../../../base/bigints.ts";
import {
  HOUR_NS_BIGINT,
  windowOffsetToEpochNs,
} from "../../../models/series/catalog/series-time.ts";
import { QueryError } from "../compile/query-error.ts";
import type { ScanTimeBounds } from "../compile/time-bounds.ts";
import type { GroupByInterval } from "../compile/windows.ts";
import { hasUniformWindows, countWindowsInRange, windowContaining } from "../compile/windows.ts";

/** The maximum number of windows for dense numbering. */
const DENSE_MAX = 100_000;

export interface TimeBucketOptions {
  /** The GROUP BY interval, or undefined for a single window over the whole range. */
  readonly interval: GroupByInterval | undefined;
  readonly bounds: ScanTimeBounds;
  /** Whether the query specified a lower time bound. */
  readonly hasStart: boolean;
  /** The timestamp of the single window when there is no interval. */
  readonly stamp: bigint;
  /** The maximum number of windows, or 0 for no limit. */
  readonly bucketsMax: number;
  /** Whether empty windows count toward the limit. */
  readonly countsEmpty: boolean;
}

export class TimeBuckets {
  /** The end of the window that locate() last found, as an offset from the hour passed to it. */
  endOffset = Infinity;
  readonly options: TimeBucketOptions;
  readonly #uniform: UniformGrid | undefined;
  readonly #denseCount: number;
  readonly #origin: bigint;
  readonly #dense: number[] = [];
  readonly #slots = new Map<bigint | number, number>();
  readonly #starts: bigint[] = [];

  constructor(options: TimeBucketOptions) {
    this.options = options;
    const { interval, bounds, hasStart } = options;
    if (interval === undefined) {
      this.#denseCount = 1;
      this.#origin = options.stamp;
      return;
    }
    const count = hasStart ? countWindowsInRange(interval, bounds.from, bounds.to) : Infinity;
    if (hasStart && options.countsEmpty) this.#checkCount(count);
    const uniform = hasUniformWindows(interval) && interval.ns < 2n ** 50n;
    this.#origin = hasStart ? windowContaining(interval, bounds.from).start : 0n;
    this.#denseCount = uniform && count <= DENSE_MAX ? count : 0;
    this.#uniform = uniform ? new UniformGrid(interval, this.#origin) : undefined;
  }

  /** Whether windows are numbered by their position from the start of the range. */
  get isDense(): boolean {
    return this.#denseCount > 0;
  }

  /** Discards the windows of the previous group. */
  reset(): void {
    this.#slots.clear();
    this.#starts.length = 0;
  }

  /** Returns the number of the window that contains a time, and sets `endOffset`. */
  locate(startHour: number, offset: number): number {
    const grid = this.#uniform;
    if (grid === undefined) return this.#locateSlowly(startHour, offset);
    const windowIndex = grid.windowIndexOf(startHour, offset);
    this.endOffset = grid.endOffset;
    if (this.#denseCount > 0) return windowIndex;
    const known = this.#slots.get(windowIndex);
    return known ?? this.#add(windowIndex, windowOffsetToEpochNs(startHour, offset));
  }

  /** Returns the number of the window that begins at `start`. */
  slotOf(start: bigint): number {
    const hour = floorDivide(start, HOUR_NS_BIGINT);
    return this.locate(Number(hour), Number(start - hour * HOUR_NS_BIGINT));
  }

  #locateSlowly(startHour: number, offset: number): number {
    const { interval } = this.options;
    if (interval === undefined) return 0;
    const time = windowOffsetToEpochNs(startHour, offset);
    const { start, end } = windowContaining(interval, time);
    this.endOffset = Number(end - BigInt(startHour) * HOUR_NS_BIGINT);
    return this.#slots.get(start) ?? this.#add(start, time);
  }

  #add(key: bigint | number, time: bigint): number {
    const { interval, bounds, countsEmpty } = this.options;
    const slot = this.#starts.length;
    this.#checkCount(slot + 1);
    if (interval !== undefined) {
      if (countsEmpty) this.#checkCount(countWindowsInRange(interval, time, bounds.to));
      this.#starts.push(windowContaining(interval, time).start);
    }
    this.#slots.set(key, slot);
    return slot;
  }

  #checkCount(count: number): void {
    const { bucketsMax } = this.options;
    if (bucketsMax > 0 && count > bucketsMax) {
      throw new QueryError(`max-select-buckets limit exceeded: (${count}/${bucketsMax})`);
    }
  }

  startOf(slot: number): bigint {
    const { interval } = this.options;
    if (interval === undefined) return this.#origin;
    if (this.#denseCount > 0) return this.#origin + BigInt(slot) * interval.ns;
    return this.#starts[slot] ?? 0n;
  }

  /** Returns the numbers of the windows that may have points, in time order. */
  order(): readonly number[] {
    if (this.#denseCount > 0) {
      for (let slot = this.#dense.length; slot < this.#denseCount; slot++) this.#dense.push(slot);
      return this.#dense;
    }
    const slots = this.#starts.map((_start, slot) => slot);
    return slots.sort((a, b) => ((this.#starts[a] ?? 0n) < (this.#starts[b] ?? 0n) ? -1 : 1));
  }
}

/** Locates equally long windows with double arithmetic, which is exact within a batch. */
class UniformGrid {
  endOffset = 0;
  readonly #length: number;
  readonly #lengthNs: bigint;
  readonly #shift: bigint;
  readonly #originWindowIndex: bigint;
  #hour = NaN;
  /**
   * The index of the window that contains the start of `#hour`, and the offset into that window.
   */
  #hourWindowIndex = 0;
  #hourOffsetInWindow = 0;

  constructor(interval: GroupByInterval, origin: bigint) {
    this.#lengthNs = interval.ns;
    this.#length = Number(interval.ns);
    this.#shift = interval.offsetNs;
    this.#originWindowIndex = floorDivide(origin - interval.offsetNs, interval.ns);
  }

  windowIndexOf(startHour: number, offset: number): number {
    if (startHour !== this.#hour) {
      const at = BigInt(startHour) * HOUR_NS_BIGINT - this.#shift;
      const windowIndex = floorDivide(at, this.#lengthNs);
      this.#hour = startHour;
      this.#hourWindowIndex = Number(windowIndex - this.#originWindowIndex);
      this.#hourOffsetInWindow = Number(at - windowIndex * this.#lengthNs);
    }
    const steps = Math.floor((offset + this.#hourOffsetInWindow) / this.#length);
    this.endOffset = (steps + 1) * this.#length - this.#hourOffsetInWindow;
    return this.#hourWindowIndex + steps;
  }
}
