/** Where a node finds its cluster, by the settings of the server. */
import type { NodePlace } from "../cluster/connect-node.ts";
import { checkClientTls } from "./config/read-tls.ts";
import type { ClusterConfig, ServerConfig } from "./config/server-config.ts";

/** Throws INVALID_ARGUMENT when a file for TLS cannot be used. */
export function clusterPlace(config: ServerConfig, cluster: ClusterConfig, shard = 0): NodePlace {
  const { servers, name: clusterName, monitors, tls, deadlines: { timeoutMs } } = cluster;
  if (tls !== undefined) checkClientTls(tls);
  const node = config.engine.nodeId;
  return { servers, clusterName, monitors, tls, timeoutMs, shard: String(shard), node };
}
