/**
 * The polling loops of a handover: waiting until the successor is ready, and until it has taken
 * over. Both throw UNAVAILABLE on a timeout.
 */
import { CronosError } from "../base/errors.ts";
import type { Clock } from "../ports/clock.ts";
import { sleep } from "../ports/sleep.ts";
import type { LeaderLease } from "./leader-lease.ts";

const READY_POLL_MS = 10;
/** The time limit for a transfer, including finishing the requests in progress. */
const TRANSFER_MS_MAX = 30_000;
const TRANSFER_POLL_MS = 50;

interface WaitingNode {
  readonly clock: Clock;
  isClosed(): boolean;
}

export async function waitForTakeover(
  next: string,
  { clock, isClosed, lease }: WaitingNode & { readonly lease: LeaderLease },
): Promise<void> {
  const until = clock.monotonic() + TRANSFER_MS_MAX;
  while (lease.claim.node !== next || lease.isGiven) {
    if (clock.monotonic() > until || isClosed()) {
      throw new CronosError("UNAVAILABLE", `Node ${next} has not taken over`);
    }
    await sleep(clock, TRANSFER_POLL_MS);
  }
}

interface Successor extends WaitingNode {
  readonly name: string;
  readonly timeoutMs: number;
  /** Returns the reason why the node cannot lead now, or undefined if it can. */
  obstacle(): string | undefined;
}

export async function waitUntilReadyToLead(node: Successor): Promise<void> {
  const { clock, name } = node;
  const until = clock.monotonic() + node.timeoutMs;
  for (let state = node.obstacle(); state !== undefined; state = node.obstacle()) {
    if (node.isClosed()) throw new CronosError("UNAVAILABLE", `Node ${name} is stopping`);
    if (clock.monotonic() > until) {
      throw new CronosError("UNAVAILABLE", `Node ${name} cannot become the leader now: ${state}`);
    }
    await sleep(clock, READY_POLL_MS);
  }
}
