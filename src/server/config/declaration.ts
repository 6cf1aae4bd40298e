/**
 * Declares every setting of `cronosdb serve` once. Each entry defines the flag (--data-dir), the
 * environment variable (CRONOS_DATA_DIR), the key in the configuration file ("data-dir"), the help
 * text, the default, the validation and the value's type.
 *
 * A default is written as a user would write it, and is validated like any other value.
 * server-config.ts checks combinations of settings.
 */
import * as z from "zod";
import { defaultEngineSettings, fsyncModes } from "../../engine/common/settings.ts";
import { consoleModes } from "../../protocols/http/console/web-settings.ts";
import { parseHosts } from "./allowed-hosts.ts";
import { parseListenAddress } from "./listen-address.ts";
import { natsSettings } from "./nats-settings.ts";
import { parseOrigins } from "./origins.ts";
import { parsePrefix } from "./path-prefix.ts";
import { replicaSettings } from "./replica-settings.ts";
import { duration, flag, integer, oneOf, parsed, path, size } from "./setting-checks.ts";
import { formatDuration, formatSize } from "./units.ts";
import { defaultDeadlines } from "../../cluster/deadlines.ts";
import { mongoIsolations } from "../../protocols/mongo/sessions/isolation.ts";
import { shardSettings } from "./shard-settings.ts";

export interface Setting {
  /** The placeholder for the value in help texts, such as "path" or "duration". */
  readonly form: string;
  readonly default: string;
  readonly help: string;
  /** Parses the text (or the file's JSON value); its error says what was expected. */
  readonly check: z.ZodType;
  /** A duration or size without a unit gets a warning if it is below this number. */
  readonly plausibleMin?: number;
  /** Whether the value must be redacted in all messages. */
  readonly isSecret?: boolean;
  /**
   * Whether an invalid value must be omitted from error messages, because it may contain a secret.
   */
  readonly mayHaveSecret?: boolean;
  /** The value to use if the flag is given without a value. */
  readonly unnamed?: string;
  /**
   * Whether a running server can reload the setting. "if on" allows changes except from or to the
   * default, which means off. If omitted, a change needs a restart.
   */
  readonly reload?: "yes" | "if on";
}

export const logLevels = ["trace", "debug", "info", "warn", "error", "silent"] as const;

const name = z.string().regex(/^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/, {
  error: "letters, digits, '.', '_' and '-', at most 63, a letter or digit first",
});
const address = parsed(parseListenAddress, "host:port, :port (loopback) or off");
/** The default address of MongoDB's clients. */
const mongoAddress = "127.0.0.1:27017";
function orMongoAddress(value: unknown): unknown {
  return value === true || value === "" ? mongoAddress : value;
}

const day = 86_400_000;
const year = 366 * day;
const engine = defaultEngineSettings;

export const declaration = {
  "node-id": {
    form: "name",
    default: engine.nodeId,
    help: "Name of this node in listings and metrics",
    check: name,
  },
  "data-dir": {
    form: "path",
    default: "./data",
    help: "Directory of the database; created if it is missing",
    check: path,
  },
  "grpc-addr": {
    form: "address",
    default: "127.0.0.1:9000",
    help: "Address of the gRPC interface",
    check: address,
  },
  "http-addr": {
    form: "address",
    default: "127.0.0.1:8080",
    help: "Address of the HTTP interface",
    check: address,
  },
  "http-cors-origin": {
    form: "origins",
    default: "off",
    help: "Origins of the web pages that may use the HTTP interface from other sites",
    check: parsed(parseOrigins, "origins such as https://a.example, separated by commas, * or off"),
    reload: "yes",
  },
  "http-hosts": {
    form: "hosts",
    default: "off",
    help: "Host names besides localhost that HTTP accepts without a password: a.lan, *.b.lan",
    check: parsed(parseHosts, "hosts such as a.lan or *.b.lan, with commas, * or off"),
    reload: "yes",
  },
  "http-prefix": {
    form: "path",
    default: "off",
    help: "Path prefix used by a reverse proxy, such as /ops/db; paths also work without it",
    check: parsed(parsePrefix, "off, or a path such as /ops/db, not under a built-in path"),
  },
  console: {
    form: "mode",
    default: "on",
    help: "The web console at /console/: on, read-only (its pages can change nothing) or off",
    check: oneOf(consoleModes),
    reload: "yes",
  },
  "resp-addr": {
    form: "address",
    default: "127.0.0.1:5484",
    help: "Address of the RESP interface (the protocol of Redis)",
    check: address,
  },
  "resp-documents": {
    form: "form",
    default: "bson",
    help: "Default format of documents in RESP replies: bson, or json with hex ids",
    check: oneOf(["bson", "json"]),
    reload: "yes",
  },
  "mongo-addr": {
    form: "address",
    default: "off",
    help: `Address for MongoDB's clients; without a value ${mongoAddress}`,
    check: z.preprocess(orMongoAddress, address),
    unnamed: mongoAddress,
  },
  "mongo-public-address": {
    form: "host:port",
    default: "auto",
    help: "Address advertised to MongoDB clients; auto: the one that they connected to",
    check: z.string().regex(/^(?:auto|(?:\[[0-9a-f:.]+\]|[^:[\]\s,]+):\d{1,5})$/i, {
      error: "host:port or auto",
    }),
  },
  "mongo-replica-set": {
    form: "name",
    default: "rs0",
    help: "Name of the replica set that MongoDB clients see; the same on all nodes",
    check: z.string().regex(/^[\w.-]{1,100}$/, {
      error: "1 to 100 letters, digits, dots, hyphens and underscores",
    }),
  },
  "mongo-isolation": {
    form: "level",
    default: "serializable",
    help:
      "Isolation of transactions on MongoDB's port: serializable, or snapshot, where only writes " +
      "conflict and other writers wait, as in MongoDB",
    check: oneOf(mongoIsolations),
  },
  "mongo-fail-points": {
    form: "",
    default: "false",
    help: "Allow configureFailPoint, for the test suites of MongoDB's drivers",
    check: flag,
  },
  requirepass: {
    form: "password",
    default: "",
    help: "Password of the user default; safer as CRONOS_REQUIREPASS than as a flag",
    check: z.string({ error: "a text" }),
    isSecret: true,
    reload: "if on",
  },
  "auth-enabled": {
    form: "",
    default: "false",
    help: "Require a user of CREATE USER or an API key for time series over HTTP, as in InfluxDB",
    check: flag,
  },
  "tls-cert": {
    form: "file",
    default: "off",
    help:
      "Certificate (PEM); HTTP and gRPC then accept TLS and plain text, all others only TLS; " +
      "needs tls-key",
    check: path,
    reload: "if on",
  },
  "tls-key": {
    form: "file",
    default: "off",
    help: "Private key (PEM) that belongs to tls-cert",
    check: path,
    reload: "if on",
  },
  "tls-ca": {
    form: "file",
    default: "off",
    help: "CA certificates (PEM); clients that use TLS then need a certificate signed by one",
    check: path,
    reload: "if on",
  },
  "tls-only": {
    form: "",
    default: "false",
    help: "HTTP and gRPC also accept only TLS; needs tls-cert",
    check: flag,
  },
  "udp-addr": {
    form: "address",
    default: "off",
    help: "Address for line protocol over UDP",
    check: address,
  },
  "udp-database": {
    form: "name",
    default: "udp",
    help: "Database for points over UDP; they are dropped while it does not exist",
    check: path,
    reload: "yes",
  },
  "udp-precision": {
    form: "unit",
    default: "n",
    help: "Unit of timestamps over UDP: n, u, ms, s, m or h",
    check: z.enum(["n", "u", "ms", "s", "m", "h"], { error: "n, u, ms, s, m or h" }),
    reload: "yes",
  },
  "admin-addr": {
    form: "address",
    default: "off",
    help: "Address of RESP for operators: KR.ADMIN, INFO, CONFIG, ACL and others, no data",
    check: address,
  },
  ...shardSettings,
  cluster: {
    form: "servers",
    default: "off",
    help: "NATS servers of the log that several nodes share: a:4222,b:4222,c:4222",
    check: path,
    mayHaveSecret: true,
  },
  ...natsSettings,
  ...replicaSettings,
  "advertise-host": {
    form: "host",
    default: "auto",
    help: "Host advertised to clients of this cluster node; auto: the listen address",
    check: path,
  },
  "cluster-lease": {
    form: "duration",
    default: formatDuration(defaultDeadlines.leaseMs),
    help: "Lease of a cluster's leader: how long it may stall, and how long a failover waits",
    check: duration(2_000, 600_000),
  },
  "cluster-timeout": {
    form: "duration",
    default: formatDuration(defaultDeadlines.timeoutMs),
    help: "How long a NATS server or another node may take to answer a simple request",
    check: duration(1_000, 60_000),
  },
  "cluster-align-timeout": {
    form: "duration",
    // Docker kills a container that takes more than 10 s to stop.
    default: "4s",
    help: "How long a stopping node reads the logs to bring its shards to the same point in time",
    check: duration(1_000, 3_600_000),
  },
  "cluster-tls-ca": {
    form: "file",
    default: "off",
    help: "CA certificates (PEM) of the NATS servers, if the system does not know them",
    check: path,
  },
  "cluster-tls-cert": {
    form: "file",
    default: "off",
    help: "Certificate (PEM) that the NATS servers ask for; needs cluster-tls-key",
    check: path,
  },
  "cluster-tls-key": {
    form: "file",
    default: "off",
    help: "Private key (PEM) that belongs to cluster-tls-cert",
    check: path,
  },
  detach: {
    form: "",
    default: "false",
    help: "Run a cluster node's directory standalone; with cluster, first catch up from the log",
    check: flag,
  },
  insecure: {
    form: "",
    default: "false",
    help:
      "Without a password, allow listening on other addresses than loopback, and opening a " +
      "database that had a password",
    check: flag,
  },
  "partition-count": {
    form: "number",
    default: String(engine.partitionCount),
    help: "Partitions of a topic that is created by its first event",
    check: integer(1, 1024),
    reload: "yes",
  },
  "segment-size": {
    form: "size",
    default: formatSize(engine.segmentBytes),
    help: "Size at which a log segment file is full",
    check: size(2 ** 20, 2 ** 32),
  },
  "log-keep": {
    form: "size",
    default: formatSize(engine.logKeptBytes),
    help: "Amount of log kept for backups with --since; 0B: only what the next start needs",
    check: size(0, 2 ** 42),
    plausibleMin: 2 ** 16,
  },
  "index-interval": {
    form: "size",
    default: formatSize(engine.indexIntervalBytes),
    help: "Bytes of log between two entries of a segment's sparse index",
    check: size(2 ** 10, 2 ** 26),
  },
  "fsync-mode": {
    form: "mode",
    default: engine.fsyncMode,
    help:
      "every_event: a sync per write; batch: concurrent writes share a sync; " +
      "periodic: writes are acknowledged before the sync, which runs every flush-interval",
    check: oneOf(fsyncModes),
  },
  "flush-interval": {
    form: "duration",
    default: formatDuration(engine.flushIntervalMs),
    help: "Time between two syncs in fsync-mode periodic",
    check: duration(1, 60_000),
    plausibleMin: 10,
  },
  "tick-ms": {
    form: "duration",
    default: formatDuration(engine.tickMs),
    help: "Scheduler tick: the maximum delay of an event on an idle server",
    check: duration(1, 1_000),
  },
  "wheel-size": {
    form: "number",
    default: String(engine.wheelSize),
    help: "Number of slots in the timing wheel",
    check: integer(16, 2 ** 20),
  },
  "ack-timeout": {
    form: "duration",
    default: formatDuration(engine.ackTimeoutMs),
    help: "Time to acknowledge a delivery; after it, the event is delivered again",
    check: duration(10, day),
    plausibleMin: 1_000,
    reload: "yes",
  },
  "max-retries": {
    form: "number",
    default: String(engine.maxRetries),
    help: "Deliveries after the first one before an event becomes a dead letter",
    check: integer(0, 1_000),
    reload: "yes",
  },
  "retry-backoff": {
    form: "duration",
    default: formatDuration(engine.retryBackoffMs),
    help: "Wait before the first retry; doubles with each one, at most 1 h",
    check: duration(0, 3_600_000),
    plausibleMin: 100,
    reload: "yes",
  },
  "max-credits": {
    form: "number",
    default: String(engine.maxCredits),
    help: "Maximum unacknowledged deliveries per subscription",
    check: integer(1, 100_000),
    reload: "yes",
  },
  "dedup-ttl": {
    form: "duration",
    default: formatDuration(engine.dedupTtlMs),
    help: "How long the id of a finished event is remembered",
    check: duration(0, 10 * year),
    plausibleMin: 3_600_000,
    reload: "yes",
  },
  "memtable-size": {
    form: "size",
    default: formatSize(engine.memtableBytes),
    help: "Size of the rows in memory at which they are written to the base tree",
    check: size(2 ** 14, 2 ** 30),
  },
  "disk-reserve": {
    form: "size",
    default: formatSize(engine.diskReserveBytes),
    help: "Disk space reserved for operations that free space; at most an eighth of the disk",
    check: size(0, 2 ** 40),
    plausibleMin: 2 ** 16,
  },
  "series-head-size": {
    form: "size",
    default: formatSize(engine.seriesHeadBytes),
    help: "Memory for points of time series; above it they are compressed into blocks",
    check: size(2 ** 14, 2 ** 32),
  },
  "max-series-per-database": {
    form: "number",
    default: String(engine.seriesPerDatabaseMax),
    help: "Time series that a database may have; 0: no limit",
    check: integer(0, 1_000_000_000),
    reload: "yes",
  },
  "max-values-per-tag": {
    form: "number",
    default: String(engine.valuesPerTagMax),
    help: "Values that a tag of a measurement may have; 0: no limit",
    check: integer(0, 1_000_000_000),
    reload: "yes",
  },
  "query-timeout": {
    form: "duration",
    default: formatDuration(engine.queryTimeoutMs),
    help: "Maximum run time of a time-series query; 0s: no limit",
    check: duration(0, 7 * day),
    plausibleMin: 1_000,
    reload: "yes",
  },
  "query-max-concurrent": {
    form: "number",
    default: String(engine.queryConcurrentMax),
    help: "Maximum concurrent time-series queries; 0: no limit",
    check: integer(0, 1_000_000),
    reload: "yes",
  },
  "query-max-series": {
    form: "number",
    default: String(engine.querySeriesMax),
    help: "Series that a SELECT may read; 0: no limit",
    check: integer(0, 1_000_000_000),
    reload: "yes",
  },
  "query-max-points": {
    form: "number",
    default: String(engine.queryPointsMax),
    help: "Points that a SELECT may read; 0: no limit",
    check: integer(0, Number.MAX_SAFE_INTEGER),
    reload: "yes",
  },
  "query-max-buckets": {
    form: "number",
    default: String(engine.queryBucketsMax),
    help: "GROUP BY time() intervals that a SELECT may have per series; 0: no limit",
    check: integer(0, 1_000_000_000),
    reload: "yes",
  },
  "query-max-held": {
    form: "number",
    default: String(engine.queryHeldMax),
    help: "Values that functions such as median() may hold in memory; 0: no limit",
    check: integer(0, 1_000_000_000),
    reload: "yes",
  },
  "query-max-memory": {
    form: "size",
    default: formatSize(engine.queryMemoryBytes),
    help: "Memory that all queries of documents and time series may hold; 0: no limit",
    check: size(0, 2 ** 40),
    plausibleMin: 2 ** 16,
    reload: "yes",
  },
  "query-max-rows": {
    form: "number",
    default: String(engine.queryRowsMax),
    help: "Rows that a SELECT may return; 0: no limit",
    check: integer(0, Number.MAX_SAFE_INTEGER),
    reload: "yes",
  },
  "command-max-items": {
    form: "number",
    default: String(engine.commandItemsMax),
    help: "Keys, fields or other items that one command may have, at least 1000; 0: no limit",
    check: integer(0, Number.MAX_SAFE_INTEGER).refine((max) => max === 0 || max >= 1000, {
      error: "0, or a whole number of at least 1000",
    }),
    reload: "yes",
  },
  "script-max-steps": {
    form: "number",
    default: String(engine.scriptStepsMax),
    help: "Steps after which a Lua script is stopped and rolled back",
    check: integer(10_000, Number.MAX_SAFE_INTEGER),
    reload: "yes",
  },
  "script-max-memory": {
    form: "size",
    default: formatSize(engine.scriptMemoryBytes),
    help: "Memory that a Lua script may use",
    check: size(2 ** 20, 2 ** 30),
    reload: "yes",
  },
  "script-max-depth": {
    form: "number",
    default: String(engine.scriptDepthMax),
    help: "Nested calls that a Lua script may make",
    check: integer(10, 20_000),
    reload: "yes",
  },
  "script-timeout": {
    form: "duration",
    default: formatDuration(engine.scriptTimeoutMs),
    help: "Time after which a Lua script is stopped and rolled back",
    check: duration(1, day),
    plausibleMin: 100,
    reload: "yes",
  },
  "rates-interval": {
    form: "duration",
    default: "10s",
    help: "How often topic and group statistics are written to the database _server; 0: never",
    check: duration(0, 3_600_000).transform((ms) => (ms === 0 ? 0 : Math.max(ms, 1000))),
    plausibleMin: 1_000,
    reload: "yes",
  },
  "webhook-hosts": {
    form: "hosts",
    default: "off",
    help: "Hosts to which groups may post their events: a.example, *.b.example, 10.0.0.7:8080, *",
    check: parsed(parseHosts, "hosts such as a.example or *.b.example:443, with commas, * or off"),
    reload: "yes",
  },
  "backup-dir": {
    form: "path",
    default: "off",
    help: "Directory for automatic backups; must not be shared with other servers",
    check: path,
    reload: "yes",
  },
  "backup-interval": {
    form: "duration",
    default: "24h",
    help: "Time from one backup in backup-dir to the next, at least 1m",
    check: duration(60_000, year),
    reload: "yes",
  },
  "backup-keep": {
    form: "number",
    default: "7",
    help: "Backups that are kept in backup-dir; older ones are removed after a new one is complete",
    check: integer(1, 100_000),
    reload: "yes",
  },
  "ready-file": {
    form: "file",
    default: "off",
    help: "File that contains the ready line while the server runs; read by cronosdb health",
    check: path,
  },
  "log-level": {
    form: "level",
    default: "info",
    help: "Minimum severity of messages written to standard error",
    check: oneOf(logLevels),
    reload: "yes",
  },
} as const satisfies Record<string, Setting>;

export type SettingName = keyof typeof declaration;

/** The parsed and validated values of all settings. */
export type SettingValues = {
  readonly [Name in SettingName]: z.infer<(typeof declaration)[Name]["check"]>;
};

export const settingNames = Object.keys(declaration) as SettingName[];

/** Returns a setting's environment variable: data-dir becomes CRONOS_DATA_DIR. */
export function environmentName(setting: string): string {
  return `CRONOS_${setting.toUpperCase().replaceAll("-", "_")}`;
}
