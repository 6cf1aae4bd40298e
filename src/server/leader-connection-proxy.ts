/**
 * Proxies client connections from a follower to the same protocol's port on the leader. After a
 * failover the proxied connections are closed, as if the server had restarted, so that their
 * clients reconnect and reach the new leader.
 */
import { setMaxListeners } from "node:events";
import { CronosError } from "../base/errors.ts";
import { leaderOf } from "../cluster/cluster-view.ts";
import type { ClusterView } from "../cluster/cluster-view.ts";
import type { RunningClusterNode } from "../engine/open/open-node.ts";
import type { Clock } from "../ports/clock.ts";
import { sleep } from "../ports/sleep.ts";
import type { ConnectionAddresses, LeaderConnector } from "../protocols/leader-connector.ts";
import type { RelayedConnection } from "../protocols/open-port.ts";
import type { ListenerName } from "./config/listen-address.ts";

const POLL_MS = 50;
/**
 * How long requests still wait for a leader once their server drains. The drain drops connections
 * after 5 s, and a client then could not know that its request was never sent.
 */
const DRAINING_WAIT_MS = 3_000;
/** The longest time that this node gets to read what has arrived while its thread was blocked. */
const CATCH_UP_MS_MAX = 1_000;

export interface LeaderConnectionProxyOptions {
  readonly clock: Clock;
  readonly node: Promise<RunningClusterNode>;
  readonly cluster: () => ClusterView;
  /** How long a connection waits for a leader. */
  readonly waitMs: number;
  /** Returns the reason why waiting for a leader at this node is pointless, if there is one. */
  readonly refusal: () => string | undefined;
}

export class LeaderConnectionProxy {
  readonly #clock: Clock;
  readonly #node: Promise<RunningClusterNode>;
  readonly #cluster: () => ClusterView;
  readonly #waitMs: number;
  readonly #refusal: () => string | undefined;
  #isWatching = false;
  /** Until this time, the lease may seem expired only because its renewals are still unread. */
  #catchesUpUntil = 0;
  /** Aborted when the requests of the follower's current server must stop waiting. */
  #patience = new AbortController();

  constructor({ clock, node, cluster, waitMs, refusal }: LeaderConnectionProxyOptions) {
    this.#clock = clock;
    this.#node = node;
    this.#cluster = cluster;
    this.#waitMs = waitMs;
    this.#refusal = refusal;
  }

  to(
    port: ListenerName,
    reading: Pick<LeaderConnector, "refresh" | "hasRows" | "refreshAllShards">,
    isPartial: () => boolean,
  ): LeaderConnector {
    const cluster = this.#cluster;
    const { signal } = this.#patience;
    // Each waiting connection adds a listener.
    setMaxListeners(0, signal);
    return {
      connect: (ends) => this.#connect(port, ends, signal),
      catchUp: async () => (await this.#node).catchUp(),
      ...reading,
      get isPartial() {
        return isPartial();
      },
      get address() {
        return port === "resp" ? leaderOf(cluster())?.addresses.resp : undefined;
      },
    };
  }

  /** Limits the waiting of the connectors that exist, because their server begins to drain. */
  drain(): void {
    const patience = this.#patience;
    this.#patience = new AbortController();
    this.#clock.after(DRAINING_WAIT_MS, () => patience.abort());
  }

  async #connect(
    port: ListenerName,
    ends: ConnectionAddresses,
    signal: AbortSignal,
  ): Promise<RelayedConnection> {
    const node = await this.#node;
    const since = this.#clock.monotonic();
    while (this.#clock.monotonic() - since < this.#waitMs && !signal.aborted) {
      if (node.leader !== undefined) {
        this.#watch(node);
        const stream = node.streams.open(node.leader, { port, ends });
        const giveUp = (): void => void stream.destroy();
        signal.addEventListener("abort", giveUp);
        const isAccepted = await stream.isAccepted;
        signal.removeEventListener("abort", giveUp);
        if (isAccepted) return stream;
        if (node.leader !== undefined && node.leader !== stream.node) continue;
      }
      const refusal = node.leader === undefined ? this.#refusal() : undefined;
      if (refusal !== undefined) throw new CronosError("UNAVAILABLE", refusal);
      // None of the client's data has been sent yet, so a retry is safe.
      await sleep(this.#clock, POLL_MS);
    }
    throw new CronosError("UNAVAILABLE", "The database currently has no leader: try again");
  }

  /** Polls for leader changes, and closes the connections that were proxied to a former leader. */
  #watch(node: RunningClusterNode): void {
    if (this.#isWatching) return;
    this.#isWatching = true;
    const dueAt = this.#clock.monotonic() + POLL_MS;
    this.#clock.after(POLL_MS, () => {
      this.#isWatching = false;
      const { leader, streams } = node;
      const isCatchingUp = this.#isCatchingUp(dueAt);
      if (leader !== undefined || !isCatchingUp) {
        const reason =
          leader === undefined ? "no renewal of its lease has arrived" : `${leader} is the leader`;
        // A stream that has ended closes by itself, after its client has read the last replies.
        streams.destroyMatching((stream) => {
          return stream.isOurs && stream.node !== leader && !stream.hasEnded;
        }, reason);
      }
      if (streams.size > 0) this.#watch(node);
    });
  }

  /**
   * A poll that is late shows that the thread was blocked, and timers run before sockets are read.
   * A node that is always late still closes its connections when it finds that it is cut off.
   */
  #isCatchingUp(pollDueAt: number): boolean {
    const now = this.#clock.monotonic();
    const lateMs = now - pollDueAt;
    if (lateMs > POLL_MS) {
      const until = now + Math.min(lateMs, CATCH_UP_MS_MAX);
      this.#catchesUpUntil = Math.max(this.#catchesUpUntil, until);
    }
    return now < this.#catchesUpUntil;
  }
}
