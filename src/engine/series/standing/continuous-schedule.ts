/**
 * Computes when a continuous query runs and which time span each run covers, following the rules of
 * InfluxDB 1.x. All functions are pure, and all times are in Unix nanoseconds.
 *
 * A query with GROUP BY time(interval, offset) runs at each multiple of `every` (RESAMPLE EVERY;
 * default: the interval). It computes all windows that end within the last `for` (RESAMPLE FOR;
 * default: the longer of `interval` and `every`).
 */
import { must } from "../../../base/assert.ts";
import { floorRemainder, maxBigInt, minBigInt } from "../../../base/bigints.ts";

/**
 * The intervals of a continuous query in nanoseconds. `every` and `for` are 0 if the statement
 * omits them.
 */
export interface ContinuousQueryIntervals {
  readonly interval: bigint;
  readonly offset: bigint;
  readonly every: bigint;
  readonly for: bigint;
}

/** A span of time that includes `from` and excludes `to`. */
export interface TimeSpan {
  readonly from: bigint;
  readonly to: bigint;
}

/** Returns the time between two runs. */
export function intervalBetweenRuns({ every, interval }: ContinuousQueryIntervals): bigint {
  return every === 0n ? interval : every;
}

/** Returns the first scheduled time after `time`. */
export function nextRunTime(intervals: ContinuousQueryIntervals, time: bigint): bigint {
  const every = intervalBetweenRuns(intervals);
  return floorTo(time, every, intervals.offset) + every;
}

/** Returns the time span that a run at `time` computes, or undefined if no window is complete. */
export function timeSpanOfRun(
  intervals: ContinuousQueryIntervals,
  time: bigint,
): TimeSpan | undefined {
  const { interval, offset } = intervals;
  const every = intervalBetweenRuns(intervals);
  // A window that is longer than the time between runs is recomputed by each run until it ends.
  const ahead = interval < every ? 0n : interval - every;
  const from = floorTo(time + interval - lookBack(intervals) - 1n, interval, offset);
  const to = floorTo(time + ahead, interval, offset);
  return to > from ? { from, to } : undefined;
}

/**
 * Returns the time span covered by all runs scheduled between the last run (`ran`) and `now`,
 * including missed ones. It starts no later than `done`, the end of the computed windows. Returns
 * undefined if it is empty.
 */
export function timeSpanSinceLastRun(
  intervals: ContinuousQueryIntervals,
  { ran, done }: { readonly ran: bigint; readonly done: bigint },
  now: bigint,
): TimeSpan | undefined {
  // Use the scheduled time rather than `now`, because timers fire slightly late.
  const due = nextRunTime(intervals, now) - intervalBetweenRuns(intervals);
  const to = timeSpanOfRun(intervals, due)?.to ?? done;
  const first = timeSpanOfRun(intervals, nextRunTime(intervals, ran))?.from ?? done;
  const from = first < done ? first : done;
  return to > from ? { from, to } : undefined;
}

/**
 * Returns the time before which a new point is late, because no future scheduled run covers its
 * window.
 */
export function latePointCutoff(
  intervals: ContinuousQueryIntervals,
  { ran, done }: { readonly ran: bigint; readonly done: bigint },
): bigint {
  const next = timeSpanOfRun(intervals, nextRunTime(intervals, ran));
  return next === undefined || next.from > done ? done : next.from;
}

/** Extends a time span to the boundaries of the windows that it overlaps. */
export function alignToWindows(intervals: ContinuousQueryIntervals, span: TimeSpan): TimeSpan {
  const { interval, offset } = intervals;
  const from = floorTo(span.from, interval, offset);
  return { from, to: floorTo(span.to - 1n, interval, offset) + interval };
}

/** Sorts spans, and merges those that touch or overlap. */
export function mergeTimeSpans(spans: readonly TimeSpan[]): TimeSpan[] {
  const merged: TimeSpan[] = [];
  for (const span of spans.toSorted((a, b) => (a.from < b.from ? -1 : 1))) {
    const last = merged.at(-1);
    if (last === undefined || span.from > last.to) merged.push(span);
    else if (span.to > last.to) merged[merged.length - 1] = { from: last.from, to: span.to };
  }
  return merged;
}

/** Returns the shortest span that contains all the times. `times` must not be empty. */
export function enclosingTimeSpan(times: Iterable<bigint>): TimeSpan {
  let span: TimeSpan | undefined;
  for (const time of times) {
    span = {
      from: minBigInt(span?.from ?? time, time),
      to: maxBigInt(span?.to ?? time, time + 1n),
    };
  }
  return must(span);
}

function lookBack(intervals: ContinuousQueryIntervals): bigint {
  if (intervals.for !== 0n) return intervals.for;
  const every = intervalBetweenRuns(intervals);
  return intervals.interval < every ? every : intervals.interval;
}

/** Rounds `time` down to a multiple of `step`, shifted by `offset`. */
function floorTo(time: bigint, step: bigint, offset: bigint): bigint {
  return time - floorRemainder(time - offset, step);
}
