/**
 * Plans a compiled SELECT recursively, including its subqueries, joins and merges. Each side of a
 * join or merge becomes a separate SELECT *, grouped by the tags that must match.
 */
import { must } from "../../../base/assert.ts";
import type { Expression, Join, Merge, SelectStatement, Source } from "../../ast.ts";
import { buildSelectAll } from "../../select-all.ts";
import { someSubexpression } from "../../walk.ts";
import type { CompiledSelect } from "../compile/compile.ts";
import { compileSelect } from "../compile/compile.ts";
import type { JoinInput } from "./join-source.ts";
import { JoinRowSource, MergeRowSource } from "./join-source.ts";
import type { PausableWork } from "../plan/pacer.ts";
import { findMeasurementNames, planSelect } from "../plan/plan.ts";
import { QueryError } from "../compile/query-error.ts";
import type { RowSource } from "../plan/row-source.ts";
import type { SelectExecutionSettings } from "./run-select.ts";
import { SelectExecution } from "./run-select.ts";
import { emitPlanWarnings } from "../plan/plan-warnings.ts";
import { SubqueryRowSource } from "./subquery-source.ts";

/** Prepares a SELECT for execution. `dimensions` are the GROUP BY tags of the enclosing query. */
export function* prepareSelect(
  compiled: CompiledSelect,
  settings: SelectExecutionSettings,
  dimensions: readonly string[],
): PausableWork<SelectExecution> {
  const { context } = settings;
  const plan = yield* planSelect(compiled, {
    context,
    outerDimensions: dimensions,
    makeRowSource: (source, outer) => prepareRowSource(source, compiled, { settings, outer }),
  });
  yield* emitPlanWarnings(plan, context);
  const run = new SelectExecution(plan, settings);
  settings.onPrepared?.(run);
  return run;
}

interface Scope {
  readonly settings: SelectExecutionSettings;
  /** The GROUP BY tags of the query that contains the join. */
  readonly outer: readonly string[];
}

function* prepareRowSource(
  source: Source,
  compiled: CompiledSelect,
  scope: Scope,
): PausableWork<RowSource> {
  const { settings, outer } = scope;
  switch (source.kind) {
    case "join":
      return yield* prepareJoin(source, compiled, scope);
    case "merge": {
      const sides = yield* makeSides(source, compiled, scope);
      return new MergeRowSource(sides, outer, settings.context.memory);
    }
    case "subquery": {
      const inner = must(compiled.subqueries.get(source.statement));
      return new SubqueryRowSource(yield* prepareSelect(inner, settings, outer));
    }
    case "measurement":
      throw new QueryError("a measurement is no source of rows");
  }
}

function* prepareJoin(
  join: Join,
  compiled: CompiledSelect,
  { settings, outer }: Scope,
): PausableWork<RowSource> {
  const dimensions = [...new Set([...join.on, ...outer])];
  const sides = yield* makeSides(join, compiled, { settings, outer: dimensions });
  const { type, toleranceNs } = join;
  const made = new JoinRowSource(sides, {
    type,
    toleranceNs,
    dimensions,
    memory: settings.context.memory,
  });
  checkNames(compiled.condition, made);
  return made;
}

/** Each measurement that a regex source matches becomes a side of the join or merge. */
function* makeSides(
  { sources }: Join | Merge,
  compiled: CompiledSelect,
  scope: Scope,
): PausableWork<JoinInput[]> {
  const sides: JoinInput[] = [];
  for (const source of sources) {
    if (source.kind !== "measurement" || source.regex === undefined) {
      sides.push(yield* makeSide(source, compiled, scope));
      continue;
    }
    const { names } = yield* findMeasurementNames(source, scope.settings.context);
    for (const name of names) {
      sides.push(yield* makeSide({ ...source, name, regex: undefined }, compiled, scope));
      yield;
    }
  }
  return sides;
}

function* makeSide(
  source: Source,
  compiled: CompiledSelect,
  { settings, outer }: Scope,
): PausableWork<JoinInput> {
  const statement: SelectStatement = {
    ...buildSelectAll([source]),
    dimensions: outer.map((name) => ({ kind: "reference", name, cast: undefined })),
  };
  const inner = compileSelect(statement, settings.context.now, compiled);
  const title = titleOf(source);
  const alias = source.kind === "join" ? "" : title;
  const inOrder = { ...settings, keepsSeriesOrder: true };
  return { alias, title, run: yield* prepareSelect(inner, inOrder, []) };
}

function titleOf(source: Source): string {
  if (source.kind === "join") return source.sources.map(titleOf).join("_join_");
  if (source.kind === "merge") return "merged";
  if (source.alias !== "") return source.alias;
  return source.kind === "measurement" ? source.name : "subquery";
}

/**
 * Checks that a join's condition qualifies its columns, since both sides may have the same names.
 */
function checkNames(condition: Expression | undefined, { columns }: RowSource): void {
  if (condition === undefined) return;
  someSubexpression(condition, (part) => {
    if (part.kind !== "reference") return false;
    if (columns.fields.has(part.name) || columns.tags.has(part.name)) return false;
    throw new QueryError(`unknown column in the condition of a join: ${part.name}`);
  });
}
