/** The permissions required to read statistics. */
import type { AccessRequest } from "./access-request.ts";
import { commandRequest } from "./access-request.ts";
import { adminRequest } from "./admin-request.ts";
import { toBinaryString } from "./binary.ts";

/** Builds the access request for a namespace's statistics and the list of cluster nodes. */
export function statisticsRequest(namespace: string): AccessRequest {
  const request = commandRequest("info", ["read", "slow", "observe"]);
  return { ...request, reads: true, namespaces: [toBinaryString(namespace)] };
}

/** Builds the access request for the server's settings and for server and host statistics. */
export function serverStatisticsRequest(): AccessRequest {
  const request = adminRequest("config|get");
  return { ...request, categories: [...request.categories, "observe"] };
}
