/**
 * Plans the next change to the holders of each shard, which are the nodes that store it. A move
 * takes two changes: a holder is added, and later the least suitable holder is removed. No other
 * state is stored, so any leader of the meta shard can continue a move.
 *
 * A holder is removed only while `replicas` other holders are up to date. Missing replicas are
 * added at once, and other moves run one at a time. Every automatic move either reduces the number
 * of replicas that share a zone or improves the balance between nodes, so the moves terminate.
 */
import type { NodesByShard } from "./assignment.ts";
import { findShardLeader } from "./roster.ts";
import type { ShardReplica } from "./roster.ts";
import { shardNumbers, META_SHARD } from "./slot-map.ts";

export interface ReplicaPlacementGoals {
  readonly replicas: number;
  readonly holders: NodesByShard;
  /** The number of shards. Only the first `stored` of them may have data. */
  readonly count: number;
  readonly stored: number;
  readonly drained: readonly string[];
  readonly pinned: readonly (readonly [shard: number, node: string])[];
  /**
   * Whether a leadership handover is running. Clients wait for it, so no replica move that could
   * slow it down is started.
   */
  readonly isHandingOver?: boolean;
  /** Returns whether the replica has been down long enough to be replaced. */
  readonly isLost: (shard: number, node: string) => boolean;
}

/**
 * Returns the nodes that should store each shard after the next step. They equal `goals.holders` if
 * nothing can be done now.
 */
export function planReplicaAssignment(
  running: readonly ShardReplica[],
  goals: ReplicaPlacementGoals,
): NodesByShard {
  return new ReplicaMovePlanner(running, goals).run();
}

class ReplicaMovePlanner {
  readonly #running: readonly ShardReplica[];
  readonly #goals: ReplicaPlacementGoals;
  /** The process of the meta shard on each running node. */
  readonly #nodes: ReadonlyMap<string, ShardReplica>;
  readonly #holders: string[][];
  readonly #loads = new Map<string, number>();

  constructor(running: readonly ShardReplica[], goals: ReplicaPlacementGoals) {
    this.#running = running;
    this.#goals = goals;
    this.#nodes = new Map(this.#replicasOf(META_SHARD).map((each) => [each.node, each]));
    this.#holders = shardNumbers(goals.count).map(() => []);
  }

  run(): NodesByShard {
    const { count, holders, replicas } = this.#goals;
    const shards = shardNumbers(count).slice(1);
    for (const shard of shards) {
      const known = holders[shard] ?? [];
      const nodes = known.length > 0 ? known : this.#replicasOf(shard).map(({ node }) => node);
      for (const node of nodes) this.#add(shard, node);
    }
    const copyable = shards.filter((shard) => this.#canBeCopied(shard));
    if (!this.#isAfterFailover) for (const shard of shards) this.#shrink(shard);
    for (const shard of copyable) this.#repair(shard);
    if (this.#goals.isHandingOver === true) return this.#holders;
    const isMoving = copyable.some((shard) => this.#of(shard).length > replicas);
    if (isMoving || copyable.some((shard) => this.#moveOnRequest(shard))) return this.#holders;
    // Rebalance only while every node that stores a replica is running. A stopped node's zone is
    // unknown, and its replicas may soon be replaced.
    if (this.#holders.flat().every((node) => this.#nodes.has(node))) this.#improve(copyable);
    return this.#holders;
  }

  /**
   * Whether the meta shard has just failed over. The old leader's node has probably died, but its
   * replicas appear up to date until their heartbeats expire, so no other replica may be removed
   * yet.
   */
  get #isAfterFailover(): boolean {
    const leading = [...this.#nodes.values()].filter(({ role }) => role === "leading");
    return new Set(leading.map(({ epoch }) => epoch)).size > 1;
  }

  /**
   * Returns whether a shard can get a new replica: it must have a leader to copy from, or no data.
   * An empty replica must not stand in for data that is only on nodes that are down.
   */
  #canBeCopied(shard: number): boolean {
    return shard >= this.#goals.stored || findShardLeader(this.#running, shard) !== undefined;
  }

  #shrink(shard: number): void {
    const { replicas } = this.#goals;
    if (this.#of(shard).length <= replicas) return;
    const worst = this.#worst(shard, this.#of(shard));
    const others = this.#of(shard).filter((node) => node !== worst);
    if (others.filter((node) => this.#isCurrent(shard, node)).length < replicas) return;
    this.#holders[shard] = others;
    this.#loads.set(worst, this.#load(worst) - 1);
  }

  #repair(shard: number): void {
    const lacking = (): boolean => {
      const left = this.#of(shard).filter((node) => !this.#isLost(shard, node));
      return left.length < this.#goals.replicas;
    };
    while (lacking()) {
      const [best] = this.#candidates(shard);
      if (best === undefined) return;
      this.#add(shard, best);
    }
  }

  /**
   * Starts a replica move that is needed because a node is drained or the shard is pinned to a
   * node. Returns whether it started one.
   */
  #moveOnRequest(shard: number): boolean {
    const isDraining = this.#of(shard).some((node) => this.#goals.drained.includes(node));
    const pin = this.#pinOf(shard);
    if (!isDraining && pin === undefined) return false;
    const able = this.#candidates(shard);
    const next = able.find((node) => node === pin) ?? (isDraining ? able[0] : undefined);
    if (next !== undefined) this.#add(shard, next);
    return next !== undefined;
  }

  #improve(shards: readonly number[]): void {
    const moves = shards.flatMap((shard) => {
      return this.#candidates(shard).flatMap((to) => {
        const all = [...this.#of(shard), to];
        const from = this.#worst(shard, all);
        const zones = this.#inZoneOf(from, all) - this.#inZoneOf(to, all);
        const load = this.#load(from) - this.#load(to);
        return zones > 0 || (zones === 0 && load > 1) ? [{ shard, to, zones, load }] : [];
      });
    });
    const [best] = ranked(moves, ({ zones, load }) => [zones, load]);
    if (best !== undefined) this.#add(best.shard, best.to);
  }

  /** The nodes that can take a replica, the most suitable first. */
  #candidates(shard: number): string[] {
    const { drained } = this.#goals;
    const holders = this.#of(shard);
    const staying = holders.filter((node) => !this.#isLost(shard, node) && !drained.includes(node));
    const hasRows = new Set(this.#replicasOf(shard).map(({ node }) => node));
    const able = [...this.#nodes.values()]
      .filter(({ role, isFull }) => (role === "following" || role === "leading") && isFull !== true)
      // Skip nodes with an older software version, which never report that they have caught up.
      .filter(({ isCurrent }) => isCurrent !== undefined)
      .map(({ node }) => node)
      .filter((node) => !holders.includes(node) && !drained.includes(node));
    return ranked(able.sort(), (node) => {
      return [-this.#inZoneOf(node, staying), hasRows.has(node), -this.#load(node)];
    });
  }

  #worst(shard: number, nodes: readonly string[]): string {
    const [worst = ""] = ranked(nodes, (node) => [
      this.#isLost(shard, node),
      !this.#nodes.has(node),
      this.#nodes.get(node)?.isFull === true && !this.#isCurrent(shard, node),
      this.#goals.drained.includes(node),
      node !== this.#pinOf(shard),
      this.#inZoneOf(node, nodes),
      this.#load(node),
    ]);
    return worst;
  }

  /**
   * Returns whether a replica must be replaced: it has been down for too long, or its node is both
   * down and being drained.
   */
  #isLost(shard: number, node: string): boolean {
    const { drained, isLost } = this.#goals;
    return isLost(shard, node) || (drained.includes(node) && !this.#nodes.has(node));
  }

  /**
   * Counts the other nodes in `nodes` that are in the same zone as `node`, or returns 0 if it has
   * no zone.
   */
  #inZoneOf(node: string, nodes: readonly string[]): number {
    const zone = this.#nodes.get(node)?.zone;
    if (zone === undefined) return 0;
    return nodes.filter((other) => other !== node && this.#nodes.get(other)?.zone === zone).length;
  }

  #isCurrent(shard: number, node: string): boolean {
    return this.#replicasOf(shard).some((each) => each.node === node && each.isCurrent === true);
  }

  #replicasOf(shard: number): ShardReplica[] {
    return this.#running.filter((each) => each.shard === shard);
  }

  #pinOf(shard: number): string | undefined {
    return this.#goals.pinned.find(([each]) => each === shard)?.[1];
  }

  #of(shard: number): readonly string[] {
    return this.#holders[shard] ?? [];
  }

  #load(node: string): number {
    return this.#loads.get(node) ?? 0;
  }

  #add(shard: number, node: string): void {
    this.#holders[shard] = [...this.#of(shard), node].sort();
    this.#loads.set(node, this.#load(node) + 1);
  }
}

/** Sorts the items in descending order by the first criterion in which they differ. */
function ranked<T>(items: readonly T[], criteria: (item: T) => readonly (number | boolean)[]): T[] {
  return items
    .map((item) => ({ item, rank: criteria(item).map(Number) }))
    .sort((a, b) => b.rank.map((value, at) => value - (a.rank[at] ?? 0)).find(Boolean) ?? 0)
    .map(({ item }) => item);
}
