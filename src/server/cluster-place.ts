/** Where a node finds its cluster, by the settings of the server. */
import { hostname, networkInterfaces } from "node:os";
import type { NodePlace } from "../cluster/connect-node.ts";
import { hostAndPort } from "../log/jetstream/nats-address.ts";
import { defaultLogBytesMax } from "./config/nats-settings.ts";
import { credentialsReader } from "./config/read-credentials.ts";
import { checkClientTls } from "./config/read-tls.ts";
import type { ClusterConfig, ServerConfig } from "./config/server-config.ts";

/** Throws INVALID_ARGUMENT when a file for TLS or for the login cannot be used. */
export function clusterPlace(config: ServerConfig, cluster: ClusterConfig, shard = 0): NodePlace {
  const {
    servers,
    name: clusterName,
    monitors,
    tls,
    deadlines: { timeoutMs },
  } = cluster;
  if (tls !== undefined) checkClientTls(tls);
  const credentials = cluster.credentials && credentialsReader(cluster.credentials);
  const access = { servers, clusterName, monitors, tls, credentials, timeoutMs };
  const { logBytesMax = defaultLogBytesMax } = cluster;
  const own = { shard: String(shard), node: config.engine.nodeId, zone: cluster.zone };
  return { ...access, ...own, logBytesMax, localServer: localServer(servers) };
}

/** "host:port" of the only one of the servers that has this machine's name or address. */
export function localServer(servers: readonly string[]): string | undefined {
  const addresses = Object.values(networkInterfaces()).flatMap((each) => each ?? []);
  const own = new Set([hostname(), "localhost", ...addresses.map(({ address }) => address)]);
  const local = servers.map(hostAndPort).filter((server) => {
    const host = server.replace(/:\d+$/, "").replaceAll(/[[\]]/g, "");
    return own.has(host) || own.has(host.split(".")[0] ?? "");
  });
  return local.length === 1 ? local[0] : undefined;
}
