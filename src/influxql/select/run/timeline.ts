/**
 * A timeline represents the values of a call for one group over all time, and can be read for any
 * span (see window-dependencies.ts). Timelines nest like calls: derivative(mean(v)) with
 * FILL(previous) is a transformed timeline over a filled timeline over the per-window means. Each
 * fetches from its input the values that it needs from outside the span.
 *
 * Spans consist of whole windows.
 */
import type { FieldValue } from "../../functions/point-stream-transform.ts";
import { maxWindowLengthNs, windowContaining } from "../compile/windows.ts";
import type { GroupByInterval, TimeWindow } from "../compile/windows.ts";
import type { EventLoopPacer } from "../plan/pacer.ts";
import type { QueryPointBatch } from "../plan/points.ts";

/** The factor by which the range grows in each round of the search for a neighboring value. */
const GROWTH = 4n;
/** The maximum numbers of windows and of values that withAdjacentValuesCache() caches. */
const AROUND_WINDOWS_MAX = 4n;
const AROUND_VALUES_MAX = 10_000;

export interface TimedValue {
  readonly time: bigint;
  readonly value: FieldValue;
  /** The batch and row of the point that a selector chose. */
  readonly points?: QueryPointBatch | undefined;
  readonly row?: number | undefined;
}

export interface TimedValueSource {
  /** Calls `take` with each value of a time span in time order. */
  read(span: TimeWindow, take: (value: TimedValue) => void): Promise<void>;
  /** A cheap check that returns false only if the time span certainly has no values. */
  mayHave(span: TimeWindow): Promise<boolean>;
  /** Returns the windows whose values may change when points in `span` are written or removed. */
  reach(span: TimeWindow): Promise<TimeWindow>;
}

export interface TimelineReadContext {
  readonly interval: GroupByInterval;
  /** The maximum gap. Values that are further apart do not affect each other. */
  readonly gapNs: bigint;
  /** The windows that the query may read. */
  readonly range: TimeWindow;
  readonly pacer: EventLoopPacer;
}

export interface AdjacentValuesRequest {
  /** The window boundary from which to search. */
  readonly edge: bigint;
  /** The number of distinct times to find. All values with the same time are returned together. */
  readonly count: number;
}

/**
 * Returns the last values before `edge`, oldest first. The search stops at a gap longer than
 * `gapNs`.
 */
export async function readValuesBefore(
  line: TimedValueSource,
  { edge, count }: AdjacentValuesRequest,
  scope: TimelineReadContext,
): Promise<TimedValue[]> {
  let found: TimedValue[][] = [];
  let end = edge;
  for (let length = firstLength(count, scope); found.length < count; length *= GROWTH) {
    const floor = clampedWindowStart((found[0]?.[0]?.time ?? edge) - scope.gapNs, scope);
    if (end <= floor) break;
    const start = clampedWindowStart(end - length > floor ? end - length : floor, scope);
    const part: TimedValue[][] = [];
    await line.read({ start, end }, (value) => {
      addByTime(part, value);
      if (part.length + found.length > count) part.shift();
    });
    if (part.length === 0 && !(await line.mayHave({ start: floor, end: start }))) break;
    found = part.concat(found);
    end = start;
  }
  return found.flat();
}

/** Returns the first values at or after `edge`. The search stops at a gap longer than `gapNs`. */
export async function readValuesFrom(
  line: TimedValueSource,
  { edge, count }: AdjacentValuesRequest,
  scope: TimelineReadContext,
): Promise<TimedValue[]> {
  const found: TimedValue[][] = [];
  let start = edge;
  for (let length = firstLength(count, scope); found.length < count; length *= GROWTH) {
    const top = clampedWindowEnd((found.at(-1)?.[0]?.time ?? edge) + scope.gapNs, scope);
    if (start >= top) break;
    const end = clampedWindowEnd((start + length < top ? start + length : top) - 1n, scope);
    const before = found.length;
    await line.read({ start, end }, (value) => {
      addByTime(found, value);
      if (found.length > count) found.pop();
    });
    if (found.length === before && !(await line.mayHave({ start: end, end: top }))) break;
    start = end;
  }
  return found.flat();
}

/**
 * Wraps a timeline so that a short time span and its adjacent windows are fetched in one read. With
 * many small series, the number of reads dominates the cost.
 */
export function withAdjacentValuesCache(
  line: TimedValueSource,
  span: TimeWindow,
  scope: TimelineReadContext,
): TimedValueSource {
  if (span.end - span.start > AROUND_WINDOWS_MAX * maxWindowLengthNs(scope.interval)) return line;
  const around = {
    start: clampedWindowStart(span.start - 1n, scope),
    end: clampedWindowEnd(span.end, scope),
  };
  const readAround = async (): Promise<readonly TimedValue[] | undefined> => {
    const values: TimedValue[] = [];
    await line.read(around, (value) => values.length <= AROUND_VALUES_MAX && values.push(value));
    return values.length > AROUND_VALUES_MAX ? undefined : values;
  };
  let kept: ReturnType<typeof readAround> | undefined;
  const keptOf = async ({ start, end }: TimeWindow): ReturnType<typeof readAround> => {
    if (start < around.start || end > around.end) return undefined;
    return (await (kept ??= readAround()))?.filter(({ time }) => time >= start && time < end);
  };
  return {
    ...line,
    read: async (part, take) => {
      const values = await keptOf(part);
      if (values === undefined) await line.read(part, take);
      else for (const value of values) take(value);
    },
    mayHave: async (part) => {
      const values = await keptOf(part);
      return values === undefined ? line.mayHave(part) : values.length > 0;
    },
  };
}

/** Returns the start of the window that contains `time`, but no earlier than the query's range. */
export function clampedWindowStart(time: bigint, { interval, range }: TimelineReadContext): bigint {
  return time <= range.start ? range.start : windowContaining(interval, time).start;
}

/** Returns the end of the window that contains `time`, but no later than the query's range. */
export function clampedWindowEnd(time: bigint, { interval, range }: TimelineReadContext): bigint {
  return time >= range.end ? range.end : windowContaining(interval, time).end;
}

export function enclosingWindow(a: TimeWindow, b: TimeWindow): TimeWindow {
  return { start: a.start < b.start ? a.start : b.start, end: a.end > b.end ? a.end : b.end };
}

/** Returns the initial search length, which suffices if every window has a value. */
function firstLength(count: number, { interval }: TimelineReadContext): bigint {
  return BigInt(count) * maxWindowLengthNs(interval);
}

function addByTime(times: TimedValue[][], value: TimedValue): void {
  const last = times.at(-1);
  if (last?.[0]?.time === value.time) last.push(value);
  else times.push([value]);
}
