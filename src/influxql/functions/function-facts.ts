/**
 * What queries must know of each function of SELECT. How its arguments are checked is in
 * select/compile/check-call.ts, how it is computed in select/run/make-accumulator.ts (functions of
 * a window) and make-point-function.ts (functions of ordered points). Functions of one value, such
 * as abs(), are in math.ts.
 */
import type { Call } from "../ast.ts";
import { binColumn } from "./histogram.ts";
import { indicatorNames } from "./technical-analysis.ts";

export interface FunctionFacts {
  /** Type of the result; "argument": that of the first argument. */
  readonly type: "float" | "integer" | "argument";
  /** What it computes with; others are an error, as in 1.x. */
  readonly accepts: "numbers" | "numbers, booleans" | "anything";
  /**
   * aggregate: a value of each window. selector: chooses points of each window. transformation:
   * works on ordered points, or on the windows of another function.
   */
  readonly kind: "aggregate" | "selector" | "transformation";
  /** The result does not depend on the order in which series are read. */
  readonly isOrderless?: true;
  /** It returns any number of rows for a window, so its windows are not filled. */
  readonly returnsRows?: true;
  /** It compares a window with the one before, which is therefore read, too. */
  readonly readsWindowBefore?: true;
  /** It draws lines between points, also to the nearest ones outside of the time range. */
  readonly spansGaps?: true;
  /** What 1.x calls it in errors about types, if that is not its name. */
  readonly nameInErrors?: string;
}

const aggregate = { kind: "aggregate", type: "float", accepts: "numbers" } as const;
const selector = { kind: "selector", type: "argument", accepts: "anything" } as const;
const numeric = { kind: "transformation", type: "argument", accepts: "numbers" } as const;
const comparing = { ...numeric, readsWindowBefore: true } as const;
const histogram = { ...aggregate, type: "integer", returnsRows: true } as const;
const top = { ...selector, accepts: "numbers", returnsRows: true } as const;
const holtWinters = { ...numeric, type: "float", nameInErrors: "elapsed" } as const;

const facts: ReadonlyMap<string, FunctionFacts> = new Map<string, FunctionFacts>([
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
  [binColumn, { ...histogram, type: "float" }],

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
  ...indicatorNames.map((name): [string, FunctionFacts] => [name, { ...comparing, type: "float" }]),
]);

/** Of a function that no row is about, nothing is special. */
const unknown: FunctionFacts = comparing;

export function factsOf({ name }: Pick<Call, "name">): FunctionFacts {
  return facts.get(name) ?? unknown;
}

/** The functions that queries may name. */
export const functionNames: readonly string[] = [...facts.keys()].filter((name) => {
  return name !== binColumn;
});

/** top() and bottom(), which also return the tags that they are given. */
export function isTop({ name }: Call): boolean {
  return name === "top" || name === "bottom";
}
