/** Checks combinations of settings, and groups the settings by the component that uses them. */
import { CronosError } from "../../base/errors.ts";
import type { ReplicaCount } from "../../cluster/assignment.ts";
import type { ClusterTimeouts } from "../../cluster/deadlines.ts";
import { memoryBudgetBytes } from "../../engine/common/memory-budget.ts";
import { resolveEngineSettings } from "../../engine/common/settings.ts";
import type { EngineSettings } from "../../engine/common/settings.ts";
import { defaultClusterName } from "../../log/jetstream/cluster-name.ts";
import { isNatsAddress, redactNatsAddresses } from "../../log/jetstream/nats-address.ts";
import type { ConsoleMode } from "../../protocols/http/console/web-settings.ts";
import type { BackupSchedule } from "../backup-scheduler.ts";
import { continuousBackupConfig, logKeptBytesOf } from "./continuous-backup-config.ts";
import type { ContinuousBackupConfig } from "./continuous-backup-config.ts";
import { settingDeclarations } from "./declaration.ts";
import type { SettingValues } from "./declaration.ts";
import type { ListenAddress, ListenerName } from "./listen-address.ts";
import { formatListenAddress, isLoopback, listenerNames } from "./listen-address.ts";
import type { AllowedHost } from "./allowed-hosts.ts";
import { defaultLogBytesMax } from "./nats-settings.ts";
import type { CredentialsFile } from "./read-credentials.ts";
import type { MongoIsolation } from "../../protocols/mongo/sessions/isolation.ts";
import type { ProcessCountSetting, ShardPortsSetting } from "./shard-settings.ts";

/** The server's configuration. A listener without an address is disabled. */
export interface ServerConfig extends Readonly<Partial<Record<ListenerName, ListenAddress>>> {
  readonly dataDir: string;
  readonly engine: EngineSettings;
  /**
   * The host:port advertised to MongoDB clients. Defaults to the address that they connected to.
   */
  readonly mongoPublicAddress?: string;
  readonly mongoReplicaSet: string;
  readonly mongoIsolation: MongoIsolation;
  /** Whether MongoDB's configureFailPoint command is allowed. */
  readonly hasMongoFailPoints: boolean;
  /** The origins that may make cross-origin HTTP requests. "*" allows all origins. */
  readonly httpCorsOrigins: readonly string[];
  /** The host names, besides this machine's, under which HTTP is served without a password. */
  readonly httpHosts: readonly AllowedHost[];
  /** The path prefix of a reverse proxy, or "" if there is none. */
  readonly httpPrefix: string;
  readonly console: ConsoleMode;
  /** The database that stores the points received over UDP. */
  readonly udpDatabase: string;
  readonly udpPrecision: string;
  /** The default format of documents in RESP replies. */
  readonly respDocuments: "bson" | "json";
  /** The password of the default user (--requirepass). */
  readonly respPassword?: string;
  /** Whether time series require credentials even if the default user has no password. */
  readonly requiresAuth: boolean;
  /** The listeners' TLS settings. If omitted, TLS is disabled. */
  readonly tls?: TlsSettings;
  /**
   * Whether the server may use public addresses, or open a protected database, without a password.
   */
  readonly isInsecure: boolean;
  readonly logLevel: SettingValues["log-level"];
  /** How often topic and group statistics are recorded. 0 disables them. */
  readonly ratesIntervalMs: number;
  readonly webhookHosts: readonly AllowedHost[];
  /** The schedule of automatic backups. If omitted, there are none. */
  readonly backups?: BackupSchedule;
  readonly continuousBackup: ContinuousBackupConfig | undefined;
  readonly balancer: SettingValues["balancer"];
  readonly changeHistory: SettingValues["change-history"];
  readonly processes: ProcessCountSetting;
  /** The number of shard processes that share this machine's memory and disk. */
  readonly processCount: number;
  readonly shardPorts: ShardPortsSetting;
  /** The cluster settings. If omitted, the server is standalone. */
  readonly cluster?: ClusterConfig;
  /**
   * Whether the node leaves its cluster (--detach). `cluster` is then used only to catch up on the
   * log.
   */
  readonly isDetached: boolean;
}

/** The settings of a cluster node, including the NATS servers that hold the shared log. */
export interface ClusterConfig {
  readonly servers: readonly string[];
  /** The name of the cluster. It is omitted if it is the default. */
  readonly name?: string;
  /** URLs of the monitoring ports of the NATS servers. */
  readonly monitors?: readonly string[];
  /** The host advertised to clients. Defaults to the listen address. */
  readonly advertise?: string;
  /** The TLS settings for NATS. If omitted, the NATS servers decide whether to use TLS. */
  readonly tls?: ClientTlsFiles & { readonly isFirst?: boolean };
  readonly credentials?: CredentialsFile;
  /**
   * The size limit of a new stream, if the NATS account requires one. It is omitted for the
   * default.
   */
  readonly logBytesMax?: number;
  readonly deadlines: ClusterTimeouts;
  /** How long a stopping node may read the logs to bring its shards to the same point in time. */
  readonly alignMs: number;
  /** The number of replicas per shard in a new cluster. If omitted, the stored number is kept. */
  readonly replicas?: ReplicaCount;
  readonly zone?: string;
  readonly replaceAfterMs: number;
}

/** Paths of PEM files for connections that this server opens. */
export interface ClientTlsFiles {
  /** The authorities that must have signed the other side's certificate. */
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
}

/** The paths of the listeners' PEM files. */
export interface TlsFiles {
  readonly cert: string;
  readonly key: string;
  /** The authorities that must have signed the clients' certificates. */
  readonly ca?: string;
}

export interface TlsSettings extends TlsFiles {
  /** Whether every port rejects plaintext connections. */
  readonly isOnly: boolean;
}

/**
 * Groups the settings for one of `processCount` shard processes. Throws INVALID_ARGUMENT for
 * impossible or unsafe combinations.
 */
export function buildServerConfig(values: SettingValues, processCount = 1): ServerConfig {
  rejectUnavailable(values);
  rejectPublic(values);
  return Object.freeze({
    dataDir: values["data-dir"],
    engine: resolveEngineSettings({
      nodeId: values["node-id"],
      segmentBytes: values["segment-size"],
      logKeptBytes: logKeptBytesOf(values),
      indexIntervalBytes: values["index-interval"],
      fsyncMode: values["fsync-mode"],
      flushIntervalMs: values["flush-interval"],
      tickMs: values["tick-ms"],
      wheelSize: values["wheel-size"],
      partitionCount: values["partition-count"],
      ackTimeoutMs: values["ack-timeout"],
      maxRetries: values["max-retries"],
      retryBackoffMs: values["retry-backoff"],
      deadLetterRetentionMs: values["dead-letter-retention"],
      maxCredits: values["max-credits"],
      dedupTtlMs: values["dedup-ttl"],
      ...memorySettings(values, processCount),
      diskReserveBytes: values["disk-reserve"],
      seriesPerDatabaseMax: values["max-series-per-database"],
      valuesPerTagMax: values["max-values-per-tag"],
      queryTimeoutMs: values["query-timeout"],
      queryConcurrentMax: values["query-max-concurrent"],
      querySeriesMax: values["query-max-series"],
      queryPointsMax: values["query-max-points"],
      queryBucketsMax: values["query-max-buckets"],
      queryHeldMax: values["query-max-held"],
      queryMemoryBytes: values["query-max-memory"],
      queryRowsMax: values["query-max-rows"],
      commandItemsMax: values["command-max-items"],
      scriptStepsMax: values["script-max-steps"],
      scriptMemoryBytes: values["script-max-memory"],
      scriptDepthMax: values["script-max-depth"],
      scriptTimeoutMs: values["script-timeout"],
    }),
    ...Object.fromEntries(enabledListeners(values)),
    ...publicAddress(values["mongo-public-address"]),
    mongoReplicaSet: values["mongo-replica-set"],
    mongoIsolation: values["mongo-isolation"],
    hasMongoFailPoints: values["mongo-fail-points"],
    httpCorsOrigins: values["http-cors-origin"],
    httpHosts: values["http-hosts"],
    httpPrefix: values["http-prefix"] === "off" ? "" : values["http-prefix"],
    console: values.console,
    udpDatabase: values["udp-database"],
    udpPrecision: values["udp-precision"],
    respDocuments: values["resp-documents"],
    ...(values.requirepass === "" ? {} : { respPassword: values.requirepass }),
    requiresAuth: values["auth-enabled"],
    ...tlsSettings(values),
    isInsecure: values.insecure,
    logLevel: values["log-level"],
    ratesIntervalMs: values["rates-interval"],
    webhookHosts: values["webhook-hosts"],
    ...backupSchedule(values),
    continuousBackup: continuousBackupConfig(values),
    processes: values.processes,
    processCount,
    balancer: values.balancer,
    changeHistory: values["change-history"],
    shardPorts: values["shard-ports"],
    ...clusterConfig(values),
    isDetached: values.detach,
  });
}

/** Leaves out the sizes that are "auto", which the budget then determines. */
function memorySettings(values: SettingValues, processCount: number): Partial<EngineSettings> {
  const { "memtable-size": memtableBytes, "row-cache-size": rowCacheBytes } = values;
  const { "series-head-size": seriesHeadBytes, memory: memoryBytes } = values;
  return {
    memoryBytes: processCount > 1 ? memoryBudgetBytes({ memoryBytes }, processCount) : memoryBytes,
    ...(memtableBytes > 0 && { memtableBytes }),
    ...(rowCacheBytes > 0 && { rowCacheBytes }),
    ...(seriesHeadBytes > 0 && { seriesHeadBytes }),
  };
}

function enabledListeners(values: SettingValues) {
  return listenerNames.flatMap((name) => {
    const address = values[`${name}-addr`];
    return address === "off" ? [] : [[name, address] as const];
  });
}

/** The settings that need --cluster, with the values that they have without it. */
const withoutCluster = {
  "cluster-name": defaultClusterName,
  "cluster-creds": "off",
  "cluster-nkey": "off",
  "cluster-max-bytes": defaultLogBytesMax,
  "cluster-monitor": "off",
  "cluster-tls-first": false,
  "cluster-tls-ca": "off",
  "cluster-tls-cert": "off",
  "cluster-tls-key": "off",
  replicas: "last",
  zone: "off",
} as const satisfies Partial<SettingValues>;

/** Removes the cluster settings after --detach, which finishes before the shard processes start. */
export function settingsAfterDetach(values: SettingValues): SettingValues {
  if (!values.detach) return values;
  return { ...values, ...withoutCluster, cluster: "off" };
}

function publicAddress(address: string): Pick<ServerConfig, "mongoPublicAddress"> {
  return address === "auto" ? {} : { mongoPublicAddress: address };
}

function tlsSettings(values: SettingValues): Pick<ServerConfig, "tls"> {
  const { "tls-cert": cert, "tls-key": key, "tls-ca": ca, "tls-only": isOnly } = values;
  const { "udp-addr": udp } = values;
  if (cert !== "off" && key === "off") {
    throw refusedSettingError("tls-cert", cert, "It must be given together with --tls-key");
  }
  if (key !== "off" && cert === "off") {
    throw refusedSettingError("tls-key", key, "It must be given together with --tls-cert");
  }
  if (cert === "off") {
    const together = "It must be given together with --tls-cert and --tls-key";
    if (isOnly) throw refusedSettingError("tls-only", "true", together);
    if (ca === "off") return {};
    throw refusedSettingError("tls-ca", ca, together);
  }
  if (isOnly && udp !== "off") {
    const text = "It is plain text, which --tls-only does not allow: leave it off";
    throw refusedSettingError("udp-addr", formatListenAddress(udp), text);
  }
  return { tls: { cert, key, isOnly, ...(ca === "off" ? {} : { ca }) } };
}

function backupSchedule(values: SettingValues): Pick<ServerConfig, "backups"> {
  const { "backup-dir": directory, "backup-interval": intervalMs, "backup-keep": keep } = values;
  if (directory === "off") return {};
  return { backups: { directory, intervalMs, keep } };
}

function clusterConfig(values: SettingValues): Pick<ServerConfig, "cluster"> {
  const { cluster, "node-id": node, "advertise-host": advertise, "cluster-name": name } = values;
  if (cluster === "off") {
    rejectWithoutCluster(values);
    return {};
  }
  const files = clusterTls(values);
  const tls = values["cluster-tls-first"] ? { ...files, isFirst: true } : files;
  const servers = cluster.split(",").map((server) => server.trim());
  if (!servers.every((server) => isNatsAddress(server))) {
    const form = "It must be off or addresses as tls://a:4222,b:4222,c:4222";
    const login = ", the first with user:password@ or token@ in percent-encoding after the scheme";
    throw refusedSettingError(
      "cluster",
      redactNatsAddresses(cluster),
      cluster.includes("@") ? form + login : form,
    );
  }
  // A detaching server is not a cluster node, so it needs no unique name.
  const isNode = !values.detach;
  const isOwnName =
    node !== settingDeclarations["node-id"].default && /^[A-Za-z0-9_-]{1,64}$/.test(node);
  if (isNode && !isOwnName) {
    const expected = "Each node of a cluster needs a name of its own: letters, digits, - and _";
    throw refusedSettingError("node-id", node, expected);
  }
  const logBytesMax = values["cluster-max-bytes"];
  const isTls = tls !== undefined || servers.some((server) => server.startsWith("tls://"));
  return {
    cluster: {
      servers,
      ...(name === defaultClusterName ? {} : { name }),
      ...(logBytesMax === defaultLogBytesMax ? {} : { logBytesMax }),
      ...clusterCredentials(values),
      ...clusterMonitors(values["cluster-monitor"]),
      deadlines: { leaseMs: values["cluster-lease"], timeoutMs: values["cluster-timeout"] },
      alignMs: values["cluster-align-timeout"],
      replaceAfterMs: values["cluster-replace-after"],
      ...(values.replicas === "last" ? {} : { replicas: values.replicas }),
      ...(values.zone === "off" ? {} : { zone: values.zone }),
      ...(isTls ? { tls: tls ?? {} } : {}),
      ...(advertise === "auto" ? {} : { advertise }),
    },
  };
}

function clusterCredentials(values: SettingValues): Pick<ClusterConfig, "credentials"> {
  const settings = ["cluster-creds", "cluster-nkey"] as const;
  const [setting, other] = settings.filter((name) => values[name] !== "off");
  if (setting === undefined) return {};
  if (other !== undefined)
    throw refusedSettingError(other, values[other], `--${setting} has a key already`);
  return { credentials: { setting, path: values[setting] } };
}

function clusterMonitors(urls: string): Pick<ClusterConfig, "monitors"> {
  if (urls === "off") return {};
  return { monitors: urls.split(",").map((url) => url.trim().replace(/\/$/, "")) };
}

function rejectWithoutCluster(values: SettingValues): void {
  const names = Object.keys(withoutCluster) as (keyof typeof withoutCluster)[];
  const given = names.find((name) => values[name] !== withoutCluster[name]);
  if (given === undefined) return;
  throw refusedSettingError(
    given,
    String(values[given]),
    "It must be given together with --cluster",
  );
}

/** Returns the TLS files for the NATS connection, or undefined if none is configured. */
function clusterTls(values: SettingValues): ClientTlsFiles | undefined {
  const fileOf = (value: string): string | undefined => (value === "off" ? undefined : value);
  const ca = fileOf(values["cluster-tls-ca"]);
  const cert = fileOf(values["cluster-tls-cert"]);
  const key = fileOf(values["cluster-tls-key"]);
  if (ca === undefined && cert === undefined && key === undefined) return undefined;
  if (cert !== undefined && key === undefined) {
    throw refusedSettingError(
      "cluster-tls-cert",
      cert,
      "It must be given together with --cluster-tls-key",
    );
  }
  if (key !== undefined && cert === undefined) {
    throw refusedSettingError(
      "cluster-tls-key",
      key,
      "It must be given together with --cluster-tls-cert",
    );
  }
  return { ...(ca && { ca }), ...(cert && { cert }), ...(key && { key }) };
}

/** Rejects settings that a server cannot support. */
function rejectUnavailable(values: SettingValues): void {
  if (values["data-dir"] === ":memory:") {
    // Reject an in-memory database, whose simulated clock would never let an event fire.
    throw refusedSettingError("data-dir", ":memory:", "A server keeps its data in a directory");
  }
}

/** Without a password, an address that other machines can reach needs --insecure. */
function rejectPublic(values: SettingValues): void {
  if (values.insecure) return;
  for (const [name, address] of enabledListeners(values)) {
    if (isLoopback(address.host)) continue;
    // A password makes a public address acceptable, except for UDP, which has no authentication.
    if (name !== "udp" && values.requirepass !== "") continue;
    throw refusedSettingError(
      `${name}-addr`,
      formatListenAddress(address),
      "It can be reached from other machines without a password: " +
        "listen on 127.0.0.1, or allow it with --insecure",
    );
  }
}

function refusedSettingError(field: string, value: string, expected: string): CronosError {
  return new CronosError("INVALID_ARGUMENT", `Refused --${field} ${value}: ${expected}`, {
    details: { field, value, expected },
  });
}
