/**
 * Starts the reconcilers for streams, leaders and replicas on the meta shard's leader. They stop
 * when the links to the shards close.
 */
import { must } from "../../base/assert.ts";
import { reconcileStreams } from "../../cluster/stream-reconciler.ts";
import type { RunningClusterNode } from "../../engine/open/open-node.ts";
import { LeaderReconciler } from "../../sharding/leader-reconciler.ts";
import { ReplicaReconciler } from "../../sharding/replica-reconciler.ts";
import type { ShardAdminDependencies } from "../../sharding/shard-admin-service.ts";
import type { ShardingRuntime } from "../../sharding/sharding-runtime.ts";
import type { ListenerDependencies } from "../server.ts";

export function startClusterReconcilers(
  shards: ShardingRuntime,
  node: RunningClusterNode,
  { clock, log, config }: Pick<ListenerDependencies, "clock" | "log" | "config">,
): Pick<ShardAdminDependencies, "leaders" | "replicas"> {
  const process = must(node.process);
  const { replaceAfterMs, zone } = must(config.cluster);
  void reconcileStreams({
    clock,
    replaceAfterMs,
    hasZone: zone !== undefined,
    admin: node.streamAdmin,
    report: () => node.report(),
    replicas: () => shards.balancer.plan.replicas,
    isClosed: () => shards.links.isClosed,
    warn: (message) => log.warn({}, message),
  });
  const logs = {
    info: (message: string): void => log.info({}, message),
    warn: (message: string): void => log.warn({}, message),
  };
  const leaders = new LeaderReconciler(shards, process, clock);
  const replicas = new ReplicaReconciler({
    shards,
    process,
    leaders,
    clock,
    replaceAfterMs,
    ...logs,
  });
  return { leaders, replicas };
}
