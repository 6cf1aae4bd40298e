/**
 * Gives one process access to the topics of all shards, by connecting the components in this
 * folder. See docs/design/shards.md.
 */
import { META_SHARD } from "../../cluster/slot-map.ts";
import { decodeUnverifiedTopicPartition } from "../../models/events/groups/delivery-id.ts";
import { topicRef } from "../../models/events/messages/topic-ref.ts";
import type { TopicRef } from "../../models/events/messages/topic-ref.ts";
import type { NamespaceEventsApi } from "../../engine/events/events-service.ts";
import type { RuntimeDiscoveredLocks } from "../keys/discovered-locks.ts";
import type { LocalShardServices } from "../links/local-shard.ts";
import { MetricsCollector } from "../links/metrics-collector.ts";
import type { PlacementServices } from "../placement/placement-services.ts";
import type { CrossShardCoordinator } from "../transactions/coordinator.ts";
import { DeduplicatingPublisher } from "./publishing/deduplicating-publisher.ts";
import type { DirectEventCallDependencies } from "./direct-events.ts";
import { GroupIdentityCoordinator } from "./divided/group-identity-coordinator.ts";
import { createNonMetaShardEventsApi, createMetaShardEventsApi } from "./events-on-shards.ts";
import { BatchHomes } from "./batches/batch-homes.ts";
import type { BatchHomesDependencies } from "./batches/batch-homes.ts";
import { BatchReader } from "./batches/batch-reader.ts";
import { TopicLocks } from "./routing/topic-locks.ts";
import { TopicStreamService } from "./streams/topic-stream-service.ts";
import { OutboxSender } from "./transactions/outbox-sender.ts";
import { serveDividedTopicShardCalls } from "./divided/divided-topic-shard-calls.ts";
import { EventTransactionParticipant } from "./transactions/event-transaction-participant.ts";
import type { EventParticipantDependencies } from "./transactions/event-transaction-participant.ts";
import { PublishRouter } from "./publishing/publish-router.ts";
import type { PublishRouterDependencies } from "./publishing/publish-router.ts";
import { TransactionTopicChangeRouter } from "./transactions/routed-changes.ts";
import type { TopicChangeRouterDependencies } from "./transactions/routed-changes.ts";
import type { EventRouterDependencies } from "./meta-shard-event-router.ts";
import { serveWebhookCalls, createRoutedWebhookStore } from "./routed-webhooks.ts";
import { TopicLocationDirectory } from "./routing/topic-location-directory.ts";
import { serveTopicMonitorReads, ShardedTopicMonitorReader } from "./sharded-topic-reads.ts";
import { TopicCallDispatcher } from "./routing/topic-calls.ts";
import { TopicCopier } from "./moves/topic-copier.ts";
import { EventStatisticsAggregator } from "./event-statistics-aggregator.ts";
import { countTopicLoads } from "./moves/topic-units.ts";
import { TopicMover } from "./moves/topic-mover.ts";
import type { TopicRoutingDependencies } from "./routing/topic-dependencies.ts";
import { isUnassignedTopic, copyTopicLocation } from "./routing/topic-location.ts";
import { MovableTopics } from "./moves/movable-topics.ts";
import type { TopicPlacerCalls } from "./moves/movable-topics.ts";
import { TopicCallGate } from "./routing/topic-call-gate.ts";
import { routeChildReservations } from "./transactions/routed-reservations.ts";
import type { ChildReservationCalls } from "../../engine/library/reserved-batch.ts";

type ShardedTopicsDependencies = EventParticipantDependencies &
  Pick<LocalShardServices, "gate" | "held" | "tasks"> &
  PlacementServices &
  Pick<BatchHomesDependencies, "maps"> &
  Pick<DirectEventCallDependencies, "checkCurrent">;

export class ShardedTopicService {
  /** The routed events API. Only the meta shard supports the operations marked "meta". */
  readonly events: NamespaceEventsApi;
  /**
   * Decides which shards store each topic, and starts moves. Undefined except on the meta shard.
   */
  readonly placer: MovableTopics | undefined;
  readonly places: TopicLocationDirectory;
  readonly outboxes: OutboxSender;
  readonly reservations: ChildReservationCalls;
  readonly counts: EventStatisticsAggregator["read"];
  onMoved: TopicMover["onMoved"] = () => {};
  readonly #deps: TopicRoutingDependencies;
  readonly #metrics: MetricsCollector;
  readonly #routes: TopicCallGate;
  readonly #changing: TopicChangeRouterDependencies;

  constructor(given: ShardedTopicsDependencies) {
    const parts = { ...given, heldTopics: new TopicLocks(given.held) };
    const routes = new TopicCallGate(parts, parts.gate);
    const calls = new TopicCallDispatcher(parts);
    const copies = new TopicCopier(parts, routes);
    const streams = new TopicStreamService(parts);
    const { fireLag } = parts.events.scope.parts.options;
    this.#metrics = new MetricsCollector({ ...parts, onFireLag: (ms, n) => fireLag.add(ms, n) });
    countTopicLoads(parts, parts.loads);
    const reads = serveTopicMonitorReads(parts);
    this.#deps = parts;
    this.#routes = routes;
    this.counts = new EventStatisticsAggregator({ ...parts, routes, calls }).read;
    const locations = new TopicLocationDirectory(parts, routes);
    const topicParts = serveDividedTopicShardCalls(parts);
    this.places = locations;
    this.reservations = routeChildReservations({ ...parts, routes, places: locations });
    const placer: EventRouterDependencies["placer"] = {
      gather: (topic) => this.placer?.gather(topic),
      create: async (refs, settings) => this.placer?.newTopics.create(refs, settings),
      settled: async (refs) => this.placer?.newTopics.settled(refs),
    };
    const placement = parts.links.offer<TopicPlacerCalls>("topic placement", {
      gather: (_from, id) => placer.gather({ id }),
      create: (_from, refs) => placer.create(refs),
      settled: (_from, refs) => placer.settled(refs),
    });
    const create = async (refs: readonly TopicRef[]): Promise<void> => {
      await parts.links.whenUp(META_SHARD);
      if (parts.links.supports("topicRouting")) await placement.call(META_SHARD, "create", refs);
    };
    const outboxes = (this.outboxes = new OutboxSender({ ...parts, changesOf: this.changesOf }));
    const batchHomes = new BatchHomes({ ...parts, places: locations, outboxes });
    const shared = {
      ...parts,
      routes,
      places: locations,
      calls,
      streams,
      topicParts,
      placer,
      outboxes,
      batchHomes,
      batches: new BatchReader(parts, batchHomes),
    };
    this.#changing = {
      ...shared,
      placement,
      preparedEvents: new EventTransactionParticipant(parts),
    };
    const checked = new DeduplicatingPublisher(shared);
    const checks = parts.links.offer<Pick<DeduplicatingPublisher, "publish">>("checked publishes", {
      publish: (_from, topic, request) => checked.publish(topic, request),
    });
    const check: PublishRouterDependencies["check"] = (topic, request) => {
      return checks.call(META_SHARD, "publish", copyTopicLocation(topic), request);
    };
    const router = new PublishRouter({ ...shared, check, create });
    const routing = { ...shared, router, groups: new GroupIdentityCoordinator(shared) };
    const webhookCalls = serveWebhookCalls(parts);
    if (parts.links.own !== META_SHARD) {
      this.events = createNonMetaShardEventsApi(routing, parts.events);
      return;
    }
    const mover = new TopicMover({ ...shared, copies });
    mover.onMoved = (moved) => this.onMoved(moved);
    this.placer = new MovableTopics({ ...shared, mover });
    this.events = streams.routed = calls.routed = createMetaShardEventsApi(routing, parts.events);
    parts.webhooks.store = createRoutedWebhookStore(routing, webhookCalls);
    parts.monitors.useShardedReads(new ShardedTopicMonitorReader({ ...routing, reads }));
  }

  /**
   * Returns the event changes of the coordinator's transaction, and creates the collection on first
   * use.
   */
  readonly changesOf = (
    coordinator: CrossShardCoordinator,
    found?: RuntimeDiscoveredLocks,
  ): TransactionTopicChangeRouter => {
    const { deferred } = coordinator;
    if (deferred instanceof TransactionTopicChangeRouter) return deferred;
    return new TransactionTopicChangeRouter(this.#changing, coordinator, found);
  };

  /**
   * Returns whether a write to the topic must use the routed `events` API instead of this shard's
   * model, because the topic is not wholly here, is locked or moving, or has yet to be assigned a
   * shard.
   */
  isAway(ref: TopicRef): boolean {
    const { model, links, heldTopics } = this.#deps;
    const topic = model.catalog.find(ref);
    if (isUnassignedTopic(topic) && this.placer?.newTopics.isOn === true) return true;
    if (topic === undefined) return links.own !== META_SHARD;
    if (heldTopics?.isFree(topic.id) === false) return true;
    return !topic.isWhole || this.#routes.held(topic.id) !== undefined;
  }

  isLocked(ref: TopicRef): boolean {
    const { model, heldTopics } = this.#deps;
    const topic = model.catalog.find(ref);
    return topic?.isWhole === true && heldTopics?.isFree(topic.id) === false;
  }

  afterLocks<T>(ref: TopicRef, change: () => Promise<T>): Promise<T> | undefined {
    const { model, heldTopics } = this.#deps;
    if (heldTopics === undefined || !this.isLocked(ref)) return undefined;
    const result = heldTopics.whileFree(model.catalog.get(ref).id, change);
    model.delayDueWork(ref, result);
    return result;
  }

  /**
   * Returns whether a call on this delivery must use the routed `events` API, as isAway() decides
   * for its topic.
   */
  isDeliveryRemote(deliveryId: string): boolean {
    const topic = this.places.byId(decodeUnverifiedTopicPartition(deliveryId)?.topicId ?? 0);
    if (topic === undefined) return this.#deps.links.own !== META_SHARD;
    return this.isAway(topicRef(topic.namespaceId, topic.name));
  }

  /** Keeps the balancer from separating a topic that a transaction uses from its namespace. */
  noteTransacted(topicId: number | undefined): void {
    if (topicId !== undefined) this.#changing.loads.of("topic", topicId).isTransacted = true;
  }

  /** Starts moving a topic (see MovableTopics.place()). Throws NOT_FOUND if it does not exist. */
  place(ref: TopicRef, shard: number, partitions?: readonly number[]): void {
    this.placer?.place(this.#deps.model.catalog.get(ref), shard, partitions);
  }

  /** Returns the number of topics on a shard. Runs on the meta shard. */
  countOn(shard: number): number {
    return this.placer?.countOn(shard) ?? 0;
  }

  close(): void {
    this.placer?.close();
    this.#metrics.close();
  }
}
