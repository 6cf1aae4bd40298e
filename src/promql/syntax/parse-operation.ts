/** Parses a binary operator with its modifiers, and checks them against the operands. */
import { abbreviateValue } from "../../base/invalid-argument.ts";
import type { Expression, GroupModifier, SetOperator, ValueOperator } from "../ast.ts";
import type { Grouping } from "../labels.ts";
import { checkType } from "./check-types.ts";
import { parseLabelNames } from "./parse-matchers.ts";
import { experimentalError, nativeHistogramError, syntaxError } from "./syntax-error.ts";
import type { TokenCursor } from "./token-cursor.ts";

/** The operators by precedence, lowest first. Only `^` is right-associative. */
const levels: readonly (readonly (ValueOperator | SetOperator)[])[] = [
  ["or"],
  ["and", "unless"],
  ["==", "!=", "<", "<=", ">", ">="],
  ["+", "-"],
  ["*", "/", "%", "atan2"],
  ["^"],
];
const COMPARISON_LEVEL = 2;
export const POWER_LEVEL = 5;

const allLabels: Grouping = { keeps: false, names: new Set() };

export interface Operation {
  readonly operator: ValueOperator | SetOperator;
  readonly level: number;
  readonly position: string;
  readonly isFilter: boolean;
  readonly matching?: Grouping;
  readonly group?: GroupModifier;
}

/** Returns undefined unless the next token is an operator of at least this precedence. */
export function parseOperation(cursor: TokenCursor, levelMin: number): Operation | undefined {
  const token = cursor.peek();
  if (cursor.accept("</", ">/")) throw nativeHistogramError(token, `the operator ${token.text}`);
  for (const [level, operators] of levels.entries()) {
    const operator = level < levelMin ? undefined : cursor.accept(...operators);
    if (operator === undefined) continue;
    const hasBool = cursor.accept("bool") !== undefined;
    const isComparison = level === COMPARISON_LEVEL;
    if (hasBool && !isComparison) throw syntaxError(token, "bool must follow a comparison");
    const modifiers = parseMatching(cursor);
    const next = cursor.peek();
    if (cursor.peek(1).text === "(" && cursor.accept("fill", "fill_left", "fill_right")) {
      throw experimentalError(next, `the modifier ${next.text}`);
    }
    const isFilter = isComparison && !hasBool;
    return { operator, level, position: token.position, isFilter, ...modifiers };
  }
  return undefined;
}

function parseMatching(cursor: TokenCursor): Pick<Operation, "matching" | "group"> {
  const keyword = cursor.accept("on", "ignoring");
  if (keyword === undefined) return {};
  const matching = { keeps: keyword === "on", names: parseLabelNames(cursor) };
  const token = cursor.peek();
  const group = cursor.accept("group_left", "group_right");
  if (group === undefined) return { matching };
  const copied = cursor.peek().text === "(" ? [...parseLabelNames(cursor)] : [];
  const repeated = copied.find((name) => matching.keeps && matching.names.has(name));
  if (repeated !== undefined) {
    throw syntaxError(token, `the label ${abbreviateValue(repeated)} is in both on and ${group}`);
  }
  return { matching, group: { side: group === "group_left" ? "left" : "right", copied } };
}

export function buildOperation(
  operation: Operation,
  left: Expression,
  right: Expression,
): Expression {
  const { operator, isFilter, matching = allLabels, group } = operation;
  const isSet = operator === "and" || operator === "or" || operator === "unless";
  const hasMatching = matching.names.size > 0;
  const role = `an operand of "${operator}"${hasMatching ? " with label matching" : ""}`;
  for (const operand of [left, right]) {
    checkType(operand, isSet || hasMatching ? ["vector"] : ["scalar", "vector"], role);
  }
  const type = left.type === "scalar" ? right.type : left.type;
  const operands = { type, position: left.position, left, right, matching };
  if (isSet) {
    if (group === undefined) return { kind: "set", operator, ...operands };
    throw syntaxError(operation, `group_${group.side} cannot be used with "${operator}"`);
  }
  if (isFilter && type === "scalar") {
    throw syntaxError(operation, `a comparison of scalars needs bool, as in 1 ${operator} bool 2`);
  }
  return { kind: "binary", operator, isFilter, group, ...operands };
}
