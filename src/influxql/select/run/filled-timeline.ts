/** Implements FILL for timelines (timeline.ts) by supplying values for empty windows. */
import type { ColumnType } from "../../column-type.ts";
import type { FieldValue } from "../../functions/point-stream-transform.ts";
import { windowContaining, distanceInWindows } from "../compile/windows.ts";
import type { TimeWindow } from "../compile/windows.ts";
import { interpolateValue } from "./function-result-series.ts";
import {
  clampedWindowEnd,
  clampedWindowStart,
  enclosingWindow,
  readValuesFrom,
  readValuesBefore,
} from "./timeline.ts";
import type { TimedValue, TimedValueSource, TimelineReadContext } from "./timeline.ts";

/**
 * The number of windows that are filled between two checks of whether to yield to the event loop.
 */
const STEP = 1024;

/**
 * Fills every empty window with a constant, even while the series is inactive (see
 * restrictToActiveWindows()).
 */
export function withConstantFill(
  input: TimedValueSource,
  value: FieldValue,
  scope: TimelineReadContext,
): TimedValueSource {
  return {
    read: async (span, take) => {
      const values = await valuesIn(input, span);
      await fillSpan(span, { values, fill: () => ({ value }), take }, scope);
    },
    mayHave: async () => true,
    reach: (span) => input.reach(span),
  };
}

export function withPreviousFill(
  input: TimedValueSource,
  scope: TimelineReadContext,
): TimedValueSource {
  const { gapNs } = scope;
  const fill: Filling["fill"] = (time, before) => {
    return before !== undefined && time - before.time <= gapNs ? before : undefined;
  };
  return {
    read: async (span, take) => {
      await fillSpan(span, { values: await withBefore(input, span, scope), fill, take }, scope);
    },
    mayHave: (span) => mayHaveSinceGap(input, span, scope),
    reach: async (span) => upToNext(input, await input.reach(span), scope),
  };
}

export function withLinearFill(
  input: TimedValueSource,
  type: ColumnType,
  scope: TimelineReadContext,
): TimedValueSource {
  const { interval, gapNs } = scope;
  const fill: Filling["fill"] = (time, before, after) => {
    if (before === undefined || after === undefined) return undefined;
    if (after.time - before.time > gapNs) return undefined;
    const at = distanceInWindows(interval, before.time, time);
    const steps = distanceInWindows(interval, before.time, after.time);
    const value = interpolateValue(before.value, after.value, { at, steps, type });
    return value === null ? undefined : { value };
  };
  return {
    read: async (span, take) => {
      const values = await withBefore(input, span, scope);
      const last = values.at(-1);
      if (last === undefined) return;
      if (clampedWindowEnd(last.time, scope) < span.end) {
        values.push(...(await readValuesFrom(input, { edge: span.end, count: 1 }, scope)));
      }
      await fillSpan(span, { values, fill, take }, scope);
    },
    mayHave: (span) => mayHaveSinceGap(input, span, scope),
    reach: async (span) => {
      const { start, end } = await upToNext(input, await input.reach(span), scope);
      const [before] = await readValuesBefore(input, { edge: start, count: 1 }, scope);
      return { start: before === undefined ? start : clampedWindowEnd(before.time, scope), end };
    },
  };
}

/**
 * Restricts the timeline `line` to the windows in which the series is active: those at most
 * `scope.gapNs` after a value of the timeline `signs`.
 */
export function restrictToActiveWindows(
  line: TimedValueSource,
  signs: TimedValueSource,
  scope: TimelineReadContext,
): TimedValueSource {
  const alive = withPreviousFill(signs, scope);
  return {
    read: async (span, take) => {
      const times = new Set<bigint>();
      await alive.read(span, ({ time }) => times.add(time));
      await line.read(span, (value) => {
        if (times.has(value.time)) take(value);
      });
    },
    mayHave: (span) => alive.mayHave(span),
    reach: async (span) => enclosingWindow(await line.reach(span), await alive.reach(span)),
  };
}

interface Filling {
  /** The values within the requested time span, and the adjacent values outside it. */
  readonly values: readonly TimedValue[];
  readonly fill: (
    time: bigint,
    before?: TimedValue,
    after?: TimedValue,
  ) => Omit<TimedValue, "time"> | undefined;
  readonly take: (value: TimedValue) => void;
}

async function fillSpan(
  span: TimeWindow,
  { values, fill, take }: Filling,
  { interval, pacer }: TimelineReadContext,
): Promise<void> {
  let at = values.filter(({ time }) => time < span.start).length;
  for (let time = span.start, count = 1; time < span.end; count++) {
    const { end } = windowContaining(interval, time);
    const first = at;
    for (let own = values[at]; own !== undefined && own.time < end; own = values[++at]) take(own);
    const filled = at > first ? undefined : fill(time, values[at - 1], values[at]);
    if (filled !== undefined) take({ ...filled, time });
    if (end <= time) return;
    time = end;
    if (count % STEP === 0 && pacer.isDue()) await pacer.pause();
  }
}

async function valuesIn(input: TimedValueSource, span: TimeWindow): Promise<TimedValue[]> {
  const values: TimedValue[] = [];
  await input.read(span, (value) => values.push(value));
  return values;
}

/**
 * Returns the values of a time span, preceded by the previous value if the first window is empty.
 */
async function withBefore(
  input: TimedValueSource,
  span: TimeWindow,
  scope: TimelineReadContext,
): Promise<TimedValue[]> {
  const values = await valuesIn(input, span);
  if (values[0]?.time === span.start) return values;
  return (await readValuesBefore(input, { edge: span.start, count: 1 }, scope)).concat(values);
}

async function mayHaveSinceGap(
  input: TimedValueSource,
  span: TimeWindow,
  scope: TimelineReadContext,
): Promise<boolean> {
  if (await input.mayHave(span)) return true;
  return input.mayHave({
    start: clampedWindowStart(span.start - scope.gapNs, scope),
    end: span.start,
  });
}

/** Extends a time span over the empty windows that follow it. */
async function upToNext(
  input: TimedValueSource,
  { start, end }: TimeWindow,
  scope: TimelineReadContext,
): Promise<TimeWindow> {
  const [next] = await readValuesFrom(input, { edge: end, count: 1 }, scope);
  if (next !== undefined) return { start, end: clampedWindowStart(next.time, scope) };
  return { start, end: clampedWindowEnd(end + scope.gapNs, scope) };
}
