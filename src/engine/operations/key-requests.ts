/**
 * The permissions for listing keys and deleting keys by prefix, which are those of SCAN and DEL.
 */
import { keyAfterPrefix } from "../../base/key.ts";
import type { AccessRequest } from "../auth/access-request.ts";
import { binary } from "../auth/binary.ts";
import { requestIn } from "./operation.ts";

export function listKeysRequest(namespace: string): AccessRequest {
  const categories = ["keyspace", "read", "slow", "observe"];
  return requestIn(namespace, { command: "scan", categories });
}

/** Deleting by prefix also needs read access, because the task reports a count and sample keys. */
export function deleteKeysRequest(prefix: string, namespace: string): AccessRequest {
  const begin = binary(prefix);
  return {
    ...listKeysRequest(namespace),
    command: "del",
    categories: ["keyspace", "write", "slow"],
    ranges: [{ begin, end: keyAfterPrefix(begin) }],
    writes: true,
  };
}
