/**
 * Evaluates arithmetic, comparisons and scalar functions over the values of a row. An expression is
 * compiled to closures once and then called for each row. `null` means a missing value: arithmetic
 * with it is null, and comparisons with it are false.
 *
 * These rules come from InfluxDB 1.x. Integer arithmetic yields integers, except for division
 * outside a condition. x / 0 is 0. Values of incompatible types are neither equal nor unequal. A
 * null that is combined with a boolean counts as false, and times are not numbers.
 */
import { RE2JS } from "re2js";
import { memoize } from "../../../base/maps.ts";
import type { BinaryOperator, Call, Expression, Reference } from "../../ast.ts";
import type { ColumnType } from "../../column-type.ts";
import {
  addInt,
  applyBitwiseOperator,
  toIntegerInRange,
  multiplyInt,
  remainderInt,
  subtractInt,
  wrapToInt64,
  wrapToUint64,
  truncateToInt,
} from "../../functions/int64.ts";
import {
  evaluateMathFunction,
  isMathFunction,
  preservesIntegerType,
} from "../../functions/math.ts";
import type { CellValue } from "../../result.ts";
import { QueryError } from "../compile/query-error.ts";
import { isIntegerType } from "../../column-type.ts";
import { applyFloatOperator } from "../compile/reduce.ts";

/** A compiled expression over rows of type R. */
export interface CompiledExpression<R> {
  readonly type: ColumnType;
  readonly evaluate: (row: R) => CellValue;
}

/** Defines how references and calls (other than mathematical ones) get their value from a row. */
export type ExpressionLeafResolver<R> = (leaf: Reference | Call) => CompiledExpression<R>;

/** Whether integer division truncates ("whole", in conditions) or not ("exact", in columns). */
export type IntegerDivisionMode = "whole" | "exact";

export function compileExpression<R>(
  expression: Expression,
  resolve: ExpressionLeafResolver<R>,
  division: IntegerDivisionMode = "exact",
): CompiledExpression<R> {
  const compile = (part: Expression): CompiledExpression<R> =>
    compileExpression(part, resolve, division);
  switch (expression.kind) {
    case "parens":
      return compile(expression.inner);
    case "reference":
      return resolve(expression);
    case "call":
      return isMathFunction(expression.name)
        ? compileMath(expression, compile)
        : resolve(expression);
    case "binary":
      return compileBinary(expression, compile, division);
    case "not": {
      const inner = compile(expression.inner);
      return { type: "boolean", evaluate: (row) => inner.evaluate(row) !== true };
    }
    case "in": {
      const operand = compile(expression.operand);
      const items = expression.items.map(compile);
      const { isNegated } = expression;
      return {
        type: "boolean",
        evaluate: (row) => {
          const value = operand.evaluate(row);
          if (value === null) return false;
          return (
            items.some((item) => evaluateComparison("=", value, item.evaluate(row))) !== isNegated
          );
        },
      };
    }
    case "between": {
      const [operand, low, high] = [expression.operand, expression.low, expression.high].map(
        compile,
      );
      const { isNegated } = expression;
      return {
        type: "boolean",
        evaluate: (row) => {
          const value = operand?.evaluate(row) ?? null;
          if (value === null) return false;
          const isInside =
            evaluateComparison(">=", value, low?.evaluate(row) ?? null) &&
            evaluateComparison("<=", value, high?.evaluate(row) ?? null);
          return isInside !== isNegated;
        },
      };
    }
    default:
      return compileLiteral(expression);
  }
}

/**
 * Returns the value of a number, string or boolean literal, and undefined for other expressions.
 */
export function literalValue(expression: Expression): CellValue | undefined {
  switch (expression.kind) {
    case "integer":
      return wrapToInt64(expression.value);
    case "unsigned":
    case "number":
    case "string":
    case "boolean":
      return expression.value;
    default:
      return undefined;
  }
}

function compileLiteral<R>(expression: Expression): CompiledExpression<R> {
  const isTime = expression.kind === "duration" || expression.kind === "time";
  const value = isTime ? null : literalValue(expression);
  if (value === undefined) throw new QueryError(`invalid expression type: ${expression.kind}`);
  return { type: literalType(expression), evaluate: () => value };
}

function literalType(expression: Expression): ColumnType {
  switch (expression.kind) {
    case "integer":
    case "duration":
    case "time":
      return "integer";
    case "unsigned":
      return "unsigned";
    case "number":
      return "float";
    case "boolean":
      return "boolean";
    default:
      return "string";
  }
}

type Compile<R> = (expression: Expression) => CompiledExpression<R>;

function compileMath<R>(call: Call, compile: Compile<R>): CompiledExpression<R> {
  const args = call.args.map(compile);
  const given = args[0]?.type;
  const isInteger = isIntegerType(given);
  const type = isInteger && preservesIntegerType(call.name) ? given : "float";
  return {
    type,
    evaluate: (row) =>
      evaluateMathFunction(
        call.name,
        args.map((arg) => arg.evaluate(row)),
        isInteger,
      ),
  };
}

function compileBinary<R>(
  expression: Extract<Expression, { kind: "binary" }>,
  compile: Compile<R>,
  division: IntegerDivisionMode,
): CompiledExpression<R> {
  const { operator } = expression;
  const left = compile(expression.left);
  if (operator === "=~" || operator === "!~") {
    const pattern = regexOf(expression.right);
    return {
      type: "boolean",
      evaluate: (row) => {
        const value = left.evaluate(row);
        return typeof value === "string" && pattern.test(value) === (operator === "=~");
      },
    };
  }
  const right = compile(expression.right);
  if (operator === "AND" || operator === "OR") {
    const isAnd = operator === "AND";
    return {
      type: "boolean",
      evaluate: (row) =>
        (left.evaluate(row) === true) === isAnd ? right.evaluate(row) === true : !isAnd,
    };
  }
  if (isComparison(operator)) {
    return {
      type: "boolean",
      evaluate: (row) => evaluateComparison(operator, left.evaluate(row), right.evaluate(row)),
    };
  }
  const isInteger = left.type === "integer" && right.type === "integer";
  if (!isInteger && isIntegerType(left.type) && isIntegerType(right.type)) {
    return {
      type: "unsigned",
      evaluate: (row) => computeUnsigned(operator, left.evaluate(row), right.evaluate(row)),
    };
  }
  if (isInteger && operator === "/" && division === "whole") {
    return {
      type: "integer",
      evaluate: (row) => {
        const quotient = compute("/", [left.evaluate(row), right.evaluate(row)], true);
        return quotient === null ? null : truncateToInt(Number(quotient));
      },
    };
  }
  const type = arithmeticType(operator, left.type, right.type);
  return {
    type,
    evaluate: (row) => compute(operator, [left.evaluate(row), right.evaluate(row)], isInteger),
  };
}

/**
 * The maximum number of cached regular expressions. They come from query text, so few are needed.
 */
const PATTERNS_MAX = 1000;

export const compileCachedRegex = memoize(PATTERNS_MAX, (source) => RE2JS.compile(source));

function regexOf(expression: Expression): RE2JS {
  if (expression.kind === "regex") return compileCachedRegex(expression.source);
  throw new QueryError("right side of a regular expression operator must be a regex");
}

type Comparison = "=" | "!=" | "<" | "<=" | ">" | ">=";

function isComparison(operator: BinaryOperator): operator is Comparison {
  return ["=", "!=", "<", "<=", ">", ">="].includes(operator);
}

/**
 * Compares two values. The result is false for nulls, for mismatched types, and for ordering
 * comparisons of anything but numbers.
 */
export function evaluateComparison(operator: Comparison, a: CellValue, b: CellValue): boolean {
  if (a === null || b === null) return false;
  const isNumeric = isNumber(a) && isNumber(b);
  if (!isNumeric && typeof a !== typeof b) return false;
  switch (operator) {
    case "=":
      return areEqual(a, b);
    case "!=":
      return !areEqual(a, b);
    case "<":
      return isNumeric && a < b;
    case "<=":
      return isNumeric && a <= b;
    case ">":
      return isNumeric && a > b;
    case ">=":
      return isNumeric && a >= b;
  }
}

/**
 * A bigint here is never a safe integer, so it can equal a double only when compared as a float.
 */
function areEqual(a: CellValue, b: CellValue): boolean {
  return typeof a === typeof b ? a === b : Number(a) === Number(b);
}

export function isNumber(value: CellValue): value is number | bigint {
  return typeof value === "number" || typeof value === "bigint";
}

function arithmeticType(operator: BinaryOperator, left: ColumnType, right: ColumnType): ColumnType {
  if (left === "boolean") return "boolean";
  if (isText(left) && isText(right)) return "string";
  if (left === "integer" && right === "integer") return operator === "/" ? "float" : "integer";
  return left === "unknown" || right === "unknown" ? "unknown" : "float";
}

function isText(type: ColumnType): boolean {
  return type === "string" || type === "tag";
}

function compute(
  operator: BinaryOperator,
  [a, b]: readonly [CellValue, CellValue],
  isInteger: boolean,
): CellValue {
  if (isNumber(a) && isNumber(b)) {
    if (isInteger) return computeInts(operator, a, b);
    return applyFloatOperator(operator, Number(a), Number(b)) ?? null;
  }
  if (typeof a === "boolean") return booleanBits(operator, a, b ?? false);
  if (typeof b === "boolean") return a === null ? booleanBits(operator, false, b) : null;
  return typeof a === "string" && typeof b === "string" && operator === "+" ? a + b : null;
}

/** Applies a bitwise operator to a boolean. The result is false if `b` is not a boolean. */
function booleanBits(operator: BinaryOperator, a: boolean, b: CellValue): CellValue {
  if (typeof b !== "boolean") return ["&", "|", "^"].includes(operator) ? false : null;
  if (operator === "&") return a && b;
  if (operator === "|") return a || b;
  return operator === "^" ? a !== b : null;
}

function computeInts(operator: BinaryOperator, a: number | bigint, b: number | bigint): CellValue {
  switch (operator) {
    case "+":
      return addInt(a, b);
    case "-":
      return subtractInt(a, b);
    case "*":
      return multiplyInt(a, b);
    case "/":
      return Number(b) === 0 ? 0 : Number(a) / Number(b);
    case "%":
      return remainderInt(a, b);
    case "&":
    case "|":
    case "^":
      return applyBitwiseOperator(operator, a, b);
    default:
      return null;
  }
}

/** Computes unsigned arithmetic. As in InfluxDB, unsigned division truncates, unlike signed. */
function computeUnsigned(operator: BinaryOperator, a: CellValue, b: CellValue): CellValue {
  if (!isNumber(a) || !isNumber(b)) return null;
  if (operator === "/" || operator === "%") {
    const x = BigInt(wrapToUint64(a));
    const y = BigInt(wrapToUint64(b));
    return y === 0n ? 0 : wrapToUint64(operator === "/" ? x / y : x % y);
  }
  const result = computeInts(operator, a, b);
  return isNumber(result) ? wrapToUint64(result) : null;
}

/** Casts a value to `type`, or returns null if that is impossible. */
export function castValue(value: CellValue, type: ColumnType): CellValue {
  if (value === null) return null;
  switch (type) {
    case "float":
      return isNumber(value) ? Number(value) : null;
    case "integer":
      if (typeof value === "bigint") return toIntegerInRange(value, type) ?? null;
      return typeof value === "number" ? truncateToInt(value) : null;
    case "unsigned":
      return isNumber(value) ? (toIntegerInRange(value, type) ?? null) : null;
    case "string":
    case "tag":
      return typeof value === "string" ? value : null;
    case "boolean":
      return typeof value === "boolean" ? value : null;
    default:
      return value;
  }
}
