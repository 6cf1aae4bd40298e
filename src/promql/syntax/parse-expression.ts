/** Parses expressions by precedence climbing. A sign binds less tightly than `^`: -2^2 is -4. */
import { must } from "../../base/assert.ts";
import type { CronosError } from "../../base/errors.ts";
import { abbreviateValue } from "../../base/invalid-argument.ts";
import { correctObviousTypo, nearestName } from "../../base/nearest-name.ts";
import type { Aggregation, Call, Expression, NumberLiteral } from "../ast.ts";
import type { Grouping } from "../labels.ts";
import { checkArguments, checkLabelArgument, checkType } from "./check-types.ts";
import { parseLabelNames, parseMatchers } from "./parse-matchers.ts";
import { buildOperation, parseOperation, POWER_LEVEL } from "./parse-operation.ts";
import { parseSuffixes } from "./parse-suffixes.ts";
import { numberOf, stringOf } from "./scan.ts";
import type { Token } from "./scan.ts";
import {
  aggregationSignatures,
  experimentalFunctions,
  functionSignatures,
  isNameIn,
  nativeHistogramFunctions,
} from "./signatures.ts";
import type { AggregationName, Signature } from "./signatures.ts";
import {
  experimentalError,
  nativeHistogramError,
  syntaxError,
  withPosition,
} from "./syntax-error.ts";
import type { TokenCursor } from "./token-cursor.ts";

/** The keywords that cannot be an unquoted metric name. */
const reservedWords = new Set(["atan2", "bool", "group_left", "group_right", "ignoring", "on"]);

export function parseExpression(cursor: TokenCursor, levelMin = 0): Expression {
  return cursor.nested(() => {
    for (let left = parseOperand(cursor); ;) {
      const operation = parseOperation(cursor, levelMin);
      if (operation === undefined) return left;
      const right = parseExpression(cursor, Math.min(operation.level + 1, POWER_LEVEL));
      left = buildOperation(operation, left, right);
    }
  });
}

function parseOperand(cursor: TokenCursor): Expression {
  const { position } = cursor.peek();
  const prefix = cursor.accept("(", "+", "-");
  if (prefix === undefined) return parseSuffixes(cursor, parsePrimary(cursor), false);
  if (prefix === "(") {
    const inner = parseExpression(cursor);
    cursor.expect(")");
    return parseSuffixes(cursor, inner, true);
  }
  const operand = parseExpression(cursor, POWER_LEVEL);
  checkType(operand, ["scalar", "vector"], `the operand of "${prefix}"`);
  if (prefix === "+") return operand;
  if (operand.kind === "number") return numberLiteral(-operand.value, position);
  const negation = { operator: "*", level: POWER_LEVEL, position, isFilter: false } as const;
  return { ...buildOperation(negation, operand, numberLiteral(-1, position)), position };
}

function numberLiteral(value: number, position: string): NumberLiteral {
  return { kind: "number", type: "scalar", position, value };
}

function parsePrimary(cursor: TokenCursor): Expression {
  const { kind, text, position } = cursor.peek();
  if (kind === "number") return numberLiteral(numberOf(cursor.next()), position);
  if (kind === "string") return { kind, type: kind, position, value: stringOf(cursor.next()) };
  if (cursor.accept("inf")) return numberLiteral(Infinity, position);
  if (cursor.accept("nan")) return numberLiteral(NaN, position);
  const word = text.toLowerCase();
  const isName = kind === "word" && !reservedWords.has(word);
  if (!isName && text !== "{") throw cursor.unexpected("an expression");
  if (isName && ["(", "by", "without"].includes(cursor.peek(1).text.toLowerCase())) {
    return isNameIn(aggregationSignatures, word)
      ? parseAggregation(cursor, word)
      : parseCall(cursor);
  }
  return { kind: "selector", type: "vector", position, matchers: parseMatchers(cursor) };
}

function parseAggregation(cursor: TokenCursor, name: AggregationName): Aggregation {
  const token = cursor.next();
  const leading = parseGrouping(cursor);
  const args = cursor.list("()", () => parseExpression(cursor));
  const grouping = leading ?? parseGrouping(cursor) ?? { keeps: true, names: new Set<string>() };
  checkArguments(token, args, aggregationSignatures[name]);
  const operand = must(args.at(-1));
  const parameter = args.at(-2);
  checkLabelArgument(parameter);
  const { position } = token;
  return { kind: "aggregation", type: "vector", position, name, grouping, parameter, operand };
}

function parseGrouping(cursor: TokenCursor): Grouping | undefined {
  const keyword = cursor.accept("by", "without");
  return keyword && { keeps: keyword === "by", names: parseLabelNames(cursor) };
}

function parseCall(cursor: TokenCursor): Call {
  const token = cursor.next();
  const { text: name, position } = token;
  if (!isNameIn(functionSignatures, name)) throw unknownFunctionError(token);
  const signature: Signature = functionSignatures[name];
  const args = cursor.list("()", () => parseExpression(cursor));
  checkArguments(token, args, signature);
  const call: Call = { kind: "call", type: signature.returns ?? "vector", position, name, args };
  if (name === "label_join") args.toSpliced(2, 1).forEach(checkLabelArgument);
  const last = args.at(-1);
  if (name !== "label_replace" || last?.kind !== "string") return call;
  checkLabelArgument(args[1]);
  return { ...call, pattern: withPosition(last, () => cursor.patterns.compile(last.value)) };
}

function unknownFunctionError(token: Token): CronosError {
  const name = token.text;
  if (experimentalFunctions.includes(name)) return experimentalError(token, `${name}()`);
  if (nativeHistogramFunctions.includes(name)) return nativeHistogramError(token, `${name}()`);
  const known = [functionSignatures, aggregationSignatures].flatMap(Object.keys);
  const nearest = correctObviousTypo(name, known) ?? nearestName(name, known);
  const hint = nearest === undefined ? "" : `; did you mean ${nearest}?`;
  return syntaxError(token, `unknown function ${abbreviateValue(name)}${hint}`);
}
