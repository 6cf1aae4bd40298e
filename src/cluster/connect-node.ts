/**
 * Connects a cluster node to NATS, and opens its log stream, its lease stream and the messaging
 * between nodes.
 */
import { isError } from "../base/any-realm.ts";
import { must } from "../base/assert.ts";
import { CronosError } from "../base/errors.ts";
import { streamReplicaCount, unsupportedNatsVersionReason } from "./broker-findings.ts";
import { collectBrokerReport } from "./broker-report.ts";
import type { BrokerConnectionOptions, BrokerReport } from "./broker-report.ts";
import { NatsStorageMonitor } from "./broker-storage-monitor.ts";
import type { BrokerStorageMonitor } from "./broker-storage-monitor.ts";
import { connectNatsCluster } from "../log/jetstream/connect-nats.ts";
import type { NatsTlsOptions } from "../log/jetstream/connect-nats.ts";
import { redactNatsAddress } from "../log/jetstream/nats-address.ts";
import { openNatsLogStream } from "../log/jetstream/nats-log-stream.ts";
import { NatsShardStream } from "../log/jetstream/nats-shard-stream.ts";
import type { ShardStream } from "../log/jetstream/shard-stream.ts";
import { RealClock } from "../ports/real-clock.ts";
import { checkNatsPermissions } from "./check-permissions.ts";
import type { BackgroundLeaseRenewer } from "./lease-claim.ts";
import { switchBrokerWhenIsolated } from "./switch-broker.ts";
import { createNatsBrokerSwitcher } from "./nats-broker-switcher.ts";
import { NatsPeerMessaging } from "./nats-peer-messaging.ts";
import type { LeaseRenewerOptions } from "./nats-lease-renewer.ts";
import { createNatsStreamAdmin } from "./nats-stream-admin.ts";
import type { PeerMessaging } from "./peers.ts";
import { LeaseRenewerThread } from "./lease-renewer-thread.ts";
import type { StreamAdmin } from "./stream-reconciler.ts";
import { logNatsConnectionStatus } from "./log-connection-status.ts";

/**
 * The size limit of a lease stream in accounts that require one. The stream holds less than 100 kB.
 */
const LEASE_BYTES_MAX = 16 * 1024 * 1024;

/**
 * The options of connectNode(). `servers` must list all servers, because their number determines
 * the copies of each stream. Shard and node names consist of letters, digits, "-" and "_".
 */
export interface NodeConnectionOptions extends BrokerConnectionOptions {
  readonly node: string;
  readonly zone?: string | undefined;
  /** The "host:port" of the NATS server on this machine, which is tried first. */
  readonly localServer?: string | undefined;
  /** The size limit of a new log stream, if the account requires one. */
  readonly logBytesMax?: number | undefined;
  /** Whether the caller only reads the logs, and so does not need all permissions of a node. */
  readonly isReader?: boolean;
  /**
   * The path of the compiled server/lease-thread.ts. If omitted, no thread renews the lease while
   * the event loop is blocked.
   */
  readonly leaseProgram?: string | undefined;
}

export interface NodeConnection {
  readonly log: ShardStream;
  /** The creation time of the log stream. It distinguishes a recreated stream from the original. */
  readonly logMadeAt: string;
  readonly leases: ShardStream;
  readonly standIn: BackgroundLeaseRenewer | undefined;
  /**
   * Reports whether the node can reach only a minority of the NATS servers (see switch-broker.ts).
   */
  readonly brokers: { readonly isInMinority: boolean };
  readonly peers: PeerMessaging;
  readonly brokerSpace: BrokerStorageMonitor;
  readonly streamAdmin: StreamAdmin;
  /** Opens messaging with the processes of all shards, in which this process is called `name`. */
  allPeers(name: string): PeerMessaging;
  logOf(shard: number): Promise<ShardStream>;
  /** Reports lost and restored connections, and errors that the servers send. */
  watch(notify: (message: string) => void): void;
  /** Returns the current state of the NATS servers. Rejects if they do not respond. */
  report(): Promise<BrokerReport>;
  close(): Promise<void>;
}

/**
 * Connects, and creates the streams if they do not exist. Throws UNAVAILABLE if the servers are
 * unreachable, and INVALID_ARGUMENT if their version or permissions are unsuitable.
 */
export async function connectNode(
  nodeOptions: NodeConnectionOptions,
  warn?: (message: string) => void,
): Promise<NodeConnection> {
  const { servers, shard, clusterName, tls, timeoutMs } = nodeOptions;
  const preference = { next: nodeOptions.localServer };
  const connection = await connectNatsCluster(servers, nodeOptions, preference).catch(
    (error: unknown) => {
      throw unreachable(error, nodeOptions);
    },
  );
  const brokers = { isInMinority: false };
  if (servers.length > 1) {
    const choice = createNatsBrokerSwitcher(connection, nodeOptions, preference);
    const onMinority = (isSo: boolean): void => void (brokers.isInMinority = isSo);
    void switchBrokerWhenIsolated(choice, new RealClock(), { warn, onMinority });
  }
  const replicas = streamReplicaCount(servers);
  const settings = { clusterName, replicas, bytesMax: nodeOptions.logBytesMax, timeoutMs, warn };
  const openLog = (name: string) => openNatsLogStream(connection, { ...settings, shard: name });
  try {
    checkVersion(connection.info?.version);
    if (nodeOptions.isReader !== true) await checkNatsPermissions(connection, nodeOptions, warn);
    const { stream: log, madeAt: logMadeAt } = await openLog(shard);
    const leaseSettings = { ...settings, shard: `${shard}-lease`, bytesMax: LEASE_BYTES_MAX };
    const leases = await NatsShardStream.open(connection, leaseSettings);
    const peers = new NatsPeerMessaging(connection, nodeOptions);
    const heartbeatSenders = [peers];
    const renewerOptions = (): LeaseRenewerOptions => {
      const { warn: _, ...stream } = leaseSettings;
      const heartbeats = heartbeatSenders.flatMap(({ lastHeartbeat: lastNews }) => lastNews ?? []);
      const login = nodeOptions.credentials?.();
      // Fall back to the first server, because getServer() returns an empty string while
      // disconnected.
      const current = connection.getServer() || must(servers[0]);
      return { ...stream, servers: [current, ...servers], tls, login, news: heartbeats };
    };
    const { leaseProgram } = nodeOptions;
    const standIn = leaseProgram
      ? new LeaseRenewerThread(leaseProgram, renewerOptions, warn)
      : undefined;
    const report = () => collectBrokerReport(connection, nodeOptions);
    const close = async () => void (await Promise.all([standIn?.close(), connection.close()]));
    const watch = (notify: (message: string) => void) => {
      void logNatsConnectionStatus(connection, new RealClock(), notify);
    };
    const allPeers = (name: string) => {
      const allShardPeers = new NatsPeerMessaging(connection, {
        ...nodeOptions,
        shard: "shards",
        node: name,
      });
      heartbeatSenders.push(allShardPeers);
      return allShardPeers;
    };
    const logOf = async (other: number) => (await openLog(String(other))).stream;
    const streams = {
      log,
      logMadeAt,
      leases,
      logOf,
      streamAdmin: createNatsStreamAdmin(connection),
    };
    const brokerSpace = new NatsStorageMonitor(connection, nodeOptions, warn);
    return { ...streams, standIn, brokers, brokerSpace, peers, allPeers, report, close, watch };
  } catch (error) {
    await connection.close();
    throw error;
  }
}

function unreachable(error: unknown, { servers, tls }: NodeConnectionOptions): CronosError {
  const text = isError(error) ? error.message : String(error);
  const shown = servers.map((server) => redactNatsAddress(server));
  const advice = tls === undefined ? "" : tlsAdvice(text, tls);
  const hint = advice + loginAdvice(text) + handshakeAdvice(text, tls);
  const problem = `Cannot reach the log of the cluster at ${shown.join(",")}: ${text}${hint}`;
  // Treat the error as temporary unless a certificate or a password is wrong, which retrying cannot
  // fix.
  const mayPass = advice === "" && !/authori[sz]ation|authentication/i.test(text);
  const details = { servers: shown, mayPass };
  return new CronosError("UNAVAILABLE", problem, { cause: error, details });
}

/**
 * Returns advice for a TLS error. Such errors do not say whose certificate is at fault, and may
 * appear only as a timeout.
 */
function tlsAdvice(problem: string, { cert }: NatsTlsOptions): string {
  if (/self.signed|unable to|local issuer/i.test(problem)) {
    return ". Pass the CA certificates of the servers with --cluster-tls-ca";
  }
  if (/is not for this address|altnames/.test(problem)) {
    return ". Name each server in --cluster as its certificate does";
  }
  return cert === undefined && /alert|timeout/i.test(problem)
    ? ". If the servers ask for a certificate, name it with --cluster-tls-cert"
    : "";
}

function loginAdvice(problem: string): string {
  return /authorization violation/i.test(problem)
    ? ". Check the password or token in --cluster, or --cluster-creds or --cluster-nkey"
    : "";
}

/**
 * Returns advice if the error suggests that --cluster-tls-first does not match the NATS setting
 * `handshake_first`, or else "". With such a mismatch, both sides wait for each other, or the TLS
 * handshake receives plain text.
 */
function handshakeAdvice(problem: string, tls: NatsTlsOptions | undefined): string {
  if (tls?.isFirst === true) {
    const isPlain = /wrong version number|packet length too long/.test(problem);
    return isPlain ? ". --cluster-tls-first needs servers with `handshake_first`" : "";
  }
  return tls !== undefined && /timeout|undefined error/i.test(problem)
    ? ". If the servers have `handshake_first`, add --cluster-tls-first"
    : "";
}

function checkVersion(version = ""): void {
  const problem = unsupportedNatsVersionReason(version);
  if (problem !== undefined) throw new CronosError("INVALID_ARGUMENT", problem);
}
