/**
 * Warns about continuous queries that cannot run or that refer to unknown fields or tags. The check
 * runs when a query is created, and when a field or tag is renamed or dropped.
 */
import type { SelectContext } from "../../../influxql/result.ts";
import { unknownNameWarningPrefix } from "../../../influxql/select/plan/plan-warnings.ts";
import { findLikelyMistakes } from "../../../influxql/likely-mistakes.ts";
import type { SeriesModels } from "../state/series-models.ts";
import type { PausableSteps } from "../state/steps.ts";
import type { DdlStatement } from "./define.ts";

/** Returns true if the statement creates a continuous query, or renames or drops a field or tag. */
export function mayBreakContinuousQueries(statement: DdlStatement): boolean {
  if (statement.kind === "create continuous query") return true;
  return statement.kind === "alter measurement" && renamedFrom(statement) !== undefined;
}

/** Returns the warnings for a statement. `context` must reflect the state after the statement. */
export function* continuousQueryWarnings(
  statement: DdlStatement,
  { continuousQueries, statements }: SeriesModels,
  context: SelectContext,
): PausableSteps<readonly string[]> {
  if (statement.kind === "create continuous query") {
    const defaults = { database: statement.database, policy: "" };
    return yield* findLikelyMistakes(statement.select, { ...context, ...defaults });
  }
  const from = renamedFrom(statement);
  if (from === undefined) return [];
  const warning = `${unknownNameWarningPrefix} ${from}`;
  const warnings: string[] = [];
  for (const { content } of continuousQueries.list()) {
    const query = statements.parse(content.text);
    if (query?.kind !== "create continuous query") continue;
    const { name, database, select } = query;
    const missing = yield* findLikelyMistakes(select, { ...context, database, policy: "" });
    if (missing.some((text) => text.split(";")[0] === warning))
      warnings.push(`continuous query "${name}" on ${database}: ${warning}`);
  }
  return warnings;
}

function renamedFrom(statement: DdlStatement): string | undefined {
  if (statement.kind !== "alter measurement") return undefined;
  const { change } = statement;
  if (change.kind === "drop field") return change.field;
  return change.kind === "rename field" || change.kind === "rename tag" ? change.from : undefined;
}
