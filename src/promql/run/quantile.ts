/** Computes quantiles by quickselect, which takes linear time on average and can pause. */
import type { Expression } from "../ast.ts";
import { formatSampleValue } from "../sample-value.ts";
import { SLICE_WORK } from "./scope.ts";
import type { Scope, Work } from "./scope.ts";

/** Pivots at multiples of the golden ratio do not fall into step with periodic data. */
const PIVOT_STRIDE = (Math.sqrt(5) - 1) / 2;

/** Returns the result for a quantile outside 0 to 1, or undefined for a valid quantile. */
export function invalidQuantileResult(quantile: number): number | undefined {
  return quantile >= 0 && quantile <= 1 ? undefined : quantile * Infinity;
}

/** Evaluates the argument that gives the quantile, and warns if it is invalid. */
export async function quantileArgument(node: Expression, scope: Scope): Promise<Float64Array> {
  const quantiles = await scope.scalar(node);
  await scope.forSteps((from, to) => {
    const invalid = quantiles.subarray(from, to).find((each) => !(each >= 0 && each <= 1));
    if (invalid === undefined) return;
    const text = `quantile value should be between 0 and 1, got ${formatSampleValue(invalid)}`;
    scope.query.annotations.add("warning", node, text);
  });
  return quantiles;
}

/** Interpolates between the nearest two of the first `count` values, which it reorders. */
export function* quantileOf(values: Float64Array, count: number, quantile: number): Work<number> {
  const invalid = invalidQuantileResult(quantile);
  if (invalid !== undefined) return invalid;
  const rank = quantile * (count - 1);
  const index = Math.floor(rank);
  yield* moveToRank(values, count, index);
  let above = values[count - 1] as number;
  for (let at = index + 1; at < count; at++) {
    above = Math.min(above, values[at] as number);
    if (at % SLICE_WORK === 0) yield SLICE_WORK;
  }
  const weight = rank - index;
  return (values[index] as number) * (1 - weight) + above * weight;
}

/** NaN counts as the smallest value. */
function isLess(a: number, b: number): boolean {
  return a < b || (Number.isNaN(a) && !Number.isNaN(b));
}

/** Reorders the values so that none before `index` is larger, and none after it is smaller. */
function* moveToRank(values: Float64Array, count: number, index: number): Work<void> {
  let work = 0;
  for (let from = 0, to = count, fraction = 0; to - from > 1;) {
    fraction += fraction + PIVOT_STRIDE < 1 ? PIVOT_STRIDE : PIVOT_STRIDE - 1;
    const pivot = values[from + Math.floor(fraction * (to - from - 1))] as number;
    let equalFrom = from;
    let equalTo = to;
    for (let at = from; at < equalTo;) {
      const value = values[at] as number;
      if (isLess(value, pivot)) {
        values[at++] = values[equalFrom] as number;
        values[equalFrom++] = value;
      } else if (isLess(pivot, value)) {
        values[at] = values[--equalTo] as number;
        values[equalTo] = value;
      } else {
        at++;
      }
      if (++work % SLICE_WORK === 0) yield SLICE_WORK;
    }
    if (index < equalFrom) to = equalFrom;
    else if (index >= equalTo) from = equalTo;
    else return;
  }
}
