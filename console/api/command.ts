/** Runs Redis commands through the HTTP API. */
import type { Bytes } from "../text/bytes.ts";
import { callApi } from "./call.ts";

export type CommandArgs = readonly (Bytes | number)[];

/** Runs a command. The reply is cast to `Reply` without a check. */
export async function runRedisCommand<Reply>(
  words: CommandArgs,
  signal?: AbortSignal,
): Promise<Reply> {
  return (await callApi("runCommand", { body: { command: words } }, signal)).reply as Reply;
}
