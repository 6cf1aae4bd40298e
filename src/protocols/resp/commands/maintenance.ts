/**
 * Implements Redis' maintenance commands for snapshots, the slow log and memory. The snapshot
 * commands do nothing, because every acknowledged write is already on disk.
 */
import { toBinaryString } from "../../../engine/auth/binary.ts";
import { estimateKeyBytes } from "../../../models/keys/generic.ts";
import { countKeys } from "../../../models/keys/keys.ts";
import type { KeyPositions, RespClient } from "../command.ts";
import { ReplyError, syntaxError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { readInSlices } from "../sliced-commands.ts";
import { tooManyArgumentsError, defineSubcommands } from "../subcommands.ts";
import type { SubcommandDefinitions } from "../subcommands.ts";
import { defineCommands, parseIntegerAt, isKeyword, keyArgumentAt } from "./arguments.ts";
import { totalWritesSinceStartup } from "./info.ts";

/** The number of elements that MEMORY USAGE samples by default. */
const USAGE_SAMPLES = 5;
const usageKeys: KeyPositions = { first: 2, last: 2, step: 1 };

const memorySubcommands: SubcommandDefinitions = {
  usage: {
    route: "keys",
    arity: -3,
    summary: "Returns the size of a key's rows, in bytes",
    flags: ["readonly"],
    keys: usageKeys,
    run: usage,
  },
  doctor: {
    arity: 2,
    summary: "Reports memory problems: always none",
    run: (_client, _args, reply) => reply.verbatim("Memory is bounded by the configuration."),
  },
  stats: { route: "all", arity: 2, summary: "Returns memory statistics", run: stats },
  purge: { arity: 2, summary: "A no-op", run: replyOk },
};

const slowlogSubcommands: SubcommandDefinitions = {
  get: { route: "all", arity: -2, summary: "Returns the slowest commands", run: slowlogGet },
  len: {
    route: "all",
    arity: 2,
    summary: "Returns the number of entries",
    run: ({ server }, _args, reply) => reply.integer(server.clients.slowLog.entries.length),
  },
  reset: {
    route: "all",
    arity: 2,
    summary: "Removes all entries",
    run: ({ server }, _args, reply) => {
      server.clients.slowLog.clear();
      reply.ok();
    },
  },
};

const adminFlags = ["admin", "loading", "stale"] as const;

export const maintenanceCommands = defineCommands(
  { group: "server" },
  {
    memory: {
      flags: ["readonly"],
      since: "4.0.0",
      summary: "Returns the size of a key, and reports on memory",
      ...defineSubcommands("memory", memorySubcommands),
    },
    slowlog: {
      runsOnFollower: true,
      flags: adminFlags,
      since: "2.2.12",
      summary: "Returns and resets the log of slow commands",
      ...defineSubcommands("slowlog", slowlogSubcommands),
    },
    lastsave: {
      arity: 1,
      flags: ["loading", "stale", "fast"],
      since: "1.0.0",
      summary: "Returns the time of the last save: always now, in Unix seconds",
      run: ({ server }, _args, reply) => reply.integer(Math.floor(server.clock.now() / 1000)),
    },
    save: {
      route: "all",
      arity: 1,
      flags: ["admin", "noscript"],
      since: "1.0.0",
      summary: "A no-op: every acknowledged write is already on disk",
      run: (client, _args, reply) => {
        recordSave(client);
        reply.ok();
      },
    },
    bgsave: {
      route: "all",
      arity: -1,
      flags: ["admin", "noscript"],
      since: "1.0.0",
      summary: "A no-op: every acknowledged write is already on disk",
      run: (client, args, reply) => {
        if (args.length > 1 || (args.length === 1 && !isKeyword(args[0], "SCHEDULE"))) {
          throw syntaxError();
        }
        recordSave(client);
        reply.simple("Background saving started");
      },
    },
  },
);

/** Resets rdb_changes_since_last_save of INFO. */
function recordSave({ server }: RespClient): void {
  server.clients.writtenAtSave = totalWritesSinceStartup(server.engine);
}

function usage(client: RespClient, args: readonly Buffer[], reply: ReplyWriter) {
  let samples = USAGE_SAMPLES;
  for (let at = 1; at < args.length; at += 2) {
    if (!isKeyword(args[at], "SAMPLES") || at + 1 >= args.length) throw syntaxError();
    samples = parseIntegerAt(args, at + 1);
    if (samples < 0) throw syntaxError();
  }
  const limit = samples === 0 ? Number.POSITIVE_INFINITY : samples;
  const request = { key: keyArgumentAt(args, 0), samples: limit };
  return readInSlices(client, reply, function* (view, keys) {
    const bytes = yield* estimateKeyBytes(view, keys, request);
    return (out) => out.value(bytes);
  });
}

/** Replies with those statistics of Redis that apply to CronosDB. Keys are counted as in INFO. */
function stats(client: RespClient, _args: readonly Buffer[], reply: ReplyWriter): void {
  const { server, session, account } = client;
  const clientBytes = server.clients.all.reduce((sum, { facts }) => {
    return sum + Number(facts["tot-mem"] ?? 0);
  }, 0);
  const memoryStatistics: [string, number][] = [
    ["total.allocated", server.memoryBytes()],
    ["clients.normal", clientBytes],
  ];
  if (account.access.mayUseNamespace(toBinaryString(session.namespaceName))) {
    memoryStatistics.push(["keys.count", countKeys(session.view(), session.keys().space)]);
  }
  reply.value(new Map(memoryStatistics));
}

function slowlogGet({ server }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const text = String(args[0] ?? "10");
  if (args.length > 1) throw tooManyArgumentsError("slowlog", "get");
  if (!/^(?:-1|\d{1,18})$/.test(text)) {
    throw new ReplyError("ERR count should be greater than or equal to -1");
  }
  const { entries } = server.clients.slowLog;
  const shown = text === "-1" ? entries : entries.slice(0, Number(text));
  reply.value(
    shown.map(({ id, at, durationMs, words, client, clientName }) => {
      return [
        id,
        Math.floor(at / 1_000),
        Math.round(durationMs * 1_000),
        words,
        client,
        clientName,
      ];
    }),
  );
}

function replyOk(_client: RespClient, _args: readonly Buffer[], reply: ReplyWriter): void {
  reply.ok();
}
