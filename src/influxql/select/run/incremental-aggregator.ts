/**
 * Computes the calls of a SELECT for one group and time span, with the same results as a query over
 * all time (see window-dependencies.ts). Each call becomes a timeline. The innermost per-window
 * aggregates are computed together, by a GroupAggregator without FILL.
 */
import { getOrCreate } from "../../../base/maps.ts";
import type { Call } from "../../ast.ts";
import { functionTraitsOf } from "../../functions/function-traits.ts";
import { functionLookbackOf } from "../../functions/function-lookback.ts";
import type { PointStreamTransform } from "../../functions/point-stream-transform.ts";
import type { CellValue } from "../../result.ts";
import type { ScanTimeBounds } from "../compile/time-bounds.ts";
import { inferExpressionType } from "../compile/types.ts";
import { windowContaining } from "../compile/windows.ts";
import type { GroupByInterval, TimeWindow } from "../compile/windows.ts";
import type { ResultGroup } from "../plan/groups.ts";
import type { EventLoopPacer } from "../plan/pacer.ts";
import { GroupAggregator, pointTransformForCall } from "./aggregate.ts";
import type { AggregateSettings } from "./aggregate.ts";
import { emptyFunctionResultSeries, constantFillValue } from "./function-result-series.ts";
import type { FunctionResultSeries } from "./function-result-series.ts";
import {
  withLinearFill,
  withConstantFill,
  withPreviousFill,
  restrictToActiveWindows,
} from "./filled-timeline.ts";
import { forEachColumnValue, firstTimeOfAnyStream } from "./merge-points.ts";
import { withAdjacentValuesCache, enclosingWindow } from "./timeline.ts";
import type { TimedValue, TimedValueSource, TimelineReadContext } from "./timeline.ts";
import { transformTimeline } from "./transformed-timeline.ts";

/**
 * The maximum number of cached aggregations. Most groups read the same time spans and can reuse
 * them.
 */
const AGGREGATIONS_MAX = 64;

export interface IncrementalAggregatorSettings extends AggregateSettings {
  readonly interval: GroupByInterval;
  readonly gapNs: bigint;
  readonly pacer: EventLoopPacer;
}

/** The state of the reads for one group. */
interface GroupReads {
  readonly group: ResultGroup;
  /** The requested time span. */
  readonly wanted: TimeWindow;
  /** The cached results of the per-window aggregates, keyed by time span. */
  readonly windows: Map<string, Promise<readonly FunctionResultSeries[]>>;
}

export class IncrementalAggregator {
  readonly #settings: IncrementalAggregatorSettings;
  readonly #scope: TimelineReadContext;
  /** The innermost per-window aggregate of each call that has one. */
  readonly #leaves: readonly Call[];
  readonly #aggregations = new Map<string, GroupAggregator>();

  constructor(settings: IncrementalAggregatorSettings) {
    const { plan, interval, gapNs, pacer, bounds } = settings;
    this.#settings = settings;
    this.#scope = { interval, gapNs, pacer, range: this.#windowsOf(bounds) };
    this.#leaves = plan.calls.flatMap((call) => leafOf(call) ?? []);
  }

  /** Returns the results of the plan's calls for the windows within the bounds. */
  async compute(group: ResultGroup, bounds: ScanTimeBounds): Promise<FunctionResultSeries[]> {
    const span = this.#windowsOf(bounds);
    const results: FunctionResultSeries[] = [];
    for (const line of this.#timelines(group, span)) {
      const values: TimedValue[] = [];
      if (await line.mayHave(span)) await line.read(span, (value) => values.push(value));
      results.push(values.length === 0 ? emptyFunctionResultSeries : seriesOf(values));
    }
    return results;
  }

  /** Returns the windows whose results depend on the points within the bounds. */
  async affectedWindows(group: ResultGroup, bounds: ScanTimeBounds): Promise<TimeWindow> {
    const span = this.#windowsOf(bounds);
    let all = span;
    for (const line of this.#timelines(group, span))
      all = enclosingWindow(all, await line.reach(span));
    return all;
  }

  #windowsOf({ from, to }: ScanTimeBounds): TimeWindow {
    const { interval } = this.#settings;
    return {
      start: windowContaining(interval, from).start,
      end: windowContaining(interval, to).end,
    };
  }

  #timelines(group: ResultGroup, wanted: TimeWindow): TimedValueSource[] {
    const { plan, fill } = this.#settings;
    const reads: GroupReads = { group, wanted, windows: new Map() };
    // With several calls, FILL(previous) also fills rows for which a transformation has no result.
    const fillsRows = fill?.mode === "previous" && plan.calls.length > 1 && this.#leaves.length > 0;
    return plan.calls.map((call) => {
      const line = this.#timeline(call, reads);
      const leaf = leafOf(call);
      if (fillsRows && leaf !== call) return withPreviousFill(line, this.#scope);
      if (leaf === undefined || this.#constantOf(leaf) === null) return line;
      return restrictToActiveWindows(line, this.#aggregateTimeline(leaf, reads), this.#scope);
    });
  }

  #timeline(call: Call, reads: GroupReads): TimedValueSource {
    const memory = functionLookbackOf(call);
    if (memory === undefined) return this.#filled(call, this.#aggregateTimeline(call, reads));
    const [inner] = call.args;
    const input =
      inner?.kind === "call" ? this.#timeline(inner, reads) : this.#pointTimeline(call, reads);
    const make = (): PointStreamTransform => pointTransformForCall(call, this.#settings);
    return transformTimeline(input, { ...memory, make }, this.#scope);
  }

  #filled(leaf: Call, line: TimedValueSource): TimedValueSource {
    const { plan, fill } = this.#settings;
    if (functionTraitsOf(leaf).returnsRows === true) return line;
    if (fill?.mode === "previous") return withPreviousFill(line, this.#scope);
    if (fill?.mode === "linear") {
      return withLinearFill(line, inferExpressionType(leaf, plan.typeOfReference), this.#scope);
    }
    const constant = this.#constantOf(leaf);
    return constant === null ? line : withConstantFill(line, constant, this.#scope);
  }

  /** Returns the constant that fills an aggregate's empty windows, or null if there is none. */
  #constantOf(leaf: Call): CellValue {
    const { plan, fill } = this.#settings;
    if (functionTraitsOf(leaf).returnsRows === true) return null;
    const type = inferExpressionType(leaf, plan.typeOfReference);
    return constantFillValue({ fill, isCount: leaf.name === "count", type });
  }

  #aggregateTimeline(leaf: Call, reads: GroupReads): TimedValueSource {
    const resultsIn = async (span: TimeWindow): Promise<FunctionResultSeries> => {
      return (
        (await this.#aggregate(span, reads))[this.#leaves.indexOf(leaf)] ??
        emptyFunctionResultSeries
      );
    };
    return {
      read: async (span, take) => {
        const { times, values, points, rows } = await resultsIn(span);
        for (const [at, time] of times.entries()) {
          const value = values[at] ?? null;
          if (value !== null) take({ time, value, points: points[at], row: rows[at] });
        }
      },
      mayHave: async (span) => {
        // Answer exactly for the time span that the query requested, because it is read anyway.
        if (span === reads.wanted) return (await resultsIn(span)).times.length > 0;
        return this.#mayHavePoints(reads.group, span);
      },
      reach: async (span) => span,
    };
  }

  #pointTimeline(call: Call, { group, wanted }: GroupReads): TimedValueSource {
    const { slotOf, pacer } = this.#settings;
    const line: TimedValueSource = {
      read: (span, take) => {
        const options = { slot: slotOf(call), bounds: this.#boundsOf(span), pacer };
        return forEachColumnValue(group.streams, options, (time, value) => take({ time, value }));
      },
      mayHave: (span) => this.#mayHavePoints(group, span),
      reach: async (span) => span,
    };
    return withAdjacentValuesCache(line, wanted, this.#scope);
  }

  async #mayHavePoints(group: ResultGroup, span: TimeWindow): Promise<boolean> {
    if (span.start >= span.end) return false;
    // Assume that a subquery has points, because checking would cost as much as running it.
    if (!this.#settings.plan.isStored) return true;
    const { pacer } = this.#settings;
    return (await firstTimeOfAnyStream(group.streams, this.#boundsOf(span), pacer)) !== undefined;
  }

  #aggregate(
    span: TimeWindow,
    { group, windows }: GroupReads,
  ): Promise<readonly FunctionResultSeries[]> {
    const key = `${span.start} ${span.end}`;
    return getOrCreate(windows, key, () => {
      const aggregation = this.#aggregations.get(key) ?? this.#addAggregation(key, span);
      return aggregation.compute(group, this.#settings.pacer).finally(() => aggregation.reset());
    });
  }

  #addAggregation(key: string, span: TimeWindow): GroupAggregator {
    const aggregation = new GroupAggregator({
      ...this.#settings,
      plan: { ...this.#settings.plan, calls: this.#leaves },
      fill: { mode: "none" },
      bounds: this.#boundsOf(span),
      hasStart: true,
    });
    if (this.#aggregations.size >= AGGREGATIONS_MAX) this.#aggregations.clear();
    this.#aggregations.set(key, aggregation);
    return aggregation;
  }

  #boundsOf({ start, end }: TimeWindow): ScanTimeBounds {
    const { from, to } = this.#settings.bounds;
    return { from: start > from ? start : from, to: end <= to ? end - 1n : to, isAscending: true };
  }
}

/**
 * Returns the innermost per-window aggregate of a call, or undefined if the call reads raw points.
 */
function leafOf(call: Call): Call | undefined {
  if (functionLookbackOf(call) === undefined) return call;
  const [inner] = call.args;
  return inner?.kind === "call" ? leafOf(inner) : undefined;
}

function seriesOf(values: readonly TimedValue[]): FunctionResultSeries {
  return {
    times: values.map(({ time }) => time),
    values: values.map(({ value }) => value),
    points: values.map(({ points }) => points),
    rows: values.map(({ row }) => row ?? 0),
  };
}
