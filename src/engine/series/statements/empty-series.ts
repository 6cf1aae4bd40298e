/**
 * Removes series without points from the index, and removes a measurement when its last series is
 * removed.
 */
import type { Measurement } from "../../../models/series/catalog/measurement.ts";
import type { TimeWindowId } from "../../../models/series/catalog/rows.ts";
import { nextUpkeepSlice } from "../../../ports/scheduler.ts";
import type { SeriesModels } from "../state/series-models.ts";

/** An empty series is looked up in every window, so an operation checks fewer if there are many. */
const LOOKUPS_PER_OPERATION = 2048;
const SERIES_PER_OPERATION = { min: 8, max: 256 };

export interface PossiblyEmptySeries {
  readonly measurement: Measurement;
  readonly seriesIds: Uint32Array;
  /** A window that is being dropped. Its points are ignored as long as isStill() returns true. */
  readonly doomed?: { readonly at: TimeWindowId; isStill(): boolean };
}

/** Removes the given series that are empty. Resolves with their ids when that is durable. */
export async function removeEmptySeries(
  { measurement, seriesIds, doomed }: PossiblyEmptySeries,
  models: SeriesModels,
): Promise<number[]> {
  const { catalog, index } = models;
  const isWanted = (): boolean => {
    return catalog.measurementById(measurement.id) === measurement && doomed?.isStill() !== false;
  };
  const policiesNow = (): number[] => {
    return catalog.databaseById(measurement.databaseId)?.policies.map(({ id }) => id) ?? [];
  };
  const removed: number[] = [];
  const partSize = partSizeOf(seriesIds.length, policiesNow(), models);
  for (let at = 0; ;) {
    // An operation that removes nothing does not wait for the disk, so it never yields by itself.
    await nextUpkeepSlice(models.clock, "removing empty series");
    if (at >= seriesIds.length || !isWanted()) return removed;
    const { points } = models;
    const policyIds = policiesNow();
    const part = seriesIds.subarray(at, at + partSize);
    const request = { seriesIds: part, policyIds, but: doomed?.at };
    const removedIds = await points.withEmptySeries(request, (tx, empty) => {
      // Check again if the point store or the policies have changed, because the result may have
      // missed points.
      if (models.points !== points || String(policiesNow()) !== String(policyIds)) return undefined;
      if (empty.length === 0 || !isWanted()) return [];
      tx.useReserve();
      index.removeSeries(tx, measurement.id, empty);
      if (index.seriesCount(measurement.id) > 0) return empty;
      index.removeMeasurement(tx, measurement.id);
      catalog.removeMeasurement(tx, measurement);
      return empty;
    });
    if (removedIds === undefined) continue;
    removed.push(...removedIds);
    at += partSize;
  }
}

function partSizeOf(
  count: number,
  policyIds: readonly number[],
  { storage }: SeriesModels,
): number {
  const { min, max } = SERIES_PER_OPERATION;
  if (count <= min) return min;
  const windows = policyIds.reduce((sum, id) => sum + storage.windows(id).length, 1);
  return Math.max(min, Math.min(max, Math.floor(LOOKUPS_PER_OPERATION / windows)));
}
