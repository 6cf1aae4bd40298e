/** Runs Redis commands through the HTTP API. */
import type { Bytes } from "../text/bytes.ts";
import { call } from "./call.ts";

export type Words = readonly (Bytes | number)[];

/** Runs a command. The reply is cast to `Reply` without a check. */
export async function command<Reply>(words: Words, signal?: AbortSignal): Promise<Reply> {
  return (await call("runCommand", { body: { command: words } }, signal)).reply as Reply;
}
