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
import type { Measurement } from "../../../models/series/catalog/measurement.ts";
import type { RetentionPolicy } from "../../../models/series/catalog/retention-policy.ts";
import type { WindowPlace } from "../../../models/series/catalog/rows.ts";
import { intersectIds } from "../../../models/series/index/series-ids.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { SeriesModels } from "../state/series-models.ts";
import type { SeriesState } from "../state/series-state.ts";
import { shardsOf } from "../show/show-server.ts";

/** Series that one operation looks at. */
const SERIES_PER_OPERATION = 256;

export interface DoomedWindow {
  readonly at: WindowPlace;
  readonly database: SeriesDatabase;
  /** Whether it is still to be dropped, with its policy as it is now. */
  readonly isDoomed: (policy: RetentionPolicy) => boolean;
}

export interface DropParts {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly models: Pick<SeriesModels, "catalog" | "index" | "storage">;
}

/** Its points must be in blocks. Durable when it resolves. */
export async function dropWindow(window: DoomedWindow, parts: DropParts): Promise<void> {
  const { shard, models } = parts;
  const ids = await seriesIn(window.at, parts);
  const gone: number[] = [];
  for (const measurement of models.catalog.measurements(window.database)) {
    const members = intersectIds(models.index.seriesOf(shard.tip, measurement.id), ids);
    for (let start = 0; start < members.length; start += SERIES_PER_OPERATION) {
      if (!isStillDoomed(window, parts)) break;
      const part = members.subarray(start, start + SERIES_PER_OPERATION);
      gone.push(...(await removeSeries(window, { measurement, part }, parts)));
    }
  }
  await shard.execute((tx) => {
    tx.useReserve();
    const { at } = window;
    const policy = policyNow(window, parts);
    if (policy === undefined) return;
    if (isStillDoomed(window, parts)) {
      models.storage.dropWindow(tx, at);
      const left = models.storage.windows(at.policyId);
      const others = left.filter(({ startHour }) => startHour !== at.startHour);
      models.catalog.removeEmptyGroups(tx, policy, { gone: at, left: others });
    }
    // The window was changed meanwhile: only points of series that are no longer in the index are
    // dropped.
    else models.storage.dropSeries(tx, { seriesIds: gone, policyIds: [at.policyId] });
  });
}

/** DROP SHARD: the window that SHOW SHARDS has under this number. */
export async function dropShard(id: bigint, state: SeriesState, parts: DropParts): Promise<void> {
  const found = shardsOf(state).find((each) => BigInt(each.id) === id);
  if (found === undefined) return;
  const database = parts.models.catalog.needDatabase(found.database);
  // Only blocks are searched for series.
  await parts.models.storage.seal();
  const { policyId, startHour } = found;
  await dropWindow({ at: { policyId, startHour }, database, isDoomed: () => true }, parts);
}

async function seriesIn(at: WindowPlace, { clock, models }: DropParts): Promise<Uint32Array> {
  const ids: number[] = [];
  for (let from = 0; ; ) {
    const part = models.storage.seriesIn(at, { from, limit: SERIES_PER_OPERATION });
    for (const id of part) ids.push(id);
    if (part.length < SERIES_PER_OPERATION) return Uint32Array.from(ids);
    from = (part.at(-1) as number) + 1;
    await new Promise<void>((resolve) => clock.soon(resolve));
  }
}

/** Removes those of the series that have points in no other window; returns which. */
function removeSeries(
  window: DoomedWindow,
  { measurement, part }: { readonly measurement: Measurement; readonly part: Uint32Array },
  parts: DropParts,
): Promise<Uint32Array> {
  const { catalog, index, storage } = parts.models;
  return parts.shard.execute((tx) => {
    tx.useReserve();
    const isThere = catalog.measurementById(measurement.id) === measurement;
    if (!isThere || !isStillDoomed(window, parts)) return new Uint32Array(0);
    const policyIds = catalog.needDatabase(window.database.name).policies.map(({ id }) => id);
    const gone = part.filter((seriesId) => {
      return !storage.hasPointsElsewhere(tx, { seriesId, policyIds, but: window.at });
    });
    if (gone.length === 0) return gone;
    index.removeSeries(tx, measurement.id, gone);
    if (index.seriesCount(measurement.id) === 0) {
      index.removeMeasurement(tx, measurement.id);
      catalog.removeMeasurement(tx, measurement);
    }
    return gone;
  });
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
