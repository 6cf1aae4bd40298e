/** EVAL, EVALSHA, their read-only forms, and SCRIPT. */
import { countedField } from "../../../engine/scripts/redis-library.ts";
import type { Script } from "../../../engine/scripts/script.ts";
import { Table } from "../../../lua/runtime/values.ts";
import type { Value } from "../../../lua/runtime/values.ts";
import { countedKeys } from "../command-keys.ts";
import type { CommandHandler, RespClient } from "../command.ts";
import { ReplyError } from "../reply-error.ts";
import type { ReplyWriter, RespVersion } from "../reply-writer.ts";
import { rerunAfter } from "../routing/script-places.ts";
import { luaToReply } from "../scripts/lua-to-reply.ts";
import { ScriptCommands } from "../scripts/script-commands.ts";
import { withSubcommands } from "../subcommands.ts";
import { family, integerAt, isWord, keyAt, keysFrom } from "./arguments.ts";

const RERUNS_MAX = 100;
const evalFlags = ["noscript", "stale", "skip-monitor", "movablekeys"] as const;

interface Evaluation {
  readonly name: string;
  readonly script: Script;
  readonly keys: readonly string[];
  readonly args: readonly string[];
  readonly isReadOnly: boolean;
  readonly reruns?: number;
}

export const scriptCommands = family({ group: "scripting", since: "2.6.0" }, {
  eval: { ...evaluating("eval"), summary: "Runs a Lua script atomically" },
  evalsha: { ...evaluating("evalsha"), summary: "Runs the script with this SHA-1" },
  eval_ro: { ...evaluating("eval_ro"), since: "7.0.0", summary: "Runs a read-only Lua script" },
  evalsha_ro: {
    ...evaluating("evalsha_ro"),
    since: "7.0.0",
    summary: "Runs the read-only script with this SHA-1",
  },
  script: {
    flags: ["noscript"],
    summary: "Manages stored scripts",
    writes: ([word]) => isWord(word, "LOAD") || isWord(word, "FLUSH"),
    // For an EVALSHA that follows in the same MULTI, on another shard.
    prepare: (client, [word, ...args]) => void (isWord(word, "LOAD") && remember(client, args)),
    ...withSubcommands("script", {
      load: {
        arity: 3,
        flags: ["noscript", "stale"],
        summary: "Stores a script and returns its SHA-1",
        run: ({ server, session }, args, reply) => {
          reply.binary(server.engine.scripts.load(session, keyAt(args, 0)).sha);
        },
      },
      exists: {
        arity: -3,
        summary: "Returns for each SHA-1 whether its script is known",
        run: ({ server: { engine }, session }, args, reply) => {
          const has = (sha: string): boolean => engine.scripts.has(session, sha.toLowerCase());
          reply.value(keysFrom(args, 0).map(has).map(Number));
        },
      },
      flush: { arity: -2, summary: "Removes all scripts", run: flush },
      kill: {
        arity: 2,
        summary: "Returns NOTBUSY: a script that runs too long is stopped by its limits",
        run: () => {
          throw new ReplyError("NOTBUSY No scripts in execution right now.");
        },
      },
    }),
  },
});

function flush({ server, session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  if (args.length > 1 || !args.every((mode) => isWord(mode, "SYNC") || isWord(mode, "ASYNC"))) {
    throw new ReplyError("ERR SCRIPT FLUSH only support SYNC|ASYNC option");
  }
  server.engine.scripts.flush(session);
  reply.ok();
}

function remember({ server }: RespClient, args: readonly Buffer[]): undefined {
  server.engine.scripts.remember(keyAt(args, 0));
}

function evaluating(name: string) {
  const [hasSource, isReadOnlyForm] = [!name.includes("sha"), name.endsWith("_ro")];
  const run: CommandHandler = (client, args, reply) => {
    const { session, server: { engine: { scripts }, clients: { monitors } } } = client;
    // MONITOR shows a script before its commands.
    if (monitors.isOn) {
      const shown = { name: Buffer.from(name), spec: { flags: [] }, args };
      monitors.tell(client.remoteAddress, shown, client.session.namespaceName);
    }
    const count = integerAt(args, 1);
    if (count < 0) throw new ReplyError("ERR Number of keys can't be negative");
    if (count > args.length - 2) {
      throw new ReplyError("ERR Number of keys can't be greater than number of args");
    }
    const script = hasSource
      ? scripts.compile(session, keyAt(args, 0))
      : scripts.find(session, keyAt(args, 0).toLowerCase());
    if (script === undefined) throw new ReplyError("NOSCRIPT No matching script. Please use EVAL.");
    const isReadOnly = script.flags?.includes("no-writes") ?? isReadOnlyForm;
    if (isReadOnlyForm && !isReadOnly) {
      throw new ReplyError("ERR Can not execute a script with write flag using *_ro command.");
    }
    const keys = keysFrom(args, 2);
    return evaluate(client, { name, script, keys, args: keys.splice(count), isReadOnly }, reply);
  };
  const flags = isReadOnlyForm ? (["readonly", ...evalFlags] as const) : evalFlags;
  const prepare = hasSource ? { prepare: remember } : {};
  return { arity: -3, flags, writes: () => !isReadOnlyForm, ...countedKeys(2), ...prepare, run };
}

function evaluate(
  client: RespClient,
  evaluation: Evaluation,
  reply: ReplyWriter,
): void | Promise<void> {
  const { session, server } = client;
  const { name, script, keys, args, isReadOnly, reruns = 0 } = evaluation;
  const host = new ScriptCommands(client, keys, isReadOnly);
  const [{ length, onError }, { resets }] = [reply, session];
  const convert = (result: Value, version: RespVersion): boolean => {
    const hasFailed = result instanceof Table && typeof result.get("err") === "string";
    if (hasFailed && result.get(countedField) === true) reply.onError = undefined;
    luaToReply(result, { reply, version });
    return hasFailed;
  };
  try {
    const hasFailed = server.engine.scripts.run(session, { script, keys, args, host, convert });
    if (hasFailed) server.clients.stats.of(name).failed++;
    return undefined;
  } catch (error) {
    const rerun = reruns < RERUNS_MAX ? rerunAfter(error, client, host.lastCommand) : undefined;
    if (rerun === undefined) throw error;
    reply.rewind(length);
    return rerun(async () => {
      if (session.resets !== resets) throw error;
      return evaluate(client, { ...evaluation, reruns: reruns + 1 }, reply);
    });
  } finally {
    reply.onError = onError;
  }
}
