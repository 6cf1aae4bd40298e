/**
 * The table of the properties of each SELECT function. Arguments are checked in
 * select/compile/check-call.ts. Results are computed in select/run/make-accumulator.ts (functions
 * of a window) and make-point-transform.ts (functions of ordered points). Scalar functions such as
 * abs() are in math.ts.
 */
import type { Call } from "../ast.ts";
import { histogramBinColumn } from "./histogram.ts";
import { technicalIndicatorNames } from "./technical-analysis.ts";

export interface FunctionTraits {
  /** The result type. "argument" means the type of the first argument. */
  readonly type: "float" | "integer" | "argument";
  /** The accepted input types. As in InfluxDB 1.x, any other type is an error. */
  readonly accepts: "numbers" | "numbers, booleans" | "anything";
  /**
   * An aggregate computes a value for each window, and a selector picks points from each window. A
   * transformation processes ordered points, or the per-window results of another function.
   */
  readonly kind: "aggregate" | "selector" | "transformation";
  /** Whether the result is independent of the order in which series are read. */
  readonly isOrderless?: true;
  /** Whether the function returns any number of rows per window, so that fill() does not apply. */
  readonly returnsRows?: true;
  /** Whether the function needs the previous window, which must then be read too. */
  readonly readsWindowBefore?: true;
  /** Whether the function interpolates between points, including the nearest outside the range. */
  readonly spansGaps?: true;
  /** The name that InfluxDB 1.x uses for the function in type errors, if it differs. */
  readonly nameInErrors?: string;
}

const aggregate = { kind: "aggregate", type: "float", accepts: "numbers" } as const;
const selector = { kind: "selector", type: "argument", accepts: "anything" } as const;
const numeric = { kind: "transformation", type: "argument", accepts: "numbers" } as const;
const comparing = { ...numeric, readsWindowBefore: true } as const;
const histogram = { ...aggregate, type: "integer", returnsRows: true } as const;
const top = { ...selector, accepts: "numbers", returnsRows: true } as const;
const holtWinters = { ...numeric, type: "float", nameInErrors: "elapsed" } as const;

const traitsByName: ReadonlyMap<string, FunctionTraits> = new Map<string, FunctionTraits>([
  ["count", { ...aggregate, type: "integer", accepts: "anything", isOrderless: true }],
  ["sum", { ...aggregate, type: "argument", isOrderless: true }],
  ["mean", { ...aggregate, isOrderless: true }],
  ["median", { ...aggregate, isOrderless: true }],
  ["mode", { ...aggregate, type: "argument", accepts: "anything" }],
  ["spread", { ...aggregate, type: "argument", isOrderless: true }],
  ["stddev", { ...aggregate, isOrderless: true }],
  ["distinct", { ...aggregate, type: "argument", accepts: "anything", returnsRows: true }],
  ["integral", { ...aggregate, readsWindowBefore: true }],
  ["time_weighted_integral", { ...aggregate, spansGaps: true }],
  ["time_weighted_mean", { ...aggregate, spansGaps: true }],
  ["histogram", histogram],
  [histogramBinColumn, { ...histogram, type: "float" }],

  ["min", { ...selector, accepts: "numbers, booleans", isOrderless: true }],
  ["max", { ...selector, accepts: "numbers, booleans", isOrderless: true }],
  ["first", selector],
  ["last", selector],
  ["percentile", { ...selector, accepts: "numbers" }],
  ["sample", { ...selector, returnsRows: true }],
  ["top", top],
  ["bottom", top],

  ["derivative", { ...comparing, type: "float" }],
  ["non_negative_derivative", { ...comparing, type: "float", nameInErrors: "derivative" }],
  ["difference", comparing],
  ["non_negative_difference", { ...comparing, nameInErrors: "difference" }],
  ["cumulative_sum", numeric],
  ["moving_average", { ...comparing, type: "float" }],
  ["elapsed", { ...comparing, type: "integer", accepts: "anything" }],
  ["holt_winters", holtWinters],
  ["holt_winters_with_fit", holtWinters],
  ...technicalIndicatorNames.map((name): [string, FunctionTraits] => [
    name,
    { ...comparing, type: "float" },
  ]),
]);

/** The default properties of a function that is not in the table. */
const defaultTraits: FunctionTraits = comparing;

export function functionTraitsOf({ name }: Pick<Call, "name">): FunctionTraits {
  return traitsByName.get(name) ?? defaultTraits;
}

/** The names of the functions that queries can call. */
export const functionNames: readonly string[] = [...traitsByName.keys()].filter((name) => {
  return name !== histogramBinColumn;
});

/** Returns whether the call is top() or bottom(), which also return the tags in their arguments. */
export function isTopOrBottom({ name }: Call): boolean {
  return name === "top" || name === "bottom";
}
