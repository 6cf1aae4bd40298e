/**
 * Assigns each new topic to its namespace's home. Runs on the meta shard.
 *
 * A publish or configureTopic() creates its topic directly on that shard. Any other topic starts on
 * the meta shard, because it may be rolled back with its transaction, or have only consumers so
 * far. It moves as soon as it has events or settings, and the call that added them waits for the
 * move.
 */
import { tryOrUndefined } from "../../../base/or-undefined.ts";
import { META_SHARD } from "../../../cluster/slot-map.ts";
import { topicRefNamespaceId } from "../../../models/events/messages/topic-ref.ts";
import type { TopicRef } from "../../../models/events/messages/topic-ref.ts";
import type { Topic, TopicSettings } from "../../../models/events/topics/topic.ts";
import { awaitWithTimeout } from "../../../ports/sleep.ts";
import type { LocalShardServices } from "../../links/local-shard.ts";
import type { PlacedItem } from "../../placement/placed-model.ts";
import type { PlacementServices } from "../../placement/placement-services.ts";
import type { TopicLocationDirectory } from "../routing/topic-location-directory.ts";
import type { TopicMover } from "./topic-mover.ts";
import type { TopicRoutingDependencies } from "../routing/topic-dependencies.ts";
import { isUnassignedTopic } from "../routing/topic-location.ts";
import type { TopicCallGate } from "../routing/topic-call-gate.ts";

/**
 * How long a call waits for its topic's move, which may be queued behind the move of a large topic.
 */
const WAIT_MS_MAX = 2_000;

export interface NewTopicPlacerDependencies
  extends PlacementServices, Pick<TopicRoutingDependencies, "model" | "clock" | "links" | "shard"> {
  readonly host: Pick<LocalShardServices, "namespaces">;
  readonly routes: TopicCallGate;
  readonly places: TopicLocationDirectory;
  readonly mover: TopicMover;
  readonly itemOf: (topic: Topic) => PlacedItem;
}

export class NewTopicPlacer {
  readonly #deps: NewTopicPlacerDependencies;
  /** The ids of the new topics for which no shard has been chosen yet. */
  readonly #waiting = new Set<number>();
  /** The first attempts to move new topics, by topic id. They never reject. */
  readonly #moves = new Map<number, Promise<void>>();

  constructor(deps: NewTopicPlacerDependencies) {
    const { model, clock } = (this.#deps = deps);
    for (const { id, awaited } of model.catalog.topics()) if (awaited) this.#waiting.add(id);
    model.onTopicCreated.add(({ id }) => {
      this.#waiting.add(id);
      clock.soon(() => void this.#place(id));
    });
  }

  /**
   * Whether new topics go to their homes. This is off during a rolling upgrade, because
   * the older release can create topics only on the meta shard.
   */
  get isOn(): boolean {
    return this.#deps.loadBalancer.mode() !== "off" && this.#deps.links.supports("topicRouting");
  }

  /**
   * Creates the topics that do not exist yet, and then waits until they are on their shards (see
   * settled()).
   */
  async create(refs: readonly TopicRef[], settings: Partial<TopicSettings> = {}): Promise<void> {
    const { shard, model, host } = this.#deps;
    await shard.backpressure();
    for (const ref of this.isOn ? refs : []) {
      const isRemoved = host.namespaces.pathOf(topicRefNamespaceId(ref)) === undefined;
      if (isRemoved || !isUnassignedTopic(model.catalog.find(ref))) continue;
      // Ignore a failure to create the topic. The publish or configureTopic() that follows fails in
      // the same way, and reports the error.
      tryOrUndefined(() => this.#create(ref, settings));
    }
    await this.settled(refs);
  }

  /**
   * Resolves when the existing topics among `refs` are on their shards, and the caller's process
   * knows their locations.
   */
  async settled(refs: readonly TopicRef[]): Promise<void> {
    const { model, routes, clock } = this.#deps;
    const ids = refs.flatMap((ref) => model.catalog.find(ref)?.id ?? []);
    const moves = ids.flatMap((id) => this.#place(id) ?? []);
    await Promise.all(ids.flatMap((id) => routes.creating.get(id) ?? []));
    if (moves.length > 0) await awaitWithTimeout(clock, WAIT_MS_MAX, Promise.all(moves));
  }

  /**
   * Stops the automatic placement of a topic, for example because an operator has chosen its shard.
   */
  forget(topicId: number): void {
    if (this.#waiting.delete(topicId)) this.#deps.places.changed(topicId);
  }

  /** Places the topics that have got events or settings since. It must be called periodically. */
  placeWaiting(): void {
    for (const id of this.#waiting) void this.#place(id);
  }

  #create(ref: TopicRef, settings: Partial<TopicSettings>): void {
    const { shard, model, mover } = this.#deps;
    const to =
      model.catalog.find(ref) === undefined
        ? this.#chooseShard(topicRefNamespaceId(ref))
        : undefined;
    const { id } = shard.run((tx) => {
      const topic = model.catalog.configure(tx, ref, settings);
      model.onStored?.({ view: tx, namespaceId: topic.namespaceId, pending: 0, bytes: 0 });
      if (to === undefined || to === META_SHARD) return topic;
      return model.catalog.replace(tx, ref, { ...topic.row, away: to });
    });
    if (to !== undefined) this.#waiting.delete(id);
    if (to !== undefined && to !== META_SHARD) mover.createOn(to, id);
  }

  #chooseShard(namespaceId: number): number {
    return this.isOn ? this.#deps.itemPlacer.shardForNew(namespaceId) : META_SHARD;
  }

  #place(id: number): Promise<void> | undefined {
    const { model, links, itemPlacer, itemOf } = this.#deps;
    if (!this.#waiting.has(id) || this.#moves.has(id)) return this.#moves.get(id);
    const topic = model.catalog.byId(id);
    if (links.isClosed || topic?.awaited !== undefined) return undefined;
    const to = topic?.isWhole === true ? this.#chooseShard(topic.namespaceId) : META_SHARD;
    if (topic === undefined || to === META_SHARD) return void this.forget(id);
    const moved = itemPlacer.moveNew(itemOf(topic), to).then(() => {
      this.#moves.delete(id);
      if (!links.isClosed) this.forget(id);
    });
    this.#moves.set(id, moved);
    return moved;
  }
}
