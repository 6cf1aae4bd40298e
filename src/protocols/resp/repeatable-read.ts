/** Decides which commands may drop a large reply and run again later. See ../reply-queue.ts. */
import type { RespClient } from "./command.ts";
import type { RespRequest } from "./dispatch.ts";
import { isKeyCommandGroup } from "./key-command-groups.ts";

export function isRepeatableRead(client: RespClient, { spec, isRepeat }: RespRequest): boolean {
  if (spec === undefined || isRepeat === true || !isKeyCommandGroup(spec.group)) return false;
  // A scan may advance a cursor that the server keeps.
  if (spec.name.endsWith("scan")) return false;
  if (!spec.flags.includes("readonly") || spec.flags.includes("blocking")) return false;
  // Others may be waiting for a transaction, and the first run has used up CLIENT CACHING.
  const { session, tracking, replyMode } = client;
  const isChosenPerCommand = tracking?.options.choice !== undefined;
  return session.transaction === undefined && !isChosenPerCommand && replyMode === "on";
}
