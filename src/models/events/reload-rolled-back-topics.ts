/**
 * Loads topics again after a failed append has rolled their writes back. The cost follows the lost
 * writes and the open deliveries, and not the number of topics.
 */
import type { ReadView } from "../../store/base-tree.ts";
import type { ChangedTopicTracker } from "./changed-topic-tracker.ts";
import type { DeliveryDispatcher } from "./deliveries/dispatcher.ts";
import type { LostGroupRows } from "./groups/lost-group-rows.ts";
import type { DueEventScheduler } from "./publish/firing.ts";
import type { ScheduleRunner } from "./schedules/schedule-runner.ts";
import type { TopicLifecycle } from "./topic-lifecycle.ts";
import type { TopicCatalog } from "./topics/catalog.ts";
import type { Topic } from "./topics/topic.ts";

interface ReloadDependencies {
  /** Has the lost writes. The caller clears it when everything is rebuilt. */
  readonly changedTopics: ChangedTopicTracker;
  readonly lost: LostGroupRows | undefined;
  readonly catalog: TopicCatalog;
  readonly lifecycle: TopicLifecycle;
  readonly dispatcher: DeliveryDispatcher;
  readonly firing: DueEventScheduler;
  readonly schedules: ScheduleRunner;
  readonly onRemoved: (topic: Topic) => void;
}

/** Returns the topics that were loaded. If it throws, it can be called again. */
export function reloadRolledBackTopics(view: ReadView, deps: ReloadDependencies): Topic[] {
  const { changedTopics, lost, catalog, lifecycle, dispatcher, firing, schedules } = deps;
  const { updated, added, removed } = catalog.load(view, changedTopics.catalogRows());
  for (const { id } of added) changedTopics.addTopic(id, 0);
  for (const topic of removed) deps.onRemoved(topic);
  // The outcome of a delivery can wait for a lost record without having written to its topic.
  const ids = new Set([
    ...changedTopics.topicIds(),
    ...updated.map(({ id }) => id),
    ...Array.from(dispatcher.open, ({ group }) => group.topic.id),
  ]);
  const topics = Array.from(ids).flatMap((id) => catalog.byId(id) ?? []);
  for (const topic of topics) {
    if (topic.away === undefined) lifecycle.loadTopic(view, topic, { lost });
    for (const partition of topic.partitions) firing.arm(partition);
    if (!changedTopics.hasSchedulesOf(topic.id)) continue;
    schedules.forgetTopic(topic.id);
    schedules.loadTopic(view, topic.id);
  }
  return topics;
}
