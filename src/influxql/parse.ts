/**
 * Parses InfluxQL into syntax trees. The parser accepts everything that InfluxDB 1.x accepts and
 * returns the same error messages. ast.ts lists its extensions. For any input, it throws only
 * ParseError, and its running time depends only on the length of the text.
 */
import type { QueryParameters } from "./bind-parameters.ts";
import type { Expression, Statement } from "./ast.ts";
import { ParseError } from "./parse-error.ts";
import { parseExpression } from "./parse-expression.ts";
import { parseStatement } from "./parse-statement.ts";
import { TokenCursor } from "./token-cursor.ts";

/** The maximum length of a query in UTF-16 code units. */
export const QUERY_LENGTH_MAX = 4 * 1024 * 1024;

/** Parses statements that are separated by semicolons. */
export function parseQuery(text: string, parameters: QueryParameters = {}): Statement[] {
  if (text.length > QUERY_LENGTH_MAX) {
    throw new ParseError(`query is too long: ${text.length} characters, at most 4194304`);
  }
  const cursor = new TokenCursor(text, parameters);
  const statements: Statement[] = [];
  let isDivided = true;
  for (;;) {
    const token = cursor.next();
    if (token.kind === "EOF") return statements;
    if (token.kind === ";") {
      isDivided = true;
      continue;
    }
    if (!isDivided) throw cursor.unexpected(token, ";");
    cursor.back();
    statements.push(parseStatement(cursor));
    isDivided = false;
  }
}

/** Parses the whole text as one expression, such as the condition of a subscription. */
export function parseCondition(text: string): Expression {
  const cursor = new TokenCursor(text);
  const expression = parseExpression(cursor);
  const token = cursor.next();
  if (token.kind !== "EOF") throw cursor.unexpected(token, "EOF");
  return expression;
}
