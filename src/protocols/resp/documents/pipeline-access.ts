/** Commands that are flagged as reading but write this time wait like other writes. */
import type { RespClient } from "../command.ts";

/** What a command that writes later must wait for, as all that write do before they begin. */
export function writeAdmission({ server, session }: RespClient): Promise<void> | undefined {
  if (session.isAtomic) return undefined;
  const spec = server.allCommands.find(Buffer.from("BUCKET.UPDATE"));
  return server.clients.pause.holds(spec) ?? session.room();
}
