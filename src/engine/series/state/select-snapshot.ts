/** Opens the snapshots that a SELECT reads: one of the index, and one of each shard's points. */
import type { ShardPointReader } from "../../../influxql/shard-point-reader.ts";
import type { PacingContext } from "../../../influxql/select/plan/pacer.ts";
import type { Shard } from "../../../shard/shard.ts";
import { createShardPointReader } from "../points/point-views.ts";
import type { SeriesModels } from "./series-models.ts";
import { StorageDataSource } from "./storage-data-source.ts";
import type { TagCache } from "./storage-data-source.ts";

interface SelectSnapshotDependencies {
  readonly shard: Shard;
  readonly models: SeriesModels;
  readonly tags: TagCache;
}

export interface SelectSnapshot {
  readonly data: StorageDataSource;
  /** Access to the points on all shards, or undefined if `data` has all points. */
  readonly shards: ShardPointReader | undefined;
  readonly release: () => void;
}

/**
 * Opens a snapshot with only this shard's points, which is enough for planning. The caller must
 * release it.
 */
export function openLocalDataSource({
  shard,
  models,
  tags,
}: SelectSnapshotDependencies): StorageDataSource {
  const snapshot = shard.snapshot();
  const points = models.storage.view();
  const lookups = models.lookups.current();
  return new StorageDataSource({ models, tags, snapshot, points, lookups });
}

/** Opens snapshots of all shards. With a single shard, the result is returned synchronously. */
export function openSelectSnapshot(
  deps: SelectSnapshotDependencies,
  pace: PacingContext,
): SelectSnapshot | Promise<SelectSnapshot> {
  const { points } = deps.models;
  const data = openLocalDataSource(deps);
  if (!points.isSpread) return { data, shards: undefined, release: () => data.release() };
  return points.views(pace).then(
    (views) => {
      const release = (): void => {
        views.release();
        data.release();
      };
      return { data, shards: createShardPointReader(views), release };
    },
    (error: unknown) => {
      data.release();
      throw error;
    },
  );
}
