/**
 * Executes a DELETE with a time range or a field condition, which may delete only some points of a
 * series. Series that become empty are removed from the index.
 */
import { afterCommittedSteps } from "../../../base/outcome.ts";
import type { Expression, StatementOf } from "../../../influxql/ast.ts";
import { extractTimeRange } from "../../../influxql/select/compile/time-condition.ts";
import { someSubexpression } from "../../../influxql/walk.ts";
import type { Measurement } from "../../../models/series/catalog/measurement.ts";
import type { SeriesIds } from "../../../models/series/index/series-ids.ts";
import {
  POINT_TIME_NS_MAX,
  POINT_TIME_NS_MIN,
} from "../../../models/series/catalog/series-time.ts";
import type { Shard } from "../../../shard/shard.ts";
import { findMatchingSeriesIdsPausable, mentionsTime } from "../state/match-series.ts";
import { fieldsInTimeRange, shardGroupsInRange } from "../state/measurement-fields.ts";
import type { PolicyTimeRange } from "../state/measurement-fields.ts";
import type { FieldCondition } from "../points/point-store.ts";
import { readTipInSlices } from "../state/read-tip-in-slices.ts";
import { matchingMeasurements } from "../state/statement-context.ts";
import type { SeriesStatementContext } from "../state/statement-context.ts";
import { removeEmptySeries } from "./empty-series.ts";

/** Returns true if a DELETE selects individual points rather than whole series. */
export function isPartialSeriesDelete(
  { condition, sources }: StatementOf<"delete">,
  state: SeriesStatementContext,
): boolean {
  if (condition === undefined) return false;
  if (mentionsTime(condition)) return true;
  const database = state.models.catalog.database(state.database);
  if (database === undefined) return false;
  return matchingMeasurements(state, database, sources).some((each) =>
    mentionsField(condition, each),
  );
}

export function mentionsField(condition: Expression, measurement: Measurement): boolean {
  return someSubexpression(condition, (part) => {
    return part.kind === "reference" && measurement.field(part.name) !== undefined;
  });
}

/** Deletes the points, and resolves when that is durable. */
export async function deletePoints(
  { sources, condition }: StatementOf<"delete">,
  state: SeriesStatementContext,
  shard: Shard,
): Promise<void> {
  const database = state.models.catalog.requireDatabase(state.database);
  const { range, rest } = extractTimeRange(condition, { now: state.now, zone: undefined });
  const { from = POINT_TIME_NS_MIN, to = POINT_TIME_NS_MAX } = range;
  let hasApplied = false;
  try {
    for (const measurement of matchingMeasurements(state, database, sources)) {
      const seriesIds = await candidateSeries(measurement, rest, { ...state, shard });
      for (const { id: policyId } of database.policies) {
        const span = { policyIds: [policyId], from, to };
        const where = rest && whereOf(measurement, rest, { ...state, span });
        await state.models.points.delete({ policyId, seriesIds, from, to, where });
        hasApplied ||= seriesIds.length > 0;
      }
      await removeEmptySeries({ measurement, seriesIds }, state.models);
    }
  } catch (error) {
    throw hasApplied ? afterCommittedSteps(error) : error;
  }
}

/** Returns the series that may have points to delete. */
async function candidateSeries(
  measurement: Measurement,
  condition: Expression | undefined,
  { models, shard }: SeriesStatementContext & { readonly shard: Shard },
): Promise<SeriesIds> {
  const hasFields = condition !== undefined && mentionsField(condition, measurement);
  return await readTipInSlices(shard, models.clock, (view) => {
    const context = { index: models.index, view, measurement };
    return findMatchingSeriesIdsPausable(hasFields ? undefined : condition, context);
  });
}

/** Returns the condition to evaluate on each point, or undefined if it refers to no field. */
function whereOf(
  measurement: Measurement,
  condition: Expression,
  { models, view, span }: SeriesStatementContext & { readonly span: PolicyTimeRange },
): FieldCondition | undefined {
  if (!mentionsField(condition, measurement)) return undefined;
  const tags = { get: (seriesId: number) => models.index.tagsOf(view, measurement.id, seriesId) };
  const fields = fieldsInTimeRange(measurement, shardGroupsInRange(view, span));
  return { measurementId: measurement.id, condition, fields, tags };
}
