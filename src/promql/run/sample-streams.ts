/** Evaluates selectors and subqueries. Each series is read once for all steps. */
import { assert } from "../../base/assert.ts";
import { MINUTE_MS } from "../../base/calendar.ts";
import type { Duration, Expression, Selector, Subquery } from "../ast.ts";
import { durationSeconds } from "../operators.ts";
import type { SampleSeries } from "../sample-source.ts";
import { toMilliseconds } from "../syntax/parse-duration.ts";
import type { DurationRole } from "../syntax/parse-duration.ts";
import { streamWhole } from "./fragments.ts";
import { createGrid, SERIES_WORK } from "./scope.ts";
import type { Scope, Sink } from "./scope.ts";

const DEFAULT_LOOKBACK_MS = 5 * MINUTE_MS;
/** Prometheus uses its rule evaluation interval, which has this default. */
const DEFAULT_SUBQUERY_STEP_MS = MINUTE_MS;

/** The window of step i ends at `firstEnd + i * strideMs`. It includes its end, but not its start. */
export interface Windows {
  readonly node: Selector | Subquery;
  readonly firstEnd: number;
  /** Zero if `@` fixes the time. */
  readonly strideMs: number;
  readonly lengthMs: number;
  /** The times that the windows cover together, including both ends. */
  readonly span: { readonly from: number; readonly to: number };
}

/** Receives borrowed series with at least one sample and without staleness markers. */
type SampleSink = (series: SampleSeries) => Promise<void>;

export function windowsOf(node: Expression, scope: Scope): Windows {
  assert(node.kind === "selector" || node.kind === "subquery", "Only these nodes have windows");
  const { grid, query } = scope;
  const toMs = durationResolver(node, scope);
  const fixedTime = typeof node.at === "string" ? query.range[node.at] : node.at;
  const firstEnd = (fixedTime ?? grid.start) - toMs(node.offset ?? 0, "offset");
  const strideMs = fixedTime === undefined ? grid.stepMs : 0;
  const lookbackMs = query.resources.lookbackMs ?? DEFAULT_LOOKBACK_MS;
  const lengthMs = node.range === undefined ? lookbackMs : toMs(node.range, "length");
  const span = { from: firstEnd - lengthMs + 1, to: firstEnd + (grid.count - 1) * strideMs };
  return { node, firstEnd, strideMs, lengthMs, span };
}

function durationResolver(node: Expression, scope: Scope) {
  const { start, end, stepMs } = scope.query.range;
  const query = { step: stepMs / 1000, range: (end - start) / 1000 };
  return (duration: Duration, role: DurationRole): number => {
    return toMilliseconds(node, durationSeconds(duration, query), role);
  };
}

/**
 * Returns the index of the first time after `time`, searching from `from`. The stride doubles, so
 * the search is short both for the next sample and for one that is millions of samples away.
 */
export function indexAfter(times: Float64Array, from: number, time: number): number {
  let index = from;
  while (index < times.length && (times[index] as number) <= time) {
    let stride = 1;
    while (index + stride < times.length && (times[index + stride] as number) <= time) {
      index += stride;
      stride *= 2;
    }
    index++;
  }
  return index;
}

/** Emits the value, or the time in seconds, of the newest sample in each step's lookback window. */
export async function streamNewest(
  { node, column }: { node: Selector; column: "value" | "time" },
  scope: Scope,
  sink: Sink,
): Promise<void> {
  const { firstEnd, strideMs, lengthMs, span } = windowsOf(node, scope);
  const { values, present } = scope.series();
  const wantsTime = column === "time";
  for await (const series of scope.query.resources.source.select(node.matchers, span)) {
    await scope.forSteps((from, to) => {
      const { times, values: samples, stale } = series;
      for (let step = from, next = 0; step < to; step++) {
        const end = firstEnd + step * strideMs;
        next = indexAfter(times, next, end);
        const time = next === 0 ? -Infinity : (times[next - 1] as number);
        const isCurrent = time > end - lengthMs && stale?.[next - 1] !== 1;
        present[step] = isCurrent ? 1 : 0;
        if (isCurrent) values[step] = wantsTime ? time / 1000 : (samples[next - 1] as number);
      }
    });
    if (present.includes(1)) await sink({ labels: series.labels, values, present });
  }
}

/** Emits the samples of a range selector or a subquery. */
export function streamSamples(
  { node, span }: Windows,
  scope: Scope,
  sink: SampleSink,
): Promise<void> {
  if (node.kind === "selector") {
    return streamStored(scope.query.resources.source.select(node.matchers, span), scope, sink);
  }
  const toMs = durationResolver(node, scope);
  const stepMs = node.step === undefined ? DEFAULT_SUBQUERY_STEP_MS : toMs(node.step, "length");
  // The steps are aligned to the epoch, so all windows share one evaluation.
  const start = Math.ceil(span.from / stepMs) * stepMs;
  if (start > span.to) return Promise.resolve();
  const grid = createGrid({ start, end: span.to, stepMs });
  return scope.nested(grid, (inner) => streamStepsAsSamples(node.operand, inner, sink));
}

async function streamStored(
  stored: AsyncIterable<SampleSeries>,
  scope: Scope,
  sink: SampleSink,
): Promise<void> {
  let times = scope.floats(0);
  let values = scope.floats(0);
  for await (const series of stored) {
    const { labels, stale, isDelta } = series;
    const { length } = series.times;
    if (stale?.includes(1) !== true) {
      await (length > 0 ? sink(series) : scope.pace(SERIES_WORK));
      continue;
    }
    times = scope.atLeast(times, length);
    values = scope.atLeast(values, length);
    let count = 0;
    await scope.forSlices(length, (from, to) => {
      for (let at = from; at < to; at++) {
        if (stale[at] === 1) continue;
        times[count] = series.times[at] as number;
        values[count++] = series.values[at] as number;
      }
    });
    if (count === 0) continue;
    await sink({ labels, times: prefix(times, count), values: prefix(values, count), isDelta });
  }
}

/** Evaluates an expression, and emits a sample for each step that has a value. */
export function streamStepsAsSamples(
  node: Expression,
  scope: Scope,
  sink: SampleSink,
): Promise<void> {
  const { start, stepMs } = scope.grid;
  const times = scope.floats();
  return streamWhole(node, scope, async ({ labels, values, present }) => {
    let count = 0;
    await scope.forSteps((from, to) => {
      for (let step = from; step < to; step++) {
        if (present[step] === 0) continue;
        times[count] = start + step * stepMs;
        values[count++] = values[step] as number;
      }
    });
    if (count > 0)
      await sink({ labels, times: prefix(times, count), values: prefix(values, count) });
  });
}

function prefix(array: Float64Array, length: number): Float64Array {
  return length === array.length ? array : array.subarray(0, length);
}
