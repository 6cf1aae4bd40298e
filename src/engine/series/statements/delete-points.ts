/**
 * Executes a DELETE with a time range or a field condition, which may delete only some points of a
 * series. Series that become empty are removed from the index.
 */
import { afterCommittedSteps } from "../../../base/outcome.ts";
import { finishSteps } from "../../../base/steps.ts";
import type { Expression, StatementOf } from "../../../influxql/ast.ts";
import { extractTimeRange } from "../../../influxql/select/compile/time-condition.ts";
import { someSubexpression } from "../../../influxql/walk.ts";
import type { Measurement } from "../../../models/series/catalog/measurement.ts";
import { unionIdsInSteps } from "../../../models/series/index/series-id-union.ts";
import type { SeriesIds } from "../../../models/series/index/series-ids.ts";
import {
  POINT_TIME_NS_MAX,
  POINT_TIME_NS_MIN,
} from "../../../models/series/catalog/series-time.ts";
import { runInSlices } from "../../../ports/run-slice.ts";
import { schedulerOf } from "../../../ports/scheduler.ts";
import type { Shard } from "../../../shard/shard.ts";
import { findMatchingSeriesIdsPausable, mentionsTime } from "../state/match-series.ts";
import { fieldsInTimeRange, shardGroupsInRange } from "../state/measurement-fields.ts";
import type { PolicyTimeRange } from "../state/measurement-fields.ts";
import type { FieldCondition, PointDeleteRequest } from "../points/point-store.ts";
import { readTipInSlices } from "../state/read-tip-in-slices.ts";
import { matchingMeasurements, unsortedMatchingMeasurements } from "../state/statement-context.ts";
import type { SeriesStatementContext } from "../state/statement-context.ts";
import { removeEmptySeries } from "./empty-series.ts";
import type { PossiblyEmptySeries } from "./empty-series.ts";

/** Measurements are deleted together, to share commits, until a batch has reached one of these. */
const BATCH_MEASUREMENTS_MAX = 256;
const BATCH_SERIES_MAX = 65_536;

interface Candidates extends PossiblyEmptySeries {
  /**
   * The condition, if it reads fields and so has not selected the series. That is decided once,
   * because a field may be dropped or renamed during a pause.
   */
  readonly pointCondition: Expression | undefined;
}

/** Returns true if a DELETE selects individual points rather than whole series. */
export function isPartialSeriesDelete(
  { condition, sources }: StatementOf<"delete">,
  state: SeriesStatementContext,
): boolean {
  if (condition === undefined) return false;
  if (mentionsTime(condition)) return true;
  const database = state.models.catalog.database(state.database);
  if (database === undefined) return false;
  const measurements = finishSteps(unsortedMatchingMeasurements(state, database, sources));
  return measurements.some((each) => mentionsField(condition, each));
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
  const { models } = state;
  const measurements = await runInSlices(
    matchingMeasurements(state, database, sources),
    models.clock,
  );
  let hasApplied = false;
  try {
    for await (const batch of candidateBatches(measurements, rest, { ...state, shard })) {
      for (const { id: policyId } of database.policies) {
        const deletes = await deletesOf(batch, { ...state, policyId, from, to });
        await models.points.delete(...deletes);
        hasApplied = true;
      }
      await removeEmptySeries(batch, { shard, models });
    }
  } catch (error) {
    throw hasApplied ? afterCommittedSteps(error) : error;
  }
}

/** Yields the series that may have points to delete, for several measurements at a time. */
async function* candidateBatches(
  measurements: readonly Measurement[],
  condition: Expression | undefined,
  state: SeriesStatementContext & { readonly shard: Shard },
): AsyncIterable<readonly Candidates[]> {
  const nextSlice = schedulerOf(state.models.clock).join();
  let batch: Candidates[] = [];
  let seriesCount = 0;
  for (const [at, measurement] of measurements.entries()) {
    if (at > 0) await nextSlice();
    const hasFields = condition !== undefined && mentionsField(condition, measurement);
    const seriesIds = await matchingSeries(measurement, hasFields ? undefined : condition, state);
    const pointCondition = hasFields ? condition : undefined;
    if (seriesIds.length > 0) batch.push({ measurement, seriesIds, pointCondition });
    seriesCount += seriesIds.length;
    if (batch.length < BATCH_MEASUREMENTS_MAX && seriesCount < BATCH_SERIES_MAX) continue;
    yield batch;
    batch = [];
    seriesCount = 0;
  }
  if (batch.length > 0) yield batch;
}

/** Returns a delete for each measurement whose fields the condition reads, and one for all others. */
async function deletesOf(
  batch: readonly Candidates[],
  state: SeriesStatementContext & Pick<PointDeleteRequest, "policyId" | "from" | "to">,
): Promise<PointDeleteRequest[]> {
  const { policyId, from, to, models } = state;
  const nextSlice = schedulerOf(models.clock).join();
  const span = { policyIds: [policyId], from, to };
  const deletes: PointDeleteRequest[] = [];
  const others: SeriesIds[] = [];
  for (const { measurement, seriesIds, pointCondition } of batch) {
    if (deletes.length > 0) await nextSlice();
    const where = pointCondition && whereOf(measurement, pointCondition, { ...state, span });
    if (where === undefined) others.push(seriesIds);
    else deletes.push({ policyId, seriesIds, from, to, where });
  }
  if (others.length === 0) return deletes;
  const seriesIds = await runInSlices(unionIdsInSteps(others), models.clock);
  return [...deletes, { policyId, seriesIds, from, to }];
}

async function matchingSeries(
  measurement: Measurement,
  condition: Expression | undefined,
  { models, shard }: SeriesStatementContext & { readonly shard: Shard },
): Promise<SeriesIds> {
  return await readTipInSlices(shard, models.clock, (view) => {
    const context = { index: models.index, view, measurement };
    return findMatchingSeriesIdsPausable(condition, context);
  });
}

/** Returns the condition to evaluate on each point. */
function whereOf(
  measurement: Measurement,
  condition: Expression,
  { models, view, span }: SeriesStatementContext & { readonly span: PolicyTimeRange },
): FieldCondition {
  const tags = { get: (seriesId: number) => models.index.tagsOf(view, measurement.id, seriesId) };
  const fields = fieldsInTimeRange(measurement, shardGroupsInRange(view, span));
  return { measurementId: measurement.id, condition, fields, tags };
}
