/**
 * Describes topics to the placer, and checks requests to move them. It runs on the meta
 * shard, and also moves topics with time-series bindings there, which run only on that shard.
 */
import { assert, must } from "../../../base/assert.ts";
import { CronosError } from "../../../base/errors.ts";
import { getOrCreate } from "../../../base/maps.ts";
import { META_SHARD } from "../../../cluster/slot-map.ts";
import { webhookRowKey } from "../../../models/events/topics/rows.ts";
import type { Topic } from "../../../models/events/topics/topic.ts";
import type { Timer } from "../../../ports/clock.ts";
import { nextUpkeepSlice } from "../../../ports/scheduler.ts";
import type {
  Destination,
  ItemFilter,
  ItemName,
  ItemUsage,
  MeasuredItem,
  MoveOptions,
  PlacedItem,
  PlacedModel,
} from "../../placement/placed-model.ts";
import type { PlacementServices } from "../../placement/placement-services.ts";
import { NewTopicPlacer } from "./new-topic-placer.ts";
import type { NewTopicPlacerDependencies } from "./new-topic-placer.ts";
import type { TopicLocationDirectory } from "../routing/topic-location-directory.ts";
import type { TopicMover } from "./topic-mover.ts";
import type { TopicRoutingDependencies } from "../routing/topic-dependencies.ts";
import {
  shardOfEachPartition,
  partitionsOnShard,
  shardsOfTopic,
} from "../routing/topic-location.ts";
import type { TopicCallGate } from "../routing/topic-call-gate.ts";
import { movableUnitsOfTopic } from "./topic-units.ts";
import { isDocumentBindingGroup } from "../../../engine/events/bound-groups.ts";

const POLL_MS = 1_000;
/**
 * Above this many queued moves, each is scheduled as background work. A move takes time
 * proportional to the number of topics in the database.
 */
const UNPAUSED_MOVES_MAX = 8;

/** The calls that other processes make to the topic placer. */
export interface TopicPlacerCalls extends Pick<NewTopicPlacer, "create" | "settled"> {
  gather(topicId: number): void;
}

export interface MovableTopicsDependencies extends TopicRoutingDependencies, PlacementServices {
  readonly routes: TopicCallGate;
  readonly places: TopicLocationDirectory;
  readonly mover: TopicMover;
  readonly host: NewTopicPlacerDependencies["host"];
  readonly outboxes: { flushAll(): Promise<void> };
}

export class MovableTopics implements PlacedModel {
  readonly kind = "topic";
  readonly newTopics: NewTopicPlacer;
  readonly #deps: MovableTopicsDependencies;
  /**
   * The ids of the topics that must stay on the meta shard because a binding (a consumer inside
   * that process) reads them. Checking group members is not enough, because a binding can leave its
   * group temporarily.
   */
  readonly #bound = new Set<number>();
  /**
   * The ids of the topics that some call has needed on a single shard. The balancer must not divide
   * them, because the next such call would undo that.
   */
  readonly #consolidated = new Set<number>();
  /** Moves that calls wait for, by topic and target. */
  readonly #awaitedMoves = new Map<string, Promise<void>>();
  #timer: Timer;

  constructor(deps: MovableTopicsDependencies) {
    const { model, clock } = deps;
    this.#deps = deps;
    this.#timer = clock.after(POLL_MS, () => this.#poll());
    this.newTopics = new NewTopicPlacer({ ...deps, itemOf: (topic) => this.#itemOf(topic) });
    deps.itemPlacer.register(this);
    model.consumers.claim = (topic, group = "") => {
      return this.#followsTopic(topic, group) ? undefined : this.#pinToMetaShard(topic);
    };
    // During a rolling upgrade, older nodes send the event changes of every transaction to the meta
    // shard. Move the affected topics to that shard.
    model.catalog.onRemote = ({ id }) => {
      if (!deps.links.supports("topicRouting")) this.moveOnDemand(id, META_SHARD).catch(() => {});
    };
  }

  /** Pins the topic to the meta shard. Returns a promise if it has to move here first. */
  #pinToMetaShard({ id, isWhole }: Topic): Promise<void> | undefined {
    this.#bound.add(id);
    return isWhole && !this.#deps.routes.held(id) ? undefined : this.moveOnDemand(id, META_SHARD);
  }

  /**
   * Consolidates a topic on any one shard, and keeps the balancer from dividing it. Returns a
   * promise if it has to move.
   */
  gather({ id }: Pick<Topic, "id">): Promise<void> | undefined {
    const { model, links, routes } = this.#deps;
    const topic = model.catalog.byId(id);
    const held = routes.held(id);
    this.#consolidated.add(id);
    if (held !== undefined) return held.then(() => this.gather({ id }));
    // During a rolling upgrade, move the topic to the meta shard. Older software versions support
    // schedules, webhooks and transactions only there.
    if (topic?.isWhole === false && !links.supports("topicRouting"))
      return this.moveOnDemand(id, META_SHARD);
    if (topic?.homes === undefined) return undefined;
    const owners = this.#deps.owners();
    const homes = shardsOfTopic(topic).filter((shard) => owners.includes(shard));
    return this.moveOnDemand(id, homes.find((shard) => shard !== META_SHARD) ?? META_SHARD);
  }

  /** Starts a manual move, which continues in the background. Throws INVALID_ARGUMENT. */
  place(topic: Topic, to: number, partitions?: readonly number[]): void {
    const { routes, itemPlacer } = this.#deps;
    const { id: topicId } = topic;
    const homes = shardOfEachPartition(topic);
    const wrong = partitions?.findLast((each) => homes[each] === undefined);
    if (wrong !== undefined) {
      const text = `Partitions of ${topic.name} must be from 0 to ${homes.length - 1}`;
      throw new CronosError("INVALID_ARGUMENT", `${text}: got ${wrong}`);
    }
    if (to !== META_SHARD)
      this.#deps.links.requireSupport("topicRouting", `move topic ${topic.name}`);
    this.#bound.delete(topicId);
    this.#check(topicId, to);
    this.newTopics.forget(topicId);
    itemPlacer.problem = undefined;
    const isThere = (partitions ?? [...homes.keys()]).every((each) => homes[each] === to);
    const item = this.#itemOf(topic);
    if (isThere && !itemPlacer.mayMove(item) && !routes.held(topicId)) return;
    itemPlacer.move(item, { shard: to, partitions }).catch(() => {});
  }

  list(isWanted: ItemFilter): readonly PlacedItem[] {
    const assigned = [...this.#deps.model.catalog.topics()].filter(({ awaited }) => !awaited);
    const items = assigned.map((topic) => this.#itemOf(topic));
    return items.filter((item) => isWanted(item.namespaceId, item));
  }

  *scan(): Iterable<PlacedItem> {
    for (const topic of this.#deps.model.catalog.topics())
      if (topic.awaited === undefined) yield this.#itemOf(topic);
  }

  find({ id }: ItemName): PlacedItem | undefined {
    const topic = this.#deps.model.catalog.byId(Number(id));
    return topic && this.#itemOf(topic);
  }

  async move(item: ItemName, to: Destination, { isNeeded, backlog }: MoveOptions): Promise<void> {
    const { mover, model, links, clock } = this.#deps;
    const topicId = Number(item.id);
    assert("shard" in to, "A topic has no shard key");
    if (backlog > UNPAUSED_MOVES_MAX) await nextUpkeepSlice(clock, "Moving topics");
    const shards = [...shardsOfTopic(model.catalog.byId(topicId)), to.shard];
    for (const shard of isNeeded ? shards : []) await links.whenUp(shard);
    const check = (): void => this.#check(topicId, to.shard);
    await mover.move({ topicId, to: to.shard, partitions: to.partitions, isNeeded, check });
  }

  withoutShard(item: PlacedItem, shard: number): Destination {
    const { model, loadBalancer, owners } = this.#deps;
    const homes = shardOfEachPartition(must(model.catalog.byId(Number(item.id))));
    const unused = owners().filter((each) => !homes.includes(each));
    const to = loadBalancer.leastLoadedOf([...unused, ...owners()]);
    return {
      shard: item.canLeaveMeta() ? to : META_SHARD,
      partitions: partitionsOnShard(homes, shard),
    };
  }

  idle(): Promise<void> {
    return this.#deps.mover.idle();
  }

  async evacuated(): Promise<void> {
    const { routes, owners, outboxes } = this.#deps;
    // The catalog no longer has a topic whose removal is not durable yet.
    const isLeft = routes.others.some((shard) => !owners().includes(shard));
    if (isLeft) throw new CronosError("UNAVAILABLE", "Topics are still moving");
    await outboxes.flushAll();
  }

  measure(usages: ReadonlyMap<number, ItemUsage>, seconds: number): MeasuredItem[] {
    return [...usages].flatMap(([topicId, usage]) => {
      const topic = this.#deps.model.catalog.byId(topicId);
      if (topic === undefined) return [];
      const item = this.#itemOf(topic);
      // These moves bypass the queue, so that they yield to a required move instead of delaying it.
      const options = { isNeeded: false, pausesTransactions: false, backlog: 0 };
      const units = movableUnitsOfTopic(topic, {
        load: usage.operations / seconds,
        isDivisible: !usage.isIndivisible && !this.#consolidated.has(topicId),
        mayMove: item.canLeaveMeta,
        move: (shard, partitions) => this.move(item, { shard, partitions }, options),
      });
      const isTransacted = usage.isTransacted || this.#deps.bindings.reads(topicId);
      return { item, units, usage: { ...usage, isTransacted } };
    });
  }

  #itemOf(topic: Topic): PlacedItem {
    return {
      kind: this.kind,
      id: String(topic.id),
      namespaceId: topic.namespaceId,
      name: topic.name,
      shards: shardsOfTopic(topic),
      isDivided: topic.homes !== undefined,
      canLeaveMeta: () => this.#immovableReason(topic.id) === undefined,
    };
  }

  countOn(shard: number): number {
    let count = 0;
    for (const { homes, away = META_SHARD, awaited } of this.#deps.model.catalog.topics()) {
      if (awaited === undefined && (homes?.includes(shard) ?? away === shard)) count++;
    }
    return count;
  }

  close(): void {
    this.#timer.cancel();
  }

  moveOnDemand(topicId: number, to: number): Promise<void> {
    const { mover, links, model } = this.#deps;
    const move = async (): Promise<void> => {
      for (const shard of shardsOfTopic(model.catalog.byId(topicId))) await links.whenUp(shard);
      await mover.move({ topicId, to, isNeeded: true, check: () => this.#check(topicId, to) });
    };
    const key = `${topicId} ${to}`;
    return getOrCreate(this.#awaitedMoves, key, () =>
      move().finally(() => this.#awaitedMoves.delete(key)),
    );
  }

  #check(topicId: number, to: number): void {
    if (to === META_SHARD) return;
    const owners = this.#deps.owners();
    if (!owners.includes(to)) {
      const all = [...new Set([META_SHARD, ...owners])].join(", ");
      throw new CronosError(
        "INVALID_ARGUMENT",
        `Shard must be 0 or have slots: one of ${all}, got ${to}`,
      );
    }
    if (!this.#deps.links.shardSupports(to, "topicRouting")) {
      throw new CronosError("UNAVAILABLE", `Shard ${to} runs an earlier release: upgrade it first`);
    }
    const why = this.#immovableReason(topicId);
    if (why === undefined) return;
    throw new CronosError("INVALID_ARGUMENT", `Topic must stay on shard 0: ${why}`);
  }

  #immovableReason(topicId: number): string | undefined {
    const { model } = this.#deps;
    const topic = model.catalog.byId(topicId);
    if (topic === undefined) return undefined;
    if (topic.awaited !== undefined) return "it has no events or settings yet";
    for (const { name, members } of model.groups.of(topic).values()) {
      const isLocal = [...members.values()].some(({ subscriber }) => !subscriber.moved);
      if (isLocal && !this.#followsTopic(topic, name)) return "it has a binding";
    }
    const isPinned =
      this.#deps.bindings.reads(topicId) && !this.#deps.links.supports("homeBindings");
    return isPinned || this.#bound.has(topicId) ? "it has a binding" : undefined;
  }

  /** Whether the group's consumer is restarted on the topic's new shard after a move. */
  #followsTopic({ id }: Topic, group: string): boolean {
    if (isDocumentBindingGroup(group)) return true;
    return this.#deps.shard.tip.get(webhookRowKey(id, group)) !== undefined;
  }

  #poll(): void {
    const { clock, model } = this.#deps;
    this.newTopics.placeWaiting();
    for (const ids of [this.#bound, this.#consolidated]) {
      for (const id of ids) if (!model.catalog.byId(id)) ids.delete(id);
    }
    this.#timer = clock.after(POLL_MS, () => this.#poll());
  }
}
