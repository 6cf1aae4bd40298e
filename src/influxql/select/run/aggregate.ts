/**
 * Computes the function calls of a SELECT for one group. The *leaves* of each call read points.
 * They are either per-window aggregates, which share one scan, or functions of time-ordered points
 * such as derivative(v). An enclosing call, as in derivative(mean(v)), transforms its leaf's
 * result.
 *
 * If a transformation needs the window before the first one, its leaf starts reading earlier.
 */
import type { Call, Fill } from "../../ast.ts";
import { functionTraitsOf, isTopOrBottom } from "../../functions/function-traits.ts";
import type { MemoryAccount } from "../../memory-account.ts";
import { TimeBuckets } from "./buckets.ts";
import type { FunctionResultSeries } from "./function-result-series.ts";
import {
  emptyFunctionResultSeries,
  fillEmptyWindowsInPlace,
  transformSeries,
} from "./function-result-series.ts";
import type { ResultGroup } from "../plan/groups.ts";
import { findFirstOrLastPoint } from "./first-or-last-point.ts";
import type { ColumnAccumulator, WindowAggregationScan } from "./fold-points.ts";
import { accumulateStreams } from "./fold-points.ts";
import { makeAccumulator, partialResultKind } from "./make-accumulator.ts";
import { makePointTransform } from "./make-point-transform.ts";
import { forEachColumnValue } from "./merge-points.ts";
import type { EventLoopPacer, PausableWork } from "../plan/pacer.ts";
import type { SelectPlan } from "../plan/plan.ts";
import type { QueryPointBatch } from "../plan/points.ts";
import type { FieldValue, PointStreamTransform } from "../../functions/point-stream-transform.ts";
import type { CellValue } from "../../result.ts";
import type { ScanTimeBounds } from "../compile/time-bounds.ts";
import { inferExpressionType } from "../compile/types.ts";
import { maxWindowLengthNs, windowContaining } from "../compile/windows.ts";
import type { GroupByInterval } from "../compile/windows.ts";
import { isIntegerType } from "../../column-type.ts";
import { wrapToUint64 } from "../../functions/int64.ts";
import { fieldValueAsInt } from "../../functions/point-stream-transform.ts";
import {
  POINT_TIME_NS_MAX,
  POINT_TIME_NS_MIN,
} from "../../../models/series/catalog/series-time.ts";

export interface AggregateSettings {
  readonly plan: SelectPlan;
  readonly fill: Fill | undefined;
  readonly bounds: ScanTimeBounds;
  readonly hasStart: boolean;
  readonly bucketsMax: number;
  readonly heldMax: number;
  readonly memory: MemoryAccount;
  readonly random: () => number;
  readonly slotOf: (call: Call) => number;
  readonly tagSlotsOf: (call: Call) => readonly number[] | undefined;
  /** Whether the only call is a selector, whose points keep their times if there are no windows. */
  readonly isSelector: boolean;
  /** The indexes of the input columns that order points with equal times. */
  readonly tieSlots: readonly number[];
  /** Aggregates a group on the shards. Returns undefined if this scan cannot be pushed down. */
  readonly foldOnShards?:
    | ((group: ResultGroup, scan: WindowAggregationScan) => Promise<void> | undefined)
    | undefined;
}

interface WindowLeaf extends ColumnAccumulator {
  readonly kind: "windows";
  readonly call: Call;
  readonly scan: WindowAggregationScan;
  readonly grid: WindowGrid;
}

/** A function that reads raw points in time order. */
interface PointLeaf {
  readonly kind: "points";
  readonly call: Call;
  readonly slot: number;
}

/** A call of first() or last() over the whole time range. */
interface FirstOrLastLeaf {
  readonly kind: "edge";
  readonly call: Call;
  readonly slot: number;
}

interface Transformation {
  readonly kind: "transformation";
  readonly call: Call;
  readonly input: CallNode;
}

type CallNode = WindowLeaf | PointLeaf | FirstOrLastLeaf | Transformation;

/** Number of results added to a series between two checks of whether to yield to the event loop. */
const CELLS_PER_STEP = 1024;

/** Computes the calls of a plan for one group at a time. */
export class GroupAggregator {
  readonly #settings: AggregateSettings;
  readonly #scans: WindowAggregationScan[] = [];
  readonly #nodes: readonly CallNode[];

  constructor(settings: AggregateSettings) {
    this.#settings = settings;
    this.#nodes = settings.plan.calls.map((call) => this.#makeNode(call, settings.bounds));
  }

  /** Returns the results for a group, in the order of the plan's calls. */
  async compute(group: ResultGroup, pacer: EventLoopPacer): Promise<FunctionResultSeries[]> {
    this.reset();
    const { foldOnShards, tieSlots } = this.#settings;
    for (const scan of this.#scans) {
      await (foldOnShards?.(group, scan) ??
        accumulateStreams(group.streams, scan, { pacer, tieSlots }));
    }
    const results: FunctionResultSeries[] = [];
    for (const node of this.#nodes) results.push(await this.#evaluate(node, group, pacer));
    return results;
  }

  /** Releases the state of the previous group. */
  reset(): void {
    for (const scan of this.#scans) {
      scan.buckets.reset();
      for (const { accumulator } of scan.leaves) accumulator.reset();
    }
  }

  #makeNode(call: Call, bounds: ScanTimeBounds): CallNode {
    const { plan, random, heldMax, memory, slotOf, tagSlotsOf } = this.#settings;
    if (this.#isFirstOrLastLookup(call)) return { kind: "edge", call, slot: slotOf(call) };
    const type = inferExpressionType(call.args[0] ?? call, plan.typeOfReference);
    // The mean of unsigned integers is summed as floats, because large values would soon overflow.
    const isInteger = type === "integer" || (type === "unsigned" && call.name !== "mean");
    const keepsPoints = this.#keepsPoints(call);
    const tagSlots = tagSlotsOf(call);
    const isShared = this.#settings.foldOnShards !== undefined;
    const accumulator = makeAccumulator(call, {
      isInteger,
      isAscending: bounds.isAscending,
      keepsPoints,
      tagSlots,
      random,
      heldMax,
      memory,
      isShared,
    });
    if (accumulator !== undefined) {
      const slot = slotOf(call);
      const sends = isShared ? partialResultKind(call, keepsPoints) : undefined;
      const shared = sends && { call, slot, sends, isInteger, tagSlots };
      return this.#makeWindowLeaf(call, { slot, accumulator, shared }, bounds);
    }
    const inner = call.args[0];
    if (inner?.kind !== "call") return { kind: "points", call, slot: slotOf(call) };
    const extended =
      functionTraitsOf(call).readsWindowBefore === true ? this.#extend(bounds) : bounds;
    return { kind: "transformation", call, input: this.#makeNode(inner, extended) };
  }

  /** Returns whether the call is first() or last() over stored points without GROUP BY time. */
  #isFirstOrLastLookup({ name }: Call): boolean {
    const { compiled, inputs } = this.#settings.plan;
    if (compiled.interval !== undefined || (name !== "first" && name !== "last")) return false;
    return inputs.every(({ kind }) => kind === "measurement");
  }

  #keepsPoints(call: Call): boolean {
    const { plan, isSelector } = this.#settings;
    if (isTopOrBottom(call) || call.name === "sample") return true;
    return plan.compiled.hasPlainColumns || (isSelector && plan.compiled.interval === undefined);
  }

  /** Returns whether a function's result depends on the order of points with equal times. */
  #needsOrder(call: Call): boolean {
    return call.name === "mode" || (call.name === "percentile" && this.#keepsPoints(call));
  }

  #makeWindowLeaf(call: Call, folding: ColumnAccumulator, bounds: ScanTimeBounds): WindowLeaf {
    const { plan, bucketsMax, hasStart, fill } = this.#settings;
    const { interval } = plan.compiled;
    const isByTime = this.#needsOrder(call);
    let scan = this.#scans.find((each) => {
      const { from, to } = each.bounds;
      return from === bounds.from && to === bounds.to && !isByTime && !each.isByTime;
    });
    if (scan === undefined) {
      const stamp = hasStart ? bounds.from : 0n;
      const countsEmpty = fill?.mode !== "none" && functionTraitsOf(call).returnsRows !== true;
      const options = { interval, bounds, hasStart, stamp, bucketsMax, countsEmpty };
      scan = { bounds, isByTime, buckets: new TimeBuckets(options), leaves: [] };
      this.#scans.push(scan);
    }
    const grid = new WindowGrid(interval, bounds, hasStart);
    const leaf: WindowLeaf = { kind: "windows", call, ...folding, scan, grid };
    scan.leaves.push(leaf);
    return leaf;
  }

  /** Extends the bounds by one window before the first window in result order. */
  #extend(bounds: ScanTimeBounds): ScanTimeBounds {
    const { interval } = this.#settings.plan.compiled;
    if (interval === undefined) return bounds;
    const length = maxWindowLengthNs(interval);
    if (!bounds.isAscending) return { ...bounds, to: bounds.to + length };
    return this.#settings.hasStart ? { ...bounds, from: bounds.from - length } : bounds;
  }

  async #evaluate(
    node: CallNode,
    group: ResultGroup,
    pacer: EventLoopPacer,
  ): Promise<FunctionResultSeries> {
    switch (node.kind) {
      case "windows":
        return this.#finish(node, pacer);
      case "points":
        return this.#runOverPoints(node, group, pacer);
      case "edge": {
        const { bounds, hasStart, isSelector, tieSlots } = this.#settings;
        const start = hasStart ? bounds.from : 0n;
        const time = isSelector ? undefined : start;
        const isFirst = node.call.name === "first";
        const { slot } = node;
        return findFirstOrLastPoint(group, { slot, isFirst, bounds, tieSlots, pacer, time });
      }
      case "transformation": {
        const input = await this.#evaluate(node.input, group, pacer);
        if (input === emptyFunctionResultSeries) return input;
        return pacer.run(transformSeries(input, pointTransformForCall(node.call, this.#settings)));
      }
    }
  }

  async #runOverPoints(
    node: PointLeaf,
    group: ResultGroup,
    pacer: EventLoopPacer,
  ): Promise<FunctionResultSeries> {
    const made = pointTransformForCall(node.call, this.#settings);
    const times: bigint[] = [];
    const values: CellValue[] = [];
    const emit = (time: bigint, value: FieldValue): void => {
      times.push(time);
      values.push(value);
    };
    const { bounds } = this.#settings;
    const push = (time: bigint, value: FieldValue): void => made.push(time, value, emit);
    const neighbour = async (isLater: boolean): Promise<void> => {
      const found = await this.#neighbourOf(node, group, { isLater, pacer });
      const [time] = found.times;
      const [value] = found.values;
      if (time !== undefined && value !== undefined && value !== null) push(time, value);
    };
    await neighbour(!bounds.isAscending);
    await forEachColumnValue(group.streams, { slot: node.slot, bounds, pacer }, push);
    await neighbour(bounds.isAscending);
    const rest = made.end?.(emit);
    if (rest !== undefined) await pacer.run(rest);
    return { times, values, points: [], rows: [] };
  }

  /** Returns the nearest stored point before or after the time range, if the function needs it. */
  async #neighbourOf(
    { call, slot }: PointLeaf,
    group: ResultGroup,
    { isLater, pacer }: { readonly isLater: boolean; readonly pacer: EventLoopPacer },
  ): Promise<FunctionResultSeries> {
    const { plan, bounds: inner, tieSlots } = this.#settings;
    const [from, to] = isLater
      ? [inner.to + 1n, POINT_TIME_NS_MAX]
      : [POINT_TIME_NS_MIN, inner.from - 1n];
    if (functionTraitsOf(call).spansGaps !== true || !plan.isStored || from > to)
      return emptyFunctionResultSeries;
    const bounds = { ...inner, from, to };
    return findFirstOrLastPoint(group, {
      slot,
      isFirst: isLater,
      bounds,
      tieSlots,
      pacer,
      time: undefined,
    });
  }

  async #finish(leaf: WindowLeaf, pacer: EventLoopPacer): Promise<FunctionResultSeries> {
    const { plan, fill, isSelector } = this.#settings;
    const { interval } = plan.compiled;
    const { accumulator, call, scan } = leaf;
    const ownTimes =
      isTopOrBottom(call) || call.name === "sample" || (isSelector && interval === undefined);
    const times: bigint[] = [];
    const values: CellValue[] = [];
    const points: (QueryPointBatch | undefined)[] = [];
    const rows: number[] = [];
    const type = inferExpressionType(call, plan.typeOfReference);
    const inOrder = scan.buckets.order();
    const slots = scan.bounds.isAscending ? inOrder : inOrder.toReversed();
    /** Count the windows that have exactly one result. */
    let singles = 0;
    for (const slot of slots) {
      const start = scan.buckets.startOf(slot);
      const results = accumulator.results(slot);
      const cells = "next" in results ? await pacer.run(results) : results;
      // The work on a window of a few thousand values has no pause of its own.
      if (cells !== results && pacer.isDue()) await pacer.pause();
      if (cells.length === 1) singles++;
      for (const cell of cells) {
        const row = cell.row ?? 0;
        times.push(ownTimes && cell.points !== undefined ? cell.points.time(row) : start);
        values.push(type === "unsigned" ? wrapToUint64(fieldValueAsInt(cell.value)) : cell.value);
        points.push(cell.points);
        rows.push(row);
        if (times.length % CELLS_PER_STEP === 0 && pacer.isDue()) await pacer.pause();
      }
    }
    const series = { times, values, points, rows };
    const hasFill = interval !== undefined && fill?.mode !== "none";
    const isFilled = hasFill && functionTraitsOf(call).returnsRows !== true;
    if (!isFilled || times.length === 0)
      return times.length === 0 ? emptyFunctionResultSeries : series;
    const hasAllWindows = scan.buckets.isDense && !ownTimes && singles === slots.length;
    if (hasAllWindows || leaf.grid.isFull(series)) return series;
    const filled = await pacer.run(leaf.grid.padEmptyWindows(series));
    const isCount = call.name === "count";
    await pacer.run(fillEmptyWindowsInPlace(filled.values, { fill, isCount, type }));
    return filled;
  }
}

export function pointTransformForCall(
  call: Call,
  settings: AggregateSettings,
): PointStreamTransform {
  const { plan, bounds, bucketsMax } = settings;
  const { interval, range } = plan.compiled;
  const type = call.args[0] && inferExpressionType(call.args[0], plan.typeOfReference);
  return makePointTransform(call, {
    isAscending: bounds.isAscending,
    isInteger: isIntegerType(type),
    isUnsigned: type === "unsigned",
    interval,
    from: range.from,
    bounds,
    bucketsMax,
  });
}

/**
 * Lists all windows from the start of the range (or the first point) to its end, in result order.
 */
class WindowGrid {
  readonly #interval: GroupByInterval | undefined;
  readonly #bounds: ScanTimeBounds;
  readonly #hasStart: boolean;
  #known: bigint[] | undefined;

  constructor(interval: GroupByInterval | undefined, bounds: ScanTimeBounds, hasStart: boolean) {
    this.#interval = interval;
    this.#bounds = bounds;
    this.#hasStart = hasStart;
  }

  /** Returns whether the series is known to have a value for every window, and so needs no fill. */
  isFull({ times, values }: FunctionResultSeries): boolean {
    const known = this.#known;
    if (known?.length !== times.length || values.includes(null)) return false;
    return times.every((time, at) => time === known[at]);
  }

  /** Returns the series with a null inserted for every window that has no value. */
  *padEmptyWindows(
    series: FunctionResultSeries,
  ): PausableWork<FunctionResultSeries & { values: CellValue[] }> {
    const times = yield* this.#starts(series.times);
    const values: CellValue[] = [];
    const points: (QueryPointBatch | undefined)[] = [];
    const rows: number[] = [];
    let at = 0;
    for (const time of times) {
      if (values.length % CELLS_PER_STEP === 0) yield;
      const isHere = series.times[at] === time;
      values.push(isHere ? (series.values[at] ?? null) : null);
      points.push(isHere ? series.points[at] : undefined);
      rows.push(isHere ? (series.rows[at] ?? 0) : 0);
      if (isHere) at += 1;
    }
    return { times, values, points, rows };
  }

  *#starts(found: readonly bigint[]): PausableWork<bigint[]> {
    if (this.#known !== undefined) return this.#known;
    const { from, to, isAscending } = this.#bounds;
    const first = isAscending ? found[0] : found.at(-1);
    const starts = yield* this.#windowsFrom(this.#hasStart ? from : (first ?? from), to);
    if (!isAscending) starts.reverse();
    if (this.#hasStart) this.#known = starts;
    return starts;
  }

  *#windowsFrom(from: bigint, to: bigint): PausableWork<bigint[]> {
    const interval = this.#interval;
    const starts: bigint[] = [];
    if (interval === undefined) return starts;
    for (let window = windowContaining(interval, from); window.start <= to;) {
      starts.push(window.start);
      if (starts.length % CELLS_PER_STEP === 0) yield;
      const next = windowContaining(interval, window.end);
      if (next.start <= window.start) break;
      window = next;
    }
    return starts;
  }
}
