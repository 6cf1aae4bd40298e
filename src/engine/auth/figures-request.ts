/** The rights to see figures. */
import type { AccessRequest } from "./access-request.ts";
import { commandRequest } from "./access-request.ts";
import { adminRequest } from "./admin-request.ts";
import { binary } from "./binary.ts";

/** Those of a namespace, and the nodes of a cluster. */
export function figuresRequest(namespace: string): AccessRequest {
  const request = commandRequest("info", ["read", "slow", "observe"]);
  return { ...request, reads: true, namespaces: [binary(namespace)] };
}

/** Those of the server and its machine, with its settings. */
export function serverRequest(): AccessRequest {
  const request = adminRequest("config|get");
  return { ...request, categories: [...request.categories, "observe"] };
}
