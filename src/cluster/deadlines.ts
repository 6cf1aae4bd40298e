/**
 * The times of a cluster that an operator can set. docs/operations/cluster.md lists what depends on
 * each.
 */
import { REQUEST_MS } from "../log/jetstream/shard-stream.ts";

export interface Deadlines {
  /** How long a claim on the lease holds. */
  readonly leaseMs: number;
  /** How long a NATS server or another node may take to answer a simple request. */
  readonly timeoutMs: number;
}

export const defaultDeadlines: Deadlines = { leaseMs: 2_000, timeoutMs: REQUEST_MS };

/** How long a client waits for a leader: the lease, an election of the servers, and a takeover. */
export function leaderWaitMs({ leaseMs }: Pick<Deadlines, "leaseMs"> = defaultDeadlines): number {
  return leaseMs + 13_000;
}

/** For clients that connected during a hand-over, to send their requests and get the answers. */
export const LAST_CLIENTS_MS = 250;
