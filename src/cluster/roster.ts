/**
 * Which processes a cluster of several shards has: on each node one for each shard. All tell the
 * others again and again what they are. As with members.ts, no safety rests on it.
 */
import type { Clock, Timer } from "../ports/clock.ts";
import { lacksRows } from "./cluster-view.ts";
import type { Role } from "./cluster-view.ts";
import type { Peers } from "./peers.ts";

const TELL_MS = 400;
/** A process that was not heard of for so long may be gone. */
const LIVE_MS = 3_500;

export interface ShardReplica {
  readonly shard: number;
  readonly node: string;
  readonly role: Role;
  /** That of the shard's leader, as far as it knows. */
  readonly epoch: number;
  /** The newest record that it has. */
  readonly index: number;
  /** Nodes whose rows of this shard differ, as far as it knows. */
  readonly differing?: readonly string[];
}

/** Its name among the peers. */
export function peerName({ shard, node }: Pick<ShardReplica, "shard" | "node">): string {
  return `${shard}-${node}`;
}

export class Roster {
  /** Called after each news. */
  onNews: () => void = () => {};
  readonly #peers: Peers;
  readonly #clock: Clock;
  readonly #own: () => ShardReplica;
  readonly #others = new Map<string, { readonly replica: ShardReplica; readonly at: number }>();
  #timer: Timer | undefined;

  constructor(peers: Peers, clock: Clock, own: () => ShardReplica) {
    this.#peers = peers;
    this.#clock = clock;
    this.#own = own;
    peers.onNews((news) => this.#hear(news));
    this.tell();
  }

  /** Those that run, this one included. */
  get replicas(): readonly ShardReplica[] {
    const since = this.#clock.monotonic() - LIVE_MS;
    const live = [...this.#others.values()].filter(({ at }) => at >= since);
    const all = [this.#own(), ...live.map(({ replica }) => replica)];
    return all.filter(({ role }) => role !== "stopped");
  }

  /** The highest that any process of the shard has told. */
  epochOf(shard: number): number {
    let highest = 0;
    for (const { replica } of this.#others.values()) {
      if (replica.shard === shard) highest = Math.max(highest, replica.epoch);
    }
    return highest;
  }

  /** Now, and from time to time. */
  tell(): void {
    this.#timer?.cancel();
    this.#peers.tell(Buffer.from(JSON.stringify(this.#own())));
    this.#timer = this.#clock.after(TELL_MS, () => this.tell());
  }

  close(): void {
    this.#timer?.cancel();
  }

  #hear(news: Buffer): void {
    const replica = replicaOf(news);
    if (replica === undefined || peerName(replica) === peerName(this.#own())) return;
    this.#others.set(peerName(replica), { replica, at: this.#clock.monotonic() });
    this.onNews();
  }
}

/** One that another has replaced may not know it yet. */
export function leaderAmong(replicas: readonly ShardReplica[], shard: number) {
  const own = replicas.filter((replica) => replica.shard === shard);
  const newest = Math.max(...own.map(({ epoch }) => epoch));
  return own.find(({ role, epoch }) => role === "leading" && epoch === newest);
}

/** The number of shards that have a process on any node. */
export function shardCountOf(replicas: readonly ShardReplica[] = []): number {
  return Math.max(0, ...replicas.map(({ shard }) => shard)) + 1;
}

/** A shard that has a leader and that the node cannot take over, if it runs shards at all. */
export function missingShard(replicas: readonly ShardReplica[], node: string): number | undefined {
  const own = replicas.filter((replica) => replica.node === node);
  const isMissing = ({ shard, role }: ShardReplica): boolean => {
    const has = own.some((each) => each.shard === shard && !lacksRows(each.role));
    return role === "leading" && !has;
  };
  return own.length === 0 ? undefined : replicas.find(isMissing)?.shard;
}

/** What cannot be read is nobody's. */
function replicaOf(news: Buffer): ShardReplica | undefined {
  try {
    const replica = JSON.parse(news.toString()) as ShardReplica;
    const { shard, epoch, index, node } = replica;
    const isWhole = [shard, epoch, index].every(Number.isSafeInteger) && typeof node === "string";
    return isWhole ? replica : undefined;
  } catch {
    return undefined;
  }
}
