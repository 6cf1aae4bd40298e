/** Checks and removes shard directories, for the process that manages a data directory's shards. */
import { CronosError } from "../../base/errors.ts";
import { nodeStateFile } from "../../cluster/node-file.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import { findLogDirectory } from "../../log/segments/log-directory.ts";
import type { Disk } from "../../ports/disk.ts";
import { removeDirectory } from "../../ports/real-directories.ts";
import { refuseUnfinishedCopy } from "../backup/unfinished-copy.ts";
import { shardDirectory } from "../layout/directories.ts";

const drainedName = /^\d+\.drained$/;

/**
 * Throws if a sharded directory lacks shard 0's log. Opening it would create a new, empty database.
 */
export async function checkMetaShardExists(disk: Disk, dataDir: string): Promise<void> {
  if ((await findLogDirectory(disk, dataDir)) !== undefined) return;
  if (await disk.exists(`${dataDir}/node`)) {
    const advice = "start it with --cluster, or with --detach to run it as a standalone server";
    throw new CronosError("INVALID_ARGUMENT", `Directory ${dataDir} belongs to a node: ${advice}`);
  }
  await refuseUnfinishedCopy(disk, dataDir);
  const text = `Database in ${dataDir} has further shards, but the log of shard 0 is missing`;
  throw new CronosError("CORRUPTION", `${text}: put it back, or restore a backup`);
}

export async function throwIfDetachInterrupted(disk: Disk, dataDir: string): Promise<void> {
  if ((await nodeStateFile(disk, dataDir).read())?.isDetaching !== true) return;
  const text = `A --detach of ${dataDir} was interrupted: run it again`;
  throw new CronosError("INVALID_ARGUMENT", text);
}

/** Throws CORRUPTION unless the first `count` shards have their logs. */
export async function checkShardsExist(disk: Disk, dataDir: string, count: number): Promise<void> {
  for (let shard = META_SHARD + 1; shard < count; shard++) {
    const path = shardDirectory(dataDir, shard);
    if ((await findLogDirectory(disk, path)) !== undefined) continue;
    const state = (await disk.exists(path)) ? "is empty or has no log" : "is missing";
    const text = `Database has data in ${path}, which ${state}`;
    throw new CronosError("CORRUPTION", `${text}: put it back, or restore a backup`);
  }
}

/** Returns true if an interrupted removal has left a drained shard's directory behind. */
export async function hasDrainedShards(disk: Disk, dataDir: string): Promise<boolean> {
  const names = await disk.list(`${dataDir}/shards`).catch(() => []);
  return names.some((name) => drainedName.test(name));
}

/** Removes shards that are drained and closed. `shards` must be in ascending order. */
export async function removeDrainedShards(
  disk: Disk,
  dataDir: string,
  shards: readonly number[],
): Promise<void> {
  const parent = `${dataDir}/shards`;
  await removeShards(disk, dataDir, shards);
  if ((await disk.list(parent)).length === 0) removeDirectory(parent);
}

/**
 * Removes a node's closed replicas and the remains of any interrupted removal. `shards/` always
 * exists afterwards, because isShardedNode() depends on it.
 */
export async function removeReplicas(
  disk: Disk,
  dataDir: string,
  shards: readonly number[],
): Promise<void> {
  await disk.makeDirectory(`${dataDir}/shards`);
  for (const shard of shards) {
    const path = shardDirectory(dataDir, shard);
    // Diverged rows are kept, because they may be the only copy of acknowledged writes.
    const saved = (await disk.list(path)).filter((name) => name.startsWith("diverged-"));
    for (const name of saved) await disk.rename(`${path}/${name}`, `${path}-${name}`);
  }
  await removeShards(disk, dataDir, shards);
}

/**
 * Renames each directory before deleting it, so that a partial one is not mistaken for a damaged
 * shard.
 */
async function removeShards(disk: Disk, dataDir: string, shards: readonly number[]): Promise<void> {
  const parent = `${dataDir}/shards`;
  const left = (await disk.list(parent)).filter((name) => drainedName.test(name));
  for (const name of left) removeDirectory(`${parent}/${name}`);
  for (const shard of shards.toReversed()) {
    const path = shardDirectory(dataDir, shard);
    // A mount point cannot be renamed, so it is only emptied.
    await disk.rename(path, `${path}.drained`).catch(() => removeDirectory(path));
    await disk.syncDirectory(parent);
    removeDirectory(`${path}.drained`);
  }
}
