/**
 * Reports likely mistakes in a SELECT, using the warnings and errors that running it would give.
 * This serves queries that are defined now but run later, when nobody sees their messages.
 */
import { toCronosError } from "../base/errors.ts";
import type { SelectStatement } from "./ast.ts";
import { planWithoutRunning } from "./plan-without-running.ts";
import type { SelectContext } from "./result.ts";
import { checkArgumentTypes } from "./select/plan/check-types.ts";
import type { PausableWork } from "./select/plan/pacer.ts";
import type { SelectPlan } from "./select/plan/plan.ts";
import { unknownNameWarningPrefix } from "./select/plan/plan-warnings.ts";
import { compileHaving } from "./select/run/having-sort-limit-stage.ts";

/**
 * Returns the warnings. A measurement without data gets none, because its data may arrive later.
 */
export function* findLikelyMistakes(
  statement: SelectStatement,
  given: Omit<SelectContext, "warn">,
): PausableWork<readonly string[]> {
  const found = new Set<string>();
  const warn = (message: string): void => {
    if (message.startsWith(unknownNameWarningPrefix)) found.add(message);
  };
  try {
    const plan = yield* planWithoutRunning(statement, { ...given, warn });
    for (const tag of unknownTags(plan)) found.add(`${unknownNameWarningPrefix} ${tag}`);
    checkArgumentTypes(plan);
    // Check HAVING only if there are columns, because a wildcard has none until there is data.
    if (plan.fields.length > 0) compileHaving(plan);
  } catch (error) {
    found.add(`the query cannot run: ${toCronosError(error).message}`);
  }
  return [...found];
}

/** Returns the GROUP BY tags that no source has. Such a tag would put all series in one group. */
function unknownTags({ inputs, dimensions }: SelectPlan): readonly string[] {
  if (inputs.length === 0) return [];
  return dimensions.filter((name) => {
    return !inputs.some(({ columns }) => columns.tags.has(name) || columns.fields.has(name));
  });
}
