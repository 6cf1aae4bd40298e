/** The permission check for administrative operations that do not arrive as RESP commands. */
import type { AccessRequest } from "./access-request.ts";
import { commandAccessRequest } from "./access-request.ts";

/** Builds the access request for a server-wide command such as "config|set". */
export function adminAccessRequest(command: string): AccessRequest {
  return commandAccessRequest(command, ["admin", "slow", "dangerous"]);
}
