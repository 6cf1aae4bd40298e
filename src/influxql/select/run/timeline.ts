/**
 * The values of a call for one group over all time, of which any span can be read (seams.ts).
 * Timelines are stacked like the calls: derivative(mean(v)) with FILL(previous) is a transformed
 * timeline over a filled one over that of the windows. Each finds in the one below it the values
 * outside of the span that it needs.
 *
 * Spans consist of whole windows.
 */
import type { FieldValue } from "../../functions/point-function.ts";
import { longestNs, windowOf } from "../compile/windows.ts";
import type { TimeInterval, TimeWindow } from "../compile/windows.ts";
import type { Pacer } from "../plan/pacer.ts";
import type { Points } from "../plan/points.ts";

/** Each look for a neighbour is so many times as long as the one before. */
const GROWTH = 4n;
/** What readOnceAround() keeps: spans of so many windows, with so many values. */
const AROUND_WINDOWS_MAX = 4n;
const AROUND_VALUES_MAX = 10_000;

export interface TimedValue {
  readonly time: bigint;
  readonly value: FieldValue;
  /** Of a selector: the point that it chose. */
  readonly points?: Points | undefined;
  readonly row?: number | undefined;
}

export interface Timeline {
  /** Gives the values of a span in the order of time. */
  read(span: TimeWindow, take: (value: TimedValue) => void): Promise<void>;
  /** Quick; false: the span has no values. */
  mayHave(span: TimeWindow): Promise<boolean>;
  /** Where its values may change when points of the span are added, changed or removed. */
  reach(span: TimeWindow): Promise<TimeWindow>;
}

export interface TimelineScope {
  readonly interval: TimeInterval;
  /** Values that are further apart know nothing of each other. */
  readonly gapNs: bigint;
  /** The windows that the query may read. */
  readonly range: TimeWindow;
  readonly pacer: Pacer;
}

export interface Neighbours {
  /** A border of windows. */
  readonly edge: bigint;
  /** How many times are wanted; the values of one time stay together. */
  readonly count: number;
}

/** The last values before the edge, oldest first; fewer where a gap comes first. */
export async function valuesBefore(
  line: Timeline,
  { edge, count }: Neighbours,
  scope: TimelineScope,
): Promise<TimedValue[]> {
  let found: TimedValue[][] = [];
  let end = edge;
  for (let length = firstLength(count, scope); found.length < count; length *= GROWTH) {
    const floor = borderBefore((found[0]?.[0]?.time ?? edge) - scope.gapNs, scope);
    if (end <= floor) break;
    const start = borderBefore(end - length > floor ? end - length : floor, scope);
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

/** The first values from the edge on; fewer where a gap comes first. */
export async function valuesAfter(
  line: Timeline,
  { edge, count }: Neighbours,
  scope: TimelineScope,
): Promise<TimedValue[]> {
  const found: TimedValue[][] = [];
  let start = edge;
  for (let length = firstLength(count, scope); found.length < count; length *= GROWTH) {
    const top = borderAfter((found.at(-1)?.[0]?.time ?? edge) + scope.gapNs, scope);
    if (start >= top) break;
    const end = borderAfter((start + length < top ? start + length : top) - 1n, scope);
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
 * The same timeline, which reads a short span and the windows next to it in one go. With many
 * series of few points it is the number of reads that costs.
 */
export function readOnceAround(line: Timeline, span: TimeWindow, scope: TimelineScope): Timeline {
  if (span.end - span.start > AROUND_WINDOWS_MAX * longestNs(scope.interval)) return line;
  const around = { start: borderBefore(span.start - 1n, scope), end: borderAfter(span.end, scope) };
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

/** The start of the window of a time, within the range. */
export function borderBefore(time: bigint, { interval, range }: TimelineScope): bigint {
  return time <= range.start ? range.start : windowOf(interval, time).start;
}

/** The end of the window of a time, within the range. */
export function borderAfter(time: bigint, { interval, range }: TimelineScope): bigint {
  return time >= range.end ? range.end : windowOf(interval, time).end;
}

export function spanOfBoth(a: TimeWindow, b: TimeWindow): TimeWindow {
  return { start: a.start < b.start ? a.start : b.start, end: a.end > b.end ? a.end : b.end };
}

/** Enough where every window has a value. */
function firstLength(count: number, { interval }: TimelineScope): bigint {
  return BigInt(count) * longestNs(interval);
}

function addByTime(times: TimedValue[][], value: TimedValue): void {
  const last = times.at(-1);
  if (last?.[0]?.time === value.time) last.push(value);
  else times.push([value]);
}
