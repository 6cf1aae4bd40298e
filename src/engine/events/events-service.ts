/**
 * Implements EventsApi for the library and EncodedEventsApi for protocols. It resolves topic names
 * within a namespace and delegates to the specialized services.
 */
import { amountShape, checkShape, optional } from "../common/shape.ts";
import { CronosError } from "../../base/errors.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import type { BatchChild } from "../../models/events/results/batch-rows.ts";
import type { FailurePolicy, Topic } from "../../models/events/topics/topic.ts";
import type { Clock } from "../../ports/clock.ts";
import type { CallGate } from "../common/call-gate.ts";
import type { BatchReadContext } from "./batch-queries.ts";
import { readBatchChildrenPage, readBatchesPage, readBatchInfo } from "./batch-queries.ts";
import type {
  DeliveryTopic,
  EncodedBatchOptions,
  EncodedBatchReceipt,
  EncodedEvent,
  EncodedEventsApi,
  EncodedPublishOptions,
  EncodedDeliveryOutcome,
  EncodedSubscribeOptions,
  EncodedEventSubscriber,
  EncodedEventSubscription,
  EventsAccessControlApi,
} from "./encoded-events.ts";
import { eventCountsOf, countSubscriptions } from "./event-counts.ts";
import type { EventCounts } from "./event-counts.ts";
import type {
  BatchReceipt,
  ChangedEvents,
  DeadLetter,
  DeadLetterQuery,
  DeadLetterSelector,
  AnyEventInput,
  EventSelector,
  EventsApi,
  EventState,
  EventWorker,
  PendingQuery,
  Schedule,
  ScheduleInput,
  GroupInfo,
  GroupLimits,
  Page,
  PartitionInfo,
  PublishOptions,
  PublishReceipt,
  ReplayOptions,
  RunReceipt,
  SchedulerStatus,
  SeekPosition,
  StoredEvent,
  SubscribeOptions,
  Subscription,
  TopicInfo,
  TopicSettings,
  WorkHandler,
  WorkOptions,
} from "./events-api.ts";
import type {
  BatchChildrenQuery,
  BatchQuery,
  BatchSummary,
  BatchInfo,
  ResultOptions,
} from "./results-api.ts";
import type { RetentionOptions, RetentionResult } from "./retention-api.ts";
import { GLOBAL_TOPIC_NAMESPACE_ID, topicRef } from "../../models/events/messages/topic-ref.ts";
import type { WithTopicRef, TopicRef } from "../../models/events/messages/topic-ref.ts";
import { checkDelay } from "./check-delay.ts";
import { EventPoll, emptyPoll, POLL_EVENTS_MAX } from "./event-poll.ts";
import type { EventPollHandle, EventPollingApi, EventPollOptions } from "./event-poll.ts";
import { runInPublishSpan } from "./event-spans.ts";
import {
  checkPositiveIntegerUpTo,
  SUBSCRIPTION_CREDITS_MAX,
  toSubscribeRequest,
} from "./subscribe-request.ts";
import type { LocalSubscription } from "./subscription.ts";
import type { TopicVisibilityFilter } from "./topic-admin.ts";
import type { BlockedKey, BlockedKeysQuery } from "./key-order-api.ts";
import { toEncodedSubscribeRequest, createEncodedSubscription } from "./encoded-subscription.ts";
import { SharedEventServices } from "./shared-event-services.ts";
import type { EventsServiceOptions } from "./shared-event-services.ts";
import type { WaitScope } from "../common/namespace-waits.ts";
import { replacementCheckOf, subscribeUntilReplaced } from "./replaced-namespace.ts";
import { RunsService } from "./runs-service.ts";
import { aheadOfDueWork } from "./timely-changes.ts";
import type { EventCall } from "./timely-changes.ts";

/** The namespace and the visible topics that an events service is restricted to. */
export interface NamespaceEventsOptions extends WaitScope {
  readonly parts: SharedEventServices;
  readonly isVisible?: TopicVisibilityFilter | undefined;
}

/**
 * The event operations of a namespace, either on this shard or across all shards (sharding/topics).
 */
export interface NamespaceEventsApi
  extends
    EventsApi,
    Omit<EncodedEventsApi, keyof EventsAccessControlApi>,
    EventPollingApi,
    EventsAccessControlApi {
  readonly scope: NamespaceEventsOptions;
  /**
   * Returns the service for another namespace. `namespaceId` runs on every call and may throw. If it
   * resolves a `path`, polls and waits end when their namespace is no longer at that path.
   */
  inNamespace(namespaceId: () => number, path?: string): NamespaceEventsApi;
  withTopics(isVisible: TopicVisibilityFilter): NamespaceEventsApi;
  /** Returns this shard's statistics across all namespaces. */
  counts(): EventCounts;
}

/** The event operations of one namespace on the local shard. */
export class EventsService extends RunsService implements NamespaceEventsApi {
  readonly scope: NamespaceEventsOptions;
  readonly #model: EventsModel;
  readonly #clock: Clock;
  readonly #parts: SharedEventServices;
  readonly #namespaceId: () => number;
  /** Filters the topics that the user may see. If undefined, all topics are visible. */
  readonly #isVisible: TopicVisibilityFilter | undefined;

  private constructor(scope: NamespaceEventsOptions) {
    const { parts, namespaceId, isVisible } = scope;
    const { model, clock } = parts.options;
    const idWhileOpen = (): number => {
      if (parts.isClosed) throw new CronosError("CLOSED", "Database is closed");
      return namespaceId();
    };
    super(parts, idWhileOpen);
    this.scope = scope;
    this.#model = model;
    this.#clock = clock;
    this.#parts = parts;
    this.#isVisible = isVisible;
    this.#namespaceId = idWhileOpen;
  }

  /** Creates the shared state and returns the service for the namespace "global". */
  static start(options: EventsServiceOptions): EventsService {
    return new EventsService({
      parts: new SharedEventServices(options),
      namespaceId: () => GLOBAL_TOPIC_NAMESPACE_ID,
    });
  }

  inNamespace(namespaceId: () => number, path?: string): EventsService {
    return new EventsService({ parts: this.#parts, namespaceId, path });
  }

  withTopics(isVisible: TopicVisibilityFilter): EventsService {
    return new EventsService({ ...this.scope, isVisible });
  }

  async publish(event: AnyEventInput, options: PublishOptions = {}): Promise<PublishReceipt> {
    const { publishing } = this.#parts;
    const result = runInPublishSpan(event, () =>
      publishing.publish(event, options, this.#namespaceId),
    );
    return this.#timely(["publish", event, options], result);
  }

  async publishEncoded(
    event: Uint8Array,
    options: EncodedPublishOptions = {},
  ): Promise<PublishReceipt> {
    const result = this.#parts.publishing.publishEncoded(event, options, this.#namespaceId);
    return this.#timely(["publishEncoded", event, options], result);
  }

  async publishBatch(
    events: readonly AnyEventInput[],
    options: PublishOptions = {},
  ): Promise<BatchReceipt> {
    const { publishing } = this.#parts;
    const result = runInPublishSpan(events, () =>
      publishing.publishBatch(events, options, this.#namespaceId),
    );
    return this.#timely(["publishBatch", events, options], result);
  }

  async publishBatchEncoded(
    batch: Uint8Array,
    options?: EncodedBatchOptions,
  ): Promise<EncodedBatchReceipt> {
    const result = this.#parts.publishing.publishBatchEncoded(batch, this.#namespaceId, options);
    return this.#timely(["publishBatchEncoded", batch], result);
  }

  async cancel(selector: EventSelector): Promise<number> {
    return (await this.cancelEvents(selector)).changed;
  }

  async cancelEvents(selector: EventSelector): Promise<ChangedEvents> {
    this.#parts.topics.refuseMistyped(this.#topic(selector.topic), this.#isVisible);
    const result = this.#parts.queries.cancel(this.#within(selector));
    return this.#timely(["cancelEvents", selector], result);
  }

  async reschedule(selector: EventSelector, at: number): Promise<number> {
    return (await this.rescheduleEvents(selector, at)).changed;
  }

  async rescheduleEvents(selector: EventSelector, at: number): Promise<ChangedEvents> {
    this.#parts.topics.refuseMistyped(this.#topic(selector.topic), this.#isVisible);
    const result = this.#parts.queries.reschedule(this.#within(selector), at);
    return this.#timely(["rescheduleEvents", selector], result);
  }

  async eventState(topic: string, id: string): Promise<EventState | undefined> {
    return this.#parts.queries.stateOf(this.#topic(topic), id);
  }

  async get(topic: string, id: string): Promise<StoredEvent | undefined> {
    return this.#parts.queries.get(this.#topic(topic), id);
  }

  async result(topic: string, id: string, options: ResultOptions = {}) {
    const { results } = this.#parts;
    return this.#wait(options, (wait) => results.result(() => this.#topic(topic), id, wait));
  }

  override async readOutput(...[request, options = {}]: Parameters<RunsService["readOutput"]>) {
    return this.#wait(options, (wait) => super.readOutput(request, wait));
  }

  #wait<T>(options: ResultOptions, run: (options: ResultOptions) => Promise<T>): Promise<T> {
    const scope = { path: this.scope.path, namespaceId: this.#namespaceId };
    return this.#parts.namespaceWaits.wait(scope, options, run);
  }

  async reportProgress(deliveryId: string, progress: string): Promise<void> {
    return this.#parts.results.reportProgress(deliveryId, progress);
  }

  async setFailurePolicy(topic: string, policy: FailurePolicy): Promise<void> {
    return this.#parts.results.setFailurePolicy(this.#topic(topic), policy);
  }

  async getBatch(id: string): Promise<BatchInfo | undefined> {
    return readBatchInfo(this.#batchView(), id);
  }

  async listBatches(query: BatchQuery = {}): Promise<Page<BatchSummary>> {
    return readBatchesPage(this.#batchView(), query);
  }

  async listBatchChildren(query: BatchChildrenQuery): Promise<Page<BatchChild>> {
    return readBatchChildrenPage(this.#batchView(), query);
  }

  replay(options: ReplayOptions): AsyncIterable<StoredEvent> {
    return this.#parts.replays.replay(this.#within(options));
  }

  replayEncoded(options: ReplayOptions): AsyncIterable<EncodedEvent> {
    return this.#parts.replays.replayEncoded(this.#within(options));
  }

  async listPending(query: PendingQuery): Promise<Page<StoredEvent>> {
    return this.#parts.queries.listPending(this.#within(query));
  }

  /** With a gate, the subscription joins its group after the calls that wait there. */
  subscribe(options: SubscribeOptions, gate?: CallGate): Subscription {
    return this.#subscribe(options, gate);
  }

  work(options: WorkOptions, handler: WorkHandler, gate?: CallGate): EventWorker {
    const subscribe = (wanted: SubscribeOptions) => this.#subscribe(wanted, gate);
    return this.#parts.localConsumers.work(options, handler, subscribe);
  }

  #subscribe(options: SubscribeOptions, gate: CallGate | undefined): LocalSubscription {
    const warning = this.#parts.topics.typoWarning(this.#topic(options.topic));
    if (warning !== undefined) this.#parts.options.warn(warning);
    return this.#parts.localConsumers.subscribe(
      this.#within(options),
      gate,
      replacementCheckOf(this.scope),
    );
  }

  async subscribeEncoded(
    options: EncodedSubscribeOptions,
    subscriber: EncodedEventSubscriber,
  ): Promise<EncodedEventSubscription> {
    const { handlers = 1, occupied = 0 } = options;
    checkPositiveIntegerUpTo("Subscription handlers", handlers, SUBSCRIPTION_CREDITS_MAX);
    const request = toEncodedSubscribeRequest(this.#model, this.#within(options), handlers);
    const warning = this.#parts.topics.typoWarning(request.topic, this.#isVisible);
    return subscribeUntilReplaced(this.scope, subscriber, async (receiver) => {
      const member = await this.#model.consumers.subscribe(request, receiver);
      if (occupied > 0) this.#model.dispatcher.occupy(member, occupied);
      return createEncodedSubscription(this.#model, member, warning);
    });
  }

  takeEncoded({ topic, group, count, waitMs }: EventPollOptions): EventPollHandle {
    checkPositiveIntegerUpTo("Count", count, POLL_EVENTS_MAX);
    if (group === "") throw new CronosError("INVALID_ARGUMENT", "take requires a group name");
    const subscribeOptions = { topic, group, credits: count, batchSize: 1 };
    const request = toSubscribeRequest(this.#within(subscribeOptions));
    // Answer a non-blocking poll of a missing topic at once. Otherwise every such poll would create
    // the topic and remove it again.
    if (waitMs === 0 && this.#model.catalog.find(request.topic) === undefined) return emptyPoll;
    const poll = new EventPoll(this.#model, { clock: this.#clock, request, count, waitMs });
    return this.#parts.namespaceWaits.poll(this.scope, poll);
  }

  async listDeadLetters(query: DeadLetterQuery): Promise<Page<DeadLetter>> {
    return this.#parts.deadLetters.list(this.#within(query));
  }

  async redriveDeadLetters(selector: DeadLetterSelector): Promise<number> {
    return this.#parts.deadLetters.redrive(this.#within(selector));
  }

  async purgeDeadLetters(selector: DeadLetterSelector): Promise<number> {
    return this.#parts.deadLetters.purge(this.#within(selector));
  }

  async configureTopic(topic: string, settings: Partial<TopicSettings>): Promise<TopicInfo> {
    return this.#parts.topics.configure(this.#topic(topic), settings);
  }

  async pauseTopic(topic: string, paused: boolean): Promise<TopicInfo> {
    this.#parts.topics.refuseMistyped(this.#topic(topic), this.#isVisible);
    const result = this.#parts.topics.pause(this.#topic(topic), paused);
    return this.#timely(["pauseTopic", topic], result);
  }

  async listTopics(): Promise<readonly TopicInfo[]> {
    return this.#visible(await this.#parts.topics.list(this.#namespaceId()));
  }

  async deleteTopic(topic: string): Promise<boolean> {
    const result = this.#parts.topics.remove(this.#topic(topic));
    return this.#timely(["deleteTopic", topic], result);
  }

  async createGroup(group: string, topic: string): Promise<GroupInfo> {
    return this.#parts.groups.create(group, this.#topic(topic));
  }

  async getGroup(group: string): Promise<readonly GroupInfo[]> {
    return this.#visible(await this.#parts.groups.get(group, this.#namespaceId()));
  }

  async listGroups(topic?: string): Promise<readonly GroupInfo[]> {
    const groups = await this.#parts.groups.list(this.#optionalTopic(topic), this.#namespaceId());
    return this.#visible(groups);
  }

  async deleteGroup(group: string, topic: string): Promise<boolean> {
    return this.#parts.groups.remove(group, this.#topic(topic));
  }

  async pauseGroup(group: string, topic: string, paused: boolean): Promise<GroupInfo> {
    this.#parts.topics.refuseMistyped(this.#topic(topic), this.#isVisible);
    const result = this.#parts.groups.pause(group, this.#topic(topic), paused);
    return this.#timely(["pauseGroup", group, topic], result);
  }

  async limitGroup(group: string, topic: string, limits: GroupLimits): Promise<GroupInfo> {
    this.#parts.topics.refuseMistyped(this.#topic(topic), this.#isVisible);
    return this.#parts.groups.limit(group, this.#topic(topic), limits);
  }

  async listBlockedKeys(query: BlockedKeysQuery): Promise<Page<BlockedKey>> {
    return this.#parts.groups.listBlockedKeys(this.#topic(query.topic), query);
  }

  async seekGroup(
    group: string,
    topic: string,
    to: { readonly partition?: number; readonly position: SeekPosition },
  ): Promise<GroupInfo> {
    return this.#parts.groups.seek(group, this.#topic(topic), to);
  }

  async listPartitions(topic?: string): Promise<readonly PartitionInfo[]> {
    const { topics } = this.#parts;
    return this.#visible(await topics.partitions(this.#optionalTopic(topic), this.#namespaceId()));
  }

  async schedulerStatus(partition?: number): Promise<SchedulerStatus> {
    return this.#parts.topics.schedulerStatus(partition, this.#visibleTopics());
  }

  async runRetention(options: RetentionOptions = {}): Promise<RetentionResult> {
    const { topic, ...rest } = options;
    for (const name of ["maxAgeMs", "maxBytes", "minOffset"] as const) {
      checkShape(optional(amountShape), options[name], `retention limit ${name}`);
    }
    const namespaceId = this.#namespaceId();
    const within = topic === undefined ? {} : { topic: topicRef(namespaceId, topic) };
    return this.#model.retention.run({ ...rest, ...within, namespaceId });
  }

  settleEncoded(deliveryId: string, outcome: EncodedDeliveryOutcome): Promise<number> {
    return this.#model.responses.settle(deliveryId, outcome);
  }

  async extendEncoded(deliveryId: string, ms?: number): Promise<number> {
    if (ms !== undefined) checkDelay("Extend ms", ms);
    const { responses } = this.#model;
    const frozen = responses.whenRecallable(deliveryId);
    if (frozen !== undefined) await frozen;
    return responses.extend(deliveryId, ms);
  }

  async schedule(input: ScheduleInput): Promise<Schedule> {
    const result = this.#parts.schedules.schedule(input, this.#topic(input.topic));
    return this.#timely(["schedule", input], result);
  }

  async listSchedules(topic?: string): Promise<readonly Schedule[]> {
    const { schedules } = this.#parts;
    return this.#visible(await schedules.list(this.#optionalTopic(topic), this.#namespaceId()));
  }

  async pauseSchedule(topic: string, name: string, paused: boolean): Promise<Schedule> {
    const result = this.#parts.schedules.pause(this.#topic(topic), name, paused);
    return this.#timely(["pauseSchedule", topic], result);
  }

  async runSchedule(topic: string, name: string): Promise<RunReceipt> {
    return this.#parts.schedules.run(this.#topic(topic), name);
  }

  async deleteSchedule(topic: string, name: string): Promise<boolean> {
    const result = this.#parts.schedules.delete(this.#topic(topic), name);
    return this.#timely(["deleteSchedule", topic], result);
  }

  previewSchedule(
    ...[input, options]: Parameters<EventsApi["previewSchedule"]>
  ): Promise<readonly number[]> {
    return this.#parts.schedules.preview(input, options);
  }

  topicOfDelivery(deliveryId: string): DeliveryTopic | undefined {
    const topic = this.#model.responses.topicOf(deliveryId);
    if (topic === undefined) return undefined;
    const namespace = this.#parts.options.namespaceName(topic.namespaceId) ?? "";
    return { topic: topic.name, namespace };
  }

  async countsOfTopics(): Promise<EventCounts> {
    const topics = this.#visibleTopics();
    return eventCountsOf(
      this.#model,
      topics,
      await this.#parts.topics.schedulerStatus(undefined, topics),
    );
  }

  async countsInSlices(): Promise<EventCounts> {
    return this.counts(await this.#parts.topics.schedulerStatus(undefined));
  }

  counts({ pending, ready } = this.#parts.topics.waitingNow()): EventCounts {
    let subscriptions = 0;
    let deadLetters = 0;
    for (const group of this.#model.allGroups()) {
      subscriptions += countSubscriptions(group);
      deadLetters += group.deadLetters;
    }
    return {
      topics: this.#parts.topics.count,
      subscriptions,
      schedules: this.#model.schedules.size,
      eventsPending: pending,
      eventsReady: ready,
      eventsInFlight: this.#model.dispatcher.inFlightEvents,
      deadLetters,
    };
  }

  /** Starts no further handlers. Returns a promise only if some are still running. */
  stopWorkers(timeoutMs: number): Promise<unknown> | undefined {
    return this.#parts.localConsumers.stopWorkers(timeoutMs);
  }

  /** Waits up to `timeoutMs` for running handlers, then ends all subscriptions without an error. */
  async close(timeoutMs: number): Promise<void> {
    await this.#parts.localConsumers.closeWorkers(timeoutMs);
    this.#parts.localConsumers.finishSubscriptions();
    this.#parts.replays.close();
    await this.#parts.results.close();
    this.#parts.isClosed = true;
  }

  /** Returns only the items whose topics the user may see. */
  #visible<Item extends { readonly topic: string }>(items: readonly Item[]): readonly Item[] {
    const isVisible = this.#isVisible;
    return isVisible === undefined ? items : items.filter(({ topic }) => isVisible(topic));
  }

  #batchView(): BatchReadContext {
    const namespaceId = this.#namespaceId();
    return { rows: this.#parts.options.shard.current, namespaceId, isVisible: this.#isVisible };
  }

  #visibleTopics(): readonly Topic[] {
    const topics = Array.from(this.#model.catalog.topicsIn(this.#namespaceId()));
    return topics.filter(({ name }) => this.#isVisible?.(name) !== false);
  }

  /** Returns a copy of the request with its topic name qualified by the namespace. */
  #within<Request extends { readonly topic: string }>(request: Request): WithTopicRef<Request> {
    return { ...request, topic: this.#topic(request.topic) };
  }

  #timely<T>(call: EventCall, result: Promise<T>): Promise<T> {
    return aheadOfDueWork({ model: this.#model, namespaceId: this.#namespaceId }, call, result);
  }

  #topic(name: string): TopicRef {
    return topicRef(this.#namespaceId(), name);
  }

  #optionalTopic(name: string | undefined): TopicRef | undefined {
    return name === undefined ? undefined : this.#topic(name);
  }
}
