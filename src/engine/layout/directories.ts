/**
 * Locates shards on disk. The meta shard is in the data directory itself, and the others are in
 * shards/N.
 */
import { META_SHARD, SHARDS_MAX } from "../../cluster/slot-map.ts";
import type { Disk } from "../../ports/disk.ts";

export function shardDirectory(dataDir: string, shard: number): string {
  return shard === META_SHARD ? dataDir : `${dataDir}/shards/${shard}`;
}

/** Returns the numbers of all shards except the meta shard, in ascending order. */
export async function listNonMetaShards(disk: Disk, dataDir: string): Promise<number[]> {
  const parent = `${dataDir}/shards`;
  // Errors are ignored here, because opening the directory reports them.
  if (!(await disk.exists(parent).catch(() => false))) return [];
  const names = (await disk.list(parent)).filter((name) => /^[1-9]\d?$/.test(name));
  return names
    .map(Number)
    .filter((shard) => shard < SHARDS_MAX)
    .sort((a, b) => a - b);
}

/**
 * Returns the shards, including the meta shard, whose `node` file shows that they are or were in a
 * cluster.
 */
export async function listClusteredShards(disk: Disk, dataDir: string): Promise<number[]> {
  const found: number[] = [];
  for (const shard of [META_SHARD, ...(await listNonMetaShards(disk, dataDir))]) {
    if (await disk.exists(`${shardDirectory(dataDir, shard)}/node`)) found.push(shard);
  }
  return found;
}

/** Returns true for a node of a sharded cluster, even if it stores only the meta shard. */
export async function isShardedNode(disk: Disk, dataDir: string): Promise<boolean> {
  if (!(await disk.exists(`${dataDir}/shards`).catch(() => false))) return false;
  return (await listClusteredShards(disk, dataDir)).length > 0;
}
