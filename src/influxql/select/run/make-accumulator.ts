/** Creates the accumulator for each aggregate and selector function. */
import { must } from "../../../base/assert.ts";
import { LargeMap } from "../../../base/large-map.ts";
import { mapInSteps } from "../../../base/steps.ts";
import type { Call } from "../../ast.ts";
import { histogramBinColumn } from "../../functions/histogram.ts";
import {
  compareValues,
  firstOccurrenceIndexes,
  median,
  mostFrequentValue,
  percentileIndex,
  standardDeviation,
} from "../../functions/order-statistics.ts";
import { sequentialIndexes, stableSortIndexes } from "../../functions/stable-sort.ts";
import type { FieldValue } from "../../functions/point-stream-transform.ts";
import type {
  Accumulator,
  AggregateResult,
  BufferedPoints,
  PointBufferingMode,
} from "./accumulators.ts";
import {
  SelectorAccumulator,
  BufferingAccumulator,
  comparePointTimes,
  CountAccumulator,
  SpreadAccumulator,
  SumAccumulator,
  makeTimeComparator,
} from "./accumulators.ts";
import type { MemoryAccount } from "../../memory-account.ts";
import type { PushedDownAggregateCall } from "../../shard-point-reader.ts";
import { HistogramAccumulator } from "./histogram-accumulator.ts";
import { endsStep } from "../plan/pacer.ts";
import type { PausableWork } from "../plan/pacer.ts";
import { StddevAccumulator } from "./stddev-accumulator.ts";

export interface AccumulatorOptions {
  readonly isInteger: boolean;
  readonly isAscending: boolean;
  /**
   * Whether the selected points are needed, because the query returns their times or other columns.
   */
  readonly keepsPoints: boolean;
  /**
   * The input column indexes of the tag arguments of top() or bottom(), or undefined if there are
   * none.
   */
  readonly tagSlots: readonly number[] | undefined;
  readonly random: () => number;
  /** The maximum number of values that an accumulator may buffer, or 0 for no limit. */
  readonly heldMax: number;
  readonly memory: MemoryAccount;
  /** Whether the result may be merged from partial results of shards. */
  readonly isShared?: boolean;
}

/**
 * Returns the kind of partial result that shards send, or undefined if the call needs all points.
 */
export function partialResultKind(
  call: Call,
  keepsPoints: boolean,
): PushedDownAggregateCall["sends"] | undefined {
  switch (call.name) {
    case "count":
      return call.args[0]?.kind === "call" ? "points" : "state";
    case "min":
    case "max":
      return keepsPoints ? "points" : "state";
    case "first":
    case "last":
    case "distinct":
    case "top":
    case "bottom":
      return "points";
    case "sum":
    case "mean":
    case "spread":
    case "stddev":
    case "histogram":
    case histogramBinColumn:
      return "state";
    default:
      return undefined;
  }
}

/** Creates the accumulator for a call. Returns undefined if it is not a per-window function. */
export function makeAccumulator(call: Call, options: AccumulatorOptions): Accumulator | undefined {
  const accumulator = accumulatorOf(call, options);
  if (accumulator instanceof BufferingAccumulator) {
    accumulator.holdAtMost(options.heldMax, options.memory);
  }
  return accumulator;
}

function accumulatorOf(call: Call, options: AccumulatorOptions): Accumulator | undefined {
  const { isInteger, keepsPoints } = options;
  switch (call.name) {
    case "count":
      return call.args[0]?.kind === "call"
        ? collect("values", function* ({ values }) {
            return { value: (yield* firstOccurrenceIndexes(values)).length };
          })
        : new CountAccumulator();
    case "sum":
      return new SumAccumulator(false, isInteger);
    case "mean":
      return new SumAccumulator(true, isInteger);
    case "min":
    case "max":
    case "first":
    case "last":
      return new SelectorAccumulator(call.name, keepsPoints);
    case "spread":
      return new SpreadAccumulator(isInteger);
    case "median":
      return collect("values", function* ({ values }) {
        return { value: (yield* median(values)) ?? NaN };
      });
    case "stddev":
      if (options.isShared === true) return new StddevAccumulator();
      return collect("values", function* ({ values }) {
        return { value: yield* standardDeviation(values) };
      });
    case "mode":
      return collect("points", function* (all) {
        return {
          value: (yield* mostFrequentValue(all.values, (a, b) => timeOrder(all, a, b) > 0)) ?? NaN,
        };
      });
    case "percentile": {
      const percent = numberOf(call, 1);
      return collect("points", function* (all) {
        return cellAt(all, yield* percentileIndex(all.values, percent));
      });
    }
    case "distinct":
      return new BufferingAccumulator("points by time", (all) => {
        return distinct(all, options.isAscending);
      });
    case "histogram":
    case histogramBinColumn:
      return new HistogramAccumulator({
        givesStarts: call.name === histogramBinColumn,
        step: numberOf(call, 1),
        start: call.args.length > 2 ? numberOf(call, 2) : undefined,
        stop: call.args.length > 3 ? numberOf(call, 3) : undefined,
        binsMax: options.heldMax,
      });
    case "sample":
      return new BufferingAccumulator("points by time", (all) =>
        sample(all, numberOf(call, 1), options.random),
      );
    case "top":
    case "bottom":
      return collectTop(call, options.tagSlots);
    default:
      return undefined;
  }
}

function collect(
  keeping: PointBufferingMode,
  finish: (collected: BufferedPoints) => PausableWork<AggregateResult | undefined>,
): Accumulator {
  return new BufferingAccumulator(keeping, function* (collected) {
    const cell = yield* finish(collected);
    return cell === undefined ? [] : [cell];
  });
}

/** The number of points whose tags are read between two chances to yield to the event loop. */
const TAGGED_PER_STEP = 2048;

/** Returns the numeric argument at index `at`, or NaN if it is not a number. */
function numberOf(call: Call, at: number): number {
  const arg = call.args[at];
  return arg?.kind === "integer" || arg?.kind === "number" ? Number(arg.value) : NaN;
}

function cellAt(
  { values, points, rows }: BufferedPoints,
  index: number,
): AggregateResult | undefined {
  const value = values[index];
  const at = points[index];
  if (value === undefined || at === undefined) return undefined;
  return { value, points: at, row: rows[index] ?? 0 };
}

function cellsAt(all: BufferedPoints, indexes: Uint32Array): PausableWork<AggregateResult[]> {
  return mapInSteps(indexes, (index) => must(cellAt(all, index)));
}

/**
 * Returns each value once, with the first point that the scan finds for it (its latest, in a
 * descending query). The results are always sorted by ascending time and then by value.
 */
function* distinct(
  all: BufferedPoints,
  isAscending: boolean,
): PausableWork<readonly AggregateResult[]> {
  const indexes = yield* firstOccurrenceIndexes(all.values, !isAscending);
  return yield* cellsAt(all, yield* inTimeOrder(all, indexes));
}

/** Sorts point indexes by time and then by value. */
function* inTimeOrder(all: BufferedPoints, indexes: readonly number[]): PausableWork<Uint32Array> {
  const byTime = yield* makeTimeComparator(all);
  return yield* stableSortIndexes(new Uint32Array(indexes), (a, b) => {
    return byTime(a, b) || compareValues(all.values[a] ?? 0, all.values[b] ?? 0);
  });
}

/** Compares the points at indexes `a` and `b` by time. */
function timeOrder({ points, rows }: BufferedPoints, a: number, b: number): number {
  const pointsA = points[a];
  const pointsB = points[b];
  if (pointsA === undefined || pointsB === undefined) return 0;
  return comparePointTimes(
    { points: pointsA, row: rows[a] ?? 0 },
    { points: pointsB, row: rows[b] ?? 0 },
  );
}

/** Picks `size` random points by reservoir sampling, and sorts them by time and then by value. */
function* sample(
  all: BufferedPoints,
  size: number,
  random: () => number,
): PausableWork<readonly AggregateResult[]> {
  const indexes: number[] = [];
  for (let index = 0; index < all.values.length; index++) {
    if (endsStep(index)) yield;
    if (index < size) indexes.push(index);
    else {
      const at = Math.floor(random() * (index + 1));
      if (at < size) indexes[at] = index;
    }
  }
  return yield* cellsAt(all, yield* inTimeOrder(all, indexes));
}

/**
 * Implements top() and bottom(), which return the n greatest or least points in time order, at most
 * one per combination of their tag arguments. As in InfluxDB 1.x, a field that is passed as a tag
 * counts as constant, so top(v, field, 3) returns one point.
 */
function collectTop(call: Call, tagSlots: readonly number[] | undefined): Accumulator {
  const count = numberOf(call, call.args.length - 1);
  const sign = call.name === "top" ? -1 : 1;
  return new BufferingAccumulator("points by time", function* (all) {
    const { values } = all;
    const byTime = yield* makeTimeComparator(all);
    const compare = (a: number, b: number): number =>
      compareValues(values[a] as FieldValue, values[b] as FieldValue) * sign || byTime(a, b);
    const indexes =
      tagSlots === undefined
        ? sequentialIndexes(values)
        : yield* bestPerTags(all, tagSlots, compare);
    const best = (yield* stableSortIndexes(indexes, compare)).slice(0, count);
    return yield* cellsAt(all, yield* stableSortIndexes(best, byTime));
  });
}

/** Returns the index of the best value for each combination of tags. */
function* bestPerTags(
  { values, points, rows }: BufferedPoints,
  tagSlots: readonly number[],
  compare: (a: number, b: number) => number,
): PausableWork<Uint32Array> {
  const best: number[] = [];
  const positions = new LargeMap<number>();
  for (let index = 0; index < values.length; index++) {
    if (index % TAGGED_PER_STEP === 0) yield;
    const row = rows[index] ?? 0;
    const key = tagSlots.map((slot) => String(points[index]?.value(slot, row))).join("\0");
    const at = positions.get(key);
    if (at === undefined) positions.add(key, best.push(index) - 1);
    else if (compare(index, best[at] as number) < 0) best[at] = index;
  }
  return new Uint32Array(best);
}
