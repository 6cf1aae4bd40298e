/** Commands of the Redis protocol, over HTTP. */
import type { Bytes } from "../text/bytes.ts";
import { call } from "./call.ts";

export type Words = readonly (Bytes | number)[];

/** `Reply`: what the command is known to return. */
export async function command<Reply>(words: Words, signal?: AbortSignal): Promise<Reply> {
  return (await call("runCommand", { body: { command: words } }, signal)).reply as Reply;
}
