/**
 * Plans a SELECT against the stored data: finds sources, expands wildcards, and decides which names
 * are fields or tags, and their types. Each value that the SELECT reads from a point is an *input
 * column*, with a name and a type. A *slot* is an input column's place in their list.
 */
import { compareKeys } from "../../../base/key.ts";
import { forEachInSteps } from "../../../base/steps.ts";
import type { Call, Expression, Field, Measurement, Reference, Source } from "../../ast.ts";
import { isTopOrBottom } from "../../functions/function-traits.ts";
import { histogramBinColumn } from "../../functions/histogram.ts";
import { isMathFunction } from "../../functions/math.ts";
import type { SelectContext } from "../../result.ts";
import type { MeasurementInfo } from "../../select-data-source.ts";
import { fieldTypeName } from "../../../models/series/columns/field-type.ts";
import type { ColumnType } from "../../column-type.ts";
import { columnNames } from "../compile/column-names.ts";
import type { CompiledSelect } from "../compile/compile.ts";
import { compileCachedRegex } from "./evaluate.ts";
import type { SourceColumns } from "./expand.ts";
import { expandGroupByTags, expandFieldWildcards } from "./expand.ts";
import type { PausableWork } from "./pacer.ts";
import type { RowSource } from "./row-source.ts";
import { QueryError } from "../compile/query-error.ts";
import type { TimeRange } from "../compile/time-condition.ts";
import { castTargetType, higherPrecedenceType, inferExpressionType } from "../compile/types.ts";

export interface MeasurementInput {
  readonly kind: "measurement";
  readonly info: MeasurementInfo;
  readonly columns: SourceColumns;
}

/** The rows of a subquery or a join, which the outer query reads as points. */
export interface SubqueryOrJoinInput {
  readonly kind: "rows";
  readonly source: RowSource;
  readonly columns: SourceColumns;
}

export type SelectInput = MeasurementInput | SubqueryOrJoinInput;

export interface InputColumn {
  readonly name: string;
  readonly type: ColumnType;
}

export interface SelectPlan {
  readonly compiled: CompiledSelect;
  readonly inputs: readonly SelectInput[];
  /** Whether all inputs are measurements. Each group needs this, and there can be one per input. */
  readonly isStored: boolean;
  /** The result columns, except time. */
  readonly fields: readonly Field[];
  /** Names and types of all columns, time first. */
  readonly columns: readonly string[];
  readonly types: readonly ColumnType[];
  /** The sorted GROUP BY tags, including those of an enclosing query. */
  readonly dimensions: readonly string[];
  readonly calls: readonly Call[];
  readonly typeOfReference: (reference: Reference) => ColumnType;
}

export interface PlanSettings {
  readonly context: SelectContext;
  /** Tags that an outer query groups by. */
  readonly outerDimensions: readonly string[];
  /** Creates the row source for a subquery, a join or a merge. */
  readonly makeRowSource: (
    source: Source,
    dimensions: readonly string[],
  ) => PausableWork<RowSource>;
}

export function* planSelect(
  compiled: CompiledSelect,
  settings: PlanSettings,
): PausableWork<SelectPlan> {
  const { statement } = compiled;
  // The dimensions of a subquery include those of the outer query.
  const inside = [...settings.outerDimensions];
  for (const part of statement.dimensions) if (part.kind === "reference") inside.push(part.name);
  const scope = { dimensions: inside, range: compiled.typeRange };
  const inputs: SelectInput[] = [];
  for (const source of statement.sources) {
    for (const input of yield* findInputs(source, settings, scope)) inputs.push(input);
  }
  const columns = yield* mergedColumns(inputs);
  const own = expandGroupByTags(statement.dimensions, columns);
  const dimensions = [...new Set([...own, ...settings.outerDimensions])].toSorted(compareKeys);
  const expanded = expandFieldWildcards(compiled.fields, {
    columns,
    dimensions: statement.dimensions,
  });
  const fields = expanded.flatMap(withImplicitColumns);
  const typeOfReference = (reference: Reference): ColumnType =>
    castTargetType(reference) ?? uncastTypeOf(reference, columns);
  const types = fields.map(({ expression }) => inferExpressionType(expression, typeOfReference));
  const calls = uniqueCalls(fields);
  return {
    compiled,
    inputs,
    isStored: statement.sources.every(({ kind }) => kind === "measurement"),
    fields,
    columns: [compiled.timeName, ...columnNames(fields)],
    types: ["time", ...types],
    dimensions,
    calls,
    typeOfReference,
  };
}

/** Returns the type of a name before any cast. A field takes precedence over a tag of that name. */
export function uncastTypeOf({ name, cast }: Reference, columns: SourceColumns): ColumnType {
  const other = cast !== "field" && columns.tags.has(name) ? "tag" : "unknown";
  return columns.fields.get(name) ?? other;
}

function* findInputs(
  source: Source,
  settings: PlanSettings,
  { dimensions, range }: { readonly dimensions: readonly string[]; readonly range: TimeRange },
): PausableWork<SelectInput[]> {
  const { context, makeRowSource } = settings;
  if (source.kind !== "measurement") {
    const rows = yield* makeRowSource(source, dimensions);
    return [{ kind: "rows", source: rows, columns: rows.columns }];
  }
  const { policyId, names } = yield* findMeasurementNames(source, context);
  const inputs: SelectInput[] = [];
  for (const name of names) {
    const info = context.data.measurement(policyId, name, range);
    if (info !== undefined) inputs.push(measurementInput(info));
    if (source.regex !== undefined) yield;
  }
  return inputs;
}

export function* findMeasurementNames(
  source: Measurement,
  context: SelectContext,
): PausableWork<{ readonly policyId: number; readonly names: readonly string[] }> {
  const database = source.database === "" ? context.database : source.database;
  if (database === "") throw new QueryError("database name required");
  const policy = source.policy === "" && source.database === "" ? context.policy : source.policy;
  const policyId = context.data.policyId(database, policy);
  if (source.regex === undefined) return { policyId, names: [source.name] };
  const pattern = compileCachedRegex(source.regex.source);
  const names = yield* context.data.measurementNames(policyId, (name) => pattern.test(name));
  return { policyId, names };
}

function measurementInput(info: MeasurementInfo): MeasurementInput {
  const fields = new Map<string, ColumnType>();
  for (const { name, type } of info.fields) fields.set(name, fieldTypeName(type));
  return { kind: "measurement", info, columns: { fields, tags: new Set(info.tagKeys) } };
}

function* mergedColumns(inputs: readonly SelectInput[]): PausableWork<SourceColumns> {
  if (inputs.length === 1 && inputs[0]?.kind === "measurement") return inputs[0].columns;
  const fields = new Map<string, ColumnType>();
  const tags = new Set<string>();
  yield* forEachInSteps(inputs, ({ columns }) => {
    for (const [name, type] of columns.fields) {
      fields.set(name, higherPrecedenceType(type, fields.get(name) ?? "unknown"));
    }
    for (const tag of columns.tags) tags.add(tag);
    return columns.fields.size + columns.tags.size;
  });
  return { fields, tags };
}

/**
 * Adds a call's implicit columns: `host` for top(v, host, 3), and the bins for histogram(v, 10).
 */
function withImplicitColumns(field: Field): Field[] {
  const { expression } = field;
  const histogram = uniqueCalls([field]).find(({ name }) => name === "histogram");
  if (histogram !== undefined) {
    const counts = field.alias === "" ? "count" : field.alias;
    const bins = { ...histogram, name: histogramBinColumn };
    return [
      { expression: bins, alias: "" },
      { expression, alias: counts },
    ];
  }
  if (expression.kind !== "call" || !isTopOrBottom(expression)) return [field];
  const extra = expression.args.slice(1, -1).map((arg) => ({ expression: arg, alias: "" }));
  return [field, ...extra];
}

/** Returns the distinct calls in the columns, excluding math functions. */
function uniqueCalls(fields: readonly Field[]): Call[] {
  const found = new Map<string, Call>();
  const visit = (expression: Expression): void => {
    if (expression.kind === "call") {
      if (isMathFunction(expression.name)) expression.args.forEach(visit);
      else found.set(functionCallKey(expression), expression);
    } else if (expression.kind === "binary") {
      visit(expression.left);
      visit(expression.right);
    } else if (expression.kind === "parens") visit(expression.inner);
  };
  for (const field of fields) visit(field.expression);
  return [...found.values()];
}

/** Returns a string that identifies a call, so that equal calls have equal keys. */
export function functionCallKey(call: Call): string {
  const first = call.args[0];
  // Avoid slow JSON for the usual one-field call. This key starts with a digit, so it cannot
  // collide.
  if (call.args.length === 1 && first?.kind === "reference") {
    return `${call.name.length} ${call.name} ${first.cast} ${first.name}`;
  }
  return JSON.stringify(call, (_key, value: unknown) =>
    typeof value === "bigint" ? `${value}n` : value,
  );
}
