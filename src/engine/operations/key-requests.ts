/**
 * The permissions for listing keys and deleting keys by prefix, which are those of SCAN and DEL.
 */
import { keyAfterPrefix } from "../../base/key.ts";
import type { AccessRequest } from "../auth/access-request.ts";
import { toBinaryString } from "../auth/binary.ts";
import { namespaceAccessRequest } from "./operation.ts";

export function listKeysAccessRequest(namespace: string): AccessRequest {
  const categories = ["keyspace", "read", "slow", "observe"];
  return namespaceAccessRequest(namespace, { command: "scan", categories });
}

/** Deleting by prefix also needs read access, because the task reports a count and sample keys. */
export function deleteKeysAccessRequest(prefix: string, namespace: string): AccessRequest {
  const begin = toBinaryString(prefix);
  return {
    ...listKeysAccessRequest(namespace),
    command: "del",
    categories: ["keyspace", "write", "slow"],
    ranges: [{ begin, end: keyAfterPrefix(begin) }],
    writes: true,
  };
}
