/**
 * Decides whether a node that knows no valid lease is cut off, so that its clients should try
 * another node instead of waiting. An expired lease alone does not show this, because a healthy
 * leader also misses renewals during a NATS election.
 *
 *   observation                                        conclusion
 *   heartbeats arrive, but none from a leader          there is no leader, so clients should wait
 *   no heartbeats arrive, or a leader's do             the node is cut off
 *   most NATS servers are unreachable                  the node and its peers are cut off
 *
 * Correctness does not depend on this decision.
 */
import type { Clock } from "../ports/clock.ts";
import type { ClusterMembers } from "./members.ts";

/**
 * How long a node must appear isolated before it counts as cut off from the cluster. That is long
 * enough to connect to another NATS server, or for the last remaining node to take the lease.
 */
const ISOLATION_MS = 2_000;
/**
 * The time without a heartbeat after which a node counts as silent, about three heartbeat
 * intervals.
 */
const SILENT_MS = 1_200;

interface Contact {
  readonly hasLeader: boolean;
  /** Whether the node can reach only a minority of the NATS servers (see switch-broker.ts). */
  readonly isInMinority?: boolean;
}

export class NodeIsolationDetector {
  readonly #clock: Clock;
  readonly #members: Pick<ClusterMembers, "all">;
  readonly #tickMs: number;
  #updatedAt: number;
  /** Whether any other node was ever seen. The only node of a cluster never counts as cut off. */
  #knowsOthers = false;
  #leaderlessMs = 0;
  #isolatedMs = 0;
  #isInMinority = false;

  constructor(clock: Clock, members: Pick<ClusterMembers, "all">, tickMs: number) {
    this.#clock = clock;
    this.#members = members;
    this.#tickMs = tickMs;
    this.#updatedAt = clock.monotonic();
  }

  get isCutOff(): boolean {
    return (this.#isInMinority ? this.#leaderlessMs : this.#isolatedMs) >= ISOLATION_MS;
  }

  /** The time for which the node has run without knowing a valid lease. */
  get leaderlessMs(): number {
    return this.#leaderlessMs;
  }

  /** Updates the state. The node must call this on each tick. */
  update({ hasLeader, isInMinority = false }: Contact): void {
    const now = this.#clock.monotonic();
    // Count at most one tick of elapsed time. After a stall, the process has not yet read the
    // heartbeats waiting in its sockets, and would wrongly conclude that it is isolated.
    const passedMs = Math.min(now - this.#updatedAt, this.#tickMs);
    this.#updatedAt = now;
    const { all } = this.#members;
    this.#knowsOthers ||= all.length > 0;
    this.#isInMinority = isInMinority && this.#knowsOthers;
    const responsive = all.filter(({ silentMs }) => silentMs < SILENT_MS);
    const isAlone = this.#knowsOthers && responsive.length === 0;
    const isApart = !hasLeader && (isAlone || responsive.some(({ role }) => role === "leading"));
    this.#leaderlessMs = hasLeader ? 0 : this.#leaderlessMs + passedMs;
    this.#isolatedMs = isApart ? this.#isolatedMs + passedMs : 0;
  }
}
