/** The permissions required to read statistics. */
import type { AccessRequest } from "./access-request.ts";
import { commandAccessRequest } from "./access-request.ts";
import { adminAccessRequest } from "./admin-request.ts";
import { toBinaryString } from "./binary.ts";

/** Builds the access request for a namespace's statistics and the list of cluster nodes. */
export function statisticsAccessRequest(namespace: string): AccessRequest {
  const request = commandAccessRequest("info", ["read", "slow", "observe"]);
  return { ...request, reads: true, namespaces: [toBinaryString(namespace)] };
}

/** Builds the access request for the server's settings and for server and host statistics. */
export function serverStatisticsAccessRequest(): AccessRequest {
  const request = adminAccessRequest("config|get");
  return { ...request, categories: [...request.categories, "observe"] };
}
