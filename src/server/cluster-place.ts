/** Where a node finds its cluster, by the settings of the server. */
import type { NodePlace } from "../cluster/connect-node.ts";
import { defaultLogBytesMax } from "./config/nats-settings.ts";
import { credentialsReader } from "./config/read-credentials.ts";
import { checkClientTls } from "./config/read-tls.ts";
import type { ClusterConfig, ServerConfig } from "./config/server-config.ts";

/** Throws INVALID_ARGUMENT when a file for TLS or for the login cannot be used. */
export function clusterPlace(config: ServerConfig, cluster: ClusterConfig, shard = 0): NodePlace {
  const { servers, name: clusterName, monitors, tls, deadlines: { timeoutMs } } = cluster;
  if (tls !== undefined) checkClientTls(tls);
  const credentials = cluster.credentials && credentialsReader(cluster.credentials);
  const access = { servers, clusterName, monitors, tls, credentials, timeoutMs };
  const { logBytesMax = defaultLogBytesMax } = cluster;
  return { ...access, logBytesMax, shard: String(shard), node: config.engine.nodeId };
}
