/** Lets a follower wait until it has applied all records that the leader has now. */
import type { Clock } from "../ports/clock.ts";
import { sleep, awaitWithTimeout } from "../ports/sleep.ts";
import { sendNodeRequest } from "./node-request.ts";
import type { PeerMessaging } from "./peers.ts";

const POLL_MS = 2;

export interface CatchUpDependencies {
  readonly peers: PeerMessaging;
  readonly clock: Clock;
  /**
   * The request timeout. The follower stops waiting after twice this time, because the leader may
   * have failed.
   */
  readonly timeoutMs: number;
}

/**
 * Waits until this node has the leader's newest record. Returns false if the leader responded but
 * this node did not catch up in time. The last known leader is asked even if its lease seems to
 * have expired, because a stalled follower may have missed the renewals.
 */
export async function catchUpWithLeader(
  node: { readonly lastLeader: string | undefined; readonly index: number },
  { peers, clock, timeoutMs }: CatchUpDependencies,
): Promise<boolean> {
  if (node.lastLeader === undefined) return true;
  const until = clock.monotonic() + 2 * timeoutMs;
  const asking = sendNodeRequest(peers, node.lastLeader, { kind: "index" });
  const wanted = Number(
    (await awaitWithTimeout(clock, 2 * timeoutMs, asking).catch(() => undefined)) ?? 0,
  );
  while (node.index < wanted && clock.monotonic() < until) await sleep(clock, POLL_MS);
  return node.index >= wanted;
}
