/** Lets a node that follows wait until it has what the leader has now. */
import { sleep, within } from "../log/jetstream/sleep.ts";
import type { Clock } from "../ports/clock.ts";
import { askNode } from "./node-request.ts";
import type { Peers } from "./peers.ts";

const LOOK_MS = 2;

export interface CatchUpParts {
  readonly peers: Peers;
  readonly clock: Clock;
  /** After twice this time the node goes on with what it has: the leader may be gone. */
  readonly timeoutMs: number;
}

export async function catchUp(
  node: { readonly leader: string | undefined; readonly index: number },
  { peers, clock, timeoutMs }: CatchUpParts,
): Promise<void> {
  if (node.leader === undefined) return;
  const until = clock.monotonic() + 2 * timeoutMs;
  const asking = askNode(peers, node.leader, { kind: "index" });
  const wanted = Number(await within(clock, 2 * timeoutMs, asking).catch(() => 0));
  while (node.index < wanted && clock.monotonic() < until) await sleep(clock, LOOK_MS);
}
