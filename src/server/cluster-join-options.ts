/**
 * Derives a node's NATS connection options and its identity in the cluster from the server's
 * settings.
 */
import { hostname, networkInterfaces } from "node:os";
import type { NodeConnectionOptions } from "../cluster/connect-node.ts";
import { natsHostAndPort } from "../log/jetstream/nats-address.ts";
import { defaultLogBytesMax } from "./config/nats-settings.ts";
import { createCredentialsReader } from "./config/read-credentials.ts";
import { checkClientTlsFiles } from "./config/read-tls.ts";
import type { ClusterConfig, ServerConfig } from "./config/server-config.ts";

/**
 * Returns the options for joining the cluster. Throws INVALID_ARGUMENT for a bad TLS or login file.
 */
export function clusterJoinOptions(
  config: ServerConfig,
  cluster: ClusterConfig,
  shard = 0,
): NodeConnectionOptions {
  const {
    servers,
    name: clusterName,
    monitors,
    tls,
    deadlines: { timeoutMs },
  } = cluster;
  if (tls !== undefined) checkClientTlsFiles(tls);
  const credentials = cluster.credentials && createCredentialsReader(cluster.credentials);
  const access = { servers, clusterName, monitors, tls, credentials, timeoutMs };
  const { logBytesMax = defaultLogBytesMax } = cluster;
  const own = { shard: String(shard), node: config.engine.nodeId, zone: cluster.zone };
  return { ...access, ...own, logBytesMax, localServer: localNatsServer(servers) };
}

/**
 * Returns "host:port" of the NATS server on this machine, or undefined unless there is exactly one.
 */
export function localNatsServer(servers: readonly string[]): string | undefined {
  const addresses = Object.values(networkInterfaces()).flatMap((each) => each ?? []);
  const own = new Set([hostname(), "localhost", ...addresses.map(({ address }) => address)]);
  const local = servers.map(natsHostAndPort).filter((server) => {
    const host = server.replace(/:\d+$/, "").replaceAll(/[[\]]/g, "");
    return own.has(host) || own.has(host.split(".")[0] ?? "");
  });
  return local.length === 1 ? local[0] : undefined;
}
