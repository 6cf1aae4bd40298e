/** Implements the topic and partition methods of EventsApi. */
import { assert } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import { nearestName, correctObviousTypo } from "../../base/nearest-name.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import { firstFiredSequence } from "../../models/events/topics/fired-log.ts";
import { readPartitionEndOffset } from "../../models/events/topics/partition-checkpoint.ts";
import type { Partition } from "../../models/events/topics/partition.ts";
import { firstOffsetFromBlockKey } from "../../models/events/topics/rows.ts";
import { topicRefName, topicRefNamespaceId } from "../../models/events/messages/topic-ref.ts";
import type { TopicRef } from "../../models/events/messages/topic-ref.ts";
import type { Topic } from "../../models/events/topics/topic.ts";
import type { Shard } from "../../shard/shard.ts";
import type { PartitionInfo, SchedulerStatus, TopicInfo, TopicSettings } from "./events-api.ts";
import type { DeliveryLagStats } from "./delivery-lag-stats.ts";
import { WORKFLOW_TOPIC_PREFIX } from "../../models/events/run-data/run-types.ts";
import type { Waiting } from "./event-counts.ts";

/** The maximum number of topic names searched for a typo suggestion. */
const COMPARED_MAX = 1000;

/** Returns true if the user may see the topic with this name. */
export type TopicVisibilityFilter = (topic: string) => boolean;
const isAny: TopicVisibilityFilter = () => true;

const HINT_LETTERS_MIN = 4;

export class TopicAdmin {
  readonly #shard: Shard;
  readonly #model: EventsModel;
  readonly #fireLag: DeliveryLagStats;

  constructor(options: {
    readonly shard: Shard;
    readonly model: EventsModel;
    fireLag: DeliveryLagStats;
  }) {
    this.#shard = options.shard;
    this.#model = options.model;
    this.#fireLag = options.fireLag;
  }

  async configure(topic: TopicRef, settings: Partial<TopicSettings>): Promise<TopicInfo> {
    const { catalog } = this.#model;
    const configured = await this.#shard.execute((tx) => catalog.configure(tx, topic, settings));
    this.#model.retention.touch(configured.id);
    return topicInfo(configured);
  }

  async pause(ref: TopicRef, paused: boolean): Promise<TopicInfo> {
    const { catalog, groups, dispatcher } = this.#model;
    const topic = await this.#shard.execute((tx) => {
      const found = catalog.ensure(tx, ref);
      catalog.pause(tx, found, paused);
      return found;
    });
    for (const group of groups.of(topic).values()) dispatcher.applyPauseState(group);
    return topicInfo(topic);
  }

  list(namespaceId: number): Promise<readonly TopicInfo[]> {
    return this.#model.reads.map(this.#knownIn(namespaceId), topicInfo);
  }

  remove(topic: TopicRef): Promise<boolean> {
    return this.#shard.execute((tx) => this.#model.catalog.remove(tx, topic));
  }

  async partitions(topic: TopicRef | undefined, namespaceId: number): Promise<PartitionInfo[]> {
    const { catalog, reads } = this.#model;
    const topics = topic === undefined ? this.#knownIn(namespaceId) : [catalog.get(topic)];
    return reads.map(partitionsOf(topics), (each) => this.#partitionInfo(each));
  }

  /** The number of topics in all namespaces, excluding placeholders created only by subscribing. */
  get count(): number {
    let count = 0;
    for (const { awaited } of this.#model.catalog.topics()) if (awaited === undefined) count++;
    return count;
  }

  /** Returns a "did you mean" warning if the topic does not exist but a similar name does. */
  typoWarning(ref: TopicRef, isVisible: TopicVisibilityFilter = isAny): string | undefined {
    const name = topicRefName(ref);
    // Short names such as "t1" and "s1" all look similar, so they get no hint.
    if (name.length < HINT_LETTERS_MIN) return undefined;
    // Starters and workers of a workflow take its name from the same definition.
    if (name.startsWith(WORKFLOW_TOPIC_PREFIX)) return undefined;
    const nearest = nearestName(name, this.#typoCandidates(ref, isVisible));
    if (nearest === undefined) return undefined;
    return `Topic ${name} has no events yet: did you mean ${nearest}?`;
  }

  /**
   * Throws NOT_FOUND if the topic does not exist but a nearly identical name does. Otherwise a typo
   * would report success while leaving the intended topic untouched.
   */
  refuseMistyped(ref: TopicRef, isVisible: TopicVisibilityFilter = isAny): void {
    const name = topicRefName(ref);
    const meant = correctObviousTypo(name, this.#typoCandidates(ref, isVisible));
    if (meant === undefined) return;
    throw new CronosError(
      "NOT_FOUND",
      `Topic ${name} does not exist: did you mean ${meant}? If not, configure ${name} first`,
    );
  }

  /** Returns the candidate names for a typo suggestion, or none if the topic exists. */
  #typoCandidates(ref: TopicRef, isVisible: TopicVisibilityFilter): readonly string[] {
    const topic = this.#model.catalog.find(ref);
    if (topic !== undefined && topic.awaited === undefined) return [];
    const names: string[] = [];
    for (const { name, awaited } of this.#model.catalog.topicsIn(topicRefNamespaceId(ref))) {
      if (awaited === undefined && isVisible(name) && names.push(name) >= COMPARED_MAX) break;
    }
    return names;
  }

  /** Returns the namespace's topics, excluding placeholders created only by subscribing. */
  #knownIn(namespaceId: number): Topic[] {
    const topics = Array.from(this.#model.catalog.topicsIn(namespaceId));
    return topics.filter(({ awaited }) => awaited === undefined);
  }

  /** Sums the status over `topics` (default: all), optionally for one partition number only. */
  async schedulerStatus(
    number: number | undefined,
    topics: Iterable<Topic> = this.#model.catalog.topics(),
  ): Promise<SchedulerStatus> {
    const sum = { pending: 0, ready: 0 };
    await this.#model.reads.map(partitionsOf([...topics]), (partition) => {
      if (number === undefined || partition.number === number) this.#addWaiting(sum, partition);
    });
    return { ...sum, delayMsAverage: this.#fireLag.averageMs, delayMsMax: this.#fireLag.maxMs };
  }

  /** Counts the waiting events of all topics at one moment. */
  waitingNow(): Waiting {
    const sum = { pending: 0, ready: 0 };
    for (const each of partitionsOf(this.#model.catalog.topics())) this.#addWaiting(sum, each);
    return sum;
  }

  #addWaiting(sum: { pending: number; ready: number }, partition: Partition): void {
    sum.pending += partition.pending;
    sum.ready += this.#readyIn(partition);
  }

  /** Counts the fired events that the slowest group has not received yet. */
  #readyIn(partition: Partition): number {
    let ready = 0;
    for (const at of partition.positions) ready = Math.max(ready, at.waiting);
    if (partition.positions.size > 0) return ready;
    // Without a group, every fired event is ready, except those that retention has already removed.
    return partition.nextSequence - firstFiredSequence(this.#shard.tip, partition);
  }

  #partitionInfo(partition: Partition): PartitionInfo {
    const { durable } = this.#shard;
    const end = readPartitionEndOffset(durable, partition);
    let firstOffset = end;
    const { blocksPrefix, blocksEnd } = partition;
    for (const [key] of durable.range(blocksPrefix, blocksEnd, { limit: 1 })) {
      firstOffset = firstOffsetFromBlockKey(key);
    }
    assert(firstOffset <= end, "Blocks must lie before the next offset");
    return {
      topic: partition.topic.name,
      partition: partition.number,
      highWatermark: end,
      firstOffset,
      lastOffset: end - 1,
      bytes: partition.bytes,
    };
  }
}

function* partitionsOf(topics: Iterable<Topic>): Iterable<Partition> {
  for (const { partitions } of topics) yield* partitions;
}

function topicInfo(topic: Topic): TopicInfo {
  return {
    topic: topic.name,
    ...topic.settings,
    deadLetterRetentionMs: topic.settings.deadLetterRetentionMs ?? 0,
    createdAt: topic.createdAt,
    paused: topic.isPaused,
    pending: topic.pending,
  };
}
