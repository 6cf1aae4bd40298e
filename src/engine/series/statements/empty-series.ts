/**
 * Removes series without points from the index, and removes a measurement when its last series is
 * removed.
 */
import type { Measurement } from "../../../models/series/catalog/measurement.ts";
import type { TimeWindowId } from "../../../models/series/catalog/rows.ts";
import { unionIdsInSteps } from "../../../models/series/index/series-id-union.ts";
import { intersectIds, splitIds } from "../../../models/series/index/series-ids.ts";
import type { SeriesIds } from "../../../models/series/index/series-ids.ts";
import { runInSlices } from "../../../ports/run-slice.ts";
import { nextUpkeepSlice } from "../../../ports/scheduler.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { EmptySeries } from "../points/point-store.ts";
import type { SeriesModels } from "../state/series-models.ts";
import { overlapCommits } from "./overlap-commits.ts";

/** A search visits every window, so it covers the series of many measurements. */
const SERIES_PER_SEARCH = 32_768;
const SERIES_PER_OPERATION = 256;

export interface PossiblyEmptySeries {
  readonly measurement: Measurement;
  readonly seriesIds: SeriesIds;
}

export interface EmptySeriesContext {
  readonly shard: Shard;
  readonly models: SeriesModels;
  /** Windows that are being dropped. Their points are ignored as long as isStill() returns true. */
  readonly doomed?: { readonly windows: readonly TimeWindowId[]; isStill(): boolean };
}

interface RemovalContext extends EmptySeriesContext {
  /** Collects the ids of the removed series. */
  readonly removed: number[];
}

/**
 * Removes the given series that are empty, which must belong to one database. Resolves with their
 * ids when that is durable.
 */
export async function removeEmptySeries(
  candidates: Iterable<PossiblyEmptySeries> | AsyncIterable<PossiblyEmptySeries>,
  context: EmptySeriesContext,
): Promise<number[]> {
  const removal: RemovalContext = { ...context, removed: [] };
  let batch: PossiblyEmptySeries[] = [];
  let count = 0;
  const removeBatch = async (): Promise<void> => {
    while (batch.length > 0) batch = await searchAndRemove(batch, removal);
    count = 0;
  };
  for await (const { measurement, seriesIds: all } of candidates) {
    for (const seriesIds of splitIds(all, SERIES_PER_SEARCH)) {
      batch.push({ measurement, seriesIds });
      count += seriesIds.length;
      if (count >= SERIES_PER_SEARCH) await removeBatch();
    }
    await nextUpkeepSlice(context.models.clock, "removing empty series");
  }
  await removeBatch();
  return removal.removed;
}

/** Resolves with the series that must be searched again, because the search may have missed points. */
async function searchAndRemove(
  candidates: readonly PossiblyEmptySeries[],
  context: RemovalContext,
): Promise<PossiblyEmptySeries[]> {
  const { shard, models, doomed, removed } = context;
  const batch = candidates.filter(({ measurement }) => isWanted(measurement, context));
  const [first] = batch;
  if (first === undefined) return [];
  const all = await runInSlices(unionIdsInSteps(batch.map((it) => it.seriesIds)), models.clock);
  const { points } = models;
  const policyIds = policiesOf(first.measurement, models);
  const again: PossiblyEmptySeries[] = [];
  const removePart = (tx: Transaction, part: PossiblyEmptySeries, empty: EmptySeries): void => {
    const { measurement } = part;
    if (!isWanted(measurement, context)) return;
    const hasSamePolicies = String(policiesOf(measurement, models)) === String(policyIds);
    const seriesIds = empty.unwritten(part.seriesIds);
    if (seriesIds === undefined || models.points !== points || !hasSamePolicies) again.push(part);
    else if (seriesIds.length > 0) {
      removeFromIndex(tx, { measurement, seriesIds }, models);
      tx.onDurable(() => removed.push(...seriesIds));
    }
  };
  const request = { seriesIds: all, policyIds, ignored: doomed?.windows ?? [] };
  await points.withEmptySeries(request, (empty) => {
    return overlapCommits(async (add) => {
      for (const { measurement, seriesIds: own } of batch) {
        for (const seriesIds of splitIds(intersectIds(own, empty.ids), SERIES_PER_OPERATION)) {
          await nextUpkeepSlice(models.clock, "removing empty series");
          await add(shard.execute((tx) => removePart(tx, { measurement, seriesIds }, empty)));
        }
      }
    });
  });
  return again;
}

function removeFromIndex(
  tx: Transaction,
  { measurement, seriesIds }: PossiblyEmptySeries,
  { catalog, index }: SeriesModels,
): void {
  tx.useReserve();
  index.removeSeries(tx, measurement.id, seriesIds);
  if (index.seriesCount(measurement.id) > 0) return;
  index.removeMeasurement(tx, measurement.id);
  catalog.removeMeasurement(tx, measurement);
}

function isWanted(measurement: Measurement, { models, doomed }: EmptySeriesContext): boolean {
  const exists = models.catalog.measurementById(measurement.id) === measurement;
  return exists && doomed?.isStill() !== false;
}

function policiesOf({ databaseId }: Measurement, { catalog }: SeriesModels): number[] {
  return catalog.databaseById(databaseId)?.policies.map(({ id }) => id) ?? [];
}
