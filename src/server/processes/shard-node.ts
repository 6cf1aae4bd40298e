/** Runs a shard other than the meta shard on a cluster node, as its leader or as a follower. */
import { toCronosError } from "../../base/errors.ts";
import type { NodeRole } from "../../cluster/cluster-view.ts";
import type { LeaderServices } from "../../cluster/node-options.ts";
import { shardCountOf } from "../../cluster/roster.ts";
import type { Engine } from "../../engine/engine.ts";
import { BufferedMetrics } from "../../sharding/links/metrics-collector.ts";
import { noMetrics } from "../../engine/common/metrics.ts";
import { openNode } from "../../engine/open/open-node.ts";
import type { RunningClusterNode } from "../../engine/open/open-node.ts";
import { shardDirectory } from "../../engine/layout/directories.ts";
import { clusterJoinOptions } from "../cluster-join-options.ts";
import type { ClusterConfig, ServerConfig } from "../config/server-config.ts";
import type { ServerDependencies } from "../server.ts";
import { sendToSupervisor } from "./messages.ts";
import type { StaleReadServerFactory } from "./served-replica.ts";

export interface ShardNodeOptions extends Pick<
  ServerDependencies,
  "clock" | "log" | "leaseProgram"
> {
  readonly shard: number;
  readonly config: ServerConfig;
  readonly cluster: ClusterConfig;
  /**
   * Starts serving clients once the meta shard has a leader. Resolves with a function that stops
   * it.
   */
  readonly serve: (engine: Engine, node: RunningClusterNode) => Promise<() => Promise<void>>;
  readonly serveCopy: StaleReadServerFactory;
}

export async function openShardNode(options: ShardNodeOptions): Promise<RunningClusterNode> {
  const { shard, config, cluster, clock, log, leaseProgram } = options;
  const warn = (message: string): void => log.warn({}, message);
  let opened: RunningClusterNode | undefined;
  let isStopped = false;
  const onRole = (role: NodeRole): void => {
    log.info({}, `Shard ${shard} is ${role} here`);
    isStopped = role === "stopped";
    opened?.process?.roster.sendHeartbeat();
  };
  const shardCount = (): number => shardCountOf(opened?.process?.roster.replicas);
  const node: Promise<RunningClusterNode> = openNode(shardDirectory(config.dataDir, shard), {
    clock,
    warn,
    settings: config.engine,
    place: { ...clusterJoinOptions(config, cluster, shard), leaseProgram, shardCount },
    deadlines: cluster.deadlines,
    isShard: true,
    shardsOnDisk: config.processCount,
    onSurplus: () => void sendToSupervisor({ kind: "surplus" }),
    info: (message) => log.info({}, message),
    lead: async (open) => {
      const engine = await open({ metrics: new BufferedMetrics(), warn });
      const failed = (error: unknown): void => fail(toCronosError(error).message, options);
      return createShardLeaderHandle(engine, options.serve(engine, await node), failed);
    },
    follow: async (open, { isEmpty }) => {
      if (isEmpty === true) return { close: async () => {} };
      const engine = open({ metrics: noMetrics, warn });
      const copy = options.serveCopy(engine);
      const close = (): Promise<void> => {
        copy.close();
        return engine.close();
      };
      return { close };
    },
    onStream: () => false,
    onRole,
    onError: ({ code, message }) => {
      log.warn({ code }, message);
      // The local data is in an unknown state, so crash and let a new process recover it.
      if (isStopped) fail(message, options);
    },
  });
  return (opened = await node);
}

/**
 * Returns a LeaderServices handle without awaiting `serving`, so that leadership can be given up
 * while the shard still waits for the meta shard.
 */
export function createShardLeaderHandle(
  engine: Pick<Engine, "close">,
  serving: Promise<() => Promise<void>>,
  onFailure: (error: unknown) => void,
): LeaderServices {
  let stop: (() => Promise<void>) | undefined;
  let isClosing = false;
  serving.then(
    (end) => (isClosing ? end() : void (stop = end)),
    (error: unknown) => isClosing || onFailure(error),
  );
  return {
    close: async () => {
      isClosing = true;
      await stop?.();
      await engine.close();
    },
  };
}

/** Crashes this process. The supervisor restarts it, and another node leads meanwhile. */
function fail(message: string, { clock }: ShardNodeOptions): void {
  clock.soon(() => {
    throw new Error(message);
  });
}
