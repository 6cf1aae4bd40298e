/** Whether a command writes, and what it must wait for before it starts. */
import type { RespClient, SentCommand } from "./command.ts";
import { withSecondWord } from "./subcommands.ts";

type Command = Omit<SentCommand, "name">;

/** Commands that write or publish without having the flag. */
const writing = new Set(["COMMIT", "publish", "spublish"]);

/** Whether CLIENT PAUSE WRITE holds it. */
export function mayWrite({ spec, args }: Command): boolean {
  const { flags, name } = withSecondWord(spec, args);
  return flags.includes("write") || writing.has(name) || spec.writes?.(args) === true;
}

/** Waits for a pause to end, and for room in the log. Undefined: it can start now. */
export function admission(client: RespClient, command: Command): Promise<void> | undefined {
  const { spec } = command;
  const { pause } = client.server.clients;
  // CLIENT never waits, so that the pause can be ended.
  if (pause.isOn && spec.name !== "client") {
    const writes = spec.name === "exec" ? client.queue?.mayWrite === true : mayWrite(command);
    const held = pause.holds(writes);
    if (held !== undefined) return held.then(() => admission(client, command));
  }
  return needsRoom(command) ? client.session.room() : undefined;
}

/** Whether it waits for an exclusive transaction, and for room in the log. */
export function needsRoom({ spec, args }: Command): boolean {
  return spec.flags.includes("write") || spec.name === "exec" || spec.writes?.(args) === true;
}

/** As admission(), for a cursor that continues a write. */
export function writeAdmission({ server, session }: RespClient): Promise<void> | undefined {
  if (session.isAtomic) return undefined;
  return server.clients.pause.holds(true) ?? session.room();
}
