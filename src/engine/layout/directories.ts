/** Where the shards of a database are: the meta shard in its directory, the others below that. */
import { META, SHARDS_MAX } from "../../cluster/slot-map.ts";
import type { Disk } from "../../ports/disk.ts";

export function shardDirectory(dataDir: string, shard: number): string {
  return shard === META ? dataDir : `${dataDir}/shards/${shard}`;
}

/** The numbers of those beside the meta shard, in order. */
export async function furtherShards(disk: Disk, dataDir: string): Promise<number[]> {
  const parent = `${dataDir}/shards`;
  // What is wrong with the directory is told by who opens it.
  if (!(await disk.exists(parent).catch(() => false))) return [];
  const names = (await disk.list(parent)).filter((name) => /^[1-9]\d?$/.test(name));
  return names
    .map(Number)
    .filter((shard) => shard < SHARDS_MAX)
    .sort((a, b) => a - b);
}

/** Those with a file `node`, the meta shard among them: they belong to a cluster, or just did. */
export async function shardsOfNode(disk: Disk, dataDir: string): Promise<number[]> {
  const found: number[] = [];
  for (const shard of [META, ...(await furtherShards(disk, dataDir))]) {
    if (await disk.exists(`${shardDirectory(dataDir, shard)}/node`)) found.push(shard);
  }
  return found;
}

/** Whether it is a node of a cluster with several shards, even if it stores only the meta shard. */
export async function isShardedNode(disk: Disk, dataDir: string): Promise<boolean> {
  if (!(await disk.exists(`${dataDir}/shards`).catch(() => false))) return false;
  return (await shardsOfNode(disk, dataDir)).length > 0;
}
