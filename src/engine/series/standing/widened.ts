/**
 * A SELECT without its conditions on values: its groups are all that have points, so also those
 * that it had a result for when their values were others.
 */
import type { BinaryOperator, Expression, SelectStatement, Source } from "../../../influxql/ast.ts";
import { factsOf } from "../../../influxql/functions/function-facts.ts";
import { binColumn } from "../../../influxql/functions/histogram.ts";
import { seamsOf } from "../../../influxql/seams.ts";
import { columnNames } from "../../../influxql/select/compile/column-names.ts";
import { anyExpression } from "../../../influxql/walk.ts";
import { tagColumnsOf } from "../results/into.ts";

type IsField = (name: string) => boolean;

export interface Widened {
  /** A row for each group that has points. */
  readonly groups: SelectStatement;
  /** A row for each point. */
  readonly points: SelectStatement;
  /** False: late and corrected points change its results but remove none. */
  readonly canLose: boolean;
}

const wildcard: Expression = { kind: "wildcard", type: undefined };

export function widened(select: SelectStatement, isField: IsField): Widened {
  const all = without(select, isField);
  const count: Expression = { kind: "call", name: "count", args: [wildcard] };
  const tags = [...tagColumnsOf(select)].flatMap((name): Expression[] => {
    return name === binColumn ? [] : [{ kind: "reference", name, cast: undefined }];
  });
  const points = pointsOf(all.statement);
  const fields = [{ expression: count, alias: "" }];
  const groups = { ...points, fields, dimensions: [...points.dimensions, ...tags] };
  return { groups, points, canLose: !all.isSame };
}

function pointsOf(select: SelectStatement): SelectStatement {
  return {
    ...select,
    fields: [{ expression: wildcard, alias: "" }],
    into: undefined,
    dimensions: select.dimensions.filter(({ kind }) => kind !== "call"),
    fill: undefined,
  };
}

/** Such as non_negative_difference() and top(): which rows it has depends on the values. */
function dropsValues(part: Expression): boolean {
  if (part.kind !== "call" || part.name === "distinct") return false;
  return part.name.startsWith("non_negative_") || factsOf(part).returnsRows === true;
}

interface Without {
  readonly statement: SelectStatement;
  readonly isSame: boolean;
}

function without(select: SelectStatement, isField: IsField): Without {
  const inner = select.sources.flatMap((source) => {
    return source.kind === "subquery" ? columnNames(source.statement.fields) : [];
  });
  const { condition } = select;
  const isValue: IsField = (name) => isField(name) || inner.includes(name);
  const rest = condition && onTags(condition, isValue);
  const drops = select.fields.some(({ expression }) => anyExpression(expression, dropsValues));
  let isSame = rest === condition && select.having === undefined && !drops;
  const sources = select.sources.map((source): Source => {
    if (source.kind !== "subquery") return source;
    const part = without(source.statement, isField);
    isSame &&= part.isSame;
    // Within a span difference() and its kin may have no row though there are points.
    const hasSeams = seamsOf(source.statement) !== undefined;
    return { ...source, statement: hasSeams ? pointsOf(part.statement) : part.statement };
  });
  return { statement: { ...select, sources, condition: rest, having: undefined }, isSame };
}

/** The part of a condition that does not depend on values; undefined: nothing is left of it. */
function onTags(condition: Expression, isValue: IsField): Expression | undefined {
  const names = anyExpression(condition, (part) => part.kind === "reference" && isValue(part.name));
  if (!names) return condition;
  if (condition.kind === "parens") return onTags(condition.inner, isValue);
  if (condition.kind !== "binary") return undefined;
  const { operator, left, right } = condition;
  if (operator !== "AND" && operator !== "OR") return undefined;
  return joined(operator, onTags(left, isValue), onTags(right, isValue));
}

function joined(
  operator: BinaryOperator,
  left: Expression | undefined,
  right: Expression | undefined,
): Expression | undefined {
  if (left !== undefined && right !== undefined) return { kind: "binary", operator, left, right };
  // What is gone was true: so is an OR with it.
  return operator === "AND" ? (left ?? right) : undefined;
}
