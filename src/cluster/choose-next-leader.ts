/** Chooses the next leader for a handover, and waits until that node has all records. */
import { CronosError, toCronosError } from "../base/errors.ts";
import type { Clock } from "../ports/clock.ts";
import { awaitWithTimeout } from "../ports/sleep.ts";
import type { ClusterMembers, Heartbeat } from "./members.ts";
import type { LeaderServices } from "./node-options.ts";
import { sendNodeRequest } from "./node-request.ts";
import type { PeerMessaging } from "./peers.ts";

/**
 * The time limit for the outgoing leader's prepare() call. The handover proceeds even if it is
 * exceeded.
 */
const PREPARE_MS_MAX = 2_000;

export interface OutgoingLeader {
  readonly clock: Clock;
  readonly peers: PeerMessaging;
  readonly members: ClusterMembers;
  readonly leader: LeaderServices | undefined;
  /** Returns the index of the leader's newest record. */
  readonly index: () => number;
  /**
   * The time that a candidate has to catch up with the leader. The leader waits twice as long, to
   * allow for the delivery of the response.
   */
  readonly timeoutMs: number;
}

/**
 * Returns the next leader's name: `to` if given, or else the node with the most records that is
 * ready to lead. Throws INVALID_ARGUMENT if `to` is not a candidate, and UNAVAILABLE if no
 * candidate becomes ready.
 */
export async function chooseNextLeader(
  own: OutgoingLeader,
  to: string | undefined,
): Promise<string> {
  const { clock, peers, members, leader, index, timeoutMs } = own;
  const canLead = ({ isJoining, isFull }: Heartbeat): boolean =>
    !isJoining && (isFull !== true || members.isFull);
  const isMeant = (each: Heartbeat): boolean => canLead(each) && each.node === (to ?? each.node);
  const nodes = members.live.filter(isMeant).sort((a, b) => b.index - a.index);
  if (nodes.length === 0 && to !== undefined) {
    const others = members.live.filter(canLead).map(({ node }) => node);
    const expected =
      others.length === 0 ? "no other node can" : `expected ${others.sort().join(" or ")}`;
    const text = `No node ${JSON.stringify(to)} can take over now: ${expected}`;
    throw new CronosError("INVALID_ARGUMENT", text);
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
