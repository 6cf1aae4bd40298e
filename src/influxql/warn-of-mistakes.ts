/**
 * What is probably a mistake in a SELECT, in the words of its own warnings and errors: for queries
 * that are defined now and run later, when nobody reads their answer.
 */
import { toCronosError } from "../base/errors.ts";
import type { SelectStatement } from "./ast.ts";
import { planAlone } from "./plan-alone.ts";
import type { SelectContext } from "./result.ts";
import { checkArgumentTypes } from "./select/plan/check-types.ts";
import type { SelectPlan } from "./select/plan/plan.ts";
import { unknownName } from "./select/plan/warn-of-plan.ts";
import { havingTest } from "./select/run/row-filter.ts";

/** Nothing is said of measurements without data: it may come later. */
export function warnOfMistakes(
  statement: SelectStatement,
  given: Omit<SelectContext, "warn">,
): readonly string[] {
  const found = new Set<string>();
  const warn = (message: string): void => {
    if (message.startsWith(unknownName)) found.add(message);
  };
  try {
    const plan = planAlone(statement, { ...given, warn });
    for (const tag of unknownTags(plan)) found.add(`${unknownName} ${tag}`);
    checkArgumentTypes(plan);
    // Columns of a wildcard are not known without data.
    if (plan.fields.length > 0) havingTest(plan);
  } catch (error) {
    found.add(`the query cannot run: ${toCronosError(error).message}`);
  }
  return [...found];
}

/** Of GROUP BY: all series would be one group. */
function unknownTags({ inputs, dimensions }: SelectPlan): readonly string[] {
  if (inputs.length === 0) return [];
  return dimensions.filter((name) => {
    return !inputs.some(({ columns }) => columns.tags.has(name) || columns.fields.has(name));
  });
}
