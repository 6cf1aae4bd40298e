/** What is checked and removed by whoever runs the shards of a data directory. */
import { CronosError } from "../../base/errors.ts";
import { nodeFile } from "../../cluster/node-file.ts";
import { META } from "../../cluster/slot-map.ts";
import { findLogDirectory } from "../../log/segments/log-directory.ts";
import type { Disk } from "../../ports/disk.ts";
import { removeDirectory } from "../../ports/real-directories.ts";
import { refuseUnfinishedCopy } from "../backup/unfinished-copy.ts";
import { shardDirectory } from "../layout/directories.ts";

const drainedName = /^\d+\.drained$/;

/** For a directory with further shards: without its log, shard 0 would begin a new database. */
export async function checkMetaThere(disk: Disk, dataDir: string): Promise<void> {
  if ((await findLogDirectory(disk, dataDir)) !== undefined) return;
  if (await disk.exists(`${dataDir}/node`)) {
    const way = "start it with --cluster, or with --detach to run it as a standalone server";
    throw new CronosError("INVALID_ARGUMENT", `Directory ${dataDir} belongs to a node: ${way}`);
  }
  await refuseUnfinishedCopy(disk, dataDir);
  const text = `Database in ${dataDir} has further shards, but the log of shard 0 is missing`;
  throw new CronosError("CORRUPTION", `${text}: put it back, or restore a backup`);
}

export async function refuseHalfDetached(disk: Disk, dataDir: string): Promise<void> {
  if ((await nodeFile(disk, dataDir).read())?.isDetaching !== true) return;
  const text = `A --detach of ${dataDir} was interrupted: run it again`;
  throw new CronosError("INVALID_ARGUMENT", text);
}

/** Throws CORRUPTION unless the first `count` shards have their logs. */
export async function checkShardsThere(disk: Disk, dataDir: string, count: number): Promise<void> {
  for (let shard = META + 1; shard < count; shard++) {
    const path = shardDirectory(dataDir, shard);
    if ((await findLogDirectory(disk, path)) !== undefined) continue;
    const state = (await disk.exists(path)) ? "is empty or has no log" : "is missing";
    const text = `Database has data in ${path}, which ${state}`;
    throw new CronosError("CORRUPTION", `${text}: put it back, or restore a backup`);
  }
}

/** Whether a removal was interrupted. */
export async function hasDrained(disk: Disk, dataDir: string): Promise<boolean> {
  const names = await disk.list(`${dataDir}/shards`).catch(() => []);
  return names.some((name) => drainedName.test(name));
}

/** Removes shards that are drained and closed, given in order. */
export async function removeDrained(
  disk: Disk,
  dataDir: string,
  shards: readonly number[],
): Promise<void> {
  const parent = `${dataDir}/shards`;
  await removeShards(disk, dataDir, shards);
  if ((await disk.list(parent)).length === 0) removeDirectory(parent);
}

/**
 * Removes closed replicas of a node, and the rest of an interrupted removal. `shards/` exists
 * afterwards: see isShardedNode().
 */
export async function removeReplicas(
  disk: Disk,
  dataDir: string,
  shards: readonly number[],
): Promise<void> {
  await disk.makeDirectory(`${dataDir}/shards`);
  for (const shard of shards) {
    const path = shardDirectory(dataDir, shard);
    // Rows that were set aside may be the only copy of acknowledged writes.
    const saved = (await disk.list(path)).filter((name) => name.startsWith("diverged-"));
    for (const name of saved) await disk.rename(`${path}/${name}`, `${path}-${name}`);
  }
  await removeShards(disk, dataDir, shards);
}

/** Each loses its name first: half of a directory would be taken for a damaged shard. */
async function removeShards(disk: Disk, dataDir: string, shards: readonly number[]): Promise<void> {
  const parent = `${dataDir}/shards`;
  const left = (await disk.list(parent)).filter((name) => drainedName.test(name));
  for (const name of left) removeDirectory(`${parent}/${name}`);
  for (const shard of shards.toReversed()) {
    const path = shardDirectory(dataDir, shard);
    // One on which a disk is mounted keeps its name, and can only be emptied.
    await disk.rename(path, `${path}.drained`).catch(() => removeDirectory(path));
    await disk.syncDirectory(parent);
    removeDirectory(`${path}.drained`);
  }
}
