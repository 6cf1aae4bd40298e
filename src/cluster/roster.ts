/**
 * The roster lists the running processes of a sharded cluster, one for each replica. Every process
 * periodically broadcasts its state. The roster plays no part in ordering writes, but it is used to
 * decide when a replica can safely be deleted.
 */
import type { Clock, Timer } from "../ports/clock.ts";
import { nodeStoresShard } from "./assignment.ts";
import type { ReplicaAssignment } from "./assignment.ts";
import { roleHasNoServableData } from "./cluster-view.ts";
import type { NodeRole } from "./cluster-view.ts";
import type { PeerMessaging } from "./peers.ts";

const HEARTBEAT_MS = 400;
/** A process counts as down when it has sent no heartbeat for this long. */
const LIVE_MS = 3_500;

export interface ShardReplica {
  readonly shard: number;
  readonly node: string;
  readonly role: NodeRole;
  /** The epoch of the shard's leader, as known to this replica. */
  readonly epoch: number;
  /** The index of the newest log record that the replica has. */
  readonly index: number;
  /** The nodes whose copy of the shard this replica knows to differ from the majority's. */
  readonly differing?: readonly string[];
  /**
   * Whether the replica is assigned to its node, has complete data and keeps up with the leader.
   * Older CronosDB releases omit this field.
   */
  readonly isCurrent?: boolean;
  /** See ClusterNode.isCatchingUp. */
  readonly isCatchingUp?: boolean;
  /** Whether the replica's disk is full. */
  readonly isFull?: boolean;
  readonly zone?: string | undefined;
  /** The address of the node's MongoDB port. Only replicas of the meta shard send it. */
  readonly mongo?: string | undefined;
  /** The replica assignment. Only the leader of the meta shard sends it. */
  readonly assignment?: ReplicaAssignment | undefined;
}

/** Returns the name under which a replica's process receives messages. */
export function replicaPeerName({ shard, node }: Pick<ShardReplica, "shard" | "node">): string {
  return `${shard}-${node}`;
}

export class ReplicaRoster {
  readonly #listeners: ((replica: ShardReplica) => void)[] = [];
  readonly #peers: PeerMessaging;
  readonly #clock: Clock;
  readonly #own: () => ShardReplica;
  readonly #others = new Map<string, { readonly replica: ShardReplica; readonly at: number }>();
  #timer: Timer | undefined;

  constructor(peers: PeerMessaging, clock: Clock, own: () => ShardReplica) {
    this.#peers = peers;
    this.#clock = clock;
    this.#own = own;
    peers.onBroadcast((heartbeat) => this.#receive(heartbeat));
    this.sendHeartbeat();
  }

  /** The running replicas, including this one. */
  get replicas(): readonly ShardReplica[] {
    const since = this.#clock.monotonic() - LIVE_MS;
    const live = [...this.#others.values()].filter(({ at }) => at >= since);
    const all = [this.#own(), ...live.map(({ replica }) => replica)];
    return all.filter(({ role }) => role !== "stopped");
  }

  /** Returns the highest epoch that any other process of the shard has announced. */
  epochOf(shard: number): number {
    let highest = 0;
    for (const { replica } of this.#others.values()) {
      if (replica.shard === shard) highest = Math.max(highest, replica.epoch);
    }
    return highest;
  }

  onHeartbeat(listener: (replica: ShardReplica) => void): void {
    this.#listeners.push(listener);
  }

  /** Broadcasts this replica's state now, and then periodically. */
  sendHeartbeat(): void {
    this.#timer?.cancel();
    this.#peers.broadcast(Buffer.from(JSON.stringify(this.#own())));
    this.#timer = this.#clock.after(HEARTBEAT_MS, () => this.sendHeartbeat());
  }

  close(): void {
    this.#timer?.cancel();
  }

  #receive(heartbeat: Buffer): void {
    const replica = replicaOf(heartbeat);
    if (replica === undefined || replicaPeerName(replica) === replicaPeerName(this.#own())) return;
    this.#others.set(replicaPeerName(replica), { replica, at: this.#clock.monotonic() });
    for (const listener of this.#listeners) listener(replica);
  }
}

/** Returns the shard's leader in its newest epoch. A replaced leader may still claim to lead. */
export function findShardLeader(replicas: readonly ShardReplica[], shard: number) {
  const own = replicas.filter((replica) => replica.shard === shard);
  const newest = Math.max(...own.map(({ epoch }) => epoch));
  return own.find(({ role, epoch }) => role === "leading" && epoch === newest);
}

/**
 * Returns the number of shards, as derived from the running processes and the announced assignment.
 */
export function shardCountOf(replicas: readonly ShardReplica[] = []): number {
  const counts = replicas.map(({ shard, assignment }) => assignment?.holders?.length ?? shard + 1);
  return Math.max(1, ...counts);
}

/**
 * Returns a shard that has a leader and is assigned to `node`, but whose data that node lacks.
 * Returns undefined if there is none, or if the node has no running replica.
 */
export function findShardMissingOnNode(
  replicas: readonly ShardReplica[],
  node: string,
  assignment: ReplicaAssignment = {},
): number | undefined {
  const own = replicas.filter((replica) => replica.node === node);
  const isMissing = ({ shard, role }: ShardReplica): boolean => {
    const has = own.some((each) => each.shard === shard && hasData(each));
    return role === "leading" && !has && nodeStoresShard(assignment, shard, node);
  };
  return own.length === 0 ? undefined : replicas.find(isMissing)?.shard;
}

function hasData({ role, isCatchingUp }: ShardReplica): boolean {
  return !roleHasNoServableData(role) && isCatchingUp !== true;
}

/** Decodes a heartbeat. Returns undefined if it is malformed. */
function replicaOf(heartbeat: Buffer): ShardReplica | undefined {
  try {
    const replica = JSON.parse(heartbeat.toString()) as ShardReplica;
    const { shard, epoch, index, node } = replica;
    const isWhole = [shard, epoch, index].every(Number.isSafeInteger) && typeof node === "string";
    return isWhole ? replica : undefined;
  } catch {
    return undefined;
  }
}
