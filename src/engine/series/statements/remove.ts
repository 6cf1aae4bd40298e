/**
 * Executes the statements that remove whole series: DROP SERIES, DROP MEASUREMENT, and DELETE with
 * only tag conditions. delete-points.ts handles other DELETE statements.
 */
import type { CancelSignal } from "../../../base/cancellation.ts";
import { afterCommittedSteps } from "../../../base/outcome.ts";
import { finishSteps, forEachInSteps } from "../../../base/steps.ts";
import type { Expression, Statement, StatementOf } from "../../../influxql/ast.ts";
import { extractTimeRange } from "../../../influxql/select/compile/time-condition.ts";
import type { SeriesDatabase } from "../../../models/series/catalog/catalog.ts";
import type { Measurement } from "../../../models/series/catalog/measurement.ts";
import { databaseNotFoundError, seriesError } from "../../../models/series/catalog/series-error.ts";
import { seriesCountKey } from "../../../models/series/index/index-rows.ts";
import { removeTagsInSteps } from "../../../models/series/index/remove-series.ts";
import type { SeriesIds } from "../../../models/series/index/series-ids.ts";
import { readSeriesCounts } from "../../../models/series/index/series-tombstones.ts";
import { prepareDroppedSeries } from "../../../models/series/points/drop-markers.ts";
import { schedulerOf } from "../../../ports/scheduler.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { findMatchingSeriesIdsPausable, mentionsTime } from "../state/match-series.ts";
import type { SeriesMatchContext } from "../state/match-series.ts";
import type { SeriesModels } from "../state/series-models.ts";
import { matchingMeasurements } from "../state/statement-context.ts";
import type { SeriesStatementContext } from "../state/statement-context.ts";
import type { PausableSteps } from "../state/steps.ts";
import { mentionsField } from "./delete-points.ts";
import { overlapCommits } from "./overlap-commits.ts";

/** The number of series that one operation removes from the index. */
const SERIES_PER_OPERATION = 4096;
/** Each series can be in a tag block of its own, and rewriting this many takes about 20 ms. */
const DRAFTED_SERIES_MIN = 128;

/** Listing and encoding this many takes about 25 ms. */
export const SERIES_LISTED_AT_ONCE_MAX = 200_000;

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
    return await dropMeasurementByName(statement.name, database, { ...context, models });
  }
  const { condition, kind } = statement;
  if (kind === "drop series" && mentionsTime(condition)) {
    const message = "DROP SERIES doesn't support time in WHERE clause";
    throw seriesError("INVALID_ARGUMENT", message);
  }
  // Validate the condition even if there is nothing to remove.
  extractTimeRange(condition, { now: state.now, zone: undefined });
  const measurements = await context.run(measurementsWithoutFields(statement, database, state));
  const progress = { hasRemoved: false };
  const sliced = { ...context, models, nextSlice, progress };
  try {
    await overlapCommits(async (add) => {
      for (const [at, measurement] of measurements.entries()) {
        if (at > 0) await nextSlice();
        const found = await readSnapshot(context, (view) => {
          return seriesToRemove(condition, { index: models.index, view, measurement });
        });
        const removal = removeSeries(found, { measurement, database }, sliced);
        // A large removal costs more than its fsyncs, and its draft takes memory.
        await (found.seriesIds.length < DRAFTED_SERIES_MIN ? add(removal) : removal);
      }
    });
  } catch (error) {
    throw progress.hasRemoved ? afterCommittedSteps(error) : error;
  }
}

function* measurementsWithoutFields(
  { sources, condition }: StatementOf<"drop series" | "delete">,
  database: SeriesDatabase,
  state: SeriesStatementContext,
): PausableSteps<readonly Measurement[]> {
  const measurements = yield* matchingMeasurements(state, database, sources);
  yield* forEachInSteps(measurements, (measurement) => {
    refuseFields(condition, measurement);
    return 0;
  });
  return measurements;
}

/** Reads a durable snapshot, which is released before the possibly long removal begins. */
async function readSnapshot<T>(
  { shard, run }: SeriesRemovalContext,
  read: (view: ReadView) => PausableSteps<T>,
): Promise<T> {
  const view = shard.snapshot();
  try {
    return await run(read(view));
  } finally {
    view.release();
  }
}

interface MatchingSeries {
  readonly seriesIds: SeriesIds;
  /** Whether the measurement had no other series in the snapshot. */
  readonly isAll: boolean;
}

function* seriesToRemove(
  condition: Expression | undefined,
  context: SeriesMatchContext,
): PausableSteps<MatchingSeries> {
  const seriesIds = yield* findMatchingSeriesIdsPausable(condition, context);
  const { count } = readSeriesCounts(context.view.get(seriesCountKey(context.measurement.id)));
  return { seriesIds, isAll: seriesIds.length === count };
}

/**
 * Drops a measurement in one operation. Many series are listed in slices before it, and the operation
 * adds the newer ones. Otherwise it starts at once, so that no later call of the client overtakes it.
 */
async function dropMeasurementByName(
  name: string,
  database: SeriesDatabase,
  context: SeriesRemovalContext & { readonly models: SeriesModels },
): Promise<void> {
  const { shard, models } = context;
  const { catalog, index, points } = models;
  for (let isDone = false; !isDone;) {
    const id = catalog.measurement(database, name)?.id;
    const isLarge = id !== undefined && index.seriesCount(id) > SERIES_LISTED_AT_ONCE_MAX;
    const listed = isLarge
      ? await readSnapshot(context, (view) => index.seriesOf(view, id))
      : undefined;
    const parts = listed === undefined ? [] : await context.run(prepareDroppedSeries(listed));
    isDone = await shard.execute((tx) => {
      tx.useReserve();
      // The database may have been dropped, or given other policies, during the listing.
      const now = catalog.databaseById(database.id);
      const measurement = now && catalog.measurement(now, name);
      if (now === undefined || measurement === undefined) return true;
      if (listed !== undefined && measurement.id !== id) return false;
      const policyIds = now.policies.map((policy) => policy.id);
      const others =
        listed === undefined
          ? finishSteps(index.seriesOf(tx, measurement.id))
          : index.seriesAfter(tx, measurement.id, listed.at(-1) ?? 0);
      for (const part of [...parts, { seriesIds: others }]) points.drop(tx, { ...part, policyIds });
      removeMeasurement(tx, measurement, models);
      return true;
    });
  }
}

interface SlicedRemovalContext extends SeriesRemovalContext {
  readonly models: SeriesModels;
  readonly nextSlice: () => Promise<void>;
  readonly progress: { hasRemoved: boolean };
}

interface MeasurementInDatabase {
  readonly measurement: Measurement;
  readonly database: SeriesDatabase;
}

/**
 * Removes series from the index in batches, between which other requests run. Each batch drops
 * only its own points, because a series must get no new ones after that, even if the statement ends early.
 */
async function removeSeries(
  { seriesIds, isAll }: MatchingSeries,
  { measurement, database }: MeasurementInDatabase,
  { models, shard, signal, run, nextSlice, progress }: SlicedRemovalContext,
): Promise<void> {
  const { catalog, index } = models;
  const policyIds = database.policies.map(({ id }) => id);
  const parts = isAll ? await run(prepareDroppedSeries(seriesIds)) : [];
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
      const lastId = seriesIds[length - 1] as number;
      if (start === 0 && isAll && index.seriesAfter(tx, measurement.id, lastId).length === 0) {
        for (const part of parts) models.points.drop(tx, { ...part, policyIds });
        removeMeasurement(tx, measurement, models);
        return true;
      }
      models.points.drop(tx, { seriesIds: ids.slice(), policyIds });
      index.removeDraftedSeries(tx, { measurementId: measurement.id, ids, drafted });
      // Another statement may have removed the series that did not match.
      if (index.seriesCount(measurement.id) === 0) removeMeasurement(tx, measurement, models);
      return false;
    });
    const isOver = await removal.finally(() => drafted?.draft.release());
    progress.hasRemoved = true;
    if (isOver) return;
  }
}

/** Rejects a condition on fields with the message of InfluxDB 1.x, which begins with a shard id. */
function refuseFields(condition: Expression | undefined, measurement: Measurement): void {
  if (condition === undefined || !mentionsField(condition, measurement)) return;
  const message = "shard 1: fields not supported in WHERE clause during deletion";
  throw seriesError("INVALID_ARGUMENT", message);
}

function removeMeasurement(
  tx: Transaction,
  measurement: Measurement,
  { catalog, index }: SeriesModels,
): void {
  index.removeMeasurement(tx, measurement.id);
  catalog.removeMeasurement(tx, measurement);
}
