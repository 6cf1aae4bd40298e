/**
 * The rules that check-layers.ts enforces: the order of the layers, the system APIs that only some
 * folders may use, and the layers that may import each npm package. The layer table in
 * ARCHITECTURE.md is generated from this file.
 */

/** A folder of src/ and the folders it may import from, besides itself. */
export interface Layer {
  readonly name: string;
  readonly mayImport: readonly string[];
  readonly holds: string;
}

const baseLayers = ["base", "ports"] as const;
const storageLayers = [...baseLayers, "log", "store", "shard"] as const;
const documents = ["bson", "mql"] as const;
const belowEngine = [
  ...storageLayers,
  ...documents,
  "lua",
  "models",
  "influxql",
  "promql",
  "cluster",
] as const;
const belowProtocols = [...belowEngine, "engine", "sharding", "jobs"] as const;

/** The layers, lowest first. A layer may import values and types only from earlier layers. */
export const layers: readonly Layer[] = [
  {
    name: "base",
    mayImport: [],
    holds: "ordered keys, branded ids, asserts, errors, time zones",
  },
  {
    name: "bson",
    mayImport: ["base"],
    holds: "documents as bytes: types, order, text forms",
  },
  {
    name: "mql",
    mayImport: ["base", "bson"],
    holds: "MongoDB's query language: filters, updates, projections, pipelines",
  },
  {
    name: "lua",
    mayImport: ["base"],
    holds: "Lua 5.1 for scripts: compiler, runtime with limits, libraries",
  },
  {
    name: "ports",
    mayImport: ["base"],
    holds: "the outside world: clock, disk, network, randomness, traces; real and simulated",
  },
  {
    name: "log",
    mayImport: baseLayers,
    holds: "what makes a record durable: segment files, memory, JetStream",
  },
  {
    name: "store",
    mayImport: baseLayers,
    holds: "the ordered tree: memtable over LMDB and run files, snapshots, flush",
  },
  {
    name: "shard",
    mayImport: [...baseLayers, "log", "store"],
    holds: "one writer: execute, group commit, transactions, observers, recovery",
  },
  {
    name: "models",
    mayImport: [...storageLayers, ...documents],
    holds: "rows and operations of each kind of data, as functions over a transaction",
  },
  {
    name: "influxql",
    mayImport: [...storageLayers, "models"],
    holds: "the query language of time series: parser, planner, executor",
  },
  {
    name: "promql",
    mayImport: baseLayers,
    holds: "Prometheus' query language: parser and evaluator, over any source of samples",
  },
  {
    name: "cluster",
    mayImport: storageLayers,
    holds: "nodes that share a log; links between processes, and the map of slots",
  },
  {
    name: "engine",
    mayImport: belowEngine,
    holds: "the database of one shard: services, permissions, background work",
  },
  {
    name: "sharding",
    mayImport: [...belowEngine, "engine"],
    holds: "several shards as one database: routing, two-phase commit, moves",
  },
  {
    name: "jobs",
    mayImport: [...baseLayers, "models", "engine"],
    holds: "typed jobs, batches and workflows: a library on the database's public interface",
  },
  {
    name: "protocols",
    mayImport: belowProtocols,
    holds: "decode, call the engine, encode: a folder for each protocol",
  },
  {
    name: "client",
    mayImport: [...belowProtocols, "protocols"],
    holds: "the typed client of a server",
  },
  {
    name: "server",
    mayImport: [...belowProtocols, "protocols", "client"],
    holds: "config, listeners, metrics, health, start and stop",
  },
  {
    name: "cli",
    mayImport: [...belowProtocols, "protocols", "client", "server"],
    holds: "the commands",
  },
  {
    name: "index.ts",
    mayImport: ["base", "engine", "sharding", "jobs", "client", "server"],
    holds: "what users of the package import",
  },
];

/**
 * A folder whose subfolders are ordered like layers: each may import only from earlier subfolders.
 */
export interface SubfolderOrder {
  readonly folder: string;
  /** The subfolders or files, lowest first. Unlisted files directly in the folder come last. */
  readonly names: readonly string[];
}

export const subfolderOrders: readonly SubfolderOrder[] = [
  {
    folder: "src/models/events/",
    names: [
      "timing",
      "messages",
      "run-data",
      "topics",
      "dedup",
      "groups",
      "history",
      "changes",
      "publish",
      "results",
      "schedules",
      "deliveries",
      "runs",
      "replay",
      "retention",
      "monitor",
    ],
  },
  {
    folder: "src/models/series/",
    names: ["columns", "catalog", "index", "lines", "points", "drafts"],
  },
  {
    folder: "src/engine/",
    names: [
      "common",
      "layout",
      "auth",
      "keys",
      "sessions",
      "scripts",
      "events",
      "series",
      "documents",
      "limits",
      "operations",
      "library",
      "monitor",
      "webhooks",
      "admin",
      "backup",
      "parts",
      "engine.ts",
      "open",
    ],
  },
  {
    folder: "src/engine/series/",
    names: [
      "points",
      "state",
      "access",
      "results",
      "promql",
      "show",
      "rules",
      "standing",
      "statements",
    ],
  },
  {
    folder: "src/sharding/",
    names: [
      "locks",
      "routing",
      "links",
      "placement",
      "transactions",
      "keys",
      "moves",
      "points",
      "topics",
      "documents",
      "copies",
      "offline",
    ],
  },
  {
    folder: "src/sharding/topics/",
    names: ["routing", "moves", "divided", "publishing", "streams", "batches", "transactions"],
  },
  { folder: "src/lua/", names: ["runtime", "compiler", "library"] },
  { folder: "src/influxql/select/", names: ["compile", "plan", "run"] },
  { folder: "src/protocols/grpc/", names: ["messages", "services", "envelopes"] },
];

/** A rule that restricts an API, such as timers or the file system, to certain folders. */
export interface RestrictedApi {
  readonly name: string;
  /**
   * A pattern that is matched against code without comments and strings. `module` is matched
   * against import specifiers.
   */
  readonly code?: RegExp;
  readonly module?: RegExp;
  /** The folder to which the rule applies. The default is all of src/. */
  readonly within?: string;
  readonly insteadUse: string;
  /** The folders or files that may use the API, each with a reason. */
  readonly exceptions: readonly { readonly path: string; readonly reason: string }[];
}

const isPort = { path: "src/ports/", reason: "the door itself" };
const isMachineTime = { path: "src/ports/machine-time.ts", reason: "takes them once, at load" };
const isCommand = { path: "src/cli/", reason: "commands talk to the user's machine" };
const isConfig = { path: "src/server/config", reason: "settings come from files and environment" };

/** Returns a pattern that matches a global name but not a property: `Date`, but not `row.Date`. */
function globalName(pattern: string): RegExp {
  return new RegExp(`(?<![\\w.#$])(?:${pattern})`);
}

export const restrictedApis: readonly RestrictedApi[] = [
  {
    name: "the machine's time",
    code: globalName(String.raw`Date\.now\b|Date\s*\(\s*\)|performance\.\w+|process\.hrtime\b`),
    insteadUse: "a Clock (src/ports/clock.ts)",
    exceptions: [isMachineTime, isCommand],
  },
  {
    name: "timers",
    code: globalName(
      String.raw`(?:set|clear)(?:Timeout|Interval|Immediate)\b|(?:queueMicro|process\.nextTi)\w+`,
    ),
    module: /^node:timers/,
    insteadUse: "a Clock (src/ports/clock.ts), or its source (src/ports/machine-time.ts)",
    exceptions: [
      isMachineTime,
      isCommand,
      { path: "src/cluster/inter-node-stream.ts", reason: "has the methods of a socket" },
    ],
  },
  {
    name: "randomness",
    code: globalName(
      String.raw`Math\.random\b|(?:crypto\.)?random(?:UUID|Bytes|Int)\b|getRandomValues\b`,
    ),
    insteadUse: "a Random (src/ports/random.ts)",
    exceptions: [isPort, isCommand],
  },
  {
    name: "files",
    module: /^node:fs(?:\/|$)/,
    insteadUse: "a Disk (src/ports/disk.ts)",
    exceptions: [
      isPort,
      isCommand,
      isConfig,
      { path: "src/store/lmdb/", reason: "LMDB opens and measures its own files" },
    ],
  },
  {
    name: "the process",
    code: globalName(String.raw`process\.(?!nextTick\b|emitWarning\b)\w+`),
    module: /^node:process$/,
    insteadUse: "an argument that the server or the command passes in",
    exceptions: [
      isPort,
      isCommand,
      { path: "src/server/", reason: "signals, memory, environment" },
    ],
  },
  {
    name: "a class that each realm has for itself",
    code: /\binstanceof\s+(?:Error|Uint8Array|Buffer|Date|Map|Set)\b/,
    insteadUse: "isError() or isBytes() (src/base/any-realm.ts), or look at the value",
    exceptions: [
      { path: "src/base/any-realm.ts", reason: "the quick way first" },
      { path: "src/bson/", reason: "documents are Maps that it has made itself" },
      { path: "src/mql/", reason: "gets documents from bson only" },
      { path: "test/support/influxql/select-testing.ts", reason: "a part of tests" },
    ],
  },
  {
    name: "timing of the event loop",
    code: globalName(String.raw`process\b`),
    module: /\/ports\/machine-time\.ts$/,
    within: "src/models/",
    insteadUse: "what the engine passes in",
    exceptions: [],
  },
  {
    name: "Node's modules",
    module: /^node:/,
    within: "src/models/",
    insteadUse: "the transaction, or what the engine passes in",
    exceptions: [],
  },
];

/** An npm package (or a scope, when it ends in "/") and the layers that may import it. */
export interface PackageRule {
  readonly name: string;
  readonly layers: readonly string[];
}

export const packageRules: readonly PackageRule[] = [
  { name: "lmdb", layers: ["store"] },
  { name: "aws4fetch", layers: ["ports"] },
  { name: "@nats-io/", layers: ["log", "cluster"] },
  { name: "@grpc/", layers: ["protocols", "client", "server"] },
  { name: "protobufjs", layers: ["protocols"] },
  { name: "fastify", layers: ["protocols", "server"] },
  { name: "croner", layers: ["models"] },
  { name: "re2js", layers: ["influxql", "promql", "mql", "engine"] },
  { name: "luaparse", layers: ["lua"] },
  { name: "s2js", layers: ["mql"] },
  { name: "@msgpack/msgpack", layers: ["protocols"] },
  { name: "zod", layers: ["protocols", "server"] },
  { name: "pino", layers: ["server", "cli"] },
  { name: "prom-client", layers: ["protocols", "server"] },
  { name: "@opentelemetry/api", layers: ["ports", "engine", "protocols", "client", "server"] },
  { name: "@opentelemetry/", layers: ["server"] },
  { name: "commander", layers: ["cli"] },
  { name: "yaml", layers: ["engine"] },
  { name: "mongodb", layers: ["cli"] },
];
