/**
 * Drops storage windows with all their points, when they expire or for DROP SHARD.
 *
 *   series with no points in other windows are removed from the index, in batches
 *   ─▶ measurements without series are removed
 *   ─▶ the windows' files are deleted
 *
 * The windows themselves are dropped last, so repeating the steps after a crash completes the work.
 */
import type { Steps } from "../../../base/steps.ts";
import type { SeriesDatabase } from "../../../models/series/catalog/catalog.ts";
import type { RetentionPolicy } from "../../../models/series/catalog/retention-policy.ts";
import { intersectIdsInSteps } from "../../../models/series/index/series-id-steps.ts";
import { unionIdsInSteps } from "../../../models/series/index/series-id-union.ts";
import { emptySeriesIds, toSortedSeriesIds } from "../../../models/series/index/series-ids.ts";
import type { SeriesIds } from "../../../models/series/index/series-ids.ts";
import { runInSlices } from "../../../ports/run-slice.ts";
import { nextUpkeepSlice } from "../../../ports/scheduler.ts";
import type { Shard } from "../../../shard/shard.ts";
import { readTipInSlices } from "../state/read-tip-in-slices.ts";
import type { SeriesModels } from "../state/series-models.ts";
import { windowsAsInfluxShards } from "../show/show-server.ts";
import { removeEmptySeries } from "./empty-series.ts";
import type { PossiblyEmptySeries } from "./empty-series.ts";

export interface DropWindowDependencies {
  readonly shard: Shard;
  readonly models: SeriesModels;
}

/** Windows of one retention policy. */
export interface WindowsToDrop {
  readonly database: SeriesDatabase;
  readonly policyId: number;
  readonly startHours: readonly number[];
  /** Returns true if the window must still be dropped under the current policy. */
  readonly isDoomed: (policy: RetentionPolicy, startHour: number) => boolean;
}

/** Drops windows whose points are all sealed into blocks. Resolves when that is durable. */
export async function dropStorageWindows(
  what: WindowsToDrop,
  deps: DropWindowDependencies,
): Promise<void> {
  const { shard, models } = deps;
  const { policyId } = what;
  const windows = what.startHours.map((startHour) => ({ policyId, startHour }));
  let ids = emptySeriesIds;
  for (const at of windows) {
    const sets = [ids, await models.points.seriesIn(at)];
    ids = await runInSlices(unionIdsInSteps(sets), models.clock);
    await nextUpkeepSlice(models.clock, "dropping windows of time series");
  }
  const doomed = { windows, isStill: () => shouldStillDrop(what, deps) };
  async function* candidates(): AsyncIterable<PossiblyEmptySeries> {
    for (const measurement of models.catalog.measurements(what.database)) {
      const seriesIds = await readTipInSlices(shard, models.clock, (view) => {
        return seriesAmong(models.index.seriesOf(view, measurement.id), ids);
      });
      yield { measurement, seriesIds };
    }
  }
  const removedIds = await removeEmptySeries(candidates(), { shard, models, doomed });
  await models.points.withWindows(policyId, (tx, stored) => {
    tx.useReserve();
    const policy = currentPolicyOf(what, deps);
    if (policy === undefined) return;
    const policyIds = [policyId];
    if (!shouldStillDrop(what, deps)) {
      // The windows are to be kept after all, so drop only the points of series that were already
      // removed from the index.
      return models.points.drop(tx, { policyIds, seriesIds: toSortedSeriesIds(removedIds) });
    }
    const hours = new Set(what.startHours);
    const left = stored.filter(({ startHour }) => !hours.has(startHour));
    for (const gone of windows) {
      models.points.drop(tx, { policyIds, startHour: gone.startHour });
      models.catalog.removeEmptyGroups(tx, policy, { gone, left });
    }
  });
}

function* seriesAmong(series: Steps<SeriesIds>, ids: SeriesIds): Steps<SeriesIds> {
  return yield* intersectIdsInSteps(yield* series, ids);
}

/** Executes DROP SHARD, which drops the window that SHOW SHARDS lists under this id. */
export async function executeDropShard(id: bigint, deps: DropWindowDependencies): Promise<void> {
  const { models } = deps;
  const shards = windowsAsInfluxShards(models, await models.points.windows());
  const found = shards.find((each) => BigInt(each.id) === id);
  if (found === undefined) return;
  const database = models.catalog.requireDatabase(found.database);
  // Flush in-memory points to blocks first, because dropStorageWindows() finds series only in
  // blocks.
  await models.points.seal();
  const { policyId, startHour } = found;
  const windows = { database, policyId, startHours: [startHour], isDoomed: () => true };
  await dropStorageWindows(windows, deps);
}

function shouldStillDrop(what: WindowsToDrop, deps: DropWindowDependencies): boolean {
  const policy = currentPolicyOf(what, deps);
  return policy !== undefined && what.startHours.every((hour) => what.isDoomed(policy, hour));
}

/** Returns the windows' current policy, or undefined if the policy was dropped. */
export function currentPolicyOf(
  { policyId, database }: WindowsToDrop,
  deps: DropWindowDependencies,
): RetentionPolicy | undefined {
  const now = deps.models.catalog.database(database.name);
  return now?.id === database.id ? now.policies.find(({ id }) => id === policyId) : undefined;
}
