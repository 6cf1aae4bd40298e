/** Which other values the result of a function of points is computed from, beside its own. */
import type { Call } from "../ast.ts";
import { factsOf } from "./function-facts.ts";
import { isMathFunction } from "./math.ts";
import { isIndicator } from "./technical-analysis.ts";

/** After so many periods an exponential average has all but forgotten where it began. */
const WARM_PERIODS = 10;

export interface FunctionMemory {
  /** How many values before it. */
  readonly before: number;
  /** Whether also the next value. */
  readonly looksAhead: boolean;
  /** It has results in windows without values. */
  readonly spansGaps?: boolean;
  /** It never forgets a value; `before` are enough to start with. */
  readonly isEndless: boolean;
}

/** undefined: it is a function of one window, or of one value. */
export function memoryOf(call: Call): FunctionMemory | undefined {
  const { name } = call;
  const one = { before: 1, looksAhead: false, isEndless: false };
  if (name === "integral") return { ...one, looksAhead: true };
  if (factsOf(call).spansGaps === true) return { ...one, looksAhead: true, spansGaps: true };
  if (isMathFunction(name) || factsOf(call).kind !== "transformation") return undefined;
  const [, size = 0, hold = 0] = call.args.map((arg) => {
    return arg.kind === "integer" ? Number(arg.value) : 0;
  });
  if (name === "moving_average") return { ...one, before: size - 1 };
  if (name === "cumulative_sum") return { ...one, before: 0, isEndless: true };
  if (!isIndicator(name)) return one;
  return { ...one, before: Math.max(size * WARM_PERIODS, hold), isEndless: true };
}
