/**
 * Executes the statements that remove whole series: DROP SERIES, DROP MEASUREMENT, and DELETE with
 * only tag conditions. delete-points.ts handles other DELETE statements.
 */
import type { CancelSignal } from "../../../base/cancellation.ts";
import type { Expression, Statement, StatementOf } from "../../../influxql/ast.ts";
import { extractTimeRange } from "../../../influxql/select/compile/time-condition.ts";
import type { SeriesDatabase } from "../../../models/series/catalog/catalog.ts";
import type { Measurement } from "../../../models/series/catalog/measurement.ts";
import { databaseNotFoundError, seriesError } from "../../../models/series/catalog/series-error.ts";
import { removeTagsInSteps } from "../../../models/series/index/remove-series.ts";
import type { SeriesIds } from "../../../models/series/index/series-ids.ts";
import { subtractIds } from "../../../models/series/index/series-ids.ts";
import { schedulerOf } from "../../../ports/scheduler.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { findMatchingSeriesIdsPausable, mentionsTime } from "../state/match-series.ts";
import type { SeriesModels } from "../state/series-models.ts";
import { matchingMeasurements } from "../state/statement-context.ts";
import type { SeriesStatementContext } from "../state/statement-context.ts";
import type { PausableSteps } from "../state/steps.ts";
import { mentionsField } from "./delete-points.ts";

/** The number of series that one operation removes from the index. */
const SERIES_PER_OPERATION = 4096;
/** Each series can be in a tag block of its own, and rewriting this many takes about 20 ms. */
const DRAFTED_SERIES_MIN = 128;

type RemovingKind = "delete" | "drop series" | "drop measurement";
export type SeriesRemovalStatement = StatementOf<RemovingKind>;

export function isSeriesRemoval(statement: Statement): statement is SeriesRemovalStatement {
  const { kind } = statement;
  return kind === "delete" || kind === "drop series" || kind === "drop measurement";
}

/** The shard, cancellation and scheduling that a long removal needs. */
export interface SeriesRemovalContext {
  readonly shard: Shard;
  /** The signal that aborts the statement. */
  readonly signal: CancelSignal;
  /** Runs steps to completion, yielding to the event loop in between. */
  readonly run: <T>(steps: PausableSteps<T>) => Promise<T>;
}

/** Executes a statement, and resolves when it is durable. */
export async function executeSeriesRemoval(
  statement: SeriesRemovalStatement,
  state: SeriesStatementContext,
  context: SeriesRemovalContext,
): Promise<void> {
  const { models } = state;
  const nextSlice = schedulerOf(models.clock).join();
  const database = models.catalog.database(state.database);
  if (database === undefined) throw databaseNotFoundError(state.database);
  if (statement.kind === "drop measurement") {
    return await context.shard.execute((tx) => {
      tx.useReserve();
      const measurement = models.catalog.measurement(database, statement.name);
      if (measurement !== undefined) dropMeasurement(tx, { measurement, database }, models);
    });
  }
  const { sources, condition, kind } = statement;
  if (kind === "drop series" && mentionsTime(condition)) {
    const message = "DROP SERIES doesn't support time in WHERE clause";
    throw seriesError("INVALID_ARGUMENT", message);
  }
  // Validate the condition even if there is nothing to remove.
  extractTimeRange(condition, { now: state.now, zone: undefined });
  const measurements = matchingMeasurements(state, database, sources);
  for (const measurement of measurements) refuseFields(condition, measurement);
  for (const measurement of measurements) {
    const ids = await seriesToRemove(condition, measurement, { ...context, models });
    await removeSeries(ids, { measurement, database }, { ...context, models, nextSlice });
    // Without a match, nothing has waited for the disk.
    if (ids.length === 0) await nextSlice();
  }
}

/**
 * Finds the matching series in a snapshot, which is released before the possibly long removal
 * begins.
 */
async function seriesToRemove(
  condition: Expression | undefined,
  measurement: Measurement,
  { shard, models, run }: SeriesRemovalContext & { readonly models: SeriesModels },
): Promise<SeriesIds> {
  const view = shard.snapshot();
  try {
    return await run(
      findMatchingSeriesIdsPausable(condition, { index: models.index, view, measurement }),
    );
  } finally {
    view.release();
  }
}

interface SlicedRemovalContext extends SeriesRemovalContext {
  readonly models: SeriesModels;
  readonly nextSlice: () => Promise<void>;
}

interface MeasurementInDatabase {
  readonly measurement: Measurement;
  readonly database: SeriesDatabase;
}

/**
 * Removes series from the index in batches. The first operation drops the points of all of them.
 */
async function removeSeries(
  seriesIds: SeriesIds,
  { measurement, database }: MeasurementInDatabase,
  { models, shard, signal, nextSlice }: SlicedRemovalContext,
): Promise<void> {
  const { catalog, index } = models;
  const what = { seriesIds, policyIds: database.policies.map(({ id }) => id) };
  const { length } = seriesIds;
  for (let start = 0; start < length; start += SERIES_PER_OPERATION) {
    if (start > 0) await nextSlice();
    signal.throwIfAborted();
    const ids = seriesIds.subarray(start, start + SERIES_PER_OPERATION);
    const drafted =
      ids.length < DRAFTED_SERIES_MIN
        ? undefined
        : await shard.drafts.build((draft) => removeTagsInSteps(draft, measurement.id, ids));
    const removal = shard.execute((tx) => {
      tx.useReserve();
      if (catalog.measurementById(measurement.id) !== measurement) return true;
      if (start === 0) {
        const isAll = length >= index.seriesCount(measurement.id);
        if (isAll && subtractIds(index.seriesOf(tx, measurement.id), seriesIds).length === 0) {
          dropMeasurement(tx, { measurement, database }, models);
          return true;
        }
        models.points.drop(tx, what);
      }
      index.removeDraftedSeries(tx, { measurementId: measurement.id, ids, drafted });
      return false;
    });
    const isOver = await removal.finally(() => drafted?.draft.release());
    if (isOver) return;
  }
  // Drop the points again, because series in later batches may have received new points meanwhile.
  if (length <= SERIES_PER_OPERATION) return;
  await shard.execute((tx) => {
    tx.useReserve();
    models.points.drop(tx, what);
  });
}

/** Rejects a condition on fields with the message of InfluxDB 1.x, which begins with a shard id. */
function refuseFields(condition: Expression | undefined, measurement: Measurement): void {
  if (condition === undefined || !mentionsField(condition, measurement)) return;
  const message = "shard 1: fields not supported in WHERE clause during deletion";
  throw seriesError("INVALID_ARGUMENT", message);
}

function dropMeasurement(
  tx: Transaction,
  { measurement, database }: MeasurementInDatabase,
  { catalog, index, points }: SeriesModels,
): void {
  const seriesIds = index.seriesOf(tx, measurement.id);
  points.drop(tx, { seriesIds, policyIds: database.policies.map(({ id }) => id) });
  index.removeMeasurement(tx, measurement.id);
  catalog.removeMeasurement(tx, measurement);
}
