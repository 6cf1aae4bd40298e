/**
 * The functions and aggregations with their types. The evaluator's tables are keyed by these names,
 * so the compiler reports a function that lacks an implementation.
 */

export type ValueType = "scalar" | "string" | "vector" | "matrix";

export interface Signature {
  readonly takes: readonly ValueType[];
  /** An optional last argument occurs at most once, a repeated one any number of times. */
  readonly last?: "optional" | "repeated";
  /** If omitted, the result is an instant vector. */
  readonly returns?: "scalar";
}

const ofVector: Signature = { takes: ["vector"] };
const ofRange: Signature = { takes: ["matrix"] };
const ofTime: Signature = { takes: ["vector"], last: "optional" };

/** Functions that compute each value from one input value. */
export const valueSignatures = {
  abs: ofVector,
  acos: ofVector,
  acosh: ofVector,
  asin: ofVector,
  asinh: ofVector,
  atan: ofVector,
  atanh: ofVector,
  ceil: ofVector,
  cos: ofVector,
  cosh: ofVector,
  deg: ofVector,
  exp: ofVector,
  floor: ofVector,
  ln: ofVector,
  log10: ofVector,
  log2: ofVector,
  rad: ofVector,
  sgn: ofVector,
  sin: ofVector,
  sinh: ofVector,
  sqrt: ofVector,
  tan: ofVector,
  tanh: ofVector,
  day_of_month: ofTime,
  day_of_week: ofTime,
  day_of_year: ofTime,
  days_in_month: ofTime,
  hour: ofTime,
  minute: ofTime,
  month: ofTime,
  year: ofTime,
  clamp: { takes: ["vector", "scalar", "scalar"] },
  clamp_max: { takes: ["vector", "scalar"] },
  clamp_min: { takes: ["vector", "scalar"] },
  round: { takes: ["vector", "scalar"], last: "optional" },
} satisfies Record<string, Signature>;

/** Functions that compute each value from a window of one series. */
export const windowSignatures = {
  changes: ofRange,
  delta: ofRange,
  deriv: ofRange,
  idelta: ofRange,
  increase: ofRange,
  irate: ofRange,
  rate: ofRange,
  resets: ofRange,
  avg_over_time: ofRange,
  count_over_time: ofRange,
  first_over_time: ofRange,
  last_over_time: ofRange,
  max_over_time: ofRange,
  min_over_time: ofRange,
  present_over_time: ofRange,
  stddev_over_time: ofRange,
  stdvar_over_time: ofRange,
  sum_over_time: ofRange,
  predict_linear: { takes: ["matrix", "scalar"] },
  quantile_over_time: { takes: ["scalar", "matrix"] },
} satisfies Record<string, Signature>;

export const functionSignatures = {
  ...valueSignatures,
  ...windowSignatures,
  absent: ofVector,
  absent_over_time: ofRange,
  histogram_fraction: { takes: ["scalar", "scalar", "vector"] },
  histogram_quantile: { takes: ["scalar", "vector"] },
  label_join: { takes: ["vector", "string", "string", "string"], last: "repeated" },
  label_replace: { takes: ["vector", "string", "string", "string", "string"] },
  pi: { takes: [], returns: "scalar" },
  scalar: { takes: ["vector"], returns: "scalar" },
  sort: ofVector,
  sort_desc: ofVector,
  time: { takes: [], returns: "scalar" },
  timestamp: ofVector,
  vector: { takes: ["scalar"] },
} satisfies Record<string, Signature>;

export const aggregationSignatures = {
  avg: ofVector,
  count: ofVector,
  group: ofVector,
  max: ofVector,
  min: ofVector,
  stddev: ofVector,
  stdvar: ofVector,
  sum: ofVector,
  bottomk: { takes: ["scalar", "vector"] },
  quantile: { takes: ["scalar", "vector"] },
  topk: { takes: ["scalar", "vector"] },
  count_values: { takes: ["string", "vector"] },
} satisfies Record<string, Signature>;

export type ValueFunctionName = keyof typeof valueSignatures;
export type WindowFunctionName = keyof typeof windowSignatures;
export type FunctionName = keyof typeof functionSignatures;
export type AggregationName = keyof typeof aggregationSignatures;

export const nativeHistogramFunctions = [
  "histogram_avg",
  "histogram_count",
  "histogram_stddev",
  "histogram_stdvar",
  "histogram_sum",
];

export const experimentalFunctions = [
  "double_exponential_smoothing",
  "end",
  "histogram_quantiles",
  "holt_winters",
  "info",
  "limit_ratio",
  "limitk",
  "mad_over_time",
  "max_of",
  "min_of",
  "range",
  "sort_by_label",
  "sort_by_label_desc",
  "start",
  "start_timestamp",
  "step",
  "ts_of_first_over_time",
  "ts_of_last_over_time",
  "ts_of_max_over_time",
  "ts_of_min_over_time",
];

export function isNameIn<T extends object>(table: T, name: PropertyKey): name is keyof T {
  return Object.hasOwn(table, name);
}
