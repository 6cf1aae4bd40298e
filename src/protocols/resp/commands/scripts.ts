/** Implements EVAL, EVALSHA, FCALL, their read-only forms, and SCRIPT. */
import { keyFromBytes } from "../../../base/key.ts";
import type { ScriptCallRequest } from "../../../engine/scripts/scripts.ts";
import type { Value } from "../../../lua/runtime/values.ts";
import { RowsLockedError } from "../../../shard/cross-shard-hooks.ts";
import { keySpecForNumKeysArgument } from "../command-keys.ts";
import type { CommandHandler, RespClient } from "../command.ts";
import { ReplyError } from "../reply-error.ts";
import type { ReplyWriter, RespVersion } from "../reply-writer.ts";
import { isCrossShardRetryError, ScriptNeedsOtherShardError } from "../routing/script-locality.ts";
import { parseScriptCall, writeScriptResult } from "../scripts/evaluation.ts";
import { ScriptCommandRunner } from "../scripts/script-commands.ts";
import { arrayReply, replyToArguments } from "../sliced-commands.ts";
import { defineSubcommands } from "../subcommands.ts";
import { defineCommands, isKeyword, keyArgumentAt } from "./arguments.ts";

/**
 * After this many retries on locked keys, a script runs in a transaction that locks all its keys.
 */
const RERUNS_MAX = 8;
const evalFlags = ["noscript", "stale", "skip-monitor", "movablekeys"] as const;

interface Evaluation extends ScriptCallRequest {
  readonly reruns?: number;
  /** The raw arguments of the EVAL or FCALL command. */
  readonly words: readonly Buffer[];
}

export const scriptKillSubcommand = {
  arity: 2,
  summary: "Returns NOTBUSY: a script that runs too long is stopped by its limits",
  run: (): never => {
    throw new ReplyError("NOTBUSY No scripts in execution right now.");
  },
};

export const scriptCommands = defineCommands(
  { group: "scripting", since: "2.6.0" },
  {
    eval: { ...evaluating("eval"), summary: "Runs a Lua script atomically" },
    evalsha: { ...evaluating("evalsha"), summary: "Runs the script with this SHA-1" },
    eval_ro: { ...evaluating("eval_ro"), since: "7.0.0", summary: "Runs a read-only Lua script" },
    evalsha_ro: {
      ...evaluating("evalsha_ro"),
      since: "7.0.0",
      summary: "Runs the read-only script with this SHA-1",
    },
    fcall: { ...evaluating("fcall"), since: "7.0.0", summary: "Runs a function atomically" },
    fcall_ro: { ...evaluating("fcall_ro"), since: "7.0.0", summary: "Runs a read-only function" },
    script: {
      route: "meta",
      flags: ["noscript"],
      summary: "Manages stored scripts",
      writes: ([word]) => isKeyword(word, "LOAD") || isKeyword(word, "FLUSH"),
      // Cache the source now, because an EVALSHA later in the same MULTI may run on another shard.
      prepare: (client, [word, ...args]) =>
        void (isKeyword(word, "LOAD") && remember(client, args)),
      ...defineSubcommands("script", {
        load: {
          arity: 3,
          flags: ["noscript", "stale"],
          summary: "Stores a script and returns its SHA-1",
          run: ({ server, session }, args, reply) => {
            reply.binary(server.engine.scripts.load(session, keyArgumentAt(args, 0)).sha);
          },
        },
        exists: {
          arity: -3,
          summary: "Returns for each SHA-1 whether its script is known",
          run: (client, args, reply) => {
            const { server, session } = client;
            const answer = arrayReply(args, (out, sha) => {
              const isKnown = server.engine.scripts.has(session, keyFromBytes(sha).toLowerCase());
              out.integer(isKnown ? 1 : 0);
            });
            return replyToArguments(client, reply, { args, answer });
          },
        },
        flush: { arity: -2, summary: "Removes all scripts", run: flush },
        kill: scriptKillSubcommand,
      }),
    },
  },
);

function flush({ server, session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  if (
    args.length > 1 ||
    !args.every((mode) => isKeyword(mode, "SYNC") || isKeyword(mode, "ASYNC"))
  ) {
    throw new ReplyError("ERR SCRIPT FLUSH only support SYNC|ASYNC option");
  }
  server.engine.scripts.flush(session);
  reply.ok();
}

function remember({ server }: RespClient, args: readonly Buffer[]): undefined {
  server.engine.scripts.remember(keyArgumentAt(args, 0));
}

function evaluating(name: string) {
  const hasSource = /^eval(?!sha)/.test(name);
  const isReadOnlyForm = name.endsWith("_ro");
  const run: CommandHandler = (client, args, reply) => {
    return evaluate(client, { ...parseScriptCall(client, name, args), words: args }, reply);
  };
  const flags = isReadOnlyForm ? (["readonly", ...evalFlags] as const) : evalFlags;
  const prepare = hasSource ? { prepare: remember } : {};
  return {
    arity: -3,
    flags,
    writes: () => !isReadOnlyForm,
    ...keySpecForNumKeysArgument(2),
    ...prepare,
    run,
  };
}

function evaluate(
  client: RespClient,
  evaluation: Evaluation,
  reply: ReplyWriter,
): void | Promise<void> {
  const { session, server, router } = client;
  const { name, script, keys, args, isReadOnly, reruns = 0 } = evaluation;
  const host = new ScriptCommandRunner(client, keys, isReadOnly);
  const { length } = reply;
  const { context } = session;
  const convert = (result: Value, version: RespVersion) =>
    writeScriptResult(result, reply, version);
  try {
    const hasFailed = server.engine.scripts.run(session, { script, keys, args, host, convert });
    if (hasFailed) server.clients.stats.countsFor(name).failed++;
    return undefined;
  } catch (error) {
    if (router === undefined || !isCrossShardRetryError(error)) throw error;
    if (session.isAtomic) throw new ScriptNeedsOtherShardError();
    reply.rewind(length);
    if (!(error instanceof RowsLockedError) || reruns >= RERUNS_MAX) {
      const shard = error instanceof ScriptNeedsOtherShardError ? error.shard : undefined;
      const whole = shard === undefined ? undefined : { shard, args: evaluation.words };
      return router.runCrossShardScript(evaluation, whole).then((all) => reply.raw(all));
    }
    return error.rerun(async () => {
      if (context.isAbandoned) throw error;
      return evaluate(client, { ...evaluation, reruns: reruns + 1 }, reply);
    });
  }
}
