/**
 * Removes series without points from the index, and removes a measurement when its last series is
 * removed.
 */
import type { Measurement } from "../../../models/series/catalog/measurement.ts";
import type { TimeWindowId } from "../../../models/series/catalog/rows.ts";
import type { SeriesModels } from "../state/series-models.ts";

/** The number of series that one operation checks. */
const SERIES_PER_OPERATION = 256;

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
  for (let at = 0; at < seriesIds.length && isWanted();) {
    const { points } = models;
    const policyIds = policiesNow();
    const part = seriesIds.subarray(at, at + SERIES_PER_OPERATION);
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
    at += SERIES_PER_OPERATION;
  }
  return removed;
}
