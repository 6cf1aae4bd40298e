/**
 * Loads and unloads the in-memory state of a topic: at startup, after a rollback, when the topic is
 * deleted, and when it moves between shards.
 */
import type { Steps } from "../../base/steps.ts";
import { CONSUMER_RECONNECT_TIMEOUT_MS } from "../../base/reconnect-times.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Shard } from "../../shard/shard.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { WaitingReplacementTracker } from "./publish/waiting-replacement-tracker.ts";
import type { EventResultStore } from "./results/event-results.ts";
import type { Alarm } from "./timing/alarm.ts";
import type { TopicCatalog } from "./topics/catalog.ts";
import type { ConsumerManager } from "./deliveries/consumers.ts";
import type { DedupIndexMaintainer } from "./dedup/dedup-index-maintainer.ts";
import type { DeliveryDispatcher } from "./deliveries/dispatcher.ts";
import type { DueEventScheduler } from "./publish/firing.ts";
import type { Delivery, Group } from "./groups/group.ts";
import type { GroupRegistry, KnownGroupRows } from "./groups/groups.ts";
import { isSingleEventDelivery, putLease } from "./deliveries/lease-row.ts";
import type { LeaseStore } from "./deliveries/leases.ts";
import type { ScheduleRunner } from "./schedules/schedule-runner.ts";
import type { RetentionRunner } from "./retention/retention-runner.ts";
import { rateLimitWindowsPrefix } from "./topics/rows.ts";
import type { DeliveryOutcomeWriter } from "./deliveries/delivery-outcome-writer.ts";
import type { Partition } from "./topics/partition.ts";
import { restorePartitionCounters } from "./topics/partition-checkpoint.ts";
import type { TopicRef } from "./messages/topic-ref.ts";
import type { Topic, TopicRow } from "./topics/topic.ts";
import { indexDeadLetters } from "./groups/dead-indexer.ts";
import type { EventHistory } from "./history/event-history.ts";
import { deletePartitionsExcept } from "./topics/divided-rows.ts";
import { encodeGroupPosition } from "./topics/position.ts";
import type { WorkflowRuns } from "./runs/workflow-runs.ts";
import type { GroupPreloadContext, PreloadedGroup } from "./groups/preloaded-group.ts";
import { preloadGroups } from "./preloaded-topic.ts";
import type { PreloadedTopic } from "./preloaded-topic.ts";
import type { LargeBatches } from "./results/large-batches.ts";

interface TopicLifecycleDependencies {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly alarm: Alarm;
  readonly catalog: TopicCatalog;
  readonly groups: GroupRegistry;
  readonly firing: DueEventScheduler;
  readonly successors: WaitingReplacementTracker;
  readonly dispatcher: DeliveryDispatcher;
  readonly settler: DeliveryOutcomeWriter;
  readonly leases: LeaseStore;
  readonly consumers: ConsumerManager;
  readonly schedules: ScheduleRunner;
  readonly dedup: DedupIndexMaintainer;
  readonly retention: RetentionRunner;
  readonly history: EventHistory;
  readonly results: EventResultStore;
  readonly runs: WorkflowRuns;
  readonly largeBatches: LargeBatches;
}

interface OpenTopicOptions {
  /** Whether this shard's dedup index already has the topic's event ids. */
  readonly hasIds: boolean;
  readonly preloaded?: PreloadedTopic | undefined;
}

/** The parts of a topic's state that were read in steps. */
interface PreloadedRows extends Pick<PreloadedTopic, "groups"> {
  readonly backlog?: Topic["backlog"];
}

type KnownRows = KnownGroupRows & Pick<PreloadedRows, "backlog">;

export class TopicLifecycle {
  /** Called when a topic was created or loaded, and whenever Partition.onChanged is. */
  onChanged: (topicId: number) => void = () => {};
  /** The rows of the topic that a move had closed before the start, until the move's code takes them. */
  closedAtStart: PreloadedTopic | undefined;
  readonly #parts: TopicLifecycleDependencies;
  readonly #fire = (partition: Partition): void => this.#parts.firing.fire(partition);

  constructor(parts: TopicLifecycleDependencies) {
    this.#parts = parts;
  }

  /**
   * Stops all work on a topic, so that its data no longer changes and can move to `targetShard`,
   * which is stored as Topic.away. Deliveries that can outlive the move are stored as leases, and
   * consumers are asked to resubscribe. Returns the remaining lease time in ms of each delivery in
   * progress, by delivery id.
   */
  closeTopic(topic: Topic, targetShard: number): Map<string, number> {
    const { shard, clock, catalog, groups, dispatcher, settler } = this.#parts;
    for (const { group, storeAgain } of dispatcher.open) if (group.topic === topic) storeAgain?.();
    settler.flush();
    const out = [...dispatcher.open].filter(({ group }) => group.topic === topic);
    const leased = new Set(out.filter(survivesTopicMove));
    shard.run((tx) => {
      tx.useReserve();
      for (const delivery of leased) putLease(tx, delivery);
      // Store the positions of ephemeral groups, so that they move with the topic. They are
      // normally kept only in memory.
      for (const { ephemeral, partitions } of groups.of(topic).values()) {
        if (!ephemeral) continue;
        for (const at of partitions.values()) tx.put(at.key, encodeGroupPosition(at.position()));
      }
      catalog.replace(tx, topic.ref, { ...topic.row, away: targetShard });
    });
    for (const delivery of out) {
      if (leased.has(delivery) || delivery.isSettling) continue;
      dispatcher.revoke(delivery, "Its topic has moved to another shard");
    }
    for (const group of groups.of(topic).values()) {
      for (const member of Array.from(group.members.values())) {
        const held = [...member.deliveries].filter((delivery) => leased.has(delivery));
        member.leave();
        const heldIds = held.map(({ deliveryId }) => deliveryId);
        member.subscriber.moved?.({ group: group.name, heldIds, hasAnswered: member.hasAnswered });
      }
    }
    for (const delivery of out) dispatcher.drop(delivery);
    this.unloadTopic(topic);
    const now = clock.monotonic();
    const inWork = [...leased].filter(({ startedAt }) => startedAt !== undefined);
    return new Map(inWork.map(({ deliveryId, endsAt }) => [deliveryId, Math.ceil(endsAt - now)]));
  }

  /**
   * Loads a topic from storage and resumes work on it, after it was stopped for a move between
   * shards.
   */
  openTopic(ref: TopicRef, row: TopicRow, { hasIds, preloaded }: OpenTopicOptions): void {
    const { shard, alarm, catalog, groups, firing, schedules, dedup } = this.#parts;
    const topic = shard.run((tx) => {
      tx.useReserve();
      const isOther = String(catalog.find(ref)?.held) !== String(row.held);
      const opened = catalog.replace(tx, ref, { ...row, away: undefined });
      if (row.held !== undefined) deletePartitionsExcept(tx, row.id, row.held);
      this.loadTopic(tx, opened, preloaded);
      const outdated = isOther ? groups.of(opened).values() : [];
      for (const group of outdated) groups.dropIndex(tx, group);
      return opened;
    });
    topic.hasArrived = true;
    for (const partition of topic.partitions) firing.arm(partition);
    if (preloaded === undefined) schedules.loadTopic(shard.tip, topic.id);
    else schedules.add(preloaded.scheduleRuns);
    dedup.opened(shard.tip, topic, hasIds);
    for (const group of groups.of(topic).values()) {
      this.startGroup(group, preloaded?.groups.get(group.id));
    }
    this.indexGroups(groups.of(topic).values());
    alarm.setAfter({ wake: () => this.#removeDeserted(topic) }, CONSUMER_RECONNECT_TIMEOUT_MS);
  }

  /** Removes the ephemeral groups whose subscribers did not follow the topic to this shard. */
  #removeDeserted(topic: Topic): void {
    const { shard, catalog, groups } = this.#parts;
    const removing = shard.execute((tx) => {
      if (catalog.byId(topic.id) !== topic) return;
      for (const group of Array.from(groups.of(topic).values())) {
        const isOld = group.createdAt < tx.now - CONSUMER_RECONNECT_TIMEOUT_MS / 2;
        if (group.ephemeral && isOld && !group.isInUse) groups.remove(tx, group);
      }
    });
    // If this fails, the next startup removes the groups.
    removing.catch(() => {});
  }

  /** Restores a loaded group's leases and limits, and ends what waits for its skipped events. */
  startGroup(group: Group, preloaded?: PreloadedGroup): void {
    const { shard, dispatcher, leases, results } = this.#parts;
    const { tip } = shard;
    results.groupStarted(group);
    leases.load(tip, group);
    dispatcher.applyLimits(group);
    const prefix = rateLimitWindowsPrefix(group.topic.id, group.id);
    const stale = group.limiter?.restore(tip, prefix, preloaded?.keyUsage) ?? [];
    if (stale.length > 0) shard.run((tx) => stale.forEach((row) => tx.delete(row)));
  }

  /** Reads in steps what loadTopic() or loadForReads() would otherwise read at once. */
  *preload(topic: Topic, context: GroupPreloadContext): Steps<PreloadedRows> {
    const groups = yield* preloadGroups(topic.id, context);
    return { groups, backlog: yield* this.#parts.largeBatches.backlog.read(topic, context.reader) };
  }

  /** Works like loadForReads(), and queues the work that the topic's rows call for. */
  loadTopic(view: ReadView, topic: Topic, known?: KnownRows): void {
    this.loadForReads(view, topic, known);
    this.#parts.successors.load(view, topic);
    this.#parts.runs.timers.load(view, topic);
  }

  /** Builds the in-memory state of a topic's partitions and groups from their rows. */
  loadForReads(view: ReadView, topic: Topic, known?: KnownRows): void {
    const { groups, consumers } = this.#parts;
    this.connectPartitions(topic);
    for (const partition of topic.partitions) restorePartitionCounters(view, partition);
    this.#parts.largeBatches.load(view, topic, known?.backlog);
    for (const removedGroup of groups.load(view, topic, known)) {
      consumers.end(removedGroup, `Group ${removedGroup.name} could not be stored`);
    }
  }

  /** Starts indexing the dead letters of the groups that have no complete index. */
  indexGroups(some: Iterable<Group>): void {
    const unindexed = [...some].filter(({ isIndexed }) => !isIndexed);
    void indexDeadLetters(this.#parts, unindexed);
  }

  /**
   * Makes the topic's partitions fire their due events when the alarm wakes them, and report their
   * changes to background work.
   */
  connectPartitions(topic: Topic): void {
    const onChanged = (): void => {
      this.#parts.retention.touch(topic.id);
      this.onChanged(topic.id);
    };
    // The dead letters of a topic that has moved here expire even if nothing else happens in it.
    if (topic.settings.deadLetterRetentionMs) this.#parts.retention.touch(topic.id);
    for (const partition of topic.partitions) {
      partition.onWake = this.#fire;
      partition.onChanged = onChanged;
    }
    onChanged();
  }

  /**
   * Ends the timers, watchers and subscriptions of a topic that was deleted or is moving to another
   * shard.
   */
  unloadTopic(topic: Topic): void {
    const { alarm, groups, consumers, schedules, history, results } = this.#parts;
    schedules.forgetTopic(topic.id);
    history.watchers.end(topic);
    results.waiters.wakeTopics([topic]);
    for (const partition of topic.partitions) alarm.cancel(partition);
    for (const group of groups.of(topic).values()) {
      for (const at of group.partitions.values()) alarm.cancel(at);
      groups.unindex(group);
      consumers.end(group, `Topic ${topic.name} was deleted`);
    }
  }
}

/**
 * Returns whether the delivery stays valid when its topic moves to another shard. A delivery of
 * several events does not, because only this process knows its id.
 */
export function survivesTopicMove(delivery: Delivery): boolean {
  return isSingleEventDelivery(delivery) && !delivery.isSettling && delivery.heldBackEvents === 0;
}
