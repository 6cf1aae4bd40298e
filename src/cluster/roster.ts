/**
 * Which processes a cluster of several shards has: one for each replica. All announce their state
 * again and again. The order of writes does not depend on it, but the removal of a replica does.
 */
import type { Clock, Timer } from "../ports/clock.ts";
import { isHolder } from "./assignment.ts";
import type { Assignment } from "./assignment.ts";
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
  /** It is a holder, has all rows and keeps up with the leader. Absent in earlier releases. */
  readonly isCurrent?: boolean;
  /** Its disk is full. */
  readonly isFull?: boolean;
  readonly zone?: string | undefined;
  /** From the meta shard: where clients reach MongoDB's port of the node. */
  readonly mongo?: string | undefined;
  /** From the leader of the meta shard. */
  readonly assignment?: Assignment | undefined;
}

/** Its name among the peers. */
export function peerName({ shard, node }: Pick<ShardReplica, "shard" | "node">): string {
  return `${shard}-${node}`;
}

export class Roster {
  readonly #listeners: ((replica: ShardReplica) => void)[] = [];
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

  onNews(listener: (replica: ShardReplica) => void): void {
    this.#listeners.push(listener);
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
    for (const listener of this.#listeners) listener(replica);
  }
}

/** One that another has replaced may not know it yet. */
export function leaderAmong(replicas: readonly ShardReplica[], shard: number) {
  const own = replicas.filter((replica) => replica.shard === shard);
  const newest = Math.max(...own.map(({ epoch }) => epoch));
  return own.find(({ role, epoch }) => role === "leading" && epoch === newest);
}

/** The number of shards that have a process on any node, or holders. */
export function shardCountOf(replicas: readonly ShardReplica[] = []): number {
  const counts = replicas.map(({ shard, assignment }) => assignment?.holders?.length ?? shard + 1);
  return Math.max(1, ...counts);
}

/** A shard of the node that has a leader and that it cannot take over, if it runs shards at all. */
export function missingShard(
  replicas: readonly ShardReplica[],
  node: string,
  assignment: Assignment = {},
): number | undefined {
  const own = replicas.filter((replica) => replica.node === node);
  const isMissing = ({ shard, role }: ShardReplica): boolean => {
    const has = own.some((each) => each.shard === shard && !lacksRows(each.role));
    return role === "leading" && !has && isHolder(assignment, shard, node);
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
