/** Fetches and formats the status of nodes and shards for `cronosdb cluster status`. */
import { isCronosError } from "../../base/errors.ts";
import type { ShardingStatus } from "../../sharding/shard-admin-service.ts";
import { fetchClusterStatus, formatClusterStatus } from "./remote-cluster.ts";
import type { ClusterStatus } from "./remote-cluster.ts";
import { fetchShardsStatus, formatShardsStatus } from "./remote-shards.ts";

export interface ClusterAndShardStatus {
  readonly cluster: ClusterStatus | undefined;
  readonly shards: ShardingStatus | undefined;
}

/** Throws INVALID_ARGUMENT if the server is neither sharded nor part of a cluster. */
export async function fetchClusterAndShardStatus(url: string): Promise<ClusterAndShardStatus> {
  let cluster: ClusterStatus;
  try {
    cluster = await fetchClusterStatus(url);
  } catch (error) {
    const shards = isCronosError(error, "INVALID_ARGUMENT") ? await shardsAt(url) : undefined;
    if (shards === undefined) throw error;
    return { cluster: undefined, shards };
  }
  // Request the shard status only if there is a leader, because no other node knows it.
  return { cluster, shards: cluster.leader === undefined ? undefined : await shardsAt(url) };
}

/**
 * Returns undefined if the shard status is unavailable, because the user lacks permission or the
 * server runs an older version. The nodes can still be shown.
 */
async function shardsAt(url: string): Promise<ShardingStatus | undefined> {
  const status = await fetchShardsStatus(url).catch(() => undefined);
  return status?.shards.length === 0 ? undefined : status;
}

export function formatClusterAndShardStatus({ cluster, shards }: ClusterAndShardStatus): string {
  const parts = [cluster && formatClusterStatus(cluster), shards && formatShardsStatus(shards)];
  return parts.filter((part) => part !== undefined).join("\n\n");
}
