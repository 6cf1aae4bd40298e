/**
 * Expands wildcards and regular expressions in the columns and in GROUP BY to the matching fields
 * and tags of the sources, sorted by name. Expanded columns exclude the GROUP BY tags.
 */
import { someSubexpression } from "../../walk.ts";
import { compareKeys } from "../../../base/key.ts";
import type { Call, Expression, Field } from "../../ast.ts";
import type { ColumnType } from "../../column-type.ts";
import { compileCachedRegex } from "./evaluate.ts";
import { selectedColumnName } from "../compile/column-names.ts";
import { QueryError } from "../compile/query-error.ts";

/** The union of the fields and tags of all sources. */
export interface SourceColumns {
  /** Types of fields by name. */
  readonly fields: ReadonlyMap<string, ColumnType>;
  readonly tags: ReadonlySet<string>;
}

interface NamedColumn {
  readonly name: string;
  readonly isTag: boolean;
  readonly type: ColumnType;
}

/** Returns the sorted names of the GROUP BY tags, without time(). */
export function expandGroupByTags(
  dimensions: readonly Expression[],
  columns: SourceColumns,
): string[] {
  const names = new Set<string>();
  for (const dimension of dimensions) {
    if (dimension.kind === "reference") names.add(dimension.name);
    const pattern = dimension.kind === "regex" ? compileCachedRegex(dimension.source) : undefined;
    if (dimension.kind !== "wildcard" && pattern === undefined) continue;
    for (const tag of columns.tags) if (pattern?.test(tag) ?? true) names.add(tag);
  }
  return [...names].toSorted(compareKeys);
}

export interface WildcardExpansionSettings {
  readonly columns: SourceColumns;
  readonly dimensions: readonly Expression[];
}

export function expandFieldWildcards(
  fields: readonly Field[],
  settings: WildcardExpansionSettings,
): Field[] {
  if (!fields.some(({ expression }) => someSubexpression(expression, isPattern)))
    return [...fields];
  const named = namedColumns(settings);
  return fields.flatMap((field) => expandField(field, named));
}

function isPattern({ kind }: Expression): boolean {
  return kind === "wildcard" || kind === "regex";
}

function namedColumns({ columns, dimensions }: WildcardExpansionSettings): NamedColumn[] {
  const named: NamedColumn[] = [];
  for (const [name, type] of columns.fields) named.push({ name, isTag: type === "tag", type });
  const takesAllTags = dimensions.some(isPattern);
  if (!takesAllTags && named.length > 0) {
    const grouped = new Set(dimensions.map((part) => (part.kind === "reference" ? part.name : "")));
    for (const name of columns.tags) {
      if (!grouped.has(name)) named.push({ name, isTag: true, type: "tag" });
    }
  }
  return named.toSorted((a, b) => compareKeys(a.name, b.name) || Number(a.isTag) - Number(b.isTag));
}

function expandField(field: Field, named: readonly NamedColumn[]): Field[] {
  const { expression } = field;
  switch (expression.kind) {
    case "wildcard":
      return named
        .filter(({ isTag }) => (expression.type ?? kindOf(isTag)) === kindOf(isTag))
        .map(asField);
    case "regex": {
      const pattern = compileCachedRegex(expression.source);
      return named.filter(({ name }) => pattern.test(name)).map(asField);
    }
    case "call":
      return expandCall(field, expression, named);
    default:
      return [field];
  }
}

function kindOf(isTag: boolean): "tag" | "field" {
  return isTag ? "tag" : "field";
}

function asField({ name, type }: NamedColumn): Field {
  const cast = type === "unknown" || type === "time" ? undefined : type;
  return { expression: { kind: "reference", name, cast }, alias: "" };
}

/** The field types that a wildcard argument matches. Some functions also match `moreTypes`. */
const numeric: readonly ColumnType[] = ["float", "integer", "unsigned"];
const moreTypes: Readonly<Record<string, readonly ColumnType[]>> = {
  count: ["string", "boolean"],
  first: ["string", "boolean"],
  last: ["string", "boolean"],
  distinct: ["string", "boolean"],
  elapsed: ["string", "boolean"],
  mode: ["string", "boolean"],
  sample: ["string", "boolean"],
  min: ["boolean"],
  max: ["boolean"],
};

function expandCall(field: Field, call: Call, named: readonly NamedColumn[]): Field[] {
  const inner = innermost(call);
  const symbol = inner.args[0];
  if (symbol?.kind !== "wildcard" && symbol?.kind !== "regex") return [field];
  if (symbol.kind === "wildcard" && symbol.type === "tag") {
    throw new QueryError(`unable to use tag wildcard in ${inner.name}()`);
  }
  const pattern = symbol.kind === "regex" ? compileCachedRegex(symbol.source) : undefined;
  const types = [...numeric, ...(moreTypes[inner.name] ?? [])];
  return named
    .filter(({ name, type }) => types.includes(type) && (pattern?.test(name) ?? true))
    .map(({ name }) => ({
      expression: withSymbol(call, name),
      alias: `${selectedColumnName(field)}_${name}`,
    }));
}

function innermost(call: Call): Call {
  const first = call.args[0];
  return first?.kind === "call" ? innermost(first) : call;
}

function withSymbol(call: Call, name: string): Call {
  const [first, ...others] = call.args;
  const replaced: Expression =
    first?.kind === "call" ? withSymbol(first, name) : { kind: "reference", name, cast: undefined };
  return { ...call, args: [replaced, ...others] };
}
