/** Creates the PointStreamTransform that implements a call such as derivative() or integral(). */
import { SECOND_NS } from "../../../models/series/catalog/series-time.ts";
import type { Call } from "../../ast.ts";
import { makeHoltWintersTransform } from "../../functions/holt-winters.ts";
import { makeIntegralTransform } from "../../functions/integral.ts";
import type { PointStreamTransform } from "../../functions/point-stream-transform.ts";
import type { IndicatorWarmUpMode } from "../../functions/technical-analysis.ts";
import {
  isTechnicalIndicator,
  makeTechnicalIndicator,
} from "../../functions/technical-analysis.ts";
import {
  makeCumulativeSumTransform,
  makeDerivativeTransform,
  makeDifferenceTransform,
  makeElapsedTransform,
  makeMovingAverageTransform,
} from "../../functions/transformations.ts";
import { QueryError } from "../compile/query-error.ts";
import type { GroupByInterval } from "../compile/windows.ts";
import { windowContaining } from "../compile/windows.ts";
import { TimeWeightedTransform } from "../../functions/time-weighted.ts";
import type { ScanTimeBounds } from "../compile/time-bounds.ts";

export interface PointTransformOptions {
  readonly isAscending: boolean;
  readonly isInteger: boolean;
  readonly isUnsigned?: boolean;
  readonly interval: GroupByInterval | undefined;
  /** The start of the time range, if the query specifies one. */
  readonly from: bigint | undefined;
  readonly bounds: ScanTimeBounds;
  readonly bucketsMax: number;
}

export function makePointTransform(
  call: Call,
  options: PointTransformOptions,
): PointStreamTransform {
  const { isAscending, isInteger, isUnsigned = false, interval } = options;
  const { name } = call;
  switch (name) {
    case "derivative":
    case "non_negative_derivative": {
      const unitNs = durationOf(call) ?? lengthOf(interval);
      const isNonNegative = name !== "derivative";
      return makeDerivativeTransform({ unitNs, isNonNegative, isAscending, isInteger, isUnsigned });
    }
    case "difference":
    case "non_negative_difference":
      return makeDifferenceTransform({
        isNonNegative: name !== "difference",
        isInteger,
        isUnsigned,
      });
    case "cumulative_sum":
      return makeCumulativeSumTransform(isInteger, isUnsigned);
    case "moving_average":
      return makeMovingAverageTransform({ size: integerOf(call, 1) ?? 2, isInteger, isUnsigned });
    case "elapsed":
      return makeElapsedTransform(durationOf(call) ?? 1n);
    case "integral":
      return makeIntegralTransform({
        unitNs: durationOf(call) ?? SECOND_NS,
        isAscending,
        windowOf: interval === undefined ? undefined : (time) => windowContaining(interval, time),
        // As in InfluxDB 1.x, the integral of a float field always has the timestamp 0.
        stamp: isInteger ? (options.from ?? 0n) : 0n,
      });
    case "time_weighted_integral":
    case "time_weighted_mean":
      return new TimeWeightedTransform({
        ...options.bounds,
        isMean: name === "time_weighted_mean",
        unitNs: durationOf(call) ?? SECOND_NS,
        windowOf: interval === undefined ? undefined : (time) => windowContaining(interval, time),
        stamp: options.from ?? 0n,
        windowsMax: options.bucketsMax,
      });
    case "holt_winters":
    case "holt_winters_with_fit":
      return makeHoltWintersTransform({
        count: integerOf(call, 1) ?? 1,
        season: integerOf(call, 2) ?? 0,
        intervalNs: lengthOf(interval),
        withFit: name !== "holt_winters",
      });
    default:
  }
  if (!isTechnicalIndicator(name)) throw new QueryError(`undefined function ${name}()`);
  return makeTechnicalIndicator(name, {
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
