/**
 * Analyzes a SELECT for continuous queries: it lists the result groups, and finds the windows that
 * a change of points affects.
 */
import type { SelectStatement } from "./ast.ts";
import { ScopedMemoryAccount } from "./memory-account.ts";
import type { GroupNameAndTags, SelectContext } from "./result.ts";
import type { Tags } from "./select-data-source.ts";
import { compileSelectInContext } from "./select/compile/compile.ts";
import type { TimeWindow } from "./select/compile/windows.ts";
import { EventLoopPacer } from "./select/plan/pacer.ts";
import { findTagValue } from "./select/plan/points.ts";
import { prepareSelect } from "./select/run/prepare-select.ts";
import type { SelectExecution } from "./select/run/run-select.ts";
import { enclosingWindow } from "./select/run/timeline.ts";

/** The windows that a change of points affects in each group of a SELECT. */
export interface WindowsAffectedByChange {
  readonly spans: readonly TimeWindow[];
  /**
   * Returns the affected time span of the group with these tags, if any. Only GROUP BY tags are
   * used.
   */
  readonly of: (tags: Tags) => TimeWindow | undefined;
}

/** Returns the groups that the sources' series form, whether or not they have points. */
export function listResultGroups(
  statement: SelectStatement,
  context: SelectContext,
): Promise<GroupNameAndTags[]> {
  return withPreparedSelect(statement, context, async ({ outermost, pacer }) => {
    const groups = await pacer.run(outermost.planGroups());
    return Array.from(groups, ({ name, tags }) => ({ name, tags }));
  });
}

/**
 * Returns the GROUP BY time windows whose results depend on the given groups' points in a time
 * span, including neighboring windows (see window-dependencies.ts).
 */
export function findAffectedWindows(
  statement: SelectStatement,
  context: SelectContext,
  changed: { readonly span: TimeWindow; readonly groups: readonly GroupNameAndTags[] },
): Promise<WindowsAffectedByChange> {
  return withPreparedSelect(statement, context, async ({ outermost, runs, pacer }) => {
    const { dimensions } = outermost.plan;
    const keyOf = (tags: Tags): string => {
      return JSON.stringify(dimensions.map((name) => findTagValue(tags, name) ?? ""));
    };
    let spans = new Map(changed.groups.map(({ tags }) => [keyOf(tags), changed.span]));
    // Widen the affected time spans from the innermost subquery outward: rows that change in a
    // subquery are changed points for the enclosing query.
    for (const run of runs) {
      const wider = new Map(spans);
      for (const group of await pacer.run(run.planGroups())) {
        if (pacer.isDue()) await pacer.pause();
        const key = keyOf(group.tags);
        const span = spans.get(key);
        if (span === undefined) continue;
        wider.set(
          key,
          enclosingWindow(wider.get(key) ?? span, await run.affectedWindows(group, span)),
        );
      }
      spans = wider;
    }
    return { spans: [...spans.values()], of: (tags) => spans.get(keyOf(tags)) };
  });
}

interface Prepared {
  readonly outermost: SelectExecution;
  /** The runs of the query and all its subqueries, innermost first. */
  readonly runs: readonly SelectExecution[];
  readonly pacer: EventLoopPacer;
}

async function withPreparedSelect<T>(
  statement: SelectStatement,
  given: SelectContext,
  inspect: (prepared: Prepared) => Promise<T>,
): Promise<T> {
  const memory = new ScopedMemoryAccount(given.memory);
  const context = { ...given, memory };
  const pacer = new EventLoopPacer(context);
  const runs: SelectExecution[] = [];
  try {
    const onPrepared = (run: SelectExecution): void => void runs.push(run);
    const settings = { context, pacer, countPoints: () => {}, onPrepared };
    const compiled = compileSelectInContext(statement, context);
    const outermost = await pacer.run(prepareSelect(compiled, settings, []));
    return await inspect({ outermost, runs, pacer });
  } finally {
    memory.end();
  }
}
