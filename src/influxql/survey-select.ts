/** What standing queries ask about a SELECT beside its rows: its groups, and what points reach. */
import type { SelectStatement } from "./ast.ts";
import { HeldPart } from "./held-memory.ts";
import type { NamedGroup, SelectContext } from "./result.ts";
import type { Tags } from "./select-data.ts";
import { compileFor } from "./select/compile/compile.ts";
import type { TimeWindow } from "./select/compile/windows.ts";
import { Pacer } from "./select/plan/pacer.ts";
import { tagValue } from "./select/plan/points.ts";
import { prepareSelect } from "./select/run/prepare-select.ts";
import type { SelectRun } from "./select/run/run-select.ts";
import { spanOfBoth } from "./select/run/timeline.ts";

/** The windows whose results depend on some points, for each group of a SELECT. */
export interface Reach {
  readonly spans: readonly TimeWindow[];
  /** Tags that the SELECT does not group by are ignored; undefined: it has none of the points. */
  readonly of: (tags: Tags) => TimeWindow | undefined;
}

/** The groups that the series of the sources make, whether they have points or not. */
export function listGroups(
  statement: SelectStatement,
  context: SelectContext,
): Promise<NamedGroup[]> {
  return survey(statement, context, async ({ outermost, pacer }) => {
    const groups = await pacer.run(outermost.planGroups());
    return Array.from(groups, ({ name, tags }) => ({ name, tags }));
  });
}

/** What depends on the points that these groups have, or had, in a span. For seamless SELECTs. */
export function reachOf(
  statement: SelectStatement,
  context: SelectContext,
  changed: { readonly span: TimeWindow; readonly groups: readonly NamedGroup[] },
): Promise<Reach> {
  return survey(statement, context, async ({ outermost, runs, pacer }) => {
    const { dimensions } = outermost.plan;
    const keyOf = (tags: Tags): string => {
      return JSON.stringify(dimensions.map((name) => tagValue(tags, name) ?? ""));
    };
    let spans = new Map(changed.groups.map(({ tags }) => [keyOf(tags), changed.span]));
    // What changes in a subquery is a change of points for the query around it.
    for (const run of runs) {
      const wider = new Map(spans);
      for (const group of await pacer.run(run.planGroups())) {
        if (pacer.isDue()) await pacer.pause();
        const key = keyOf(group.tags);
        const span = spans.get(key);
        if (span === undefined) continue;
        wider.set(key, spanOfBoth(wider.get(key) ?? span, await run.reach(group, span)));
      }
      spans = wider;
    }
    return { spans: [...spans.values()], of: (tags) => spans.get(keyOf(tags)) };
  });
}

interface Prepared {
  readonly outermost: SelectRun;
  /** All of them; each after its subqueries. */
  readonly runs: readonly SelectRun[];
  readonly pacer: Pacer;
}

async function survey<T>(
  statement: SelectStatement,
  given: SelectContext,
  look: (prepared: Prepared) => Promise<T>,
): Promise<T> {
  const memory = new HeldPart(given.memory);
  const context = { ...given, memory };
  const pacer = new Pacer(context);
  const runs: SelectRun[] = [];
  try {
    const onPrepared = (run: SelectRun): void => void runs.push(run);
    const settings = { context, pacer, countPoints: () => {}, onPrepared };
    const outermost = prepareSelect(compileFor(statement, context), settings, []);
    return await look({ outermost, runs, pacer });
  } finally {
    memory.end();
  }
}
