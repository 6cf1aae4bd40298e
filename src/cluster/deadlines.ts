/**
 * The cluster timeouts that an operator can configure. docs/operations/cluster.md lists what
 * depends on each.
 */
import { NATS_REQUEST_TIMEOUT_MS } from "../log/jetstream/shard-stream.ts";

export interface ClusterTimeouts {
  /** How long the leader lease is valid after it is acquired or renewed. */
  readonly leaseMs: number;
  /** How long a NATS server or another node may take to answer a simple request. */
  readonly timeoutMs: number;
}

export const defaultClusterTimeouts: ClusterTimeouts = {
  leaseMs: 2_000,
  timeoutMs: NATS_REQUEST_TIMEOUT_MS,
};

/**
 * Returns how long a client waits for a leader. That is long enough for the old lease to expire,
 * the NATS servers to hold an election, and a new leader to take over.
 */
export function leaderWaitTimeoutMs({
  leaseMs,
}: Pick<ClusterTimeouts, "leaseMs"> = defaultClusterTimeouts): number {
  return leaseMs + 13_000;
}

/**
 * The time that a stopping node gives clients that connected during the handover to finish their
 * requests.
 */
export const HANDOVER_GRACE_MS = 250;
