/**
 * Decides where topics and buckets (*items*) are, and queues their moves. It is active only on the
 * meta shard. An item starts at the home of its namespace (homes.ts), and follows when the home
 * changes. One that was moved elsewhere stays there until that shard is drained.
 */
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import { homeSlotOf } from "../../engine/layout/placement.ts";
import type { ShardPlacement } from "../../engine/layout/placement.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { LocalShardServices } from "../links/local-shard.ts";
import { HomeSweeper } from "./home-sweeper.ts";
import { plannedHomeOf } from "./homes.ts";
import { MoveQueue } from "./move-queue.ts";
import type { MoveRequest } from "./move-queue.ts";
import type { Destination, ItemKind, ItemName, PlacedModel } from "./placed-model.ts";
import { readShardPlan } from "./plan.ts";

/** The number of items that a drain lists at a time. */
const EVACUATED_ITEMS_MAX = 1_000;

export interface PlacerDependencies extends LocalShardServices {
  /** Returns the shards that own hash slots both now and in the shard plan. */
  readonly owners: () => readonly number[];
  /** Returns whether automatic placement is off. */
  readonly isOff: () => boolean;
}

export class Placer {
  /** The reason why a move has failed since the operator's last request, if one has. */
  problem: string | undefined;
  readonly models: PlacedModel[] = [];
  readonly #deps: PlacerDependencies;
  readonly #queues = new Map<ItemKind, MoveQueue>();
  readonly #sweepers = new Map<ItemKind, HomeSweeper>();

  constructor(deps: PlacerDependencies) {
    this.#deps = deps;
  }

  /** Each kind has its own queue, so that a large bucket does not delay new topics. */
  register(model: PlacedModel): void {
    const queue = new MoveQueue({
      ...this.#deps,
      kind: model.kind,
      attempt: (request, backlog) => this.#attempt(model, request, backlog),
      onGivenUp: (request, error) => this.#report(request, error),
    });
    this.models.push(model);
    this.#queues.set(model.kind, queue);
    this.#sweepers.set(model.kind, new HomeSweeper({ ...this.#deps, model, queue }));
  }

  get isMoving(): boolean {
    if ([...this.#sweepers.values()].some(({ isSweeping }) => isSweeping)) return true;
    return [...this.#queues.values()].some(({ isMoving }) => isMoving);
  }

  isQueued(item: ItemName): boolean {
    return this.#queueOf(item).has(item);
  }

  /** Returns whether an earlier request may still move the item. */
  mayMove(item: ItemName): boolean {
    return this.#sweeperOf(item).isSweeping || this.isQueued(item);
  }

  /** Resolves when the latest request for this kind of item is on disk. */
  async whenStored(kind: ItemKind): Promise<void> {
    await this.#queueOf({ kind }).stored;
  }

  /** Returns the shard on which a new item of the namespace belongs. */
  shardForNew(namespaceId: number): number {
    return this.#deps.isOff() ? META_SHARD : this.#homeOf(namespaceId);
  }

  /** Queues a move. See MoveQueue.add(). */
  move(item: ItemName, to: Destination, isNeeded = true): Promise<void> {
    if (isNeeded) this.#sweeperOf(item).exempt(item);
    return this.#queueOf(item).add({ item, to, isNeeded });
  }

  /**
   * Moves a new item that had to be created on the meta shard to the result of shardForNew().
   * Resolves after the first attempt.
   */
  moveNew(item: ItemName, shard: number): Promise<void> {
    const to = shard === this.#homeOf(item.namespaceId) ? "home" : { shard };
    return this.#queueOf(item)
      .add({ item, to, isNeeded: false })
      .catch(() => {});
  }

  /** Starts moving the items that are at a former home, which `moved` names as a source. */
  followHomes(tx: Transaction, moved: ShardPlacement): void {
    // A plan without homes is from an earlier release, whose placements stay as they are.
    if (this.#deps.isOff() || readShardPlan(tx).homes === undefined) return;
    if (!moved.maps.isMoving) return;
    for (const sweeper of this.#sweepers.values())
      sweeper.addWithin(tx, { moved: moved.maps.toJSON() });
  }

  /** Starts moving a namespace's undivided items to its planned home. */
  gather(tx: Transaction, namespaceId: number, home: number): void {
    for (const sweeper of this.#sweepers.values()) {
      sweeper.checkCapacity();
      sweeper.addWithin(tx, { slot: homeSlotOf(namespaceId), home });
    }
  }

  /** Moves all items off the shards that are being drained. Rejects if that is not possible now. */
  async evacuate(): Promise<void> {
    const drainedShardOf = (shards: readonly number[], owners = this.#deps.owners()) => {
      return shards.find((shard) => shard !== META_SHARD && !owners.includes(shard));
    };
    for (const model of this.models) {
      const queue = this.#queueOf(model);
      for (;;) {
        // A move that began before the drain was requested may have a drained shard as its target.
        await Promise.all([queue.current(), model.idle()]);
        const owners = this.#deps.owners();
        const left: ItemName[] = [];
        const all = model.list((_, { shards }) => drainedShardOf(shards, owners) !== undefined);
        for (const name of all) if (left.push(name) === EVACUATED_ITEMS_MAX) break;
        if (left.length === 0) break;
        for (const name of left) {
          const item = model.find(name);
          const shard = item && drainedShardOf(item.shards);
          if (item === undefined || shard === undefined) continue;
          const to = item.isDivided ? model.withoutShard(item, shard) : "home";
          await queue.add({ item, to, isNeeded: true });
        }
      }
      await model.evacuated?.();
    }
  }

  /** Returns the planned home, or the present one until the planned home has slots. */
  #homeOf(namespaceId: number): number {
    const { shard, routes } = this.#deps;
    const owners = this.#deps.owners();
    const planned = plannedHomeOf(readShardPlan(shard.durable), namespaceId);
    const homes = [planned, routes.map.homeOf(namespaceId)];
    return homes.find((home) => owners.includes(home)) ?? META_SHARD;
  }

  async #attempt(model: PlacedModel, request: MoveRequest, backlog: number): Promise<void> {
    const { to, isNeeded } = request;
    await model.loaded;
    await this.#checkShardsRespond(isNeeded);
    const item = model.find(request.item);
    if (item === undefined) return;
    const options = { isNeeded, backlog, pausesTransactions: to === "home" };
    if (to !== "home") return model.move(item, to, options);
    if (item.isDivided) return;
    const shard = item.canLeaveMeta() ? this.#homeOf(item.namespaceId) : META_SHARD;
    await model.move(item, { shard }, options);
    // The plan may have changed meanwhile, when the item was not yet at the former home.
    if (shard !== this.#homeOf(item.namespaceId) && item.canLeaveMeta())
      throw new CronosError("UNAVAILABLE", "The home of its namespace has changed");
  }

  /**
   * A move holds the calls of its clients until all linked processes have replied. With a frozen
   * process, every attempt would hold them until its timeout.
   */
  async #checkShardsRespond(mayWait: boolean): Promise<void> {
    const { feed } = this.#deps;
    if (mayWait) return feed.whenNoneSilent();
    const silent = await feed.findSilentShard();
    if (silent !== undefined)
      throw new CronosError("UNAVAILABLE", `Shard ${silent} does not answer`);
  }

  #report({ item, to, isNeeded }: MoveRequest, { message, details }: CronosError): void {
    const why = details["isAnswerLost"] === true ? "a process has ended meanwhile" : message;
    const partitions = to !== "home" && "shard" in to ? to.partitions : undefined;
    const what = item.kind === "topic" ? `Topic ${item.name}` : `Bucket '${item.name}'`;
    const which = partitions === undefined ? "" : ` (partitions ${partitions.join(", ")})`;
    const problem = `${what}${which} was not moved: ${why}`;
    if (isNeeded) this.problem = problem;
    this.#deps.warn(problem);
  }

  #queueOf({ kind }: Pick<ItemName, "kind">): MoveQueue {
    return must(this.#queues.get(kind));
  }

  #sweeperOf({ kind }: ItemName): HomeSweeper {
    return must(this.#sweepers.get(kind));
  }
}
