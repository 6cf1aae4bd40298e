/**
 * Removes series without points from the index, and removes a measurement when its last series is
 * removed.
 */
import type { Measurement } from "../../../models/series/catalog/measurement.ts";
import type { TimeWindowId } from "../../../models/series/catalog/rows.ts";
import { nextUpkeepSlice } from "../../../ports/scheduler.ts";
import type { SeriesModels } from "../state/series-models.ts";
import { overlapCommits } from "./overlap-commits.ts";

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
  candidates: Iterable<PossiblyEmptySeries> | AsyncIterable<PossiblyEmptySeries>,
  models: SeriesModels,
): Promise<number[]> {
  const removed: number[] = [];
  await overlapCommits(async (add) => {
    for await (const each of candidates) {
      const { measurement, seriesIds } = each;
      const partSize = partSizeOf(seriesIds.length, policiesOf(measurement, models), models);
      for (let at = 0; ; at += partSize) {
        // An operation that removes nothing does not wait for the disk, so it never yields by itself.
        await nextUpkeepSlice(models.clock, "removing empty series");
        if (at >= seriesIds.length || !isWanted(each, models)) break;
        const part = { ...each, seriesIds: seriesIds.subarray(at, at + partSize) };
        await add(removePart(part, models).then((ids) => removed.push(...ids)));
      }
    }
  });
  return removed;
}

async function removePart(
  part: PossiblyEmptySeries,
  models: SeriesModels,
): Promise<Iterable<number>> {
  const { measurement, seriesIds, doomed } = part;
  const { catalog, index } = models;
  for (;;) {
    const { points } = models;
    const policyIds = policiesOf(measurement, models);
    const request = { seriesIds, policyIds, but: doomed?.at };
    const removedIds = await points.withEmptySeries(request, (tx, empty) => {
      // Check again if the point store or the policies have changed, because the result may have
      // missed points.
      if (models.points !== points) return undefined;
      if (String(policiesOf(measurement, models)) !== String(policyIds)) return undefined;
      if (empty.length === 0 || !isWanted(part, models)) return [];
      tx.useReserve();
      index.removeSeries(tx, measurement.id, empty);
      if (index.seriesCount(measurement.id) > 0) return empty;
      index.removeMeasurement(tx, measurement.id);
      catalog.removeMeasurement(tx, measurement);
      return empty;
    });
    if (removedIds !== undefined) return removedIds;
  }
}

function isWanted(
  { measurement, doomed }: PossiblyEmptySeries,
  { catalog }: SeriesModels,
): boolean {
  return catalog.measurementById(measurement.id) === measurement && doomed?.isStill() !== false;
}

function policiesOf({ databaseId }: Measurement, { catalog }: SeriesModels): number[] {
  return catalog.databaseById(databaseId)?.policies.map(({ id }) => id) ?? [];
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
