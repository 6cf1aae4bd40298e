/**
 * The permissions required to modify a function library, in addition to the command's Redis
 * categories. All users share the libraries, and a function runs with its caller's permissions. The
 * author must therefore already have access to all data; `+@write` or `+@scripting` is not enough.
 */
import { commandAccessRequest } from "./access-request.ts";
import type { AccessRequest } from "./access-request.ts";

export function functionLibraryAccessRequest(command: string): AccessRequest {
  const allData = { ranges: [{}], reads: true, writes: true, inOne: "EVAL" };
  return { ...commandAccessRequest(command, ["admin", "dangerous"]), ...allData };
}

/** All namespaces share the stored scripts too, so a user of only some may not remove them. */
export const scriptFlushAccessRequest: AccessRequest = {
  ...commandAccessRequest("script|flush", ["slow", "scripting"]),
  ranges: [{}],
  reads: false,
  writes: true,
  inOne: "",
};
