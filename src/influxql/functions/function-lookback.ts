/** Describes which neighboring values a function needs to compute its result for one point. */
import type { Call } from "../ast.ts";
import { functionTraitsOf } from "./function-traits.ts";
import { isMathFunction } from "./math.ts";
import { isTechnicalIndicator } from "./technical-analysis.ts";

/** After this many periods, the start value has a negligible effect on an exponential average. */
const WARM_PERIODS = 10;

export interface FunctionLookback {
  /** The number of preceding values that the result depends on. */
  readonly before: number;
  /** Whether the result also depends on the next value. */
  readonly looksAhead: boolean;
  /** Whether the function produces results for windows without values. */
  readonly spansGaps?: boolean;
  /** Whether all earlier values affect the result. `before` is then the length of the warm-up. */
  readonly isEndless: boolean;
}

/** Returns a function's lookback, or undefined if it depends on only one window or value. */
export function functionLookbackOf(call: Call): FunctionLookback | undefined {
  const { name } = call;
  const one = { before: 1, looksAhead: false, isEndless: false };
  if (name === "integral") return { ...one, looksAhead: true };
  if (functionTraitsOf(call).spansGaps === true)
    return { ...one, looksAhead: true, spansGaps: true };
  if (isMathFunction(name) || functionTraitsOf(call).kind !== "transformation") return undefined;
  const [, size = 0, hold = 0] = call.args.map((arg) => {
    return arg.kind === "integer" ? Number(arg.value) : 0;
  });
  if (name === "moving_average") return { ...one, before: size - 1 };
  if (name === "cumulative_sum") return { ...one, before: 0, isEndless: true };
  if (!isTechnicalIndicator(name)) return one;
  return { ...one, before: Math.max(size * WARM_PERIODS, hold), isEndless: true };
}
