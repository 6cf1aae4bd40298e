/**
 * Decides the next change of the shards' holders. A move is two such changes: a holder is added,
 * and later the least suitable holder is removed. Nothing else is stored about a move, so any
 * leader of the meta shard can continue it.
 *
 * A holder is removed only while `replicas` other holders are current. Missing replicas are added
 * at once. Other moves run one at a time, and each one that is not an operator's lowers the number
 * of replicas that share a zone, or else evens out the nodes, so the moves come to an end.
 */
import type { Holders } from "./assignment.ts";
import { leaderAmong } from "./roster.ts";
import type { ShardReplica } from "./roster.ts";
import { firstShards, META } from "./slot-map.ts";

export interface ReplicaWishes {
  readonly replicas: number;
  readonly holders: Holders;
  /** The number of shards, and how many of them may have data. */
  readonly count: number;
  readonly stored: number;
  readonly drained: readonly string[];
  readonly pinned: readonly (readonly [shard: number, node: string])[];
  /** Clients wait for a handover, so no move begins that would compete with it. */
  readonly isHandingOver?: boolean;
  /** Whether the replica has been down for so long that it is replaced. */
  readonly isLost: (shard: number, node: string) => boolean;
}

/** Equal to `wishes.holders` if nothing can be done now. */
export function nextHolders(running: readonly ShardReplica[], wishes: ReplicaWishes): Holders {
  return new Step(running, wishes).run();
}

class Step {
  readonly #running: readonly ShardReplica[];
  readonly #wishes: ReplicaWishes;
  /** The process of the meta shard on each running node. */
  readonly #nodes: ReadonlyMap<string, ShardReplica>;
  readonly #holders: string[][];
  readonly #loads = new Map<string, number>();

  constructor(running: readonly ShardReplica[], wishes: ReplicaWishes) {
    this.#running = running;
    this.#wishes = wishes;
    this.#nodes = new Map(this.#replicasOf(META).map((each) => [each.node, each]));
    this.#holders = firstShards(wishes.count).map(() => []);
  }

  run(): Holders {
    const { count, holders, replicas } = this.#wishes;
    const shards = firstShards(count).slice(1);
    for (const shard of shards) {
      const known = holders[shard] ?? [];
      const nodes = known.length > 0 ? known : this.#replicasOf(shard).map(({ node }) => node);
      for (const node of nodes) this.#add(shard, node);
    }
    const copyable = shards.filter((shard) => this.#canBeCopied(shard));
    if (!this.#isAfterFailover) for (const shard of shards) this.#shrink(shard);
    for (const shard of copyable) this.#repair(shard);
    if (this.#wishes.isHandingOver === true) return this.#holders;
    const isMoving = copyable.some((shard) => this.#of(shard).length > replicas);
    if (isMoving || copyable.some((shard) => this.#moveOnRequest(shard))) return this.#holders;
    // The zone of a node that is down is not known, and its replicas may be replaced soon.
    if (this.#holders.flat().every((node) => this.#nodes.has(node))) this.#improve(copyable);
    return this.#holders;
  }

  /** The former leader has probably died, and its replicas only look current until they expire. */
  get #isAfterFailover(): boolean {
    const leading = [...this.#nodes.values()].filter(({ role }) => role === "leading");
    return new Set(leading.map(({ epoch }) => epoch)).size > 1;
  }

  /** An empty replica must not stand in for a shard whose data is only on nodes that are down. */
  #canBeCopied(shard: number): boolean {
    return shard >= this.#wishes.stored || leaderAmong(this.#running, shard) !== undefined;
  }

  #shrink(shard: number): void {
    const { replicas } = this.#wishes;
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
      return left.length < this.#wishes.replicas;
    };
    while (lacking()) {
      const [best] = this.#candidates(shard);
      if (best === undefined) return;
      this.#add(shard, best);
    }
  }

  /** Returns whether a move has begun. */
  #moveOnRequest(shard: number): boolean {
    const isDraining = this.#of(shard).some((node) => this.#wishes.drained.includes(node));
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
    const { drained } = this.#wishes;
    const holders = this.#of(shard);
    const staying = holders.filter((node) => !this.#isLost(shard, node) && !drained.includes(node));
    const hasRows = new Set(this.#replicasOf(shard).map(({ node }) => node));
    const able = [...this.#nodes.values()]
      .filter(({ role, isFull }) => (role === "following" || role === "leading") && isFull !== true)
      // An earlier release never reports that it has caught up.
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
      this.#wishes.drained.includes(node),
      node !== this.#pinOf(shard),
      this.#inZoneOf(node, nodes),
      this.#load(node),
    ]);
    return worst;
  }

  /** Draining a node that is down replaces it without the wait. */
  #isLost(shard: number, node: string): boolean {
    const { drained, isLost } = this.#wishes;
    return isLost(shard, node) || (drained.includes(node) && !this.#nodes.has(node));
  }

  /** How many other nodes share its zone. A node without a zone shares none. */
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
    return this.#wishes.pinned.find(([each]) => each === shard)?.[1];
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

/** Highest first, by the first criterion that differs. */
function ranked<T>(items: readonly T[], criteria: (item: T) => readonly (number | boolean)[]): T[] {
  return items
    .map((item) => ({ item, rank: criteria(item).map(Number) }))
    .sort((a, b) => b.rank.map((value, at) => value - (a.rank[at] ?? 0)).find(Boolean) ?? 0)
    .map(({ item }) => item);
}
