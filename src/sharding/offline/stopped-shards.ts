/** Locks the directories of all shards of a stopped node, and opens their stores. */
import { nodeStateFile } from "../../cluster/node-file.ts";
import type { StoredNodeState } from "../../cluster/node-file.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import { findLogDirectory } from "../../log/segments/log-directory.ts";
import type { BaseTree } from "../../store/base-tree.ts";
import { explainDirectoryErrors } from "../../engine/common/data-directory.ts";
import { missingShardError } from "../../engine/open/leave-cluster.ts";
import type { DetachOptions } from "../../engine/open/leave-cluster.ts";
import { listNonMetaShards, shardDirectory } from "../../engine/layout/directories.ts";

export type StoppedShardsDependencies = Pick<
  DetachOptions,
  "disk" | "clock" | "openStore" | "warn"
>;

export interface StoppedShard {
  readonly path: string;
  readonly base: BaseTree;
  /** The contents of the file `node` when the directory was locked. */
  readonly state: StoredNodeState | undefined;
  /** Whether the shard is standalone, with a local log instead of the cluster's. */
  readonly isAlone: boolean;
}

/**
 * Calls `work` with the open shards, indexed by shard number. Throws LOCKED if a directory is in
 * use, and INVALID_ARGUMENT if a shard is missing.
 */
export async function withStoppedShards(
  dataDir: string,
  { disk, clock, openStore, warn }: StoppedShardsDependencies,
  work: (shards: readonly StoppedShard[]) => Promise<void>,
): Promise<void> {
  const alive = clock.keepAlive();
  const closers: (() => Promise<void>)[] = [];
  try {
    const shards: StoppedShard[] = [];
    for (const shard of [META_SHARD, ...(await listNonMetaShards(disk, dataDir))]) {
      if (shard !== shards.length) throw missingShardError(dataDir, shards.length);
      const path = shardDirectory(dataDir, shard);
      closers.push(await explainDirectoryErrors(path, disk.lockDirectory(path, warn)));
      const base = await openStore(`${path}/store`);
      closers.push(() => base.close());
      const isAlone = (await findLogDirectory(disk, path)) !== undefined;
      shards.push({ path, base, isAlone, state: await nodeStateFile(disk, path).read() });
    }
    await work(shards);
  } finally {
    alive.cancel();
    for (const close of closers.toReversed()) await close();
  }
}
