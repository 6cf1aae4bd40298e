/**
 * Determines how many earlier windows a statement needs. For example, difference(mean(v)) needs the
 * previous window.
 */
import type { Call, Expression, SelectStatement, Source } from "../../../influxql/ast.ts";
import { functionTraitsOf } from "../../../influxql/functions/function-traits.ts";
import { isMathFunction } from "../../../influxql/functions/math.ts";
import { childExpressions } from "../../../influxql/walk.ts";

/** Returns the number of preceding windows that a window's result depends on. */
export function lookbackWindowCount({ fields, sources }: SelectStatement): bigint {
  const fieldLookbacks = fields.map(({ expression }) => lookbackOfExpression(expression));
  return most([...fieldLookbacks, ...sources.map(lookbackOfSource)]);
}

function lookbackOfSource(source: Source): bigint {
  switch (source.kind) {
    case "measurement":
      return 0n;
    case "subquery":
      // The subquery's count is sufficient, because its windows are no longer than the outer
      // query's.
      return lookbackWindowCount(source.statement);
    default:
      return most(source.sources.map(lookbackOfSource));
  }
}

function lookbackOfExpression(expression: Expression): bigint {
  const inside = most(childExpressions(expression).map(lookbackOfExpression));
  return expression.kind === "call" ? inside + lookbackOfCall(expression) : inside;
}

function lookbackOfCall(call: Call): bigint {
  const [first, size] = call.args;
  if (first?.kind !== "call" || isMathFunction(call.name)) return 0n;
  if (functionTraitsOf(call).readsWindowBefore !== true) return 0n;
  const isAverage = call.name === "moving_average" && size?.kind === "integer";
  return isAverage ? BigInt(size.value) - 1n : 1n;
}

function most(counts: readonly bigint[]): bigint {
  return counts.reduce((max, count) => (count > max ? count : max), 0n);
}
