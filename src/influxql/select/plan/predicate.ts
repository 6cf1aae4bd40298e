/**
 * Evaluates the WHERE condition on tags and fields. Tag comparisons are evaluated once per series
 * (`evaluateTagComparisons`). Only the rest is evaluated for every point, a batch at a time
 * (`compilePointFilter`).
 *
 * A name that is neither a field nor a tag is treated as a missing tag, whose value is "".
 */
import type { BinaryExpression, BinaryOperator, Call, Expression, Reference } from "../../ast.ts";
import { isNumberType } from "../../../models/series/columns/field-type.ts";
import type { ColumnType } from "../../column-type.ts";
import { someSubexpression } from "../../walk.ts";
import type { CompiledExpression } from "./evaluate.ts";
import { castValue, compileExpression, compileCachedRegex, literalValue } from "./evaluate.ts";
import type { QueryPointBatch } from "./points.ts";
import { hasValueAt } from "./points.ts";
import { QueryError } from "../compile/query-error.ts";
import { castTargetType } from "../compile/types.ts";

export interface TagLookup {
  /** Returns whether a name refers to a field. */
  readonly isField: (name: string) => boolean;
  /** Returns the series' value for a tag, or "" if it lacks the tag. */
  readonly tag: (name: string) => string;
}

/** Evaluates the tag comparisons of a condition. Returns a boolean or the remaining expression. */
export function evaluateTagComparisons(
  condition: Expression,
  names: TagLookup,
): Expression | boolean {
  switch (condition.kind) {
    case "parens":
      return evaluateTagComparisons(condition.inner, names);
    case "boolean":
      return condition.value;
    case "not": {
      const inner = evaluateTagComparisons(condition.inner, names);
      return typeof inner === "boolean" ? !inner : { kind: "not", inner };
    }
    case "binary":
      return reduceBinary(condition, names);
    default:
      return evaluateIfConstant(withTags(condition, names));
  }
}

function reduceBinary(condition: BinaryExpression, names: TagLookup): Expression | boolean {
  const { operator } = condition;
  if (operator !== "AND" && operator !== "OR") return reduceComparison(condition, names);
  const left = evaluateTagComparisons(condition.left, names);
  const right = evaluateTagComparisons(condition.right, names);
  const isAnd = operator === "AND";
  if (typeof left === "boolean") return left === isAnd ? right : !isAnd;
  if (typeof right === "boolean") return right === isAnd ? left : !isAnd;
  return { kind: "binary", operator, left, right };
}

function reduceComparison(condition: BinaryExpression, names: TagLookup): Expression | boolean {
  const { operator, left, right } = condition;
  const leftTag = tagNamed(left, names);
  const rightTag = tagNamed(right, names);
  if (leftTag !== undefined && rightTag !== undefined) {
    return bothTags(operator, names.tag(leftTag), names.tag(rightTag));
  }
  // Tags can only be compared for equality, or with a regular expression.
  const isTagComparison = leftTag !== undefined || rightTag !== undefined;
  if (isTagComparison && ["<", "<=", ">", ">="].includes(operator)) return false;
  return evaluateIfConstant({
    kind: "binary",
    operator,
    left: withTags(left, names),
    right: withTags(right, names),
  });
}

/** Compares two tags. As in InfluxDB 1.x, `=` is true only if the series has both. */
function bothTags(operator: BinaryOperator, left: string, right: string): boolean {
  return operator === "=" ? left !== "" && right !== "" && left === right : left !== right;
}

function tagNamed(expression: Expression, names: TagLookup): string | undefined {
  if (expression.kind === "parens") return tagNamed(expression.inner, names);
  if (expression.kind !== "reference") return undefined;
  return isTagReference(expression, names.isField) ? expression.name : undefined;
}

/**
 * Returns whether a reference is to a tag. Without a cast, any name that is not a field is a tag.
 */
export function isTagReference(
  { name, cast }: Reference,
  isField: (name: string) => boolean,
): boolean {
  return cast === undefined ? !isField(name) : cast === "tag";
}

/** Returns the expression with tags replaced by their values. */
function withTags(expression: Expression, names: TagLookup): Expression {
  switch (expression.kind) {
    case "reference": {
      const name = tagNamed(expression, names);
      return name === undefined ? expression : { kind: "string", value: names.tag(name) };
    }
    case "parens":
      return withTags(expression.inner, names);
    case "call":
      return { ...expression, args: expression.args.map((arg) => withTags(arg, names)) };
    case "binary":
      return {
        ...expression,
        left: withTags(expression.left, names),
        right: withTags(expression.right, names),
      };
    case "in":
      return {
        ...expression,
        operand: withTags(expression.operand, names),
        items: expression.items.map((item) => withTags(item, names)),
      };
    case "between":
      return {
        ...expression,
        operand: withTags(expression.operand, names),
        low: withTags(expression.low, names),
        high: withTags(expression.high, names),
      };
    default:
      return expression;
  }
}

/** Evaluates a condition that references no fields, and returns any other condition unchanged. */
function evaluateIfConstant(condition: Expression): Expression | boolean {
  if (someSubexpression(condition, ({ kind }) => kind === "reference")) return condition;
  const compiled = compileExpression<undefined>(condition, () => {
    throw new QueryError("invalid condition expression");
  });
  return compiled.evaluate(undefined) === true;
}

/** Returns one flag per point of a batch, which is 1 if the point satisfies the condition. */
export type PointFilter = (points: QueryPointBatch) => Uint8Array;

/** A field that a filter reads. */
export interface FilterInputColumn {
  readonly slot: number;
  readonly type: ColumnType;
}

/** Returns the input column index and type of a referenced field, taking its cast into account. */
type FindField = (reference: Reference) => FilterInputColumn;

export function compilePointFilter(condition: Expression, fieldOf: FindField): PointFilter {
  if (condition.kind === "binary" && ["AND", "OR"].includes(condition.operator)) {
    const left = compilePointFilter(condition.left, fieldOf);
    const right = compilePointFilter(condition.right, fieldOf);
    const isAnd = condition.operator === "AND";
    return (points) => combine(left(points), right(points), isAnd);
  }
  return compileNumberFilter(condition, fieldOf) ?? compileRowFilter(condition, fieldOf);
}

function combine(left: Uint8Array, right: Uint8Array, isAnd: boolean): Uint8Array {
  for (let i = 0; i < left.length; i++) {
    const both = (left[i] ?? 0) + (right[i] ?? 0);
    left[i] = both >= (isAnd ? 2 : 1) ? 1 : 0;
  }
  return left;
}

function compileRowFilter(condition: Expression, fieldOf: FindField): PointFilter {
  interface Row {
    readonly points: QueryPointBatch;
    readonly row: number;
  }
  const resolve = (leaf: Reference | Call): CompiledExpression<Row> => {
    if (leaf.kind === "call") {
      throw new QueryError(`invalid function call in condition: ${leaf.name}()`);
    }
    const { slot, type } = fieldOf(leaf);
    const cast = castTargetType(leaf);
    if (cast === undefined) return { type, evaluate: ({ points, row }) => points.value(slot, row) };
    return { type: cast, evaluate: ({ points, row }) => castValue(points.value(slot, row), cast) };
  };
  const compiled = compileExpression(condition, resolve, "whole");
  return (points) => {
    const mask = new Uint8Array(points.count);
    for (let row = 0; row < mask.length; row++) {
      if (compiled.evaluate({ points, row }) === true) mask[row] = 1;
    }
    return mask;
  };
}

const comparisons: Partial<Record<BinaryOperator, (mask: Uint8Array, value: Comparand) => void>> = {
  "=": (mask, { values, limit }) => {
    for (let i = 0; i < mask.length; i++) if (values[i] === limit) mask[i] = 1;
  },
  "!=": (mask, { values, limit }) => {
    for (let i = 0; i < mask.length; i++) if (values[i] !== limit) mask[i] = 1;
  },
  "<": (mask, { values, limit }) => {
    for (let i = 0; i < mask.length; i++) if ((values[i] ?? NaN) < limit) mask[i] = 1;
  },
  "<=": (mask, { values, limit }) => {
    for (let i = 0; i < mask.length; i++) if ((values[i] ?? NaN) <= limit) mask[i] = 1;
  },
  ">": (mask, { values, limit }) => {
    for (let i = 0; i < mask.length; i++) if ((values[i] ?? NaN) > limit) mask[i] = 1;
  },
  ">=": (mask, { values, limit }) => {
    for (let i = 0; i < mask.length; i++) if ((values[i] ?? NaN) >= limit) mask[i] = 1;
  },
};

interface Comparand {
  readonly values: Float64Array;
  readonly limit: number;
}

/**
 * Compiles the common case `field > 90` to a tight loop. Returns undefined for other conditions.
 */
function compileNumberFilter(condition: Expression, fieldOf: FindField): PointFilter | undefined {
  if (condition.kind !== "binary" || condition.left.kind !== "reference") return undefined;
  if (condition.left.cast !== undefined) return undefined;
  const limit = literalValue(condition.right);
  const fill = comparisons[condition.operator];
  if (typeof limit !== "number" || fill === undefined) return undefined;
  const { slot } = fieldOf(condition.left);
  const byRow = compileRowFilter(condition, fieldOf);
  return (points) => {
    const column = points.column(slot);
    const mask = new Uint8Array(points.count);
    if (column === undefined) return mask;
    if (!isNumberType(column.type)) return mask;
    if (!(column.values instanceof Float64Array)) return byRow(points);
    fill(mask, { values: column.values, limit });
    if (column.present !== undefined) {
      for (let i = 0; i < mask.length; i++) if (!hasValueAt(column, i)) mask[i] = 0;
    }
    return mask;
  };
}

/**
 * Returns whether a tag value satisfies a comparison with a string or regex. Index lookups use it.
 */
export function tagValueMatches(
  operator: BinaryOperator,
  value: string,
  operand: Expression,
): boolean {
  if (operand.kind === "regex") {
    return compileCachedRegex(operand.source).test(value) === (operator === "=~");
  }
  const literal = literalValue(operand);
  return operator === "=" ? value === literal : operator === "!=" && value !== literal;
}
