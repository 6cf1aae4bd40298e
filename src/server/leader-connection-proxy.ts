/**
 * Proxies client connections from a follower to the same protocol's port on the leader. After a
 * failover the proxied connections are closed, as if the server had restarted, so that their
 * clients reconnect and reach the new leader.
 */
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
    return {
      connect: (ends) => this.#connect(port, ends),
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

  async #connect(port: ListenerName, ends: ConnectionAddresses): Promise<RelayedConnection> {
    const node = await this.#node;
    const since = this.#clock.monotonic();
    while (this.#clock.monotonic() - since < this.#waitMs) {
      if (node.leader !== undefined) {
        this.#watch(node);
        const stream = node.streams.open(node.leader, { port, ends });
        if (await stream.isAccepted) return stream;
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
    this.#clock.after(POLL_MS, () => {
      this.#isWatching = false;
      const { leader, streams } = node;
      streams.destroyMatching((stream) => stream.isOurs && stream.node !== leader);
      if (streams.size > 0) this.#watch(node);
    });
  }
}
