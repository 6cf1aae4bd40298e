/** What `cronosdb cluster status` shows: the nodes, the shards, or both. */
import { isCronosError } from "../../base/errors.ts";
import type { ShardsStatus } from "../../sharding/shard-control.ts";
import { readCluster, shownCluster } from "./remote-cluster.ts";
import type { ClusterStatus } from "./remote-cluster.ts";
import { readShards, shownShards } from "./remote-shards.ts";

export interface Status {
  readonly cluster: ClusterStatus | undefined;
  readonly shards: ShardsStatus | undefined;
}

/** Throws INVALID_ARGUMENT for a server that is one process and no node. */
export async function readStatus(url: string): Promise<Status> {
  let cluster: ClusterStatus;
  try {
    cluster = await readCluster(url);
  } catch (error) {
    const shards = isCronosError(error, "INVALID_ARGUMENT") ? await shardsAt(url) : undefined;
    if (shards === undefined) throw error;
    return { cluster: undefined, shards };
  }
  // Only the leader knows them.
  return { cluster, shards: cluster.leader === undefined ? undefined : await shardsAt(url) };
}

/** The nodes can be shown without: to a user with fewer rights, or of an earlier release. */
async function shardsAt(url: string): Promise<ShardsStatus | undefined> {
  const status = await readShards(url).catch(() => undefined);
  return status?.shards.length === 0 ? undefined : status;
}

export function shownStatus({ cluster, shards }: Status): string {
  const parts = [cluster && shownCluster(cluster), shards && shownShards(shards)];
  return parts.filter((part) => part !== undefined).join("\n\n");
}
