/** Determines the names of the fields that a SELECT reads and writes. */
import type { Expression, SelectStatement, Source } from "../../../influxql/ast.ts";
import { columnNames } from "../../../influxql/select/compile/column-names.ts";
import { someSubexpression, childExpressions } from "../../../influxql/walk.ts";
import { measurementsInSources } from "../../../influxql/measurements-in-sources.ts";
import type { DefaultDatabaseAndPolicy } from "../results/statement-sources.ts";
import type { ContinuousQueryDependencies } from "./continuous-dependencies.ts";

interface SchemaContext {
  readonly place: DefaultDatabaseAndPolicy;
  readonly parts: Pick<ContinuousQueryDependencies, "catalog" | "runner">;
}

/** A set of field names, or undefined if any name is possible. */
export type FieldNamesOrAny = ReadonlySet<string> | undefined;

/**
 * Returns the names that a SELECT reads. They may include tags, which is harmless because no field
 * shares the name of a tag that is read.
 */
export function fieldNamesReadBy(select: SelectStatement): FieldNamesOrAny {
  const names = new Set<string>();
  return addFieldsRead(select, names) ? names : undefined;
}

/**
 * Returns the columns that INTO writes, or undefined if the statement has a wildcard or a pattern.
 */
export function fieldNamesWrittenBy({ fields }: SelectStatement): FieldNamesOrAny {
  if (fields.some(({ expression }) => someSubexpression(expression, isPattern))) return undefined;
  return new Set(columnNames(fields));
}

/** Like fieldNamesWrittenBy(), but expands wildcards and patterns against the current schema. */
export async function expandedFieldsWrittenBy(
  select: SelectStatement,
  { place, parts }: SchemaContext,
): Promise<Iterable<string>> {
  return fieldNamesWrittenBy(select) ?? (await parts.runner.plan(select, place)).columns.slice(1);
}

/** Returns a function that checks whether any source has a field with a given name. */
export function sourceFieldPredicate(
  { sources }: SelectStatement,
  { place, parts: { catalog } }: SchemaContext,
): (field: string) => boolean {
  return (field) => {
    return measurementsInSources(sources).some(({ database, name, regex }) => {
      const found = catalog.database(database === "" ? place.database : database);
      if (found === undefined) return false;
      const all = regex ? [...catalog.measurements(found)] : [catalog.measurement(found, name)];
      return all.some((each) => each?.field(field) !== undefined);
    });
  };
}

export function fieldNamesMayOverlap(a: FieldNamesOrAny, b: FieldNamesOrAny): boolean {
  if (a === undefined || b === undefined) return true;
  for (const name of a) if (b.has(name)) return true;
  return false;
}

/**
 * Adds the names that a SELECT reads. Returns false if they are unknown because of a pattern or a
 * join.
 */
function addFieldsRead(select: SelectStatement, names: Set<string>): boolean {
  const { fields, condition, sources } = select;
  for (const { expression } of fields) {
    if (someSubexpression(expression, isPattern)) return false;
    addNames(expression, names);
  }
  if (condition !== undefined) addNames(condition, names);
  return sources.every((source) => addFieldsOfSource(source, names));
}

function addFieldsOfSource(source: Source, names: Set<string>): boolean {
  switch (source.kind) {
    case "measurement":
      return true;
    case "subquery":
      return addFieldsRead(source.statement, names);
    default:
      return false;
  }
}

function addNames(expression: Expression, names: Set<string>): void {
  if (expression.kind === "reference" || expression.kind === "distinct") {
    names.add(expression.name);
  }
  for (const part of childExpressions(expression)) addNames(part, names);
}

function isPattern({ kind }: Expression): boolean {
  return kind === "wildcard" || kind === "regex";
}
