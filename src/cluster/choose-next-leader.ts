/** Chooses the next leader for a handover, and waits until that node has all records. */
import { CronosError, toCronosError } from "../base/errors.ts";
import type { Clock } from "../ports/clock.ts";
import { awaitWithTimeout } from "../ports/sleep.ts";
import type { ClusterMembers, Heartbeat } from "./members.ts";
import type { LeaderServices } from "./node-options.ts";
import { sendNodeRequest } from "./node-request.ts";
import type { PeerMessaging } from "./peers.ts";

/** The time limit for the leader's preparation. The handover proceeds even if it is exceeded. */
const PREPARE_MS_MAX = 2_000;

export interface OutgoingLeader {
  readonly clock: Clock;
  readonly peers: PeerMessaging;
  readonly members: ClusterMembers;
  readonly leader: LeaderServices | undefined;
  /** Returns the index of the leader's newest record. */
  readonly index: () => number;
  /** The time that a candidate has to become ready. Its response may take the same time again. */
  readonly timeoutMs: number;
}

/**
 * Returns `to`, or else the most advanced node that is ready. Throws INVALID_ARGUMENT if `to` is
 * not a candidate, and UNAVAILABLE if no candidate becomes ready.
 */
export async function chooseNextLeader(
  own: OutgoingLeader,
  to: string | undefined,
): Promise<string> {
  const { clock, peers, members, leader, index, timeoutMs } = own;
  const isMeant = ({ node, isJoining, isFull }: Heartbeat): boolean => {
    return !isJoining && node === (to ?? node) && (isFull !== true || members.isFull);
  };
  const nodes = members.live.filter(isMeant).sort((a, b) => b.index - a.index);
  if (nodes.length === 0 && to !== undefined) {
    throw new CronosError("INVALID_ARGUMENT", `No node ${JSON.stringify(to)} can take over now`);
  }
  let problem = new CronosError("UNAVAILABLE", "No other node can become the leader");
  if (nodes.length === 0) throw problem;
  const preparing = leader?.prepare?.() ?? Promise.resolve();
  await awaitWithTimeout(clock, PREPARE_MS_MAX, preparing).catch(() => undefined);
  for (const { node } of nodes) {
    try {
      const asking = sendNodeRequest(peers, node, { kind: "ready", index: index() });
      const ready = await awaitWithTimeout(clock, 2 * timeoutMs, asking);
      if (ready !== undefined) return ready;
    } catch (error) {
      problem = toCronosError(error);
    }
  }
  throw problem;
}
