/**
 * Drops a window of a policy with all its points: because it is too old, or for DROP SHARD.
 *
 *   its series that have points nowhere else leave the index, some at a time
 *   ─▶ a measurement without series is removed
 *   ─▶ the window is dropped: its files go
 *
 * The window is dropped last: after a crash, running the same steps again does the rest.
 */
import type { SeriesDatabase } from "../../../models/series/catalog/catalog.ts";
import type { RetentionPolicy } from "../../../models/series/catalog/retention-policy.ts";
import type { WindowPlace } from "../../../models/series/catalog/rows.ts";
import { ascendingIds, intersectIds } from "../../../models/series/index/series-ids.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { SeriesModels } from "../state/series-models.ts";
import { shardsOf } from "../show/show-server.ts";
import { removeEmptySeries } from "./empty-series.ts";

export interface DropParts {
  readonly shard: Shard;
  readonly models: SeriesModels;
}

export interface DoomedWindow {
  readonly at: WindowPlace;
  readonly database: SeriesDatabase;
  /** Whether it is still to be dropped, with its policy as it is now. */
  readonly isDoomed: (policy: RetentionPolicy) => boolean;
}

/** Its points must be in blocks. Durable when it resolves. */
export async function dropWindow(window: DoomedWindow, parts: DropParts): Promise<void> {
  const { shard, models } = parts;
  const { at } = window;
  const ids = await models.points.seriesIn(at);
  const doomed = { at, isStill: () => isStillDoomed(window, parts) };
  const gone: number[][] = [];
  for (const measurement of models.catalog.measurements(window.database)) {
    const seriesIds = intersectIds(models.index.seriesOf(shard.tip, measurement.id), ids);
    gone.push(await removeEmptySeries({ measurement, seriesIds, doomed }, models));
  }
  await models.points.withWindows(at.policyId, (tx, windows) => {
    tx.useReserve();
    const policy = policyNow(window, parts);
    if (policy === undefined) return;
    const policyIds = [at.policyId];
    if (isStillDoomed(window, parts)) {
      models.points.drop(tx, { policyIds, startHour: at.startHour });
      const left = windows.filter(({ startHour }) => startHour !== at.startHour);
      models.catalog.removeEmptyGroups(tx, policy, { gone: at, left });
    }
    // The window was changed meanwhile: only points of series that are no longer in the index are
    // dropped.
    else models.points.drop(tx, { policyIds, seriesIds: ascendingIds(gone.flat()) });
  });
}

/** DROP SHARD: the window that SHOW SHARDS has under this number. */
export async function dropShard(id: bigint, parts: DropParts): Promise<void> {
  const { models } = parts;
  const shards = shardsOf(models, await models.points.windows());
  const found = shards.find((each) => BigInt(each.id) === id);
  if (found === undefined) return;
  const database = models.catalog.needDatabase(found.database);
  // Only blocks are searched for series.
  await models.points.seal();
  const { policyId, startHour } = found;
  await dropWindow({ at: { policyId, startHour }, database, isDoomed: () => true }, parts);
}

function isStillDoomed(window: DoomedWindow, parts: DropParts): boolean {
  const policy = policyNow(window, parts);
  return policy !== undefined && window.isDoomed(policy);
}

/** The window's policy as it is now, if it was not dropped. */
export function policyNow(
  { at, database }: DoomedWindow,
  parts: DropParts,
): RetentionPolicy | undefined {
  const now = parts.models.catalog.database(database.name);
  return now?.id === database.id ? now.policies.find(({ id }) => id === at.policyId) : undefined;
}
