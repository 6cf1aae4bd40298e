/**
 * A SELECT without its conditions on values: its groups are all that have points, so also those
 * that it had a result for when their values were others.
 */
import type {
  BinaryOperator,
  Expression,
  SelectStatement,
  Source,
} from "../../../influxql/ast.ts";
import { factsOf } from "../../../influxql/functions/function-facts.ts";
import { binColumn } from "../../../influxql/functions/histogram.ts";
import { columnNames } from "../../../influxql/select/compile/column-names.ts";
import { anyExpression } from "../../../influxql/walk.ts";
import { tagColumnsOf } from "../results/into.ts";

type IsField = (name: string) => boolean;

/** undefined: late and corrected points change its results but remove none. */
export function widened(select: SelectStatement, isField: IsField): SelectStatement | undefined {
  const all = without(select, isField);
  const drops = select.fields.some(({ expression }) => anyExpression(expression, dropsValues));
  if (!drops && all.isSame) return undefined;
  const count: Expression = {
    kind: "call",
    name: "count",
    args: [{ kind: "wildcard", type: undefined }],
  };
  const tags = [...tagColumnsOf(select)].flatMap((name): Expression[] => {
    return name === binColumn ? [] : [{ kind: "reference", name, cast: undefined }];
  });
  return {
    ...all.statement,
    fields: [{ expression: count, alias: "" }],
    into: undefined,
    dimensions: [...select.dimensions.filter(({ kind }) => kind !== "call"), ...tags],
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
  let isSame = rest === condition && select.having === undefined;
  const sources = select.sources.map((source): Source => {
    if (source.kind !== "subquery") return source;
    const part = without(source.statement, isField);
    isSame &&= part.isSame;
    return { ...source, statement: part.statement };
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
