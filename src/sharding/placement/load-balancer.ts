/**
 * Moves busy namespaces, topics and buckets (*units*) by the rule in next-move.ts. It runs on the
 * meta shard and stores nothing: a `MovableUnitProvider` knows where its units are, and moves them.
 */
import type { ShardLinkManager } from "../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import type { Clock, Timer } from "../../ports/clock.ts";
import { loadsByShard, chooseNextMove } from "./next-move.ts";
import type { MovableUnit } from "./next-move.ts";
import type { SlotRoutingTable } from "../routing/routes.ts";

/**
 * "on" places new topics and buckets and moves busy ones. "new" only places new ones. With "off"
 * they are created on the meta shard.
 */
export const balancerModes = ["on", "new", "off"] as const;
export type BalancerMode = (typeof balancerModes)[number];

export const BALANCER_ROUND_MS = 10_000;

export interface MovableUnitProvider {
  /**
   * Returns the load of the topics or buckets that were used since the last call, which was
   * `seconds` ago.
   */
  measure(seconds: number): Promise<readonly MovableUnit[]> | readonly MovableUnit[];
}

export interface LoadBalancerDependencies {
  readonly clock: Clock;
  readonly routes: Pick<SlotRoutingTable, "map">;
  readonly links: Pick<ShardLinkManager, "linkToken" | "isClosed" | "supports">;
  /** Returns the shards that own hash slots both now and in the shard plan. */
  readonly owners: () => readonly number[];
}

export class LoadBalancer {
  /** Returns the configured mode, which a configuration reload can change. */
  mode: () => BalancerMode = () => "on";
  readonly #deps: LoadBalancerDependencies;
  readonly #kinds: MovableUnitProvider[] = [];
  /** The operations per second on each shard's topics and buckets, as last measured. */
  #loads: ReadonlyMap<number, number> = new Map();
  /**
   * The ids of the topics and buckets whose move has failed. They are skipped until no other move
   * is left.
   */
  readonly #failed = new Set<string>();
  #measuredAt: number;
  #timer: Timer | undefined;

  constructor(deps: LoadBalancerDependencies) {
    this.#deps = deps;
    this.#measuredAt = deps.clock.monotonic();
  }

  register(kind: MovableUnitProvider): void {
    this.#kinds.push(kind);
    this.#timer ??= this.#nextRound();
  }

  get isOff(): boolean {
    return this.#modeInForce === "off";
  }

  /** Returns a namespace's home. While the balancer is off, that is the meta shard. */
  homeOf(namespaceId: number): number {
    return this.isOff ? META_SHARD : this.#deps.routes.map.homeOf(namespaceId);
  }

  /** Returns the shard with the lowest load, as last measured. */
  leastLoadedOf(shards: readonly number[]): number {
    const loads = shards.map((shard) => this.#loads.get(shard) ?? 0);
    return shards[loads.indexOf(Math.min(...loads))] ?? META_SHARD;
  }

  close(): void {
    this.#timer?.cancel();
  }

  get #modeInForce(): BalancerMode {
    return this.#deps.links.supports("loadBalancing") ? this.mode() : "off";
  }

  get #targets(): readonly number[] {
    const { owners, links } = this.#deps;
    return owners().filter((shard) => links.linkToken(shard) !== undefined);
  }

  #nextRound(): Timer {
    return this.#deps.clock.after(BALANCER_ROUND_MS, () => void this.#round());
  }

  async #round(): Promise<void> {
    const { links } = this.#deps;
    // Skip this round of balancing if the measurement fails, because a shard that does not answer
    // would look idle.
    const units = await this.#measure().catch(() => undefined);
    if (units !== undefined && !links.isClosed) {
      this.#loads = loadsByShard(units);
      if (this.#modeInForce === "on") await this.#moveOne(units);
    }
    if (!links.isClosed) this.#timer = this.#nextRound();
  }

  async #measure(): Promise<MovableUnit[]> {
    const now = this.#deps.clock.monotonic();
    const seconds = (now - this.#measuredAt) / 1_000;
    this.#measuredAt = now;
    return (await Promise.all(this.#kinds.map(async (kind) => kind.measure(seconds)))).flat();
  }

  async #moveOne(units: readonly MovableUnit[]): Promise<void> {
    const next = chooseNextMove(units, this.#targets, this.#failed);
    if (next === undefined) return this.#failed.clear();
    await next.unit.move(next.to).catch(() => this.#failed.add(next.unit.id));
  }
}
