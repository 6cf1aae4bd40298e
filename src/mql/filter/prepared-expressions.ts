/**
 * Remembers which $expr conditions of a large filter are valid, and which fields they read. The
 * compiled expression is not kept, because it depends on the time, collation and variables of the query.
 */
import { isCronosError } from "../../base/errors.ts";
import { compileExpression } from "../expression/compile-expression.ts";
import type { Expression } from "../expression/expression.ts";
import { mentionsVariable } from "../expression/mentions.ts";
import type { QueryContext } from "../query-context.ts";
import type { FilterNode } from "./filter-node.ts";

type ExpressionNode = Extract<FilterNode, { kind: "expression" }>;

interface PreparedExpression extends Pick<Expression, "fields"> {
  /** It is valid only in a query that defines these variables. */
  readonly variables: readonly string[];
}

/** The cost of compiling a simple expression, in `cpuWorkMeter` units. */
export const EXPRESSION_WORK = 200;

const prepared = new WeakMap<FilterNode, PreparedExpression>();

/**
 * Checks an expression that may use the `defined` variables. It stays unprepared if it is invalid,
 * or if that depends on their values.
 */
export function prepareExpression(node: ExpressionNode, defined: readonly string[]): void {
  if (prepared.has(node)) return;
  // $$CURRENT also changes the meaning of field paths.
  const variables = defined.filter(
    (name) => name !== "CURRENT" && mentionsVariable(node.expression, [name]),
  );
  try {
    // This is the strictest context, so the expression also compiles in any other with the variables.
    const context = { now: 0, isDefinition: true, laterVariables: new Set(variables) };
    const { fields } = compileExpression(node.expression, context);
    prepared.set(node, { fields, variables });
  } catch (error) {
    if (!isCronosError(error) || error.kind === "internal") throw error;
  }
}

export function preparedExpressionOf(
  node: ExpressionNode,
  { variables, laterVariables }: QueryContext,
): PreparedExpression | undefined {
  const known = prepared.get(node);
  // A sub-pipeline removes the variables whose values are missing from its context when it runs.
  const isDefined = (name: string): boolean =>
    laterVariables?.has(name) === true || variables?.get(name) !== undefined;
  return known?.variables.every(isDefined) === true ? known : undefined;
}
