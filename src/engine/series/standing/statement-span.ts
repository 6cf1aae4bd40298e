/** Restricts a SELECT to a time span, for continuous queries and streams with windows. */
import type { BinaryOperator, Expression, SelectStatement } from "../../../influxql/ast.ts";
import type { TimeSpan } from "./continuous-schedule.ts";

/** Returns the statement with `time >= from AND time < to` added to its condition. */
export function restrictToTimeSpan(
  statement: SelectStatement,
  { from, to }: Partial<TimeSpan> & Pick<TimeSpan, "to">,
): SelectStatement {
  const end = timeIs("<", to);
  const bounds = from === undefined ? end : binary("AND", timeIs(">=", from), end);
  const { condition } = statement;
  if (condition === undefined) return { ...statement, condition: bounds };
  return { ...statement, condition: binary("AND", { kind: "parens", inner: condition }, bounds) };
}

function timeIs(operator: BinaryOperator, ns: bigint): Expression {
  const time: Expression = { kind: "reference", name: "time", cast: undefined };
  return binary(operator, time, { kind: "time", ns });
}

function binary(operator: BinaryOperator, left: Expression, right: Expression): Expression {
  return { kind: "binary", operator, left, right };
}
