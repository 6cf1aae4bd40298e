/**
 * Implements the event calls that every process sends directly to the shard of a partition, without
 * going through the meta shard.
 */
import { META_SHARD } from "../../cluster/slot-map.ts";
import { unknownDeliveryError } from "../../models/events/deliveries/delivery-errors.ts";
import { decodeUnverifiedTopicPartition } from "../../models/events/groups/delivery-id.ts";
import { topicMovedError } from "../../models/events/topics/topic.ts";
import { activeTraceFields } from "../../ports/trace-context.ts";
import type {
  DeliveryTopic,
  EncodedSubscribeOptions,
  EncodedEventSubscriber,
  EncodedEventSubscription,
} from "../../engine/events/encoded-events.ts";
import type { EventPollHandle, EventPollOptions } from "../../engine/events/event-poll.ts";
import type { BatchReceipt, PublishReceipt } from "../../engine/events/events-api.ts";
import type { EventsService, NamespaceEventsOptions } from "../../engine/events/events-service.ts";
import type { PublishCall, AnyPublishReceipt } from "./publish-call.ts";
import type { PublishRouter } from "./publish-router.ts";
import { CrossShardSubscription } from "./cross-shard-subscription.ts";
import type { TopicStreamDependencies } from "./cross-shard-subscription.ts";
import { startCrossShardEventPoll } from "./cross-shard-event-poll.ts";
import type {
  TopicCallArguments,
  TopicCallName,
  TopicCallResult,
  TopicCallDispatcher,
} from "./topic-calls.ts";
import { shardOfPartition } from "./topic-location.ts";

export interface DirectEventCallDependencies extends Omit<TopicStreamDependencies, "namespaceId"> {
  readonly calls: TopicCallDispatcher;
  readonly router: PublishRouter;
  /**
   * Throws if this process's copy of the user accounts, against which permissions are checked, may
   * be out of date.
   */
  readonly checkCurrent: () => void;
}

export class DirectToShardEventCalls {
  /** The local shard's events service for the same namespace. */
  readonly local: EventsService;
  readonly #deps: DirectEventCallDependencies;

  constructor(deps: DirectEventCallDependencies, local: EventsService) {
    this.#deps = deps;
    this.local = local;
  }

  async publish(...[event, options]: TopicCallArguments<"publish">) {
    const traced = { ...options, trace: activeTraceFields() };
    return this.#publish<PublishReceipt>({ call: "publish", args: [event, traced] });
  }

  async publishEncoded(...[event, options]: TopicCallArguments<"publishEncoded">) {
    const traced = { ...options, trace: activeTraceFields() };
    return this.#publish<PublishReceipt>({ call: "publishEncoded", args: [event, traced] });
  }

  async publishBatch(...[events, options]: TopicCallArguments<"publishBatch">) {
    const traced = { ...options, trace: activeTraceFields() };
    return this.#publish<BatchReceipt>({ call: "publishBatch", args: [events, traced] });
  }

  async publishBatchEncoded(...[batch, options]: TopicCallArguments<"publishBatchEncoded">) {
    return this.#publish<BatchReceipt>({
      call: "publishBatchEncoded",
      args: [batch, { ...options, trace: activeTraceFields() }],
    });
  }

  /**
   * cancel() and reschedule() forward the call to the meta shard for routing. Redis protocol
   * commands use them if their topic left this shard after they were routed here.
   */
  async cancel(...args: TopicCallArguments<"cancel">) {
    return this.#deps.calls.route(this.scope.namespaceId(), "cancel", args);
  }

  async reschedule(...args: TopicCallArguments<"reschedule">) {
    return this.#deps.calls.route(this.scope.namespaceId(), "reschedule", args);
  }

  settleEncoded(...args: TopicCallArguments<"settleEncoded">) {
    return this.#callDeliveryShard("settleEncoded", args);
  }

  extendEncoded(...args: TopicCallArguments<"extendEncoded">) {
    return this.#callDeliveryShard("extendEncoded", args);
  }

  reportProgress(...args: TopicCallArguments<"reportProgress">) {
    return this.#callDeliveryShard("reportProgress", args);
  }

  async subscribeEncoded(
    options: EncodedSubscribeOptions,
    subscriber: EncodedEventSubscriber,
  ): Promise<EncodedEventSubscription> {
    const { isVisible } = this.scope;
    this.#deps.checkCurrent();
    // Omit the warning about a mistyped topic name if the user may not see all topics. The warning
    // suggests another topic, and only the meta shard can filter that suggestion by permissions.
    const wanted = { options, subscriber, events: this, isWarned: isVisible === undefined };
    return CrossShardSubscription.open(this.streamParts, wanted);
  }

  /** Starts a local worker. Only this shard's webhooks use it. */
  work(...args: Parameters<EventsService["work"]>) {
    return this.local.work(...args);
  }

  takeEncoded(options: EventPollOptions): EventPollHandle {
    return startCrossShardEventPoll(this.streamParts, options);
  }

  topicOfDelivery(deliveryId: string): DeliveryTopic | undefined {
    if (this.#deps.links.own === META_SHARD) return this.local.topicOfDelivery(deliveryId);
    const topic = this.#deps.places.lastKnown(
      decodeUnverifiedTopicPartition(deliveryId)?.topicId ?? 0,
    );
    if (topic === undefined) return this.local.topicOfDelivery(deliveryId);
    const namespace = this.scope.parts.options.namespaceName(topic.namespaceId) ?? "";
    return { topic: topic.name, namespace };
  }

  countsOfTopics(): ReturnType<EventsService["countsOfTopics"]> {
    return this.local.countsOfTopics();
  }

  protected get scope(): NamespaceEventsOptions {
    return this.local.scope;
  }

  protected get streamParts(): TopicStreamDependencies {
    return { ...this.#deps, namespaceId: this.scope.namespaceId() };
  }

  protected async on<Name extends TopicCallName>(
    shard: number,
    name: Name,
    args: TopicCallArguments<Name>,
  ): Promise<TopicCallResult<Name>> {
    const { links, calls } = this.#deps;
    if (shard === links.own)
      return calls.runLocally(this.local, name, args) as TopicCallResult<Name>;
    return calls.call({ shard, namespaceId: this.scope.namespaceId() }, name, args);
  }

  #publish<Kind extends AnyPublishReceipt>(request: PublishCall): Promise<Kind> {
    this.#deps.checkCurrent();
    const send = (shard: number, { call, args }: PublishCall) => this.on(shard, call, args);
    const sender = { namespaceId: this.scope.namespaceId(), send };
    return this.#deps.router.publish(request, sender) as Promise<Kind>;
  }

  async #callDeliveryShard<Name extends "settleEncoded" | "extendEncoded" | "reportProgress">(
    name: Name,
    args: TopicCallArguments<Name>,
  ): Promise<TopicCallResult<Name>> {
    const { routes, places, links, checkCurrent } = this.#deps;
    checkCurrent();
    const { topicId = 0, partition } = decodeUnverifiedTopicPartition(args[0]) ?? {};
    if (links.own !== META_SHARD && places.byId(topicId) === undefined)
      await this.#awaitTopic(topicId);
    return routes.at(
      () => places.byId(topicId),
      (topic) => this.on(shardOfPartition(topic, partition), name, args),
    );
  }

  /**
   * Waits until this process knows the topic. Rejects if it differs from the topic for which the
   * user's permissions were checked.
   */
  async #awaitTopic(topicId: number): Promise<void> {
    const { places, links } = this.#deps;
    const checked = places.lastKnown(topicId);
    await links.whenUp(META_SHARD);
    await places.catchUp();
    const topic = places.byId(topicId);
    if (topic === undefined) throw unknownDeliveryError();
    const isChecked = topic.name === checked?.name && topic.namespaceId === checked.namespaceId;
    if (!isChecked) throw topicMovedError(topic.name);
  }
}
