/** Implements INFO, with the sections and field names that Redis clients and tools expect. */
import { forEachInSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import { productVersion } from "../../../base/product-version.ts";
import { averageTtlMs } from "../../../models/keys/average-ttl.ts";
import { countKeys, countKeysWithExpiry } from "../../../models/keys/keys.ts";
import { DATABASES_PER_NAMESPACE } from "../../../models/namespaces/databases.ts";
import type { RespClient, RespServer } from "../command.ts";
import { isCluster, listAdvertisedNodes } from "../advertised-nodes.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { replyToArguments } from "../sliced-commands.ts";
import { redisVersion } from "../versions.ts";
import { defineCommands } from "./arguments.ts";
import { cacheOfClient } from "./cache-settings.ts";

type InfoField = readonly [name: string, value: string | number];

/** The sections of INFO, in output order. */
const sections: Readonly<Record<string, (client: RespClient) => readonly InfoField[]>> = {
  server: ({ server }) => [
    ["redis_version", redisVersion],
    ["redis_mode", isCluster(server) ? "cluster" : "standalone"],
    ["server_name", "cronosdb"],
    ["cronosdb_version", productVersion],
    ["arch_bits", 64],
    ["multiplexing_api", "libuv"],
    ["process_supervised", "no"],
    ["tcp_port", server.port],
    ["server_time_usec", server.clock.now() * 1_000],
    ["uptime_in_seconds", uptimeSeconds(server)],
    ["uptime_in_days", Math.floor(uptimeSeconds(server) / 86_400)],
  ],
  clients: ({ server }) => [
    ["connected_clients", server.clients.size],
    ["maxclients", server.clientsMax],
    ["blocked_clients", server.clients.blockedCount],
    ["paused_clients", server.clients.pause.waiting],
    ["tracking_clients", server.engine.keyspaceEvents.tracking.trackerCount],
    ["pubsub_clients", server.clients.all.filter(({ isSubscribed }) => isSubscribed).length],
  ],
  memory: (client) => [...memory(client), ...cache(client)],
  persistence: ({ server: { engine, clients, clock } }) => [
    ["loading", 0],
    ["async_loading", 0],
    ["rdb_changes_since_last_save", totalWritesSinceStartup(engine) - clients.writtenAtSave],
    ["rdb_bgsave_in_progress", 0],
    // Report the current time, like LASTSAVE, because every acknowledged write is already in the
    // log.
    ["rdb_last_save_time", Math.floor(clock.now() / 1_000)],
    ["rdb_last_bgsave_status", writeStatus(engine)],
    ["aof_enabled", 1],
    ["aof_rewrite_in_progress", 0],
    ["aof_rewrite_scheduled", 0],
    ["aof_last_write_status", writeStatus(engine)],
  ],
  stats: ({
    server: {
      clock,
      clients,
      engine: { pubsub, keyspaceEvents },
    },
  }) => [
    ["total_connections_received", clients.counts.connections],
    ["total_commands_processed", clients.counts.commands],
    ["instantaneous_ops_per_sec", opsPerSecond(clients, clock)],
    ...traffic(clients, clock.monotonic()),
    ["rejected_connections", clients.counts.rejectedConnections],
    ["total_error_replies", clients.stats.errorReplies],
    ["expired_keys", keyspaceEvents.expiredKeys],
    ["evicted_keys", keyspaceEvents.evictedKeys],
    ["latest_fork_usec", 0],
    ["total_forks", 0],
    ["keyspace_hits", keyspaceEvents.reads.hits],
    ["keyspace_misses", keyspaceEvents.reads.misses],
    ["pubsub_channels", pubsub.nameCount("channel")],
    ["pubsub_patterns", pubsub.nameCount("pattern")],
    ["pubsubshard_channels", pubsub.nameCount("shard")],
    ["tracking_total_keys", keyspaceEvents.tracking.keyCount],
    ["tracking_total_items", keyspaceEvents.tracking.itemCount],
    ["tracking_total_prefixes", keyspaceEvents.tracking.prefixCount],
  ],
  replication,
  cpu: ({ server }) => {
    const used = server.cpuUsage?.();
    if (used === undefined) return [];
    const { system, user } = used;
    return [
      ["used_cpu_sys", (system / 1e6).toFixed(6)],
      ["used_cpu_user", (user / 1e6).toFixed(6)],
      ["used_cpu_sys_children", "0.000000"],
      ["used_cpu_user_children", "0.000000"],
    ];
  },
  commandstats: ({ server }) =>
    server.clients.stats.commands.map((counts): InfoField => {
      const { name, calls, totalUs, rejected, failed } = counts;
      const each = (totalUs / Math.max(1, calls)).toFixed(2);
      const times = `calls=${calls},usec=${Math.round(totalUs)},usec_per_call=${each}`;
      const errors = `rejected_calls=${rejected},failed_calls=${failed}`;
      return [`cmdstat_${name.toLowerCase()}`, `${times},${errors}`];
    }),
  errorstats: ({ server }) =>
    [...server.clients.stats.errors].map(([word, count]): InfoField => {
      return [`errorstat_${word}`, `count=${count}`];
    }),
  latencystats: ({
    server: {
      clients: { stats },
    },
  }) => {
    return stats.commands
      .filter(({ hasTimes }) => hasTimes)
      .map((counts): InfoField => {
        const times = stats.percentiles.map((p) => `p${p}=${counts.percentile(p).toFixed(3)}`);
        return [`latency_percentiles_usec_${counts.name.toLowerCase()}`, times.join(",")];
      });
  },
  cluster: ({ server }) => [["cluster_enabled", isCluster(server) ? 1 : 0]],
  keyspace: ({ session, account: { access } }) => {
    // Clients call INFO before they select a namespace, so omit this section instead of denying
    // INFO.
    const name = Buffer.from(session.namespaceName).toString("latin1");
    if (!access.isUnrestricted && !access.mayUseNamespace(name)) return [];
    const view = session.view();
    const selected = session.keys();
    return Array.from({ length: DATABASES_PER_NAMESPACE }).flatMap((_, database): InfoField[] => {
      const keys = selected.inDatabase(database);
      const count = countKeys(view, keys.space);
      if (count === 0) return [];
      const timed = countKeysWithExpiry(view, keys.space);
      const ttl = timed === 0 ? 0 : averageTtlMs(view, keys);
      return [[`db${database}`, `keys=${count},expires=${timed},avg_ttl=${ttl}`]];
    });
  },
};

/** Returns the number of operations that have written data since startup. */
export function totalWritesSinceStartup(engine: RespServer["engine"]): number {
  return engine.shardParts?.shard.written ?? 0;
}

function memory({ server }: RespClient): InfoField[] {
  return [
    ["used_memory", server.memoryBytes()],
    ["used_memory_human", formatHumanReadableBytes(server.memoryBytes())],
    ["used_memory_rss", server.memoryBytes()],
    ["used_memory_rss_human", formatHumanReadableBytes(server.memoryBytes())],
    ...memoryBudgetFields(server),
    // Report 0, because Lua values last only as long as their script runs.
    ["used_memory_lua", 0],
    ["used_memory_scripts", server.engine.scripts.cached.bytes],
    ["number_of_cached_scripts", server.engine.scripts.cached.count],
  ];
}

function cache(client: RespClient): InfoField[] {
  const { maxBytes, policy, usedBytes } = cacheOfClient(client);
  const used: InfoField[] = maxBytes === 0 ? [] : [["used_memory_dataset", usedBytes]];
  return [
    ...used,
    ["maxmemory", maxBytes],
    ["maxmemory_human", formatHumanReadableBytes(maxBytes)],
    ["maxmemory_policy", policy],
  ];
}

function writeStatus(engine: RespServer["engine"]): string {
  return engine.notWritable() === undefined ? "ok" : "err";
}

function traffic(
  { counts, inputRate, outputRate }: RespServer["clients"],
  now: number,
): InfoField[] {
  const kb = (bytes: number): string => (bytes / 1024).toFixed(2);
  return [
    ["total_net_input_bytes", counts.inputBytes],
    ["total_net_output_bytes", counts.outputBytes],
    ["instantaneous_input_kbps", kb(inputRate.perSecond(now, counts.inputBytes))],
    ["instantaneous_output_kbps", kb(outputRate.perSecond(now, counts.outputBytes))],
    ["total_reads_processed", counts.reads],
    ["total_writes_processed", counts.writes],
  ];
}

function replication(client: RespClient): readonly InfoField[] {
  const nodes = listAdvertisedNodes(client);
  const own = nodes.find(({ isSelf }) => isSelf);
  const leader = nodes.find(({ isLeader }) => isLeader);
  const offset: InfoField = ["master_repl_offset", own?.index ?? 0];
  if (own === undefined || own.isLeader) {
    const followers = nodes.filter(({ isSelf }) => !isSelf);
    const facts = followers.map(({ host, port, index, lagMs }, at): InfoField => {
      const lag = Math.round(lagMs / 1_000);
      return [`slave${at}`, `ip=${host},port=${port},state=online,offset=${index},lag=${lag}`];
    });
    return [["role", "master"], ["connected_slaves", followers.length], ...facts, offset];
  }
  return [
    ["role", "slave"],
    ["master_host", leader?.host ?? ""],
    ["master_port", leader?.port ?? 0],
    ["master_link_status", leader === undefined ? "down" : "up"],
    ["master_last_io_seconds_ago", Math.round(own.lagMs / 1_000)],
    ["master_sync_in_progress", 0],
    ["slave_repl_offset", own.index],
    ["slave_read_only", 1],
    ["connected_slaves", 0],
    offset,
  ];
}

/** The sections that are shown only if requested by name, or with "all" or "everything". */
const longSections = new Set(["commandstats", "latencystats"]);
const everything = ["all", "everything"];
const titles: Readonly<Record<string, string>> = { cpu: "CPU" };

export const infoCommands = defineCommands(
  { group: "server" },
  {
    info: {
      runsOnFollower: true,
      route: "all",
      arity: -1,
      flags: ["loading", "stale"],
      since: "1.0.0",
      summary: "Returns information and statistics about the server",
      run: info,
    },
  },
);

function info(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  return replyToArguments(client, reply, {
    args,
    answer: (out) => writeSections(client, args, out),
  });
}

function* writeSections(
  client: RespClient,
  names: readonly Buffer[],
  reply: ReplyWriter,
): Steps<void> {
  const wanted = new Set<string>();
  yield* forEachInSteps(names, (name) => {
    wanted.add(String(name).toLowerCase());
    return name.length;
  });
  const isAll = everything.some((name) => wanted.has(name));
  const isUsual = wanted.size === 0 || wanted.has("default");
  const shown = Object.entries(sections).filter(([name]) => {
    return isAll || wanted.has(name) || (isUsual && !longSections.has(name));
  });
  const texts = shown.map(([name, facts]) => {
    const lines = facts(client).map(([fact, value]) => `${fact}:${value}\r\n`);
    const title = titles[name] ?? `${name.charAt(0).toUpperCase()}${name.slice(1)}`;
    return `# ${title}\r\n${lines.join("")}`;
  });
  reply.verbatim(texts.join("\r\n"));
}

function opsPerSecond({ rate, counts }: RespServer["clients"], clock: RespServer["clock"]): number {
  return rate.perSecond(clock.monotonic(), counts.commands);
}

/** Formats a size as Redis does, for example 1.50M. */
export function formatHumanReadableBytes(bytes: number): string {
  if (bytes < 1024) return `${bytes}B`;
  const power = Math.min(4, Math.floor(Math.log2(bytes) / 10));
  return `${(bytes / 1024 ** power).toFixed(2)}${"KMGT".charAt(power - 1)}`;
}

function memoryBudgetFields(server: RespServer): InfoField[] {
  const budget = server.memoryBudget?.();
  if (budget === undefined) return [];
  const uses = Object.entries(budget.uses).map(([use, bytes]): InfoField => {
    return [`mem_${use.replaceAll(/[A-Z]/g, "_$&").toLowerCase()}`, bytes];
  });
  return [
    ["memory_budget", budget.bytes],
    ["memory_budget_used", budget.usedBytes],
    ["memory_pressure", budget.isUnderPressure ? 1 : 0],
    ...uses,
  ];
}

function uptimeSeconds({ clock, startedAt }: RespServer): number {
  return Math.max(0, Math.floor((clock.now() - startedAt) / 1_000));
}
