/**
 * What a node of a cluster is for MongoDB's drivers, and the `topologyVersion` that counts the
 * changes of that. A driver that has got a version sends a hello that waits for the next one, so it
 * learns of a failover at once instead of at its next heartbeat.
 */
import { ObjectId } from "../../bson/types.ts";
import { leaderOf } from "../../cluster/cluster-view.ts";
import type { ClusterView } from "../../cluster/cluster-view.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Random } from "../../ports/random.ts";

const LOOK_MS = 50;
/**
 * After an error such as NotWritablePrimary a driver avoids the server until the next answer to its
 * hello, and cannot ask for an earlier one. Not every such error comes with a change.
 */
const WAIT_MS_MAX = 1_000;
const OBJECT_ID_BYTES = 12;

export interface TopologyVersion {
  readonly processId: ObjectId;
  readonly counter: bigint;
}

export interface TopologyParts {
  readonly clock: Clock;
  readonly random: Random;
  readonly cluster: () => ClusterView;
  readonly isFollower: boolean;
  /** In a process of another shard than the meta shard, which reports the role of its node. */
  readonly isFront?: boolean;
  readonly isClosing: () => boolean;
}

export class Topology {
  readonly #parts: TopologyParts;
  /** Each role of a node has its own listener, which counts from the start. */
  readonly #processId: ObjectId;
  #counter = 0n;
  #description = "";
  /** One for each connection at most: ends its wait, with the counter that it knows. */
  readonly #waiting = new Map<() => void, bigint>();
  #isWatching = false;

  constructor(parts: TopologyParts) {
    this.#parts = parts;
    const id = Buffer.from(parts.random.bytes(OBJECT_ID_BYTES));
    this.#processId = new ObjectId(id.toString("hex"));
  }

  /** "other": it can serve no command now. Drivers select no such member. */
  get state(): "primary" | "secondary" | "other" {
    const { cluster, isFollower, isFront = false, isClosing } = this.#parts;
    const { node, nodes, leader } = cluster();
    if (isClosing()) return "other";
    const isSecondary = isFront ? leader !== node : isFollower;
    if (isSecondary) return leader === undefined ? "other" : "secondary";
    const isPaused = nodes.some(({ name, role }) => name === node && role === "paused");
    return isPaused ? "other" : "primary";
  }

  get version(): TopologyVersion {
    const view = this.#parts.cluster();
    const hosts = view.nodes.map(({ addresses }) => addresses.mongo);
    const description = [this.state, leaderOf(view)?.name, view.epoch, ...hosts].join();
    if (description !== this.#description) this.#counter++;
    this.#description = description;
    return { processId: this.#processId, counter: this.#counter };
  }

  /** Calls `done` once `known` is outdated, after `waitMs` or by the returned function. */
  afterChange(known: TopologyVersion, waitMs: number, done: () => void): () => void {
    const { processId, counter } = this.version;
    const isCurrent = known.processId.hex === processId.hex && known.counter === counter;
    const end = (): void => {
      timer.cancel();
      if (this.#waiting.delete(end)) done();
    };
    const ms = isCurrent ? Math.max(LOOK_MS, Math.min(waitMs, WAIT_MS_MAX)) : 0;
    const timer = this.#parts.clock.after(ms, end);
    this.#waiting.set(end, counter);
    this.#watch();
    return end;
  }

  #watch(): void {
    if (this.#isWatching || this.#waiting.size === 0) return;
    this.#isWatching = true;
    this.#parts.clock.after(LOOK_MS, () => {
      this.#isWatching = false;
      const { counter } = this.version;
      for (const [end, known] of this.#waiting) if (known !== counter) end();
      this.#watch();
    });
  }
}
