/** Plans a continuous query without GROUP BY time, which copies rows to its target. */
import { must } from "../../../base/assert.ts";
import type { SelectStatement, Statement } from "../../../influxql/ast.ts";
import { QueryError } from "../../../influxql/select/compile/query-error.ts";
import { POINT_TIME_NS_MAX } from "../../../models/series/catalog/series-time.ts";
import { hasReplacementMarker } from "../../../models/series/lines/replacement-marker.ts";
import type { PointCopyQueryPlan } from "./point-copy-query-runner.ts";
import { oldestSourceTime } from "./continuous-plan.ts";
import { boundToTarget } from "./continuous-dependencies.ts";
import type { ContinuousQueryDependencies } from "./continuous-dependencies.ts";
import type { TimeSpan } from "./continuous-schedule.ts";
import { parseIntoWriteRejection } from "./rejection.ts";
import { StaleCopiedPointCollector } from "./stale-copies.ts";
import { sourceFieldPredicate } from "./statement-fields.ts";
import { restrictToTimeSpan } from "./statement-span.ts";
import { withoutFieldConditions } from "./unfiltered-statements.ts";
import { writeResults } from "./write-results.ts";
import type { SeriesFeedPoints } from "../results/feed-item.ts";
import { createReadsMeasurementPredicate } from "../results/statement-sources.ts";
import type { DefaultDatabaseAndPolicy } from "../results/statement-sources.ts";

/** The time span that one step of a backfill copies. Other work runs between the steps. */
const PAST_SPAN_NS = 7n * 86_400_000_000_000n;

/** Plans a stored CREATE CONTINUOUS QUERY statement. Throws if the query cannot currently run. */
export function planPointCopyQuery(
  statement: Statement | undefined,
  deps: ContinuousQueryDependencies,
): PointCopyQueryPlan {
  if (statement?.kind !== "create continuous query") {
    throw new QueryError("row of a continuous query has no such statement");
  }
  const { select, backfill } = statement;
  const defaults = { database: statement.database, policy: "" };
  const reads = createReadsMeasurementPredicate(select, defaults, deps.catalog);
  const withHint = (message: string | undefined): string | undefined => {
    return message === undefined
      ? undefined
      : parseIntoWriteRejection(message, select.into).message;
  };
  return {
    reads,
    copy: async ({ batches, removals }) => {
      const read = removals.filter(({ policyId, measurementId }) => reads(policyId, measurementId));
      return withHint(
        await copyWrites(
          select,
          { batches, removals: read },
          { place: defaults, parts: boundToTarget(deps, select) },
        ),
      );
    },
    copySpan: async (span) => {
      const rows = deps.runner.stored(restrictToTimeSpan(select, span), defaults);
      return withHint(await writeResults(rows, select, boundToTarget(deps, select)));
    },
    async *past() {
      if (backfill === undefined) return;
      const now = deps.now();
      const first =
        backfill === "all" ? await oldestSourceTime(select, defaults, deps) : now - backfill;
      yield* spansFrom(first, now);
    },
  };
}

/**
 * Copies new points to the query's target, and deletes the target points that they make outdated.
 * Resolves with an error message if the target rejected points.
 */
async function copyWrites(
  select: SelectStatement,
  { batches, removals }: Pick<SeriesFeedPoints, "batches" | "removals">,
  {
    place,
    parts,
  }: { readonly place: DefaultDatabaseAndPolicy; readonly parts: ContinuousQueryDependencies },
): Promise<string | undefined> {
  const { runner } = parts;
  const { points, canLose } = withoutFieldConditions(
    select,
    sourceFieldPredicate(select, { place, parts }),
  );
  const candidates = new StaleCopiedPointCollector(must(select.into));
  if (canLose) await candidates.addRows(runner.batches(points, place, batches));
  // The copy of a replaced point may have columns that the new row lacks. Look for such copies
  // before the rows are written, because afterwards every point has a copy.
  const replaced = new StaleCopiedPointCollector(must(select.into));
  const replacing = batches.filter(hasReplacementMarker);
  if (replacing.length > 0) {
    await replaced.addRows(runner.batches(points, place, replacing));
    await replaced.keepStored(parts);
  }
  const rows = candidates.excludeCopied(runner.batches(select, place, batches));
  const message = await writeResults(rows, select, parts);
  for (const removal of removals) {
    const groups = await runner.groupsOf(points, place, [removal]);
    for (const group of groups) candidates.add(group, [removal.time]);
  }
  const settled = await candidates.reconcile(select, { place, parts });
  const updated = await replaced.reconcile(select, { place, parts });
  return message ?? settled ?? updated;
}

/** Yields consecutive spans from `first` to the maximum timestamp. */
function* spansFrom(first: bigint, now: bigint): Iterable<TimeSpan> {
  let from = first;
  for (; from + PAST_SPAN_NS < now; from += PAST_SPAN_NS) yield { from, to: from + PAST_SPAN_NS };
  yield { from, to: POINT_TIME_NS_MAX };
}
