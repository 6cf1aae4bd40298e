/**
 * Warns about likely causes of an empty result, which InfluxDB 1.x does not explain: unknown names,
 * a string in double quotes, or a time range in the future.
 */
import type { Expression } from "../../ast.ts";
import type { SelectContext } from "../../result.ts";
import { someSubexpression } from "../../walk.ts";
import type { SelectInput, SelectPlan } from "./plan.ts";

/** The prefix of the warning about a name that none of the query's measurements has. */
export const unknownNameWarningPrefix = "there is no field or tag";

export function emitPlanWarnings(plan: SelectPlan, context: SelectContext): void {
  const { compiled, inputs } = plan;
  for (const source of compiled.statement.sources) {
    if (source.kind !== "measurement" || source.regex !== undefined) continue;
    const isThere = inputs.some(
      (input) => input.kind === "measurement" && input.info.name === source.name,
    );
    if (!isThere) context.warn(`there is no measurement ${source.name}`);
  }
  if (inputs.length > 0) warnOfNames(plan, context);
  if (compiled.range.from !== undefined && compiled.range.from > context.now) {
    context.warn("the range of time lies in the future");
  }
}

const timeConditions =
  "time can only be compared by =, <, <=, >, >= or BETWEEN; use a statement for each span of time";

function knows(input: SelectInput, name: string): boolean {
  if (input.columns.fields.has(name) || input.columns.tags.has(name)) return true;
  // Look up a subquery's column by name alone, because it has no type while there is no data for
  // it.
  if (input.kind === "rows") return input.source.columnNames.includes(name);
  return input.info.isKnownField?.(name) === true;
}

function warnOfNames(plan: SelectPlan, context: SelectContext): void {
  const unknown = new Set<string>();
  const visit = (expression: Expression | undefined): void => {
    if (expression === undefined) return;
    someSubexpression(expression, (part) => {
      if (part.kind !== "reference") return false;
      if (!plan.inputs.some((input) => knows(input, part.name))) unknown.add(part.name);
      return false;
    });
  };
  for (const { expression } of plan.compiled.fields) visit(expression);
  for (const name of unknown) context.warn(`${unknownNameWarningPrefix} ${name}`);
  unknown.clear();
  visit(plan.compiled.condition);
  for (const name of unknown) {
    const isTime = name.toLowerCase() === "time";
    const quoted = `${unknownNameWarningPrefix} ${name}; text stands in single quotes: '${name}'`;
    context.warn(isTime ? timeConditions : quoted);
  }
}
