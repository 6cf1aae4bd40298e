/** The times of a cluster that an operator can set. docs/cluster.md lists what depends on each. */

export interface Deadlines {
  /** How long a claim on the lease holds. */
  readonly leaseMs: number;
}

export const defaultDeadlines: Deadlines = { leaseMs: 2_000 };

/** How long a client waits for a leader: the lease, an election of the servers, and a takeover. */
export function leaderWaitMs({ leaseMs }: Pick<Deadlines, "leaseMs"> = defaultDeadlines): number {
  return leaseMs + 13_000;
}
