/**
 * Computes how long a node waits before it claims an expired lease. The delay favours a running
 * leader that was only late to renew, and then the nodes with the most records. It affects only
 * which node becomes the leader, never correctness.
 */
import type { LeaderLease } from "./leader-lease.ts";
import type { ClusterMembers } from "./members.ts";

/** The additional delay for each node that is a better candidate. */
const RANK_DELAY_MS = 300;
/** A leader that has sent no heartbeat for this long is assumed to have stopped or stalled. */
const SILENT_MS = 1_500;
/**
 * How much longer to wait before taking the expired lease of a leader that still sends heartbeats,
 * since renewals can be late on a busy machine.
 */
const LATE_MS = 4_000;
/**
 * The time that a running leader gets to renew its lease after a NATS election, during which
 * renewals are impossible.
 */
const RENEWAL_MS = 1_500;

/**
 * Returns how long the lease must have been free before this node, at record `index`, claims it.
 */
export function electionDelayMs(
  lease: LeaderLease,
  members: ClusterMembers,
  index: number,
): number {
  if (lease.isGivenToUs) return 0;
  const { node } = lease.claim;
  const rankMs = members.countBetterCandidates(index, node) * RANK_DELAY_MS;
  if (!members.isLeading(node, SILENT_MS)) return rankMs;
  return lease.renewableForMs < RENEWAL_MS ? Infinity : LATE_MS + rankMs;
}
