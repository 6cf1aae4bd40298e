/** Walks over syntax trees. */
import type { Expression } from "./ast.ts";
import { unreachable } from "../base/assert.ts";

/** Returns the direct children of an expression. */
export function childExpressions(expression: Expression): readonly Expression[] {
  switch (expression.kind) {
    case "call":
      return expression.args;
    case "binary":
      return [expression.left, expression.right];
    case "parens":
    case "not":
      return [expression.inner];
    case "in":
      return [expression.operand, ...expression.items];
    case "between":
      return [expression.operand, expression.low, expression.high];
    case "integer":
    case "unsigned":
    case "number":
    case "string":
    case "boolean":
    case "duration":
    case "time":
    case "regex":
    case "list":
    case "reference":
    case "distinct":
    case "wildcard":
      return [];
    default:
      return unreachable(expression);
  }
}

/** Returns whether `test` holds for an expression or any descendant. The traversal is pre-order. */
export function someSubexpression(
  expression: Expression,
  test: (part: Expression) => boolean,
): boolean {
  return (
    test(expression) || childExpressions(expression).some((part) => someSubexpression(part, test))
  );
}

export function countNodes(expression: Expression): number {
  const nodes = [expression];
  for (const node of nodes) for (const child of childExpressions(node)) nodes.push(child);
  return nodes.length;
}
