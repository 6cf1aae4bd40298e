/** The rights of administrators, for what is no command of RESP or comes another way. */
import type { AccessRequest } from "./access-request.ts";
import { commandRequest } from "./access-request.ts";

/** What a command about the whole server needs, such as "config|set". */
export function adminRequest(command: string): AccessRequest {
  return commandRequest(command, ["admin", "slow", "dangerous"]);
}
