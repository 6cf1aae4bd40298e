/** The permission to make a namespace a cache, in every protocol. */
import type { AccessRequest } from "./access-request.ts";
import { adminAccessRequest } from "./admin-request.ts";
import { toBinaryString } from "./binary.ts";

/** A cache deletes keys whoever wrote them, so only an administrator of its namespace may set it. */
export function cacheChangeAccessRequest(namespace: string): AccessRequest {
  return { ...adminAccessRequest("config|set"), namespaces: [toBinaryString(namespace)] };
}
