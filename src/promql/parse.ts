/** The entry points of the parser. They throw INVALID_ARGUMENT with a line and a column. */
import { childrenOf } from "./ast.ts";
import type { Expression } from "./ast.ts";
import type { LabelMatcher } from "./labels.ts";
import { parseExpression } from "./syntax/parse-expression.ts";
import { parseMatchers } from "./syntax/parse-matchers.ts";
import { checkDepth, TokenCursor } from "./syntax/token-cursor.ts";

/** Parses a query and checks its types. */
export function parsePromql(text: string): Expression {
  const cursor = new TokenCursor(text);
  const expression = parseExpression(cursor);
  if (cursor.peek().kind !== "end") throw cursor.unexpected("an operator or the end of the query");
  checkTreeDepth(expression, 1);
  return expression;
}

/** Parses an instant selector without modifiers, such as `up{job="node"}`. */
export function parseSelector(text: string): LabelMatcher[] {
  const cursor = new TokenCursor(text);
  const matchers = parseMatchers(cursor);
  if (cursor.peek().kind !== "end") throw cursor.unexpected("the end of the selector");
  return matchers;
}

/** A chain such as `a + b + c` deepens the tree without recursion in the parser. */
function checkTreeDepth(node: Expression, depth: number): void {
  checkDepth(node, depth);
  for (const child of childrenOf(node)) checkTreeDepth(child, depth + 1);
}
