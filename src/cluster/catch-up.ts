/** Lets a follower wait until it has what the leader has now. */
import type { Clock } from "../ports/clock.ts";
import { sleep, within } from "../ports/sleep.ts";
import { askNode } from "./node-request.ts";
import type { Peers } from "./peers.ts";

const LOOK_MS = 2;

export interface CatchUpParts {
  readonly peers: Peers;
  readonly clock: Clock;
  /** After twice this time the node goes on with what it has: the leader may be gone. */
  readonly timeoutMs: number;
}

/**
 * False: the leader is there, and this node still lacks some of its records. The last known leader
 * is asked even if its lease seems to be over: a follower that stalled has missed the renewals.
 */
export async function catchUp(
  node: { readonly lastLeader: string | undefined; readonly index: number },
  { peers, clock, timeoutMs }: CatchUpParts,
): Promise<boolean> {
  if (node.lastLeader === undefined) return true;
  const until = clock.monotonic() + 2 * timeoutMs;
  const asking = askNode(peers, node.lastLeader, { kind: "index" });
  const wanted = Number((await within(clock, 2 * timeoutMs, asking).catch(() => undefined)) ?? 0);
  while (node.index < wanted && clock.monotonic() < until) await sleep(clock, LOOK_MS);
  return node.index >= wanted;
}
