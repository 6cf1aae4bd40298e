/**
 * Remembers which $expr conditions of a large filter are valid, and which fields they read. The
 * compiled expression is not kept, because it depends on the time and collation of the query.
 */
import { isCronosError } from "../../base/errors.ts";
import { compileExpression } from "../expression/compile-expression.ts";
import type { Expression } from "../expression/expression.ts";
import type { FilterNode } from "./filter-node.ts";

type ExpressionNode = Extract<FilterNode, { kind: "expression" }>;
type PreparedExpression = Pick<Expression, "fields">;

/** The cost of compiling a simple expression, in `cpuWorkMeter` units. */
export const EXPRESSION_WORK = 200;

const prepared = new WeakMap<FilterNode, PreparedExpression>();

/** Checks an expression. One that is invalid, or needs variables of the query, stays unprepared. */
export function prepareExpression(node: ExpressionNode): void {
  if (prepared.has(node)) return;
  try {
    // This is the strictest context, so the expression also compiles in any other.
    const { fields } = compileExpression(node.expression, { now: 0, isDefinition: true });
    prepared.set(node, { fields });
  } catch (error) {
    if (!isCronosError(error) || error.kind === "internal") throw error;
  }
}

export function preparedExpressionOf(node: ExpressionNode): PreparedExpression | undefined {
  return prepared.get(node);
}
