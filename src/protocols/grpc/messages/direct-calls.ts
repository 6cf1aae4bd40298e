/**
 * Derives from the table of operations which process of a sharded server serves an rpc. The server
 * and connect() both use these rules.
 */
import { operationOfRpc } from "./rpc-operations.ts";

/**
 * The response header in which a sharded server sends the token of the process serving an exchange.
 */
export const servingProcessTokenHeader = "cronos-process";

const ordinaryPrefix = "/cronos_db.";
const directPrefix = "/cronos_db.direct.";

/** Returns whether every process serves the rpc's ordinary path itself. */
export function isServedByEveryProcess(rpc: string): boolean {
  return operationOfRpc(rpc).at === "any";
}

/**
 * Returns whether the rpc has a second path, which every process serves itself. Call and Transact
 * have one because they name their operation in each request.
 */
export function hasDirectPath(rpc: string): boolean {
  if (rpc === "Call" || rpc === "Transact") return true;
  return operationOfRpc(rpc).owner !== undefined && !isServedByEveryProcess(rpc);
}

export function directPathOf(path: string): string {
  return directPrefix + path.slice(ordinaryPrefix.length);
}

/** Returns whether the processes of other shards relay calls with this path to the meta shard. */
export function isRelayedToMetaShard(path: string): boolean {
  if (!path.startsWith(ordinaryPrefix) || path.startsWith(directPrefix)) return false;
  return !isServedByEveryProcess(path.slice(path.lastIndexOf("/") + 1));
}
