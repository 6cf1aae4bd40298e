/** Names of the fields that a SELECT reads and writes. */
import type { Expression, SelectStatement, Source } from "../../../influxql/ast.ts";
import { columnNames } from "../../../influxql/select/compile/column-names.ts";
import { anyExpression, partsOf } from "../../../influxql/walk.ts";
import { measurementsIn } from "../results/statement-places.ts";
import type { StatementPlace } from "../results/statement-places.ts";
import type { ContinuousParts } from "./continuous-parts.ts";

interface Stored {
  readonly place: StatementPlace;
  readonly parts: Pick<ContinuousParts, "catalog" | "runner">;
}

/** undefined: it may be any name. */
export type FieldNames = ReadonlySet<string> | undefined;

/** Tags among them do no harm: no field has the name of a tag that is read. */
export function fieldsRead(select: SelectStatement): FieldNames {
  const names = new Set<string>();
  return addFieldsRead(select, names) ? names : undefined;
}

/** The columns that INTO writes. */
export function fieldsWritten({ fields }: SelectStatement): FieldNames {
  if (fields.some(({ expression }) => anyExpression(expression, isPattern))) return undefined;
  return new Set(columnNames(fields));
}

/** The same, with what patterns stand for as the data is now. */
export function columnsWritten(
  select: SelectStatement,
  { place, parts }: Stored,
): Iterable<string> {
  return fieldsWritten(select) ?? parts.runner.plan(select, place).columns.slice(1);
}

/** Tells whether a source has a field of a name. */
export function fieldTester(
  { sources }: SelectStatement,
  { place, parts: { catalog } }: Stored,
): (field: string) => boolean {
  return (field) => {
    return measurementsIn(sources).some(({ database, name, regex }) => {
      const found = catalog.database(database === "" ? place.database : database);
      if (found === undefined) return false;
      const all = regex ? [...catalog.measurements(found)] : [catalog.measurement(found, name)];
      return all.some((each) => each?.field(field) !== undefined);
    });
  };
}

export function mayShareName(a: FieldNames, b: FieldNames): boolean {
  if (a === undefined || b === undefined) return true;
  for (const name of a) if (b.has(name)) return true;
  return false;
}

/** False if it reads fields by a pattern, or by names that a join makes. */
function addFieldsRead(select: SelectStatement, names: Set<string>): boolean {
  const { fields, condition, sources } = select;
  for (const { expression } of fields) {
    if (anyExpression(expression, isPattern)) return false;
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
  for (const part of partsOf(expression)) addNames(part, names);
}

function isPattern({ kind }: Expression): boolean {
  return kind === "wildcard" || kind === "regex";
}
