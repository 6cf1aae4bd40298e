/** The rights to list keys and to delete those with a prefix: those of SCAN and of DEL. */
import { keyAfterPrefix } from "../../base/key.ts";
import type { AccessRequest } from "../auth/access-request.ts";
import { binary } from "../auth/binary.ts";
import { requestIn } from "./operation.ts";

export function listKeysRequest(namespace: string): AccessRequest {
  const categories = ["keyspace", "read", "slow", "observe"];
  return requestIn(namespace, { command: "scan", categories });
}

/** It reads, too: a job tells how many keys there are, and names some. */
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
