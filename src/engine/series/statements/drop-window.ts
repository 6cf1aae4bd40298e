/**
 * Drops a storage window with all its points, when it expires or for DROP SHARD.
 *
 *   series with no points in other windows are removed from the index, in batches
 *   ─▶ measurements without series are removed
 *   ─▶ the window's files are deleted
 *
 * The window itself is dropped last, so repeating the steps after a crash completes the work.
 */
import type { Steps } from "../../../base/steps.ts";
import type { SeriesDatabase } from "../../../models/series/catalog/catalog.ts";
import type { RetentionPolicy } from "../../../models/series/catalog/retention-policy.ts";
import type { TimeWindowId } from "../../../models/series/catalog/rows.ts";
import { intersectIdsInSteps } from "../../../models/series/index/series-id-steps.ts";
import { toSortedSeriesIds } from "../../../models/series/index/series-ids.ts";
import type { SeriesIds } from "../../../models/series/index/series-ids.ts";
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

export interface WindowToDrop {
  readonly at: TimeWindowId;
  readonly database: SeriesDatabase;
  /** Returns true if the window must still be dropped under the current policy. */
  readonly isDoomed: (policy: RetentionPolicy) => boolean;
}

/** Drops a window whose points are all sealed into blocks. Resolves when that is durable. */
export async function dropStorageWindow(
  window: WindowToDrop,
  deps: DropWindowDependencies,
): Promise<void> {
  const { shard, models } = deps;
  const { at } = window;
  const ids = await models.points.seriesIn(at);
  const doomed = { at, isStill: () => shouldStillDrop(window, deps) };
  async function* candidates(): AsyncIterable<PossiblyEmptySeries> {
    for (const measurement of models.catalog.measurements(window.database)) {
      const seriesIds = await readTipInSlices(shard, models.clock, (view) => {
        return seriesAmong(models.index.seriesOf(view, measurement.id), ids);
      });
      yield { measurement, seriesIds, doomed };
    }
  }
  const removedIds = await removeEmptySeries(candidates(), models);
  await models.points.withWindows(at.policyId, (tx, windows) => {
    tx.useReserve();
    const policy = retentionPolicyOfWindow(window, deps);
    if (policy === undefined) return;
    const policyIds = [at.policyId];
    if (shouldStillDrop(window, deps)) {
      models.points.drop(tx, { policyIds, startHour: at.startHour });
      const left = windows.filter(({ startHour }) => startHour !== at.startHour);
      models.catalog.removeEmptyGroups(tx, policy, { gone: at, left });
    }
    // The window is to be kept after all, so drop only the points of series that were already
    // removed from the index.
    else models.points.drop(tx, { policyIds, seriesIds: toSortedSeriesIds(removedIds) });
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
  // Flush in-memory points to blocks first, because dropStorageWindow() finds series only in
  // blocks.
  await models.points.seal();
  const { policyId, startHour } = found;
  await dropStorageWindow({ at: { policyId, startHour }, database, isDoomed: () => true }, deps);
}

function shouldStillDrop(window: WindowToDrop, deps: DropWindowDependencies): boolean {
  const policy = retentionPolicyOfWindow(window, deps);
  return policy !== undefined && window.isDoomed(policy);
}

/** Returns the window's current policy, or undefined if the policy was dropped. */
export function retentionPolicyOfWindow(
  { at, database }: WindowToDrop,
  deps: DropWindowDependencies,
): RetentionPolicy | undefined {
  const now = deps.models.catalog.database(database.name);
  return now?.id === database.id ? now.policies.find(({ id }) => id === at.policyId) : undefined;
}
