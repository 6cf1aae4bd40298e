/** Parses the arguments of EVAL, EVALSHA and FCALL, and writes the script's result. */
import { skipErrorStatsFieldName } from "../../../engine/scripts/redis-library.ts";
import type { ScriptCallRequest } from "../../../engine/scripts/scripts.ts";
import { Table } from "../../../lua/runtime/values.ts";
import type { Value } from "../../../lua/runtime/values.ts";
import type { RespClient } from "../command.ts";
import { keyArgumentsFrom } from "../commands/arguments.ts";
import { ReplyError } from "../reply-error.ts";
import type { ReplyWriter, RespVersion } from "../reply-writer.ts";
import { findScript } from "./find-script.ts";
import { luaToReply } from "./lua-to-reply.ts";

export function parseScriptCall(
  client: RespClient,
  name: string,
  args: readonly Buffer[],
): ScriptCallRequest {
  const {
    session,
    server: {
      clients: { monitors },
    },
  } = client;
  // MONITOR shows a script before its commands.
  if (monitors.isOn) {
    const shown = { name: Buffer.from(name), spec: { flags: [] }, args };
    monitors.reportCommand(client.remoteAddress, shown, session.namespaceName);
  }
  const { script, count } = findScript(client, name, args);
  const isReadOnlyForm = name.endsWith("_ro");
  const isReadOnly = script.flags?.includes("no-writes") ?? isReadOnlyForm;
  if (isReadOnlyForm && !isReadOnly) {
    throw new ReplyError("ERR Can not execute a script with write flag using *_ro command.");
  }
  const keys = keyArgumentsFrom(args, 2);
  return { name, script, keys, args: keys.splice(count), isReadOnly };
}

/** Writes a script's result as the reply, and returns whether it is an error. */
export function writeScriptResult(
  result: Value,
  reply: ReplyWriter,
  version: RespVersion,
): boolean {
  const { onError } = reply;
  const hasFailed = result instanceof Table && typeof result.get("err") === "string";
  if (hasFailed && result.get(skipErrorStatsFieldName) === true) reply.onError = undefined;
  try {
    luaToReply(result, { reply, version });
  } finally {
    reply.onError = onError;
  }
  return hasFailed;
}
