/** The right to see the figures of a namespace and the nodes of a cluster. */
import type { AccessRequest } from "./access-request.ts";
import { binary } from "./guarded-events.ts";

export function figuresRequest(namespace: string): AccessRequest {
  return {
    command: "info",
    categories: ["read", "slow"],
    keys: [],
    reads: true,
    writes: false,
    channels: [],
    arePatterns: false,
    namespaces: [binary(namespace)],
  };
}
