/**
 * Derives a SELECT without conditions on field values. It returns every group that has points,
 * including groups that matched the original query only before their values were corrected.
 */
import type { BinaryOperator, Expression, SelectStatement, Source } from "../../../influxql/ast.ts";
import { functionTraitsOf } from "../../../influxql/functions/function-traits.ts";
import { histogramBinColumn } from "../../../influxql/functions/histogram.ts";
import { columnNames } from "../../../influxql/select/compile/column-names.ts";
import { someSubexpression } from "../../../influxql/walk.ts";
import { columnsWrittenAsTags } from "../results/into.ts";

type IsField = (name: string) => boolean;

export interface SelectsWithoutFieldConditions {
  /** A statement that returns one row for each group that has points. */
  readonly groups: SelectStatement;
  /** A statement that returns one row for each point. */
  readonly points: SelectStatement;
  /**
   * Whether late or corrected points can remove results of the original query, rather than only
   * change them.
   */
  readonly canLose: boolean;
}

const wildcard: Expression = { kind: "wildcard", type: undefined };

export function withoutFieldConditions(
  select: SelectStatement,
  isField: IsField,
): SelectsWithoutFieldConditions {
  const all = stripFieldConditions(select, isField);
  const count: Expression = { kind: "call", name: "count", args: [wildcard] };
  const tags = [...columnsWrittenAsTags(select)].flatMap((name): Expression[] => {
    return name === histogramBinColumn ? [] : [{ kind: "reference", name, cast: undefined }];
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

/**
 * Returns true for a function whose set of rows depends on the values, such as
 * non_negative_difference() or top().
 */
function dropsValues(part: Expression): boolean {
  if (part.kind !== "call" || part.name === "distinct") return false;
  return part.name.startsWith("non_negative_") || functionTraitsOf(part).returnsRows === true;
}

interface StrippedStatement {
  readonly statement: SelectStatement;
  readonly isSame: boolean;
}

function stripFieldConditions(select: SelectStatement, isField: IsField): StrippedStatement {
  const inner = select.sources.flatMap((source) => {
    return source.kind === "subquery" ? columnNames(source.statement.fields) : [];
  });
  const { condition } = select;
  const isValue: IsField = (name) => isField(name) || inner.includes(name);
  const rest = condition && tagOnlyCondition(condition, isValue);
  const drops = select.fields.some(({ expression }) => someSubexpression(expression, dropsValues));
  let isSame = rest === condition && select.having === undefined && !drops;
  const sources = select.sources.map((source): Source => {
    if (source.kind !== "subquery") return source;
    const part = stripFieldConditions(source.statement, isField);
    isSame &&= part.isSame;
    // A subquery may return no row for a span that has points, because it uses a function such as
    // difference(), or because the points have lost its fields. So select the points instead.
    return { ...source, statement: pointsOf(part.statement) };
  });
  return { statement: { ...select, sources, condition: rest, having: undefined }, isSame };
}

/**
 * Returns the part of a condition that does not depend on field values, or undefined if there is
 * none.
 */
function tagOnlyCondition(condition: Expression, isValue: IsField): Expression | undefined {
  const names = someSubexpression(
    condition,
    (part) => part.kind === "reference" && isValue(part.name),
  );
  if (!names) return condition;
  if (condition.kind === "parens") return tagOnlyCondition(condition.inner, isValue);
  if (condition.kind !== "binary") return undefined;
  const { operator, left, right } = condition;
  if (operator !== "AND" && operator !== "OR") return undefined;
  return joined(operator, tagOnlyCondition(left, isValue), tagOnlyCondition(right, isValue));
}

function joined(
  operator: BinaryOperator,
  left: Expression | undefined,
  right: Expression | undefined,
): Expression | undefined {
  if (left !== undefined && right !== undefined) return { kind: "binary", operator, left, right };
  // A removed operand counts as true, which makes a whole OR true.
  return operator === "AND" ? (left ?? right) : undefined;
}
