/** Parses what may follow an operand: a range, a subquery, `offset` and `@`. */
import type { Expression, Selector, Subquery } from "../ast.ts";
import { checkType } from "./check-types.ts";
import { parseDuration } from "./parse-duration.ts";
import { numberOf } from "./scan.ts";
import { experimentalError, syntaxError } from "./syntax-error.ts";
import type { TokenCursor } from "./token-cursor.ts";

/** The range of a JavaScript Date. Within it, sums of milliseconds are exact. */
export const TIME_MS_MAX = 8.64e15;

/** Only a subquery may follow an operand in parentheses. */
export function parseSuffixes(
  cursor: TokenCursor,
  operand: Expression,
  isParenthesized: boolean,
): Expression {
  for (let node = operand; ;) {
    const token = cursor.peek();
    const suffix = cursor.accept("[", "offset", "@", "anchored", "smoothed");
    if (suffix === undefined) return node;
    if (suffix === "anchored" || suffix === "smoothed") {
      throw experimentalError(token, `the modifier ${suffix}`);
    }
    const isEnclosed = isParenthesized && node === operand;
    if (suffix === "[") {
      node = parseBrackets(cursor, node, isEnclosed);
    } else if (isEnclosed || (node.kind !== "selector" && node.kind !== "subquery")) {
      throw syntaxError(token, `${suffix} must follow a selector or a subquery`);
    } else if ((suffix === "@" ? node.at : node.offset) !== undefined) {
      throw syntaxError(token, `${suffix} is set twice`);
    } else if (suffix === "@") {
      node = { ...node, at: parseTime(cursor) };
    } else {
      node = { ...node, offset: parseDuration(cursor, "offset") };
    }
  }
}

function parseBrackets(
  cursor: TokenCursor,
  operand: Expression,
  isEnclosed: boolean,
): Selector | Subquery {
  const start = cursor.peek();
  const range = parseDuration(cursor, "length");
  if (cursor.accept(":")) {
    const step = cursor.peek().text === "]" ? undefined : parseDuration(cursor, "length");
    cursor.expect("]");
    checkType(operand, ["vector"], "the operand of a subquery");
    return { kind: "subquery", type: "matrix", position: operand.position, operand, range, step };
  }
  cursor.expect("]");
  if (isEnclosed || operand.kind !== "selector" || operand.range !== undefined) {
    throw syntaxError(start, "a range must follow an instant selector; write a subquery as [5m:]");
  }
  if (operand.offset !== undefined || operand.at !== undefined) {
    throw syntaxError(start, "a range must come before offset and @");
  }
  return { ...operand, type: "matrix", range };
}

function parseTime(cursor: TokenCursor): number | "start" | "end" {
  const edge = cursor.accept("start", "end");
  if (edge !== undefined) {
    cursor.expect("(", ")");
    return edge;
  }
  const sign = cursor.accept("+", "-") === "-" ? -1 : 1;
  if (cursor.peek().kind !== "number") throw cursor.unexpected("Unix seconds, start() or end()");
  const ms = Math.round(numberOf(cursor.peek()) * 1000);
  if (ms > TIME_MS_MAX) throw cursor.unexpected(`at most ${TIME_MS_MAX / 1000} Unix seconds`);
  cursor.next();
  return sign * ms;
}
