/**
 * The events model of one shard. It connects topics, publishing, firing, groups and deliveries, and
 * keeps their in-memory state consistent with the shard's rows.
 *
 *   publish ─▶ blocks + due index ─(due time)─▶ fired log ─▶ groups ─▶ deliveries ─▶ outcomes
 *
 * The stages are implemented in publish.ts, firing.ts, groups.ts, dispatcher.ts and
 * delivery-outcome-writer.ts; schedules in schedule-runner.ts; the loading and moving of topics in
 * topic-lifecycle.ts.
 */
import type { LogIndex } from "../../base/ids.ts";
import type { Steps } from "../../base/steps.ts";
import { assert } from "../../base/assert.ts";
import { allCapabilities } from "../../base/capabilities.ts";
import type { ClusterCapabilities } from "../../base/capabilities.ts";
import { SIP_KEY_BYTES } from "../../base/sip-hash.ts";
import { CleanupQueue } from "../../ports/cleanup-queue.ts";
import type { Clock } from "../../ports/clock.ts";
import type { FileWriter } from "../../ports/disk.ts";
import type { Random } from "../../ports/random.ts";
import type { DerivedState, KeepOldRows, WriteListener } from "../../shard/shard-options.ts";
import type { Shard } from "../../shard/shard.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { moveLinks } from "./results/move-links.ts";
import { WaitingReplacementTracker } from "./publish/waiting-replacement-tracker.ts";
import { EventResultStore } from "./results/event-results.ts";
import { Alarm, monotonicAlarmTimeSource } from "./timing/alarm.ts";
import { TopicCatalog } from "./topics/catalog.ts";
import { ConsumerManager } from "./deliveries/consumers.ts";
import { DeliveryResponseHandler } from "./deliveries/delivery-responses.ts";
import { DedupIndexMaintainer } from "./dedup/dedup-index-maintainer.ts";
import type { DispatchListener } from "./deliveries/dispatcher.ts";
import { DeliveryDispatcher, FAILED_EVENTS_PER_SLICE } from "./deliveries/dispatcher.ts";
import { CancelRescheduleService } from "./changes/event-changes.ts";
import { EventList } from "./messages/event-list.ts";
import type { ListedEvent } from "./messages/event-list.ts";
import type { EventLocation } from "./dedup/find-event.ts";
import { recoverDeliveriesAfterCrash } from "./deliveries/crash-recovery.ts";
import type { FiredSpan } from "./topics/due-span.ts";
import { CrashMarkerFile } from "./deliveries/crash-marker-file.ts";
import { DueEventScheduler } from "./publish/firing.ts";
import type { Group } from "./groups/group.ts";
import { GroupRegistry } from "./groups/groups.ts";
import { LostGroupRows } from "./groups/lost-group-rows.ts";
import { LeaseStore } from "./deliveries/leases.ts";
import { LongReadRunner } from "./topics/long-reads.ts";
import type { EventMetricsListener } from "./topics/listener.ts";
import { OpenDeliveryRegistry } from "./deliveries/open-delivery-registry.ts";
import type { PublisherOptions, PublishOutcome } from "./publish/publish.ts";
import { Publisher, topicsWithDueEvents } from "./publish/publish.ts";
import { findUnindexedEventsToReplace, publishReplacingSameIds } from "./publish/replacement.ts";
import type {
  ReplacementResult,
  ReplacementDependencies,
  ReplacementRequest,
} from "./publish/replacement.ts";
import type { OccurrenceEvent } from "./schedules/schedule.ts";
import type { ManualRunReceipt } from "./schedules/schedules.ts";
import { ScheduleOverlapChecker } from "./schedules/overlap-check.ts";
import { ScheduleRunner } from "./schedules/schedule-runner.ts";
import { RetentionRunner } from "./retention/retention-runner.ts";
import { cancelledReason, noResponseErrorMessages } from "./groups/unanswered.ts";
import { deliveryIdSecretKey } from "./topics/rows.ts";
import { DeliveryOutcomeWriter } from "./deliveries/delivery-outcome-writer.ts";
import { storeRateLimitRefunds } from "./deliveries/start-records.ts";
import { restoreMissingDedupIds } from "./retention/missing-dedup-ids.ts";
import { ExpiredDedupIdRemover } from "./retention/dedup-expiry.ts";
import type { Partition } from "./topics/partition.ts";
import { topicRef, topicRefNamespaceId } from "./messages/topic-ref.ts";
import type { TopicRef } from "./messages/topic-ref.ts";
import type { Topic, TopicSettings } from "./topics/topic.ts";
import { EventHistory } from "./history/event-history.ts";
import { ChangedTopicTracker } from "./changed-topic-tracker.ts";
import { reloadRolledBackTopics } from "./reload-rolled-back-topics.ts";
import { FollowerTopicLoader } from "./follower-topic-loader.ts";
import { StartupLoader } from "./startup-loader.ts";
import { TopicLifecycle } from "./topic-lifecycle.ts";
import { WorkflowRuns } from "./runs/workflow-runs.ts";
import { NewRunWorkQuota } from "./runs/new-work-quota.ts";
import { LargeBatches } from "./results/large-batches.ts";
import { isRunStored } from "./runs/run-keys.ts";
import { DelayedChanges } from "./topics/delayed-changes.ts";
import type { DelayedChange } from "./topics/delayed-changes.ts";

export interface EventsModelOptions {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly random: Random;
  readonly listener: EventMetricsListener;
  /** The settings of a topic that is created by its first event. */
  readonly topicDefaults: TopicSettings;
  readonly tickMs: number;
  readonly wheelSize: number;
  /** The memory for the blocks that groups read last. */
  readonly blockCacheBytes?: number;
  /**
   * The upper limit of a subscription's flow-control credits, which bound its unacknowledged
   * events.
   */
  readonly creditsMax: number;
  /**
   * The file that records the events in progress for crash recovery, or undefined for an in-memory
   * database.
   */
  readonly marks?: FileWriter | undefined;
  /**
   * Overrides the limit on the bytes of events whose ids are indexed only in memory. The next
   * startup must read those events again to rebuild the dedup index.
   */
  readonly unreachedBytesMax?: number | undefined;
  readonly capabilities?: ClusterCapabilities | undefined;
  /** Returns the time since a node of the cluster went silent, if one has. */
  readonly nodeSilentMs?: (() => number | undefined) | undefined;
  /**
   * Returns whether this is the meta shard, which creates topics. It may be
   * omitted if there is only one shard.
   */
  readonly isMeta?: () => boolean;
  readonly isOnlyShard?: () => boolean;
}

/** The events that a publish added to a namespace, as needed for quota checks. */
export interface PublishQuotaUsage {
  /** The running operation. */
  readonly view: Transaction;
  readonly namespaceId: number;
  /** The number of added events that are not due yet. */
  readonly pending: number;
  readonly bytes: number;
  /** Whether the events were rescheduled after they fired, and so take no additional space. */
  readonly isMoved?: boolean;
  /** Whether the operation has reported these events before, so that they are only checked. */
  readonly isCounted?: boolean;
  /** The payloads that the running operation has added to workflow runs as new work. */
  readonly runBytes?: number;
  /** The part of `runBytes` that the running command adds as the output of a job or step. */
  readonly outputBytes?: number;
}

/** The pending events and the bytes that a quota still allows. */
export type QuotaRoom = Record<"pending" | "bytes", number>;

export class EventsModel implements DerivedState {
  readonly capabilities: ClusterCapabilities;
  readonly catalog: TopicCatalog;
  readonly groups: GroupRegistry;
  readonly dispatcher: DeliveryDispatcher;
  readonly consumers: ConsumerManager;
  readonly responses: DeliveryResponseHandler;
  readonly leases: LeaseStore;
  readonly inWork: CrashMarkerFile;
  readonly dedup: DedupIndexMaintainer;
  readonly changes: CancelRescheduleService;
  readonly history: EventHistory;
  readonly results: EventResultStore;
  readonly largeBatches: LargeBatches;
  readonly runs: WorkflowRuns;
  readonly reads: LongReadRunner;
  readonly schedules: ScheduleRunner;
  readonly retention: RetentionRunner;
  readonly lifecycle: TopicLifecycle;
  readonly list = new EventList();
  /** The listeners for new topics. They must not change any state synchronously. */
  readonly onTopicCreated = new Set<(topic: Topic) => void>();
  /**
   * Called when a topic is removed, before that is durable. It must not change state synchronously.
   */
  onTopicRemoved: (topic: Topic) => void = () => {};
  /** Called before a topic gets events; may throw to undo the operation. */
  onPublishing: ((topic: Topic) => void) | undefined;
  /** Called with the number of events that were published to a topic. */
  onPublished: ((topicId: number, events: number) => void) | undefined;
  /** Called in the operation that publishes or reschedules events; may throw to undo it. */
  onStored: ((events: PublishQuotaUsage) => void) | undefined;
  /** Called for a change that onStored may miss: of existing events, or one that is already committed. */
  onUnchecked: ((tx: Transaction, namespaceId: number, mayAdd: boolean) => void) | undefined;
  /** Returns the room in the quotas of each namespace. A shared quota is the same object. */
  quotaRooms: (tx: Transaction, namespaceIds: Iterable<number>) => Map<number, QuotaRoom[]> = () =>
    new Map();
  readonly #shard: Shard;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #alarm: Alarm;
  readonly #publisher: Publisher;
  readonly #firing: DueEventScheduler;
  readonly #outcomeWriter: DeliveryOutcomeWriter;
  /** Fails the deliveries that have timed out or lost their consumer. */
  readonly #unanswered: CleanupQueue;
  readonly #successors: WaitingReplacementTracker;
  readonly #unflushedBytesMax: number | undefined;
  readonly #changedTopics = new ChangedTopicTracker();
  /** It is undefined on a follower, whose onWrite() gets the writes that it applies. */
  #lostRows: LostGroupRows | undefined = new LostGroupRows();
  readonly #following: FollowerTopicLoader;

  constructor(options: EventsModelOptions) {
    this.capabilities = options.capabilities ?? allCapabilities;
    const { shard, clock, listener } = options;
    this.#shard = shard;
    this.#clock = clock;
    this.#random = options.random;
    this.#unflushedBytesMax = options.unreachedBytesMax;
    const wheel = { tickMs: options.tickMs, slots: options.wheelSize };
    this.#alarm = new Alarm(clock, wheel);
    this.catalog = new TopicCatalog(options.topicDefaults, {
      onCreated: (topic) => this.#created(topic),
      onRemoved: (topic) => this.#topicRemoved(topic),
      onRemoving: (tx, topic) => this.results.recheckTopic(tx, topic, true),
      onPartitions: (tx, topic, partitions) => {
        this.lifecycle.connectPartitions(topic);
        this.groups.addPartitions(tx, topic, partitions);
      },
    });
    this.groups = new GroupRegistry(
      this.catalog,
      (group) => this.dispatcher.requestPump(group),
      options.blockCacheBytes,
    );
    this.dedup = new DedupIndexMaintainer(shard, clock, this.catalog);
    this.#publisher = new Publisher(this.catalog, this.dedup.index, {
      wallNow: () => clock.now(),
      beforePublish: (tx, list, id) => this.largeBatches.beforePublish(tx, list, id),
      onPublishing: (topic) => this.onPublishing?.(topic),
      onPublished: (partition, { bytes, events }) => {
        this.dedup.published(partition, bytes);
        partition.onChanged();
        this.onPublished?.(partition.topic.id, events);
      },
      onScheduled: (partition, due) => this.#firing.expect(partition, due),
      onFired: (partition, spans) => this.#becameFired(partition, spans),
      onDurable: (stored, duplicates) => listener.published(stored, duplicates),
    });
    this.#firing = new DueEventScheduler({
      shard,
      clock,
      alarm: this.#alarm,
      onFired: (partition, spans) => this.#becameFired(partition, spans),
    });
    this.reads = new LongReadRunner(shard, clock);
    this.#unanswered = new CleanupQueue(clock, {
      operation: "failing unanswered deliveries",
      costMax: FAILED_EVENTS_PER_SLICE,
      afterSlice: () => this.#outcomeWriter.storeNow(),
    });
    this.dispatcher = new DeliveryDispatcher({
      unanswered: this.#unanswered,
      successors: {
        checkBeforeDelivery: (topic) => this.#successors.checkBeforeDelivery(topic),
        whenChecked: (topic, now) => this.#successors.whenChecked(topic, now),
      },
      shard,
      clock,
      alarm: this.#alarm,
      capabilities: this.capabilities,
      timeouts: new Alarm(monotonicAlarmTimeSource(clock), wheel),
      open: new OpenDeliveryRegistry(options.random),
      listener: this.#dispatchListener(listener),
    });
    const history = new EventHistory(options, ({ id }) => this.retention.touch(id));
    this.history = history;
    this.largeBatches = this.#openLargeBatches(options);
    this.changes = this.#openChanges(options);
    const parts = { shard, clock, dispatcher: this.dispatcher, alarm: this.#alarm };
    this.#successors = new WaitingReplacementTracker({
      ...this,
      ...parts,
      open: this.dispatcher.open,
      handOver: (...args) => this.results.handOver(...args),
    });
    const results = (this.results = this.#openResults(options));
    this.#outcomeWriter = new DeliveryOutcomeWriter({
      ...options,
      ...parts,
      history,
      results,
      onFailedInTransaction: (...args) => this.#successors.failedInTransaction(...args),
    });
    this.leases = new LeaseStore({ ...options, ...parts });
    this.inWork = new CrashMarkerFile(options);
    this.responses = new DeliveryResponseHandler({
      ...this,
      ...parts,
      settler: this.#outcomeWriter,
    });
    this.consumers = this.#openConsumers(options);
    this.retention = new RetentionRunner({
      shard,
      clock,
      alarm: this.#alarm,
      catalog: this.catalog,
      groups: this.groups,
      deadLetterHooks: { history, results },
      oldIds: new ExpiredDedupIdRemover({ ...this, shard }),
      notes: history.rows,
      onRemoved: (events) => listener.removed(events),
    });
    this.schedules = this.#openSchedules(options);
    this.runs = this.#openRuns(options);
    this.lifecycle = new TopicLifecycle({
      ...this,
      ...parts,
      firing: this.#firing,
      settler: this.#outcomeWriter,
      successors: this.#successors,
    });
    const onRemoved = (topic: Topic): void => this.#topicRemoved(topic);
    const changedTopics = this.#changedTopics;
    this.#following = new FollowerTopicLoader({ ...this, clock, changedTopics, onRemoved });
    shard.attach(this);
  }

  #openLargeBatches(options: EventsModelOptions): LargeBatches {
    return new LargeBatches({
      ...options,
      alarm: this.#alarm,
      catalog: this.catalog,
      changes: () => this.changes,
      isRunStored,
      publish: (tx, list, how) => this.#publisher.publish(tx, list, how),
      onStored: (view, usage) => this.onStored?.({ view, ...usage }),
    });
  }

  #openChanges({ listener }: EventsModelOptions): CancelRescheduleService {
    return new CancelRescheduleService({
      shard: this.#shard,
      clock: this.#clock,
      reads: this.reads,
      results: () => this.results,
      draftEnds: (target) => this.runs.draftEnds(target),
      isRunStored,
      affectsRun: (topic, id, change) => this.runs.isAffectedBy(topic, id, change),
      findRunStop: (tx, event, states) => this.runs.findStopOfExecuting(tx, event, states),
      isReplacing: () => this.runs.isReplacing,
      wallNow: () => this.#clock.now(),
      catalog: this.catalog,
      dedup: this.dedup.index,
      backlog: this.largeBatches.backlog,
      history: this.history,
      onScheduled: (partition, due) => this.#firing.expect(partition, due),
      onStillWaiting: (partition, id) => {
        const topic = this.catalog.byId(partition.topic.id);
        if (topic !== undefined) this.#successors.check(topic, id);
      },
      onFired: (partition, spans) => this.#becameFired(partition, spans),
      open: this.dispatcher.open,
      groupsOf: (partition) => {
        const topic = this.catalog.byId(partition.topic.id);
        return topic === undefined ? [] : [...this.groups.of(topic).values()];
      },
      revoke: (delivery) => this.dispatcher.cancelled(delivery, cancelledReason),
      onChanging: (tx, events, change) => {
        if (events[0])
          this.onUnchecked?.(tx, topicRefNamespaceId(events[0].partition.topic.ref), false);
        return this.results.changing(tx, events, change);
      },
      hasEnded: (tx, event) => this.results.hasEnded(tx, event),
      reportCancelCount: (tx, count) => tx.onDurable(() => listener.cancelled(count)),
      publish: (tx, { topic, number: partition }, events) => {
        const how = { partition, knownIds: "moved", isRescheduled: true } as const;
        return this.#publishAgain(tx, { topic: topic.ref, ...how }, events);
      },
    });
  }

  #openResults({
    shard,
    clock,
    listener,
    capabilities,
    isMeta = () => true,
    isOnlyShard = () => true,
  }: EventsModelOptions): EventResultStore {
    return new EventResultStore({
      ...this.#replacement,
      shard,
      clock,
      alarm: this.#alarm,
      groups: this.groups,
      largeBatches: this.largeBatches,
      capabilities,
      isMeta,
      isOnlyShard,
      isRunStored,
      isRunCancelled: (view, topic, id) => this.runs.isRunCancelled(view, topic, id),
      deleteCancelledJoin: (tx, topic, id) => this.runs.deleteCancelledJoin(tx, topic, id),
      runs: () => this.runs,
      republish: (tx, topic, events) => this.#publishAgain(tx, { topic }, events),
      warn: (message) => listener.warn(message),
    });
  }

  #openRuns({ shard, clock, listener, capabilities }: EventsModelOptions): WorkflowRuns {
    return new WorkflowRuns({
      ...this,
      capabilities,
      shard,
      clock,
      alarm: this.#alarm,
      quota: new NewRunWorkQuota(this),
      warn: (message) => listener.warn(message),
      publish: (tx, list, { namespaceId, isNewWork }) => {
        this.#publisher.publish(tx, list, { namespaceId, knownIds: "replace" });
        if (isNewWork) this.#reportStored(tx, namespaceId);
      },
    });
  }

  #openSchedules({ shard, clock, listener }: EventsModelOptions): ScheduleRunner {
    const overlap = new ScheduleOverlapChecker({
      clock,
      topicOf: (id) => this.catalog.byId(id),
      groupsOf: (topic) => this.groups.of(topic).values(),
      placesOf: (topic, id) => this.changes.locationsOf(topic, id),
      open: this.dispatcher.open,
      warn: (message) => listener.warn(message),
    });
    return new ScheduleRunner({
      alarm: this.#alarm,
      clock,
      execute: (operation) => shard.execute(operation, "due"),
      useSpareReserve: (tx, bytes) => shard.useSpareReserve(tx, bytes),
      checkDiskSpace: (tx) => shard.checkDiskSpace(tx),
      publish: (tx, events, target) => this.#publishRuns(tx, events, target),
      isUnfinished: (tx, key, id) => overlap.mustWait(tx, key, id),
      whenFree: (topicId, dueAt) => {
        const topic = this.catalog.byId(topicId);
        const delayed = topic?.delayedChanges?.oldest;
        if (delayed !== undefined && delayed.calledAt < dueAt) return delayed.ended;
        return topic?.isHeld ? shard.sliced.ended : undefined;
      },
      isClosed: (topicId) => this.catalog.byId(topicId)?.away !== undefined,
      onPublished: (runs) => listener.scheduleRuns(runs),
      onRefused: (topicId, { name, error }) => {
        const topic = this.catalog.byId(topicId)?.name ?? topicId;
        listener.scheduleRefused(`Schedule ${name} of ${topic} did not run: ${error.message}`);
      },
      onError: (error) => listener.scheduleFailed(error),
    });
  }

  #openConsumers(options: EventsModelOptions): ConsumerManager {
    const { catalog, groups, dispatcher } = this;
    return new ConsumerManager({
      ...options,
      catalog,
      groups,
      dispatcher,
      unanswered: this.#unanswered,
      settler: this.#outcomeWriter,
      responses: this.responses,
      results: this.results,
    });
  }

  #dispatchListener(listener: EventMetricsListener): DispatchListener {
    return {
      started: (delivery) => this.leases.started(delivery),
      stopped: (delivery) => this.leases.stopped(delivery),
      delivered: (events) => listener.delivered(events),
      fired: (due, count) => listener.fireLag(Math.max(0, this.#clock.now() - due), count),
      timedOut: (delivery) => {
        listener.timedOut(delivery.events.length);
        const isExpected = delivery.isWithMember || delivery.member?.isBrief === true;
        const error = isExpected
          ? noResponseErrorMessages.tooLate(delivery.ackTimeoutMs)
          : noResponseErrorMessages.notBack;
        // The writer repeats an outcome that it cannot store.
        this.#outcomeWriter.settle(delivery, { ok: false, error }).catch(() => undefined);
      },
      done: (delivery) => this.#outcomeWriter.settleForConsumer(delivery, { ok: true }),
      dropped: (delivery) => {
        this.inWork.dropped(delivery);
        this.#successors.deliveryEnded(delivery);
      },
    };
  }

  /**
   * Builds the in-memory state from the stored data, without writing or firing anything. The
   * returned function starts the model, after which events fire as they become due.
   */
  *load(): Steps<() => void> {
    const loader = new StartupLoader({
      ...this,
      shard: this.#shard,
      clock: this.#clock,
      firing: this.#firing,
    });
    this.#alarm.hold();
    yield* loader.load();
    yield* this.dedup.load();
    return () => this.#start(loader);
  }

  #start(loader: StartupLoader): void {
    const left = this.inWork.load();
    this.#alarm.release();
    const topics = loader.topicsToStart();
    this.#findLeftOverWork(this.#shard.tip, this.#groupsOf(topics));
    this.#shard.run((tx) => {
      this.consumers.forgetUnused(tx, topics);
      for (const topic of this.#existing(topics)) this.groups.clampPositions(tx, topic);
    });
    this.dispatcher.open.key = this.#ensureKey();
    loader.startGroups();
    recoverDeliveriesAfterCrash({ ...this, settler: this.#outcomeWriter }, left, this.#shard.tip);
    this.schedules.start();
    this.dedup.start(this.#unflushedBytesMax);
    restoreMissingDedupIds({ ...this, shard: this.#shard }, this.#clock.now());
    this.retention.start();
    this.lifecycle.indexGroups(this.#groupsOf(topics));
  }

  /** Rebuilds the in-memory state after the shard rolled back the writes that onWrite() has got. */
  rebuild(view: ReadView): void {
    // A rebuild that throws may leave groups partly loaded, so the next one reads all their rows.
    const lost = this.#lostRows;
    this.#lostRows = undefined;
    const topics = reloadRolledBackTopics(view, {
      ...this,
      changedTopics: this.#changedTopics,
      lost,
      firing: this.#firing,
      onRemoved: (topic) => this.#topicRemoved(topic),
    });
    const groups = this.#groupsOf(topics);
    this.#findLeftOverWork(view, groups);
    this.dispatcher.rebuilt(view);
    this.dedup.rolledBack(view);
    this.changes.rolledBack();
    this.results.waiters.wakeAll();
    for (const group of groups) this.dispatcher.applyLimits(group);
    this.#changedTopics.forget(Number.POSITIVE_INFINITY);
    this.#lostRows = new LostGroupRows();
  }

  readonly onWrite: WriteListener = (start, end, index) => {
    this.#changedTopics.add(start, end, index);
    this.#lostRows?.add(start, end);
  };

  rebuildGradually(snapshot: ReadView, index: LogIndex, keepOldRows: KeepOldRows): Steps<void> {
    return this.#following.begin(snapshot, index, keepOldRows);
  }

  /** Makes a new follower's first refresh load all topics as of record `index`. */
  followFrom(index: LogIndex): void {
    this.#lostRows = undefined;
    this.#following.startFrom(index);
  }

  /** See FollowerTopicLoader.isStarting. */
  get isFollowerStarting(): boolean {
    return this.#following.isStarting;
  }

  /** See FollowerTopicLoader.isUnloaded(). */
  isUnloaded(topic: Topic): boolean {
    return this.#following.isUnloaded(topic);
  }

  close(): void {
    this.#unanswered.close();
    this.#outcomeWriter.flush();
    this.leases.storeAll();
    this.consumers.close();
    storeRateLimitRefunds(this.#shard, this.allGroups());
    this.history.watchers.end();
    this.results.waiters.wakeAll();
    this.inWork.close();
    this.schedules.close();
    this.#alarm.close();
    this.dispatcher.close();
    this.retention.close();
    this.dedup.close();
  }

  /**
   * Stores the events of `list`. The returned object is reused, so it is valid only until the next
   * publish.
   */
  publish(tx: Transaction, list: EventList, how: PublisherOptions): PublishOutcome {
    const outcome = this.#publisher.publish(tx, list, how);
    this.#reportStored(tx, how.namespaceId);
    return outcome;
  }

  /**
   * Fires the overdue events of each topic in which `list` has an event that is due now, so that the
   * latter follow them. No cancel or reschedule may be in progress in `tx`.
   */
  fireOverdue(tx: Transaction, list: EventList, namespaceId: number): void {
    // The alarm does not wake the topics that a pausable operation holds.
    const mayBeLate = this.#alarm.isLate(tx.now) || tx.dependOnRows !== undefined;
    const isDryRun = tx.atFinish !== undefined;
    // A full disk would refuse the additional rows, and with them a duplicate or an acknowledgement.
    if (!mayBeLate || isDryRun || this.#shard.cause !== undefined) return;
    for (const name of topicsWithDueEvents(list, tx.now)) {
      const topic = this.catalog.find(topicRef(namespaceId, name));
      if (topic !== undefined) this.#firing.fireOverdue(tx, topic.partitions);
    }
  }

  /** Publishes an extra run of a schedule at a client's request. */
  runSchedule(tx: Transaction, { id }: Topic, name: string): ManualRunReceipt {
    return this.schedules.runNow(tx, { topicId: id, name });
  }

  #reportStored(view: Transaction, namespaceId: number): void {
    const { published, pending, bytes } = this.#publisher.outcome;
    this.retention.backlog.added(published);
    if (published > 0) this.onStored?.({ view, namespaceId, pending, bytes });
  }

  /** Publishes the events, replacing any unfinished events that have the same ids. */
  publishReplacing(tx: Transaction, events: ReplacementRequest): ReplacementResult {
    this.largeBatches.beforePublish(tx, events.list, events.namespaceId);
    const result = this.runs.whileReplacing(() =>
      publishReplacingSameIds(tx, this.#replacement, events),
    );
    this.afterReplacing(tx, events, result);
    return result;
  }

  /** Hands the runs, batches and steps of the replaced events over to the published ones. */
  afterReplacing(
    tx: Transaction,
    { list, namespaceId }: Pick<ReplacementRequest, "list" | "namespaceId">,
    { outcome, isSpared }: Pick<ReplacementResult, "outcome" | "isSpared">,
  ): void {
    moveLinks(tx, this, { list, namespaceId, outcome, isSpared });
    this.runs.afterReplacing(tx, { list, namespaceId }, outcome);
  }

  /**
   * Scans for events that `list` would replace but that the dedup index does not list, because
   * their id was published too often. Returns undefined if there is no such id.
   */
  findUnindexed(list: EventList, namespaceId: number): Promise<EventLocation[]> | undefined {
    return findUnindexedEventsToReplace(this.#replacement, list, namespaceId);
  }

  get #replacement(): ReplacementDependencies {
    const { catalog, changes, groups } = this;
    const { open } = this.dispatcher;
    const publish = this.publish.bind(this);
    return { catalog, changes, groups, publish, successors: this.#successors, open };
  }

  /**
   * Ensures that the partition wakes up by `due`, the earliest due time of newly added pending
   * events.
   */
  expect(partition: Partition, due: number): void {
    this.#firing.expect(partition, due);
  }

  /**
   * The model's shared wall-clock timer, which keeps one wake-up time for each registered object.
   */
  get alarm(): Alarm {
    return this.#alarm;
  }

  get sliced(): Shard["sliced"] {
    return this.#shard.sliced;
  }

  get areWritersDelayed(): boolean {
    return this.#shard.areWritersDelayed;
  }

  /** Makes what becomes due in a topic from now on wait for a call (topics/delayed-changes.ts). */
  delayDueWork(ref: TopicRef, call: Promise<unknown>, signal?: DelayedChange["signal"]): void {
    const topic = this.catalog.find(ref);
    if (topic === undefined) return;
    const changes = (topic.delayedChanges ??= new DelayedChanges());
    const end = (): void => {
      changes.remove(change);
      const { oldest } = changes;
      if (oldest === undefined) topic.delayedChanges = undefined;
      if (oldest?.calledAt !== change.calledAt) this.resume(topic);
    };
    const change = { calledAt: this.#shard.now, ended: call.then(end, end), signal };
    changes.add(change);
  }

  /** Continues to fire and deliver the events of a topic that was held (topic-holds.ts). */
  resume(topic: Topic): void {
    this.largeBatches.backlog.resume(topic);
    if (this.catalog.byId(topic.id) !== topic) return;
    for (const partition of topic.partitions) this.#firing.arm(partition);
    for (const group of this.groups.of(topic).values()) this.dispatcher.requestPump(group);
  }

  /** Yields the groups of all topics. */
  *allGroups(): Iterable<Group> {
    for (const topic of this.catalog.topics()) yield* this.groups.of(topic).values();
  }

  #existing(topics: readonly Topic[]): Topic[] {
    return topics.filter((topic) => this.catalog.byId(topic.id) === topic);
  }

  #groupsOf(topics: readonly Topic[]): Group[] {
    return this.#existing(topics).flatMap((topic) => Array.from(this.groups.of(topic).values()));
  }

  /** Finds the ended subscriptions, the tasks of batches and the messages that the rows contain. */
  #findLeftOverWork(view: ReadView, groups: Iterable<Group>): void {
    this.consumers.reload(groups);
    this.results.batches.maintenance.load(view);
    this.results.outbox.load(view);
  }

  /** Returns the secret key that signs delivery ids, creating it at the first startup. */
  #ensureKey(): Buffer {
    const stored = this.#shard.tip.get(deliveryIdSecretKey);
    if (stored !== undefined) return Buffer.from(stored);
    const key = Buffer.from(this.#random.bytes(SIP_KEY_BYTES));
    this.#shard.run((tx) => tx.put(deliveryIdSecretKey, key));
    return key;
  }

  #created(topic: Topic): void {
    this.lifecycle.connectPartitions(topic);
    for (const listener of this.onTopicCreated) listener(topic);
  }

  #topicRemoved(topic: Topic): void {
    this.lifecycle.unloadTopic(topic);
    this.retention.forget(topic.id);
    this.dedup.removed(topic);
    this.onTopicRemoved(topic);
  }

  #publishRuns(
    tx: Transaction,
    events: readonly OccurrenceEvent[],
    { topicId, keepsOrder }: { readonly topicId: number; readonly keepsOrder: boolean },
  ): PublishOutcome {
    this.list.encodeAll(events);
    const namespaceId = this.catalog.namespaceOf(topicId);
    this.fireOverdue(tx, this.list, namespaceId);
    const outcome = this.publish(tx, this.list, { namespaceId, keepsOrder });
    assert(
      outcome.errors === 0,
      "The occurrences of a schedule must be events that can be published",
    );
    return outcome;
  }

  /**
   * Publishes previously accepted events without a duplicate check, and returns their new offsets.
   */
  #publishAgain(
    tx: Transaction,
    { topic, ...place }: { readonly topic: TopicRef } & Omit<PublisherOptions, "namespaceId">,
    events: readonly (Uint8Array | ListedEvent)[],
  ): number[] {
    const list = new EventList();
    list.scanEach(events);
    // An event that earlier rules have accepted may count as malformed today.
    list.error.fill(0);
    const namespaceId = topicRefNamespaceId(topic);
    const how = { namespaceId, knownIds: "replace", ...place } as const;
    const outcome = this.#publisher.publish(tx, list, how);
    const { pending } = outcome;
    if (pending > 0) this.onStored?.({ view: tx, namespaceId, pending, bytes: 0, isMoved: true });
    return events.map((_, i) => outcome.offset[i] as number);
  }

  #becameFired(partition: Partition, spans: readonly FiredSpan[]): void {
    const last = spans.at(-1);
    if (last === undefined) return;
    partition.onChanged();
    partition.durableSequence = last.sequence + last.count;
    for (const at of partition.positions) at.offer(spans);
    this.results.fired(partition, spans);
    const { watchers } = this.history;
    if (!watchers.has(partition.topic)) return;
    const fired = { kind: "fired", time: this.#clock.now() } as const;
    for (const span of spans) watchers.notifySpan(partition, span, fired);
  }
}
