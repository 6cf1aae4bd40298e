/**
 * Implements `cronosdb serve --detach`, which makes a cluster node standalone. To prepare for that,
 * a stopping node brings its shards to the same point in time.
 */
import { connectNode } from "../cluster/connect-node.ts";
import { detachNode } from "../engine/open/leave-cluster.ts";
import { openOnDiskBaseTree } from "../engine/open/open-file-tree.ts";
import { alignShardsToConsistentCut } from "../sharding/offline/align-shards.ts";
import { detachShardsFromCluster } from "../sharding/offline/detach-shards.ts";
import { listNonMetaShards } from "../engine/layout/directories.ts";
import { withStoppedShards } from "../sharding/offline/stopped-shards.ts";
import { RealDisk } from "../ports/real-disk.ts";
import { RealRandom } from "../ports/real-random.ts";
import { clusterJoinOptions } from "./cluster-join-options.ts";
import type { ServerConfig } from "./config/server-config.ts";
import type { ServerDependencies } from "./server.ts";

type Dependencies = Pick<ServerDependencies, "clock" | "log">;

/** Converts a cluster node's data directory so that it can be opened standalone. */
export async function detachFromCluster(config: ServerConfig, deps: Dependencies): Promise<void> {
  const { connect, ...options } = optionsOf(config, deps);
  const { dataDir } = config;
  if ((await listNonMetaShards(options.disk, dataDir)).length > 0) {
    return detachShardsFromCluster(dataDir, { ...options, connect });
  }
  return detachNode(dataDir, { ...options, connect: connect && (() => connect(0)) });
}

/**
 * Brings a stopped node's shards to the same point in time. Rejects if NATS is unreachable or slow.
 */
export async function alignShardsAtShutdown(
  config: ServerConfig,
  deps: Dependencies,
): Promise<void> {
  const { connect, ...options } = optionsOf(config, deps);
  await withStoppedShards(config.dataDir, options, async (shards) => {
    // Do nothing if a shard still has a local log, as it was stopped before it joined the cluster.
    if (connect === undefined || shards.some(({ isAlone }) => isAlone)) return;
    await alignShardsToConsistentCut(shards, {
      ...options,
      connect,
      patienceMs: config.cluster?.alignMs,
    });
  });
}

function optionsOf(config: ServerConfig, { clock, log }: Dependencies) {
  const { cluster, engine } = config;
  const disk = new RealDisk();
  const warn = (message: string): void => log.warn({}, message);
  return {
    disk,
    clock,
    random: new RealRandom(),
    memtableBytesMax: engine.memtableBytes,
    openStore: (directory: string) => openOnDiskBaseTree(disk, directory, { warn }),
    connect:
      cluster &&
      ((shard: number) => {
        return connectNode({ ...clusterJoinOptions(config, cluster, shard), isReader: true });
      }),
    info: (message: string) => log.info({}, message),
    warn,
  };
}
