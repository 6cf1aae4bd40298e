/**
 * What changing a library of functions needs, besides the command's categories in Redis. All users
 * share the libraries, and a function runs with the permissions of its caller. So its author must
 * have all data already, and `+@write` or `+@scripting` is not enough.
 */
import { commandRequest } from "./access-request.ts";
import type { AccessRequest } from "./access-request.ts";

export function libraryRequest(command: string): AccessRequest {
  const allData = { ranges: [{}], reads: true, writes: true, inOne: "EVAL" };
  return { ...commandRequest(command, ["admin", "dangerous"]), ...allData };
}
