/**
 * Records which nodes store each shard. The assignment is part of the shard plan, and the leader of
 * the meta shard announces it to all processes (roster.ts). Every node stores the meta shard.
 */
import { shardNumbers, META_SHARD } from "./slot-map.ts";

/**
 * The bounds on the number of replicas per shard. With only one, records that were trimmed from the
 * log would survive on a single disk. JetStream allows at most five copies of a stream.
 */
export const REPLICAS_MIN = 2;
export const REPLICAS_MAX = 5;

export type ReplicaCount = number | "all";

/**
 * The names of the nodes that store each shard. The list is empty for the meta shard and for
 * unassigned shards.
 */
export type NodesByShard = readonly (readonly string[])[];

export interface ReplicaAssignment {
  /** The number of nodes that store each shard. If omitted, every node stores every shard. */
  readonly replicas?: number | undefined;
  /**
   * The nodes that store each shard. A shard has more than `replicas` of them while one of its
   * replicas moves.
   */
  readonly holders?: NodesByShard | undefined;
}

/** Returns the nodes that store the shard, or undefined if every node does. */
export function nodesStoringShard(
  assignment: ReplicaAssignment,
  shard: number,
): readonly string[] | undefined {
  if (assignment.replicas === undefined || shard === META_SHARD) return undefined;
  return assignment.holders?.[shard] ?? [];
}

export function nodeStoresShard(
  assignment: ReplicaAssignment,
  shard: number,
  node: string,
): boolean {
  return nodesStoringShard(assignment, shard)?.includes(node) ?? true;
}

/**
 * Returns the numbers of the shards that the node must store and run, in a cluster of `count`
 * shards.
 */
export function shardsStoredBy(
  assignment: ReplicaAssignment,
  node: string,
  count: number,
): number[] {
  return shardNumbers(count).filter((shard) => nodeStoresShard(assignment, shard, node));
}

export function parseReplicaCount(text: string): ReplicaCount | undefined {
  const word = text.trim().toLowerCase();
  if (word === "all") return word;
  const count = /^\d$/.test(word) ? Number(word) : 0;
  return count >= REPLICAS_MIN && count <= REPLICAS_MAX ? count : undefined;
}
