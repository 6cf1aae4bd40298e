/** Determines whether a command writes, and whether it must wait before it starts. */
import type { RespClient, ParsedCommand } from "./command.ts";
import { resolveSubcommand } from "./subcommands.ts";
import { roomForEventCommand } from "./delayed-event-commands.ts";
import type { RejectionCheck } from "./delayed-event-commands.ts";

type Command = Omit<ParsedCommand, "name">;

/** The commands that write or publish although they lack the "write" flag. */
const writing = new Set(["COMMIT", "publish", "spublish"]);

/** Whether the command may write or publish, so that CLIENT PAUSE WRITE delays it. */
export function mayWriteOrPublish({ spec, args }: Command): boolean {
  const { flags, name } = resolveSubcommand(spec, args);
  return flags.includes("write") || writing.has(name) || spec.writes?.(args) === true;
}

/**
 * Whether the command may write data that its key arguments do not name. A write of documents
 * checks reservations itself, but cannot wait inside EXEC.
 */
export function isUndeclaredWrite(command: Command, isQueued: boolean): boolean {
  const { group } = command.spec;
  const isUndeclared =
    group === "scripting" || group === "zmap" || (isQueued && group === "document");
  return isUndeclared && mayWriteOrPublish(command);
}

/**
 * Waits until CLIENT PAUSE has ended and the log has capacity. Returns undefined if the command can
 * start now. `willBeRejected` is required unless the command has already passed its checks.
 */
export function waitUntilCommandMayStart(
  client: RespClient,
  command: Command,
  willBeRejected?: RejectionCheck,
): Promise<void> | undefined {
  const { spec } = command;
  const { pause } = client.server.clients;
  // CLIENT never waits, so that the pause can be ended.
  if (pause.isOn && spec.name !== "client") {
    const writes =
      spec.name === "exec" ? client.queue?.mayWrite === true : mayWriteOrPublish(command);
    const held = pause.holds(writes);
    if (held !== undefined)
      return held.then(() => waitUntilCommandMayStart(client, command, willBeRejected));
  }
  if (!isSubjectToWriteBackpressure(command)) return undefined;
  if (spec.group === "event") return roomForEventCommand(client, command, willBeRejected);
  let bytes = 0;
  for (const arg of command.args) bytes += arg.length;
  return client.session.context.roomForRequest(bytes, client.session.namespaceName);
}

/** Whether the command must wait for exclusive transactions and for capacity in the log. */
export function isSubjectToWriteBackpressure({ spec, args }: Command): boolean {
  return spec.flags.includes("write") || spec.name === "exec" || spec.writes?.(args) === true;
}

/** Waits until a cursor may continue its write. Returns undefined if it may continue now. */
export function waitUntilWritesAllowed({ server, session }: RespClient): Promise<void> | undefined {
  if (session.isAtomic) return undefined;
  return server.clients.pause.holds(true) ?? session.room();
}
