/**
 * Implements the event calls that every process sends directly to the shard of a partition, without
 * going through the meta shard.
 */
import { META_SHARD } from "../../cluster/slot-map.ts";
import { unknownDeliveryError } from "../../models/events/deliveries/delivery-errors.ts";
import { decodeUnverifiedTopicPartition } from "../../models/events/groups/delivery-id.ts";
import { decodeEvent } from "../../models/events/messages/stored-event.ts";
import { topicMovedError } from "../../models/events/topics/topic.ts";
import { activeTraceFields } from "../../ports/trace-context.ts";
import type {
  DeliveryTopic,
  EncodedEvent,
  EncodedSubscribeOptions,
  EncodedEventSubscriber,
  EncodedEventSubscription,
} from "../../engine/events/encoded-events.ts";
import type { EventPollHandle, EventPollOptions } from "../../engine/events/event-poll.ts";
import type {
  BatchReceipt,
  PublishReceipt,
  ReplayOptions,
} from "../../engine/events/events-api.ts";
import type { EventsService, NamespaceEventsOptions } from "../../engine/events/events-service.ts";
import { subscribeUntilReplaced } from "../../engine/events/replaced-namespace.ts";
import type { PublishCall, AnyPublishReceipt } from "./publishing/publish-call.ts";
import type { BatchReader, BatchViewer } from "./batches/batch-reader.ts";
import type { PublishRouter } from "./publishing/publish-router.ts";
import { CrossShardSubscription } from "./streams/cross-shard-subscription.ts";
import type { TopicStreamDependencies } from "./streams/cross-shard-subscription.ts";
import { CrossShardTopicReplay } from "./streams/cross-shard-topic-replay.ts";
import { startCrossShardEventPoll } from "./streams/cross-shard-event-poll.ts";
import type {
  TopicCallArguments,
  TopicCallName,
  TopicCallResult,
  TopicCallDispatcher,
} from "./routing/topic-calls.ts";
import { isUnassignedTopic, shardOfPartition, shardsOfTopic } from "./routing/topic-location.ts";
import type { TopicLocation } from "./routing/topic-location.ts";
import {
  awaitResult,
  isResultFinalOrUpdated,
  awaitOutput,
  hasOutputOrEnded,
} from "../../engine/events/await-result.ts";
import { outcomeOfFailedCall } from "../../base/outcome.ts";
import { requestWithCallerTrace } from "../../engine/events/run-trace.ts";
import type { RunsApi } from "../../engine/events/runs-api.ts";
import { runOperations } from "../../engine/operations/run-operations.ts";

export interface DirectEventCallDependencies extends Omit<TopicStreamDependencies, "namespaceId"> {
  readonly calls: TopicCallDispatcher;
  readonly batches: BatchReader;
  readonly router: PublishRouter;
  /**
   * Throws if this process's copy of the user accounts, against which permissions are checked, may
   * be out of date.
   */
  readonly checkCurrent: () => void;
}

/**
 * The longest single wait for an event's result on another shard. An abort signal cannot reach
 * another process, so an abandoned wait ends only by timing out.
 */
const REMOTE_WAIT_MS_MAX = 5_000;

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

  replay(options: ReplayOptions) {
    return this.#replay(this.local.replay(options), options, decodeEvent);
  }

  replayEncoded(options: ReplayOptions) {
    return this.#replay(this.local.replayEncoded(options), options, (event) => event);
  }

  /** Needs the meta shard only to create a topic. */
  async setFailurePolicy(...args: TopicCallArguments<"setFailurePolicy">): Promise<void> {
    const [topic, { deadLetterTopic }] = args;
    const isNew = deadLetterTopic !== undefined && isUnassignedTopic(this.#find(deadLetterTopic));
    await this.at(isNew ? undefined : topic, "setFailurePolicy", args);
  }

  /**
   * Runs an operation on the shard of its topic. The meta shard routes it instead if the topic is
   * new or divided, or during a rolling upgrade.
   */
  async at<Name extends TopicCallName>(
    topic: string | undefined,
    name: Name,
    args: TopicCallArguments<Name>,
  ): Promise<TopicCallResult<Name>> {
    const { routes, links, checkCurrent } = this.#deps;
    checkCurrent();
    const done = await routes.at(
      () => this.#find(topic),
      async (found) => {
        const isWhole = !isUnassignedTopic(found) && found?.homes === undefined;
        if (!isWhole || !links.supports("directCalls")) return undefined;
        return { result: await this.on(shardOfPartition(found), name, args) };
      },
    );
    if (done !== undefined) return done.result;
    // The call has left the gate, because the meta shard may have to move the topic first.
    return this.#throughMetaShard(name, args);
  }

  /** Runs an operation on all topics of the namespace. It needs no other shard if they are here. */
  async atAllTopics<Name extends TopicCallName>(
    name: Name,
    args: TopicCallArguments<Name>,
  ): Promise<TopicCallResult<Name>> {
    const { routes, links, places, checkCurrent } = this.#deps;
    checkCurrent();
    // An older meta shard would list topics that the user may not see.
    links.requireSupport("eventCallsAtHome", `run ${name}() on shard ${links.own}`);
    const topics = () =>
      places.lastKnownIn(this.scope.namespaceId()).map(({ id }) => places.byId(id));
    const isHere = (topic: TopicLocation | undefined) =>
      topic?.away === links.own && topic.homes === undefined;
    const done = await routes.run({ topics }, async () => {
      const found = topics();
      const areHere = found.length > 0 && found.every(isHere);
      return areHere ? { result: await this.on(links.own, name, args) } : undefined;
    });
    return done === undefined ? this.#throughMetaShard(name, args) : done.result;
  }

  async atRun<Name extends keyof RunsApi>(
    name: Name,
    [request]: TopicCallArguments<Name>,
  ): Promise<TopicCallResult<Name>> {
    const args = [requestWithCallerTrace(name, request)] as TopicCallArguments<Name>;
    return this.at(runOperations[name].topics(args)[0], name, args);
  }

  /**
   * Waits for an event's result by alternately reading it and waiting for a change. A topic move is
   * delayed only by the reads, and interrupts the waits.
   */
  result(...[name, id, options = {}]: TopicCallArguments<"result">) {
    const { namespaceWaits } = this.scope.parts;
    return namespaceWaits.wait(this.scope, options, (wait) => this.#result(name, id, wait));
  }

  #result(...[name, id, options = {}]: TopicCallArguments<"result">) {
    const read = () => this.at(name, "result", [name, id]);
    return awaitResult(this.scope.parts.options.clock, options, async (leftMs) => {
      const value = await read();
      if (leftMs === 0 || isResultFinalOrUpdated(value, options)) return value;
      const wait = { ...options, waitMs: Math.min(leftMs, REMOTE_WAIT_MS_MAX) };
      const waits = shardsOfTopic(this.#find(name)).map((shard) => {
        const signal = shard === this.#deps.links.own ? options.signal : undefined;
        return this.on(shard, "result", [name, id, { ...wait, signal }]);
      });
      await Promise.all(waits).catch(ignoreMove);
      return read();
    });
  }

  /** Waits for output in the same way as result(). */
  readOutput(...[request, options = {}]: TopicCallArguments<"readOutput">) {
    const { namespaceWaits } = this.scope.parts;
    return namespaceWaits.wait(this.scope, options, (wait) => this.#readOutput(request, wait));
  }

  #readOutput(...[request, options = {}]: TopicCallArguments<"readOutput">) {
    const read = () => this.atRun("readOutput", [request]);
    return awaitOutput(this.scope.parts.options.clock, options, async (leftMs) => {
      const page = await read();
      if (leftMs === 0 || hasOutputOrEnded(page)) return page;
      const waitMs = Math.min(leftMs, REMOTE_WAIT_MS_MAX);
      const waits = shardsOfTopic(this.#find(request.topic)).map((shard) => {
        const signal = shard === this.#deps.links.own ? options.signal : undefined;
        return this.on(shard, "readOutput", [request, { waitMs, signal }]);
      });
      const pages = await Promise.all(waits).catch(ignoreMove);
      return pages.find(({ chunks }) => chunks.length > 0) ?? read();
    });
  }

  async getBatch(id: string) {
    return this.#deps.batches.get(this.#viewer, id);
  }

  async listBatches(...[query = {}]: TopicCallArguments<"listBatches">) {
    return this.#deps.batches.list(this.#viewer, query);
  }

  async listBatchChildren(...[query]: TopicCallArguments<"listBatchChildren">) {
    return this.#deps.batches.listChildren(this.#viewer, query);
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
    const wanted = { options, events: this, isWarned: isVisible === undefined };
    return subscribeUntilReplaced(this.scope, subscriber, (receiver) =>
      CrossShardSubscription.open(this.streamParts, { ...wanted, subscriber: receiver }),
    );
  }

  takeEncoded(options: EventPollOptions): EventPollHandle {
    const poll = startCrossShardEventPoll(this.streamParts, options);
    return this.scope.parts.namespaceWaits.poll(this.scope, poll);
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

  /** Listings and hints about typos name other topics, so the call carries the visible ones. */
  async #throughMetaShard<Name extends TopicCallName>(
    name: Name,
    args: TopicCallArguments<Name>,
  ): Promise<TopicCallResult<Name>> {
    const { links, calls, places } = this.#deps;
    const { isVisible } = this.scope;
    const namespaceId = this.scope.namespaceId();
    await links.whenUp(META_SHARD);
    if (isVisible === undefined || !links.shardSupports(META_SHARD, "eventCallsAtHome"))
      return calls.route(namespaceId, name, args);
    await places.catchUp();
    const topics = places
      .lastKnownIn(namespaceId)
      .map((topic) => topic.name)
      .filter(isVisible);
    return calls.route({ namespaceId, topics }, name, args);
  }

  /**
   * Returns a replay that reads from the topic's shards. Creating the local replay `own` has
   * already validated the options. On the meta shard, it also reports a missing topic.
   */
  #replay<Event>(
    own: AsyncIterable<Event>,
    options: ReplayOptions,
    convert: (event: EncodedEvent) => Event,
  ): AsyncIterable<Event> {
    return {
      [Symbol.asyncIterator]: () => {
        const isMissing = this.#deps.links.own === META_SHARD && !this.#find(options.topic);
        if (isMissing) return own[Symbol.asyncIterator]();
        return new CrossShardTopicReplay(this.streamParts, options, convert);
      },
    };
  }

  get #viewer(): BatchViewer {
    return { namespaceId: this.scope.namespaceId(), isVisible: this.scope.isVisible };
  }

  #find(name: unknown): TopicLocation | undefined {
    return this.#deps.places.find(this.scope.namespaceId(), name);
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

/** A wait that a move has refused ends like one that it has interrupted. */
function ignoreMove(error: unknown): [] {
  if (outcomeOfFailedCall(error) === "moved") return [];
  throw error;
}
