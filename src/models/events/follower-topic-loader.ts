/**
 * Brings the topics of a follower up to a newer snapshot. It loads only those that have changed, one
 * at a time. Until a topic's turn, its rows are still read from the previous snapshot, so that they
 * match its state in memory.
 */
import type { LogIndex } from "../../base/ids.ts";
import type { Steps } from "../../base/steps.ts";
import type { Clock } from "../../ports/clock.ts";
import type { KeepOldRows } from "../../shard/shard-options.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { ChangedTopicTracker } from "./changed-topic-tracker.ts";
import type { DedupIndexMaintainer } from "./dedup/dedup-index-maintainer.ts";
import { FollowerIdIndexer } from "./dedup/follower-id-indexer.ts";
import type { DeliveryDispatcher } from "./deliveries/dispatcher.ts";
import type { GroupRegistry } from "./groups/groups.ts";
import { preloadScheduleRuns } from "./preloaded-topic.ts";
import type { EventResultStore } from "./results/event-results.ts";
import type { ScheduleRunner } from "./schedules/schedule-runner.ts";
import type { TopicLifecycle } from "./topic-lifecycle.ts";
import type { TopicCatalog } from "./topics/catalog.ts";
import { topicIdOfRow } from "./topics/rows.ts";
import { SteppedRowReader } from "./topics/stepped-row-reader.ts";
import type { Topic } from "./topics/topic.ts";

interface FollowerTopicLoaderDependencies {
  readonly clock: Clock;
  readonly changedTopics: ChangedTopicTracker;
  readonly catalog: TopicCatalog;
  readonly groups: GroupRegistry;
  readonly lifecycle: TopicLifecycle;
  readonly dispatcher: DeliveryDispatcher;
  readonly schedules: ScheduleRunner;
  readonly dedup: DedupIndexMaintainer;
  readonly results: EventResultStore;
  readonly onRemoved: (topic: Topic) => void;
}

export class FollowerTopicLoader {
  readonly #changes: ChangedTopicTracker;
  readonly #unloaded = new WeakSet<Topic>();
  readonly #deps: FollowerTopicLoaderDependencies;
  readonly #ids: FollowerIdIndexer;
  #isStarting = false;

  constructor(deps: FollowerTopicLoaderDependencies) {
    this.#deps = deps;
    this.#changes = deps.changedTopics;
    this.#ids = new FollowerIdIndexer(deps.dedup, deps.catalog);
  }

  /** Makes the next refresh load all topics as of record `index`. */
  startFrom(index: LogIndex): void {
    this.#isStarting = true;
    this.#changes.addAll(index);
  }

  /** Whether a new follower still lacks some of its topics. */
  get isStarting(): boolean {
    return this.#isStarting;
  }

  /** Whether a topic is in the catalog already, but looks empty until its turn. */
  isUnloaded(topic: Topic): boolean {
    return this.#unloaded.has(topic);
  }

  /** Loads the catalog as of record `index`, and returns the steps that load the changed topics. */
  begin(snapshot: ReadView, index: LogIndex, keepOldRows: KeepOldRows): Steps<void> {
    if (this.#isStarting && this.#deps.catalog.size === 0) {
      keepOldRows((key) => topicIdOfRow(key) !== undefined);
      return this.#loadFirst(snapshot, index, keepOldRows);
    }
    this.#loadCatalog(snapshot, index);
    return this.#beginTopics(snapshot, index, keepOldRows);
  }

  /** An empty catalog has nothing that must switch in one step. */
  *#loadFirst(snapshot: ReadView, index: LogIndex, keepOldRows: KeepOldRows): Steps<void> {
    const reader = new SteppedRowReader(() => snapshot);
    yield* this.#deps.catalog.loadFirst(reader, (topic) => this.#unloaded.add(topic));
    yield* this.#beginTopics(snapshot, index, keepOldRows);
  }

  #beginTopics(snapshot: ReadView, index: LogIndex, keepOldRows: KeepOldRows): Steps<void> {
    const { catalog, dedup } = this.#deps;
    dedup.index.reload(snapshot);
    const changed = this.#changes.isAll
      ? Array.from(catalog.topics())
      : this.#changes.topicIds().flatMap((id) => catalog.byId(id) ?? []);
    const topics = changed.filter(({ away }) => away === undefined);
    const positions = new Map<number | undefined, number>(topics.map(({ id }, at) => [id, at]));
    const showNew = (count: number): void =>
      keepOldRows((key) => (positions.get(topicIdOfRow(key)) ?? -1) >= count);
    showNew(0);
    return this.#load(topics, { snapshot, index, showNew });
  }

  #loadCatalog(snapshot: ReadView, index: LogIndex): void {
    const { catalog, onRemoved } = this.#deps;
    const { added, removed } = catalog.load(snapshot, this.#changes.catalogRows());
    // A topic that has moved is a new object, even if none of its other rows has changed.
    for (const topic of added) {
      this.#changes.addTopic(topic.id, index);
      this.#unloaded.add(topic);
    }
    for (const topic of removed) {
      this.#ids.removed(topic);
      onRemoved(topic);
    }
  }

  /** `showNew` makes readers see the new rows of the first `count` topics. */
  *#load(
    topics: readonly Topic[],
    {
      snapshot,
      index,
      showNew,
    }: { snapshot: ReadView; index: LogIndex; showNew(count: number): void },
  ): Steps<void> {
    const { clock, groups, lifecycle, dispatcher, schedules, results } = this.#deps;
    const context = {
      reader: new SteppedRowReader(() => snapshot),
      time: { now: clock.monotonic(), wall: clock.now() },
      onExpired: () => {},
    };
    for (const [at, topic] of topics.entries()) {
      const preloaded = yield* lifecycle.preload(topic, context);
      const hasSchedules = this.#changes.hasSchedulesOf(topic.id);
      const runs = hasSchedules ? yield* preloadScheduleRuns(topic.id, context) : undefined;
      showNew(at + 1);
      lifecycle.loadForReads(snapshot, topic, preloaded);
      this.#unloaded.delete(topic);
      for (const group of groups.of(topic).values()) dispatcher.applyLimits(group);
      if (runs !== undefined) {
        schedules.forgetTopic(topic.id);
        schedules.add(runs);
      }
      yield* this.#ids.index({ view: () => snapshot, reader: context.reader }, topic);
      if (at + 1 < topics.length) yield;
    }
    yield* this.#ids.dropCovered(snapshot);
    results.waiters.wakeAll();
    this.#changes.forget(index);
    this.#isStarting = false;
  }
}
