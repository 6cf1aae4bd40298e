/**
 * Warns about likely causes of an empty result, which InfluxDB 1.x does not explain: unknown names,
 * a string in double quotes, or a time range in the future.
 */
import type { Expression } from "../../ast.ts";
import type { SelectContext } from "../../result.ts";
import { someSubexpression } from "../../walk.ts";
import { endsStep } from "./pacer.ts";
import type { PausableWork } from "./pacer.ts";
import type { SelectInput, SelectPlan } from "./plan.ts";

/** The prefix of the warning about a name that none of the query's measurements has. */
export const unknownNameWarningPrefix = "there is no field or tag";

export function* emitPlanWarnings(plan: SelectPlan, context: SelectContext): PausableWork<void> {
  const { compiled, inputs } = plan;
  for (const source of compiled.statement.sources) {
    if (source.kind !== "measurement" || source.regex !== undefined) continue;
    const isThere = inputs.some(
      (input) => input.kind === "measurement" && input.info.name === source.name,
    );
    if (!isThere) context.warn(`there is no measurement ${source.name}`);
  }
  if (inputs.length > 0) yield* warnOfNames(plan, context);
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

function* isKnown({ inputs }: SelectPlan, name: string): PausableWork<boolean> {
  for (const [at, input] of inputs.entries()) {
    if (knows(input, name)) return true;
    if (endsStep(at)) yield;
  }
  return false;
}

function namesIn(expressions: readonly Expression[]): ReadonlySet<string> {
  const names = new Set<string>();
  for (const expression of expressions) {
    someSubexpression(expression, (part) => {
      if (part.kind === "reference") names.add(part.name);
      return false;
    });
  }
  return names;
}

function* warnOfNames(plan: SelectPlan, context: SelectContext): PausableWork<void> {
  const { fields, condition } = plan.compiled;
  for (const name of namesIn(fields.map(({ expression }) => expression))) {
    if (!(yield* isKnown(plan, name))) context.warn(`${unknownNameWarningPrefix} ${name}`);
  }
  for (const name of namesIn(condition === undefined ? [] : [condition])) {
    if (yield* isKnown(plan, name)) continue;
    const isTime = name.toLowerCase() === "time";
    const quoted = `${unknownNameWarningPrefix} ${name}; text stands in single quotes: '${name}'`;
    context.warn(isTime ? timeConditions : quoted);
  }
}
