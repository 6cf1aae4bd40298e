/** Lets a node that follows wait until it has what the leader has now. */
import { sleep, within } from "../log/jetstream/sleep.ts";
import type { Clock } from "../ports/clock.ts";
import { askNode } from "./node-request.ts";
import type { Peers } from "./peers.ts";

/** After that it goes on with what it has: the leader may be gone. */
const WAIT_MS_MAX = 2_000;
const LOOK_MS = 2;

export async function catchUp(
  node: { readonly leader: string | undefined; readonly index: number },
  { peers, clock }: { readonly peers: Peers; readonly clock: Clock },
): Promise<void> {
  if (node.leader === undefined) return;
  const until = clock.monotonic() + WAIT_MS_MAX;
  const asking = askNode(peers, node.leader, { kind: "index" });
  const wanted = Number(await within(clock, WAIT_MS_MAX, asking).catch(() => 0));
  while (node.index < wanted && clock.monotonic() < until) await sleep(clock, LOOK_MS);
}
