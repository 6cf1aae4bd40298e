/** Creates the PointFunction that implements a call such as derivative() or integral(). */
import { SECOND_NS } from "../../../models/series/catalog/series-time.ts";
import type { Call } from "../../ast.ts";
import { makeHoltWinters } from "../../functions/holt-winters.ts";
import { makeIntegral } from "../../functions/integral.ts";
import type { PointFunction } from "../../functions/point-function.ts";
import type { IndicatorWarmUpMode } from "../../functions/technical-analysis.ts";
import { isIndicator, makeIndicator } from "../../functions/technical-analysis.ts";
import {
  makeCumulativeSum,
  makeDerivative,
  makeDifference,
  makeElapsed,
  makeMovingAverage,
} from "../../functions/transformations.ts";
import { QueryError } from "../compile/query-error.ts";
import type { GroupByInterval } from "../compile/windows.ts";
import { windowOf } from "../compile/windows.ts";
import { TimeWeightedFunction } from "../../functions/time-weighted.ts";
import type { TimeBounds } from "../compile/time-bounds.ts";

export interface PointFunctionOptions {
  readonly isAscending: boolean;
  readonly isInteger: boolean;
  readonly isUnsigned?: boolean;
  readonly interval: GroupByInterval | undefined;
  /** The start of the time range, if the query specifies one. */
  readonly from: bigint | undefined;
  readonly bounds: TimeBounds;
  readonly bucketsMax: number;
}

export function makePointFunction(call: Call, options: PointFunctionOptions): PointFunction {
  const { isAscending, isInteger, isUnsigned = false, interval } = options;
  const { name } = call;
  switch (name) {
    case "derivative":
    case "non_negative_derivative": {
      const unitNs = durationOf(call) ?? lengthOf(interval);
      const isNonNegative = name !== "derivative";
      return makeDerivative({ unitNs, isNonNegative, isAscending, isInteger, isUnsigned });
    }
    case "difference":
    case "non_negative_difference":
      return makeDifference({ isNonNegative: name !== "difference", isInteger, isUnsigned });
    case "cumulative_sum":
      return makeCumulativeSum(isInteger, isUnsigned);
    case "moving_average":
      return makeMovingAverage({ size: integerOf(call, 1) ?? 2, isInteger, isUnsigned });
    case "elapsed":
      return makeElapsed(durationOf(call) ?? 1n);
    case "integral":
      return makeIntegral({
        unitNs: durationOf(call) ?? SECOND_NS,
        isAscending,
        windowOf: interval === undefined ? undefined : (time) => windowOf(interval, time),
        // As in InfluxDB 1.x, the integral of a float field always has the timestamp 0.
        stamp: isInteger ? (options.from ?? 0n) : 0n,
      });
    case "time_weighted_integral":
    case "time_weighted_mean":
      return new TimeWeightedFunction({
        ...options.bounds,
        isMean: name === "time_weighted_mean",
        unitNs: durationOf(call) ?? SECOND_NS,
        windowOf: interval === undefined ? undefined : (time) => windowOf(interval, time),
        stamp: options.from ?? 0n,
        windowsMax: options.bucketsMax,
      });
    case "holt_winters":
    case "holt_winters_with_fit":
      return makeHoltWinters({
        count: integerOf(call, 1) ?? 1,
        season: integerOf(call, 2) ?? 0,
        intervalNs: lengthOf(interval),
        withFit: name !== "holt_winters",
      });
    default:
  }
  if (!isIndicator(name)) throw new QueryError(`undefined function ${name}()`);
  return makeIndicator(name, {
    period: integerOf(call, 1) ?? 1,
    hold: integerOf(call, 2) ?? -1,
    warmUp: warmUpOf(call),
  });
}

function durationOf(call: Call): bigint | undefined {
  const arg = call.args[1];
  return arg?.kind === "duration" ? arg.ns : undefined;
}

function lengthOf(interval: GroupByInterval | undefined): bigint {
  return interval === undefined || interval.ns === 0n ? SECOND_NS : interval.ns;
}

function integerOf(call: Call, at: number): number | undefined {
  const arg = call.args[at];
  return arg?.kind === "integer" ? Number(arg.value) : undefined;
}

/** Returns the warm-up type that the call specifies, or the indicator's default. */
function warmUpOf(call: Call): IndicatorWarmUpMode {
  const arg = call.args[3];
  if (arg?.kind === "string" && (arg.value === "simple" || arg.value === "none")) return arg.value;
  if (arg?.kind === "string") return "exponential";
  return call.name === "chande_momentum_oscillator" ? "none" : "exponential";
}
