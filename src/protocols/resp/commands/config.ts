/**
 * Implements CONFIG, which exposes settings under their Redis names. Most are read-only, because
 * CronosDB's own settings are fixed at startup.
 */
import { isError } from "../../../base/any-realm.ts";
import { must } from "../../../base/assert.ts";
import { CronosError, isCronosError } from "../../../base/errors.ts";
import { globMatches } from "../../../base/glob.ts";
import { forEachInSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import { ACCESS_LOG_LENGTH_LIMIT } from "../../../engine/auth/access-log.ts";
import type { AuditEntry } from "../../../engine/auth/audit-log.ts";
import { DEFAULT_KEYS_PER_EVICTION } from "../../../engine/limits/eviction-sweep.ts";
import { DATABASES_PER_NAMESPACE } from "../../../models/namespaces/databases.ts";
import { initialClientCounters } from "../../clients.ts";
import { checkCommandAccess } from "../access.ts";
import type { RespClient, RespServer } from "../command.ts";
import { defaultRequestLimits } from "../parser.ts";
import { ReplyError, syntaxError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { replyToArguments } from "../sliced-commands.ts";
import { defineSubcommands } from "../subcommands.ts";
import type { SubcommandDefinitions } from "../subcommands.ts";
import { defineCommands, keyArgumentAt } from "./arguments.ts";
import { cacheOfClient, cacheParameters, prepareCacheChange } from "./cache-settings.ts";

/** The maximum number of latency percentiles that INFO shows per command. */
const PERCENTILES_MAX = 64;
/** The upper bound that Redis' error messages give for otherwise unbounded settings. */
const INT64_MAX = 2n ** 63n - 1n;
/**
 * The placeholder shown for a password, since only its hash is stored. An empty string would remove
 * the password when a program writes back the value that it has read.
 */
const hiddenPassword = "(redacted)";

interface Parameter {
  readonly get: (server: RespServer) => string;
  /** Checks and applies a value; throws a CronosError for an invalid one. */
  readonly set?: (server: RespServer, value: string) => void;
}

const sortedEntries = ignoredSetting("zset-max-listpack-entries", "128");
const sortedValue = ignoredSetting("zset-max-listpack-value", "64");
const packedEntries = ignoredSetting("hash-max-listpack-entries", "128");
const packedValue = ignoredSetting("hash-max-listpack-value", "64");
const listNodeSize = ignoredSetting("list-max-listpack-size", "-2", -(2 ** 31));
/**
 * The time after which a script counts as slow. As in Redis, it does not stop the script: programs
 * that lower it expect no rollbacks.
 */
const slowScriptTime: Parameter = {
  get: ({ engine }) => String(engine.scripts.slowMs),
  set: ({ engine }, value) => {
    engine.scripts.slowMs = integerIn(value, 0);
  },
};
/**
 * set() changes the password after all other settings, because that change is a disk write and
 * cannot be undone.
 */
const requirePass: Parameter = {
  get: ({ engine }) => (engine.users.default.access.state.noPassword ? "" : hiddenPassword),
  set: () => {},
};

const parameters: Readonly<Record<string, Parameter>> = {
  "acllog-max-len": {
    get: ({ accessLog }) => String(accessLog.lengthMax),
    set: ({ accessLog }, value) => {
      accessLog.lengthMax = integerIn(value, 0, ACCESS_LOG_LENGTH_LIMIT);
    },
  },
  appendfsync: { get: ({ engine }) => (engine.syncsEachWrite === false ? "everysec" : "always") },
  appendonly: fixed("yes"),
  bind: { get: ({ host }) => host },
  "busy-reply-threshold": slowScriptTime,
  "client-query-buffer-limit": fixed(String(defaultRequestLimits.queryBytes)),
  "cluster-enabled": { get: ({ cluster }) => (cluster === undefined ? "no" : "yes") },
  databases: fixed(String(DATABASES_PER_NAMESPACE)),
  "set-max-intset-entries": ignoredSetting("set-max-intset-entries", "512"),
  "zset-max-listpack-entries": sortedEntries,
  "zset-max-listpack-value": sortedValue,
  "zset-max-ziplist-entries": sortedEntries,
  "zset-max-ziplist-value": sortedValue,
  "hash-max-listpack-entries": packedEntries,
  "hash-max-listpack-value": packedValue,
  // These are the names that Redis used before version 7.
  "hash-max-ziplist-entries": packedEntries,
  "hash-max-ziplist-value": packedValue,
  "latency-monitor-threshold": {
    get: ({ clients }) => String(clients.latency.thresholdMs),
    set: ({ clients }, value) => {
      clients.latency.thresholdMs = integerIn(value, 0);
    },
  },
  "latency-tracking": {
    get: ({ clients }) => (clients.stats.keepsHistograms ? "yes" : "no"),
    set: ({ clients }, value) => {
      clients.stats.keepsHistograms = yesOrNo(value);
    },
  },
  "latency-tracking-info-percentiles": {
    get: ({ clients }) => clients.stats.percentiles.join(" "),
    set: ({ clients }, value) => {
      clients.stats.percentiles = percentiles(value);
    },
  },
  "list-compress-depth": ignoredSetting("list-compress-depth", "0"),
  "list-max-listpack-size": listNodeSize,
  "list-max-ziplist-size": listNodeSize,
  "lua-time-limit": slowScriptTime,
  maxclients: { get: ({ clientsMax }) => String(clientsMax) },
  // These two belong to the client's database, so cache-settings.ts reads and stores them.
  maxmemory: { get: () => "", set: () => {} },
  "maxmemory-policy": { get: () => "", set: () => {} },
  "maxmemory-samples": {
    get: ({ engine }) => String(engine.limits?.caches.keysPerEviction ?? DEFAULT_KEYS_PER_EVICTION),
    set: ({ engine }, value) => {
      const samples = integerIn(value, 1, 2 ** 31 - 1);
      if (engine.limits !== undefined) engine.limits.caches.keysPerEviction = samples;
    },
  },
  "notify-keyspace-events": {
    get: ({ engine }) => engine.keyspaceEvents.setting,
    set: ({ engine }, value) => {
      engine.keyspaceEvents.setting = value;
    },
  },
  port: { get: ({ port }) => String(port) },
  "proto-max-bulk-len": fixed(String(defaultRequestLimits.bulkBytes)),
  requirepass: requirePass,
  save: fixed(""),
  "slowlog-log-slower-than": {
    get: ({ clients }) => String(Math.round(clients.slowLog.slowerThanMs * 1_000)),
    set: ({ clients }, value) => {
      clients.slowLog.slowerThanMs = integerIn(value, -1) / 1_000;
    },
  },
  "slowlog-max-len": {
    get: ({ clients }) => String(clients.slowLog.lengthMax),
    set: ({ clients }, value) => {
      clients.slowLog.lengthMax = integerIn(value, 0);
    },
  },
  "tcp-keepalive": fixed("300"),
  "stream-node-max-bytes": ignoredSetting("stream-node-max-bytes", "4096"),
  "stream-node-max-entries": ignoredSetting("stream-node-max-entries", "100"),
  timeout: fixed("0"),
  "tracking-table-max-keys": {
    get: ({ engine }) => String(engine.keyspaceEvents.tracking.keysMax),
    set: ({ engine }, value) => {
      engine.keyspaceEvents.tracking.keysMax = integerIn(value, 0);
    },
  },
};

const subcommands: SubcommandDefinitions = {
  get: { arity: -3, summary: "Returns the settings that match patterns", run: get },
  set: { route: "all", arity: -4, summary: "Changes settings", run: set },
  resetstat: {
    route: "all",
    arity: 2,
    summary: "Resets the statistics",
    run: ({ server }, _args, reply) => {
      Object.assign(server.clients.counts, initialClientCounters());
      server.clients.stats.reset();
      const { keyspaceEvents } = server.engine;
      keyspaceEvents.expiredKeys = keyspaceEvents.evictedKeys = 0;
      Object.assign(keyspaceEvents.reads, { hits: 0, misses: 0 });
      reply.ok();
    },
  },
  rewrite: {
    arity: 2,
    summary: "Always an error: there is no file to write",
    run: () => {
      throw new ReplyError("ERR The server is running without a config file");
    },
  },
};

export const configCommands = defineCommands(
  { group: "server" },
  {
    config: {
      flags: ["admin", "noscript", "loading", "stale"],
      since: "2.0.0",
      summary: "Returns and changes settings",
      ...defineSubcommands("config", subcommands),
    },
  },
);

function fixed(value: string): Parameter {
  return { get: () => value };
}

function integerIn(value: string, min: number, max: number | bigint = INT64_MAX): number {
  if (!/^-?\d{1,15}$/.test(value)) {
    throw new CronosError("INVALID_ARGUMENT", "argument couldn't be parsed into an integer");
  }
  const integer = Number(value);
  if (integer >= min && integer <= max) return integer;
  throw new CronosError("INVALID_ARGUMENT", `argument must be between ${min} and ${max} inclusive`);
}

function yesOrNo(value: string): boolean {
  const word = value.toLowerCase();
  if (word === "yes" || word === "no") return word === "yes";
  throw new CronosError("INVALID_ARGUMENT", "argument must be 'yes' or 'no'");
}

function percentiles(value: string): readonly number[] {
  const texts = value.split(" ").filter((text) => text !== "");
  if (texts.length > PERCENTILES_MAX) {
    throw new CronosError("INVALID_ARGUMENT", `at most ${PERCENTILES_MAX} percentiles are shown`);
  }
  return texts.map((text) => {
    const percent = Number(text);
    if (/^\d+(?:\.\d+)?$/.test(text) && percent <= 100) return percent;
    throw new CronosError(
      "INVALID_ARGUMENT",
      "latency-tracking-info-percentiles should contain only numbers between 0.0 and 100.0",
    );
  });
}

/** Defines a numeric setting that is stored but has no effect. */
function ignoredSetting(name: string, initial: string, min = 0): Parameter {
  return {
    get: ({ clients }) => clients.settings.get(name) ?? initial,
    set: ({ clients }, value) => {
      integerIn(value, min);
      clients.settings.set(name, value);
    },
  };
}

function get(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  return replyToArguments(client, reply, {
    args,
    answer: (out) => writeParameters(client, args, out),
  });
}

function* writeParameters(
  client: RespClient,
  patterns: readonly Buffer[],
  reply: ReplyWriter,
): Steps<void> {
  const unmatched = new Set(Object.keys(parameters));
  yield* forEachInSteps(patterns, (pattern) => {
    const text = String(pattern).toLowerCase();
    for (const name of unmatched) if (globMatches(text, name)) unmatched.delete(name);
    return text.length * unmatched.size;
  });
  const found = Object.entries(parameters).filter(([name]) => !unmatched.has(name));
  const valueOf = (name: string, parameter: Parameter): string =>
    cacheParameters.get(name)?.get(cacheOfClient(client)) ?? parameter.get(client.server);
  reply.value(new Map(found.map(([name, parameter]) => [name, valueOf(name, parameter)])));
}

/** Runs CONFIG SET atomically: if one setting fails, the earlier settings are restored. */
function set(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  const { server } = client;
  if (args.length % 2 !== 0) throw syntaxError();
  const changes = pairs(args.map(String));
  const named = new Set<Parameter>();
  for (const [name, value] of changes) {
    const parameter = settable(server, name, value);
    if (named.has(parameter)) throw setFailed(name, "duplicate parameter");
    named.add(parameter);
  }
  const at = changes.findIndex(([name]) => name === "requirepass");
  const password = at < 0 ? undefined : newPassword(client, keyArgumentAt(args, 2 * at + 1));
  const storeCache = newCache(client, changes);
  if (password !== undefined && storeCache !== undefined)
    throw setFailed("requirepass", "it cannot be changed together with maxmemory");
  const restore = applySettingsWithUndo(server, changes);
  const stored = password === undefined ? storeCache?.() : storePassword(client, password);
  if (stored === undefined) return reply.ok();
  const { changes: auditLog } = server.engine.users;
  return stored.then(
    (entry) => auditLog.record(client.account, entry).then(() => reply.ok()),
    (error: unknown) => {
      restore();
      throw asSetFailure(password === undefined ? "maxmemory" : "requirepass", error);
    },
  );
}

async function storePassword({ server }: RespClient, password: string): Promise<AuditEntry> {
  const { users } = server.engine;
  await users.setDefaultPassword(password);
  return { operation: "changed the password", detail: users.default.name };
}

/** Returns the function that stores the changes of the client's cache, if there are any. */
function newCache(
  client: RespClient,
  changes: readonly (readonly [string, string])[],
): ReturnType<typeof prepareCacheChange> {
  const settings = {};
  let last: string | undefined;
  try {
    for (const [name, value] of changes) {
      const parameter = cacheParameters.get(name);
      if (parameter === undefined) continue;
      last = name;
      Object.assign(settings, parameter.parse(value));
    }
    return last === undefined ? undefined : prepareCacheChange(client, settings);
  } catch (error) {
    throw asSetFailure(last ?? "", error);
  }
}

function asSetFailure(name: string, error: unknown): unknown {
  return isCronosError(error, "INVALID_ARGUMENT") ? setFailed(name, error.message) : error;
}

/** Applies the changes, and returns a function that restores the previous values. */
export function applySettingsWithUndo(
  server: RespServer,
  changes: readonly (readonly [string, string])[],
): () => void {
  const undo: (() => void)[] = [];
  const restore = (): void => {
    for (const each of undo.toReversed()) each();
  };
  for (const [name, value] of changes) {
    const parameter = parameters[name];
    const before = parameter?.get(server) ?? "";
    try {
      parameter?.set?.(server, value);
      undo.push(() => parameter?.set?.(server, before));
    } catch (error) {
      restore();
      throw setFailed(name, isError(error) ? error.message : String(error));
    }
  }
  return restore;
}

/**
 * Returns the new password, or undefined if it is unchanged. Throws if the client may not set it.
 */
function newPassword(client: RespClient, value: string): string | undefined {
  const { server, session } = client;
  if (value === requirePass.get(server)) return undefined;
  // Changing the password requires permission for ACL SETUSER. Otherwise anyone who may change
  // settings could become the administrator.
  const acl = must(server.allCommands.find(Buffer.from("acl")));
  checkCommandAccess(client, acl, [Buffer.from("setuser")]);
  if (value === hiddenPassword) {
    throw setFailed("requirepass", `${hiddenPassword} is what CONFIG GET shows, not a password`);
  }
  if (session.isAtomic || session.transaction !== undefined) {
    throw setFailed("requirepass", "it cannot be changed within a transaction");
  }
  return value;
}

function pairs(texts: readonly string[]): (readonly [string, string])[] {
  const found: (readonly [string, string])[] = [];
  for (let at = 0; at < texts.length; at += 2) {
    found.push([(texts[at] ?? "").toLowerCase(), texts[at + 1] ?? ""]);
  }
  return found;
}

/**
 * Returns the parameter, or throws if it cannot be set. A read-only parameter accepts its current
 * value, because some programs set it redundantly.
 */
function settable(server: RespServer, name: string, value: string): Parameter {
  const parameter = Object.hasOwn(parameters, name) ? parameters[name] : undefined;
  if (parameter === undefined) {
    throw new ReplyError(`ERR Unknown option or number of arguments for CONFIG SET - '${name}'`);
  }
  if (parameter.set === undefined && parameter.get(server).toLowerCase() !== value.toLowerCase()) {
    throw setFailed(name, "can't set immutable config");
  }
  return parameter;
}

function setFailed(name: string, reason: string): ReplyError {
  return new ReplyError(
    `ERR CONFIG SET failed (possibly related to argument '${name}') - ${reason}`,
  );
}
