/** The permission check for administrative operations that do not arrive as RESP commands. */
import type { AccessRequest } from "./access-request.ts";
import { commandRequest } from "./access-request.ts";

/** Builds the access request for a server-wide command such as "config|set". */
export function adminRequest(command: string): AccessRequest {
  return commandRequest(command, ["admin", "slow", "dangerous"]);
}
