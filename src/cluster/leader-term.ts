/**
 * Begins and ends a node's terms as leader. A term begins by fencing the log and opening the
 * database. It ends by closing both and releasing the lease, if possible to a chosen successor.
 */
import { CronosError } from "../base/errors.ts";
import { logIndex } from "../base/ids.ts";
import type { Epoch } from "../base/ids.ts";
import { openJetstreamLog } from "../log/jetstream/jetstream-log.ts";
import type { JetstreamBackedLog } from "../log/jetstream/jetstream-log.ts";
import type { ShardStream } from "../log/jetstream/shard-stream.ts";
import { awaitWithTimeout } from "../ports/sleep.ts";
import { chooseNextLeader } from "./choose-next-leader.ts";
import type { LeaderLease } from "./leader-lease.ts";
import type { LogRetentionTracker } from "./log-retention.ts";
import type { ClusterMembers } from "./members.ts";
import type { ClusterNodeOptions, LeaderServices } from "./node-options.ts";
import { sendNodeRequest } from "./node-request.ts";
import type { ReplicaDataManager } from "./replica-data-manager.ts";
import type { SilentPeerTracker } from "./silent-peers.ts";

/** The interval at which a leader with a full disk tries to hand over. */
const FULL_DISK_RETRY_MS = 10_000;
/**
 * How long a leader that steps down gracefully waits to learn whether its pending log appends were
 * stored.
 */
const CLOSE_MS_MAX = 10_000;

export interface LeaderTermDependencies {
  readonly timeoutMs: number;
  readonly lease: LeaderLease;
  readonly members: ClusterMembers;
  readonly rows: ReplicaDataManager;
  readonly silentPeers: SilentPeerTracker;
  readonly holds: LogRetentionTracker;
  /** Returns the index of the node's newest record. */
  readonly index: () => number;
  /** Returns whether the node is the leader and holds a valid lease. */
  readonly isServing: () => boolean;
  /** Returns whether the node is shutting down. */
  readonly isRetired: () => boolean;
  /**
   * Returns whether the node is isolated from the cluster, or has not seen a valid lease for a long
   * time.
   */
  readonly isLeaseUnreachable: () => boolean;
  /** Makes the node's main loop call end(). */
  readonly interrupt: () => void;
  /** Stops the node permanently. */
  readonly stop: () => void;
}

export class LeaderTerm {
  /** The writable log, which exists only while this node is the leader. */
  log: JetstreamBackedLog | undefined;
  leader: LeaderServices | undefined;
  readonly #options: ClusterNodeOptions;
  readonly #deps: LeaderTermDependencies;
  readonly #lease: LeaderLease;
  /** The node that the leader is handing over to. */
  #successor: string | undefined;
  #handOverNotBefore = 0;

  constructor(options: ClusterNodeOptions, deps: LeaderTermDependencies) {
    this.#options = options;
    this.#deps = deps;
    this.#lease = deps.lease;
  }

  /** Whether the leader has been asked to step down gracefully. */
  get isEnding(): boolean {
    return this.#deps.isRetired() || this.#successor !== undefined;
  }

  /**
   * Opens the log and the database. Returns false if the node needs records that have been trimmed
   * from the log. The caller must call end() whatever the outcome.
   */
  async begin(epoch: Epoch, stream: ShardStream): Promise<boolean> {
    const { clock, random } = this.#options;
    const { rows, holds, members, interrupt: onEnd } = this.#deps;
    const { replica, history } = rows;
    const log = await openJetstreamLog({ stream, clock, random, epoch, onEnd, history });
    this.log = log;
    // Give up if the next record that this replica needs has been trimmed from the log. The node
    // then becomes a follower, detects the gap, and copies another node's data.
    if (replica.index + 1 < log.first) return false;
    this.leader = await this.#options.lead(log, {
      epoch,
      replica,
      leadership: this.#lease,
      capabilities: members,
      nodeSilentMs: () => this.#deps.silentPeers.silentMs,
      othersNeedFrom: () => logIndex(holds.oldest(members.neededFrom - 1) + 1),
    });
    return true;
  }

  /** Starts a handover, and resolves with the successor's name once that node is ready. */
  async handOver(to: string | undefined): Promise<string> {
    const { isServing } = this.#deps;
    if (isServing() && to === this.#options.name) return to;
    const next = isServing() ? await this.#findSuccessor(to) : "";
    // Check again, because this node may have lost leadership while it waited for a successor.
    if (!isServing()) throw new CronosError("UNAVAILABLE", "This node is not the leader");
    this.#successor = next;
    this.#deps.interrupt();
    return next;
  }

  /** Hands over to a node with free disk space, if there is one. Attempts are rate-limited. */
  async handOverFromFullDisk(): Promise<void> {
    const { members, isServing } = this.#deps;
    const now = this.#options.clock.monotonic();
    if (!isServing() || now < this.#handOverNotBefore) return;
    if (!members.live.some(({ isFull, isJoining }) => !isFull && !isJoining)) return;
    this.#handOverNotBefore = now + FULL_DISK_RETRY_MS;
    await this.handOver(undefined);
  }

  /** Steps down at once, if the node leads. Appends in flight fail with an unknown outcome. */
  abandon(): void {
    if (this.log === undefined) return;
    this.#lease.end();
    this.log.abandon();
    this.#deps.interrupt();
  }

  /** Closes the database and the log, and releases the lease. */
  async end(): Promise<void> {
    const { clock } = this.#options;
    const { leader, log } = this;
    // In a planned handover, keep the lease until the requests in flight are answered. In any other
    // case another node may already be the leader, so give up the lease at once.
    const isGraceful = this.isEnding && this.#lease.isHeld;
    if (!isGraceful) this.#lease.end();
    else if (leader !== undefined && this.#successor === undefined) {
      this.#successor = await this.#findSuccessor().catch(() => undefined);
    }
    const giveUp = clock.after(isGraceful ? CLOSE_MS_MAX : 0, () => void log?.close());
    try {
      await (leader ?? log)?.close();
    } catch (error) {
      // Stop the node for good. The leader that failed to close may still be using the replica, so
      // only a new process can safely continue.
      this.#deps.stop();
      throw error;
    } finally {
      giveUp.cancel();
      this.leader = undefined;
      this.log = undefined;
      await this.#releaseLease();
    }
  }

  #findSuccessor(to?: string): Promise<string> {
    const { clock, peers } = this.#options;
    const { members, index, timeoutMs } = this.#deps;
    return chooseNextLeader({ clock, peers, members, leader: this.leader, index, timeoutMs }, to);
  }

  async #releaseLease(): Promise<void> {
    const { clock, peers } = this.#options;
    const next = this.#successor;
    this.#successor = undefined;
    // If the lease has expired and its NATS stream is unreachable, give it up only locally. Trying
    // to publish the release would delay this node's return to the follower role.
    if (this.#deps.isLeaseUnreachable() && !this.#lease.isHeld) return this.#lease.end();
    const wasOurs = this.#lease.isOurs;
    await this.#lease.release(next);
    if (next === undefined || !wasOurs) return;
    // Tell the successor that the lease was handed to it. It would otherwise notice only when it
    // next polls the lease.
    const taking = sendNodeRequest(peers, next, { kind: "lead" });
    await awaitWithTimeout(clock, this.#deps.timeoutMs, taking).catch(() => undefined);
  }
}
