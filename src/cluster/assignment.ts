/**
 * Which nodes store each shard. It is a part of the plan, and the leader of the meta shard
 * announces it on the roster. Every node stores the meta shard.
 */
import { firstShards, META } from "./slot-map.ts";

/** With one replica, trimmed records would be on a single disk. JetStream allows five copies. */
export const REPLICAS_MIN = 2;
export const REPLICAS_MAX = 5;

export type ReplicaCount = number | "all";

/** Names of nodes, by shard. Empty for the meta shard, and for a shard that is not assigned yet. */
export type Holders = readonly (readonly string[])[];

export interface Assignment {
  /** Absent: every node stores every shard. */
  readonly replicas?: number | undefined;
  /** A shard has more than `replicas` holders while one of its replicas moves. */
  readonly holders?: Holders | undefined;
}

/** Undefined: every node stores the shard. */
export function holdersOf(assignment: Assignment, shard: number): readonly string[] | undefined {
  if (assignment.replicas === undefined || shard === META) return undefined;
  return assignment.holders?.[shard] ?? [];
}

export function isHolder(assignment: Assignment, shard: number, node: string): boolean {
  return holdersOf(assignment, shard)?.includes(node) ?? true;
}

/** Which of the first `count` shards the node must run. */
export function shardsHeldBy(assignment: Assignment, node: string, count: number): number[] {
  return firstShards(count).filter((shard) => isHolder(assignment, shard, node));
}

export function parseReplicaCount(text: string): ReplicaCount | undefined {
  const word = text.trim().toLowerCase();
  if (word === "all") return word;
  const count = /^\d$/.test(word) ? Number(word) : 0;
  return count >= REPLICAS_MIN && count <= REPLICAS_MAX ? count : undefined;
}
