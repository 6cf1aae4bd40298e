/**
 * Tracks a server's replica set state, and the `topologyVersion` that counts its changes. A
 * driver that knows a version sends a hello that waits for the next version, so it learns of a
 * failover immediately instead of at its next heartbeat.
 *
 * A server outside a cluster has a version too. Without one, the Node.js driver polls, and does not
 * reset its monitor after a network error. If all connections close together, it can then write
 * a heartbeat to a destroyed socket and wait for "drain" forever.
 */
import { ObjectId } from "../../bson/types.ts";
import { leaderOf } from "../../cluster/cluster-view.ts";
import type { ClusterView } from "../../cluster/cluster-view.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Random } from "../../ports/random.ts";

const POLL_MS = 50;
/**
 * The longest time that a hello waits. After an error such as NotWritablePrimary, a driver avoids
 * the server until its pending hello is answered, and such an error does not always come with a
 * topology change.
 */
const WAIT_MS_MAX = 1_000;
const OBJECT_ID_BYTES = 12;

export interface TopologyVersion {
  readonly processId: ObjectId;
  readonly counter: bigint;
}

export interface TopologyTrackerDependencies {
  readonly clock: Clock;
  readonly random: Random;
  readonly cluster: (() => ClusterView) | undefined;
  readonly isFollower: boolean;
  /**
   * Whether this is a gateway process (any shard but the meta shard), which reports the role of its
   * node.
   */
  readonly isFront?: boolean;
  readonly isClosing: () => boolean;
}

export class TopologyTracker {
  readonly #deps: TopologyTrackerDependencies;
  /**
   * The id of this listener. A node starts a new listener, with a new counter, whenever its role
   * changes.
   */
  readonly #processId: ObjectId;
  #counter = 0n;
  #description = "";
  /**
   * Maps the function that ends each waiting hello to the counter that its client knows. A
   * connection has at most one entry.
   */
  readonly #waiting = new Map<() => void, bigint>();
  #isWatching = false;

  constructor(deps: TopologyTrackerDependencies) {
    this.#deps = deps;
    const id = Buffer.from(deps.random.bytes(OBJECT_ID_BYTES));
    this.#processId = new ObjectId(id.toString("hex"));
  }

  /**
   * The node's replica set state. "other" means that it cannot serve commands now, so drivers do
   * not select it.
   */
  get state(): "primary" | "secondary" | "other" {
    const { cluster, isFollower, isFront = false, isClosing } = this.#deps;
    if (cluster === undefined) return "primary";
    const { node, nodes, leader } = cluster();
    if (isClosing()) return "other";
    const isSecondary = isFront ? leader !== node : isFollower;
    if (isSecondary) return leader === undefined ? "other" : "secondary";
    const isPaused = nodes.some(({ name, role }) => name === node && role === "paused");
    return isPaused ? "other" : "primary";
  }

  get version(): TopologyVersion {
    const view = this.#deps.cluster?.();
    if (view === undefined) return { processId: this.#processId, counter: this.#counter };
    const hosts = view.nodes.map(({ addresses }) => addresses.mongo);
    const description = [this.state, leaderOf(view)?.name, view.epoch, ...hosts].join();
    if (description !== this.#description) this.#counter++;
    this.#description = description;
    return { processId: this.#processId, counter: this.#counter };
  }

  /**
   * Calls `done` when `known` is outdated, when the wait times out, or when the returned function
   * is called.
   */
  afterChange(known: TopologyVersion, waitMs: number, done: () => void): () => void {
    const { processId, counter } = this.version;
    const isCurrent = known.processId.hex === processId.hex && known.counter === counter;
    const end = (): void => {
      timer.cancel();
      if (this.#waiting.delete(end)) done();
    };
    const ms = isCurrent ? Math.max(POLL_MS, Math.min(waitMs, WAIT_MS_MAX)) : 0;
    const timer = this.#deps.clock.after(ms, end);
    this.#waiting.set(end, counter);
    this.#watch();
    return end;
  }

  #watch(): void {
    if (this.#isWatching || this.#waiting.size === 0 || this.#deps.cluster === undefined) return;
    this.#isWatching = true;
    this.#deps.clock.after(POLL_MS, () => {
      this.#isWatching = false;
      const { counter } = this.version;
      for (const [end, known] of this.#waiting) if (known !== counter) end();
      this.#watch();
    });
  }
}
