/**
 * A node's part in the election of a leader. A follower polls the lease and claims it after its
 * election delay, and a leader renews it.
 */
import { toCronosError } from "../base/errors.ts";
import type { Clock } from "../ports/clock.ts";
import type { NodeRole } from "./cluster-view.ts";
import { waitUntilReadyToLead } from "./hand-over-waits.ts";
import type { LeaderLease } from "./leader-lease.ts";
import type { ClusterMembers } from "./members.ts";
import type { ReplicaDataManager } from "./replica-data-manager.ts";
import { TakeoverBackOff } from "./takeover-back-off.ts";
import { electionDelayMs } from "./election-delay.ts";

/** The maximum number of lease requests in flight. */
const LEASE_REQUESTS_MAX = 5;

export interface ElectionDependencies {
  readonly name: string;
  readonly clock: Clock;
  readonly timeoutMs: number;
  readonly lease: LeaderLease;
  readonly members: ClusterMembers;
  readonly rows: Pick<ReplicaDataManager, "isChecked">;
  readonly node: { readonly role: NodeRole; readonly index: number };
  /** Returns whether the node is shutting down, and must not become the leader again. */
  readonly isRetired: () => boolean;
  /** Ends the node's current role. It is called when the node wins or loses the lease. */
  readonly interrupt: () => void;
}

export class Election {
  /** Whether the node has acquired the lease but not yet started the takeover. */
  isElected = false;
  readonly #deps: ElectionDependencies;
  readonly #lease: LeaderLease;
  readonly #backOff: TakeoverBackOff;
  #epochSeen = 0;
  #requestsInFlight = 0;
  #isAcquiringLease = false;

  constructor(deps: ElectionDependencies) {
    this.#deps = deps;
    this.#lease = deps.lease;
    this.#backOff = new TakeoverBackOff(deps.clock);
  }

  /** Whether the node is elected, is taking over, or is the leader. */
  get leads(): boolean {
    const { role } = this.#deps.node;
    return this.isElected || role === "leading" || role === "taking over";
  }

  /** How long the lease must have been free before this node claims it. */
  get delayMs(): number {
    return electionDelayMs(this.#lease, this.#deps.members, this.#deps.node.index);
  }

  /**
   * Records a leader epoch that was found in the log, so that this node uses a higher one when it
   * next acquires the lease.
   */
  observeEpoch(epoch: number): void {
    this.#epochSeen = Math.max(this.#epochSeen, epoch);
  }

  takeoverSucceeded(): void {
    this.#backOff.succeeded();
  }

  /** Backs off after a failed takeover, unless the only problem was an outdated epoch. */
  takeoverFailed(error: unknown): void {
    const { epochInLog } = toCronosError(error).details;
    if (typeof epochInLog === "number") this.observeEpoch(epochInLog);
    else this.#backOff.failed({ hadLease: this.#lease.isHeld });
  }

  /** Renews the lease on a leader, and runs for leader on any other running node. */
  async maintainLease(): Promise<void> {
    if (this.#requestsInFlight >= LEASE_REQUESTS_MAX) return;
    this.#requestsInFlight++;
    try {
      if (this.leads) await this.#renew();
      else if (this.#deps.node.role !== "stopped") await this.runForLeader();
    } finally {
      this.#requestsInFlight--;
    }
  }

  /** Polls the lease, and claims it if it has been free for long enough. */
  async runForLeader(): Promise<void> {
    await this.#lease.poll();
    if (this.#isAcquiringLease || !this.#mayLead || this.#lease.freeForMs < this.delayMs) return;
    this.#isAcquiringLease = true;
    const isTaken = await this.#lease.take(this.#epochSeen).finally(() => {
      this.#isAcquiringLease = false;
    });
    if (!isTaken || !this.#mayLead) return;
    this.isElected = true;
    this.#deps.interrupt();
  }

  /** Resolves when the node has record `index` and may lead. Throws UNAVAILABLE on a timeout. */
  waitUntilReady(index: number): Promise<void> {
    const { clock, name, timeoutMs, node, isRetired } = this.#deps;
    const obstacle = (): string | undefined => {
      if (this.#mayLead && node.index >= index) return undefined;
      const restS = Math.ceil(this.#backOff.leftMs / 1_000);
      if (restS > 0) return `it has just failed to take over, and may try again in ${restS} s`;
      return `it is ${node.role}, at record ${node.index} of ${index}`;
    };
    return waitUntilReadyToLead({ clock, name, timeoutMs, obstacle, isClosed: isRetired });
  }

  async #renew(): Promise<void> {
    await this.#lease.renew();
    if (!this.#lease.isOurs && this.leads) this.#deps.interrupt();
  }

  get #mayLead(): boolean {
    const { node, rows, isRetired } = this.#deps;
    const isFree = node.role === "following" && !isRetired() && !this.isElected;
    return isFree && rows.isChecked && this.#backOff.leftMs === 0;
  }
}
