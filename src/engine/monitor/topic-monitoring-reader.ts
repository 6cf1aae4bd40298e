/**
 * The monitor's reads that run on a topic's own shard. Arguments and results are plain data, so
 * they can cross processes. The caller checks permissions. Deleted topics are skipped.
 */
import { findEventsById } from "../../models/events/dedup/find-event.ts";
import type { Group } from "../../models/events/groups/group.ts";
import type { EventWatcher } from "../../models/events/history/topic-watchers.ts";
import { inspectStoredEvent } from "../../models/events/monitor/event-inspection.ts";
import type { EventInspection } from "../../models/events/monitor/event-inspection.ts";
import { deadLetterCounter } from "../../models/events/monitor/incremental-counters.ts";
import type { TimeAxis } from "../../models/events/monitor/time-bins.ts";
import type { TimedEventHistoryEntry } from "../../models/events/topics/history-entry.ts";
import { scheduleKey } from "../../models/events/topics/rows.ts";
import type { Topic } from "../../models/events/topics/topic.ts";
import { mapAsyncInSlices } from "../../ports/map-in-slices.ts";
import { RowsLockedError } from "../../shard/cross-shard-hooks.ts";
import type { Schedule } from "../events/events-api.ts";
import { TimeBudget, IncrementalCountRunner } from "./budget.ts";
import { matchingGroups } from "./filter.ts";
import type { EventFilter } from "./filter.ts";
import { storeTaskProgress } from "./bulk-task-progress.ts";
import { planNextTaskStep } from "./bulk-task-step.ts";
import type { BulkTaskStep, BulkTaskStepDependencies } from "./bulk-task-step.ts";
import type { BulkTaskRow } from "./bulk-task.ts";
import type { StatisticsPoint, EventRateRecorder } from "./event-rate-recorder.ts";
import { listScheduleRuns, listSchedules, withLastRun } from "./schedule-lists.ts";
import type {
  ListedSchedule,
  ScheduleRunsQuery,
  ScheduleRuns,
  SchedulesPage,
  SchedulesQuery,
} from "./schedule-lists.ts";
import { summarizeDeadLetterErrors, searchDeadLetters } from "./search-dead-letters.ts";
import type {
  DeadLetterErrorSummary,
  DeadLetterPage,
  DeadLetterSearchQuery,
} from "./search-dead-letters.ts";
import { searchEvents, searchLocalPartitions } from "./search-events.ts";
import type { FoundEvent, ShardSearchPage, SearchPage, SearchQuery } from "./search-events.ts";
import { groupStatus, topicStatus } from "./topic-status.ts";
import type { GroupStatus, TopicStatus } from "./topic-status.ts";
import { TimelineReader } from "./timelines.ts";
import type { TopicTimelinesResult } from "./timelines.ts";
import { nonPrivateGroupsOfTopic } from "./access-filter.ts";

const HISTORY_NOTES_MAX = 200;

export type TopicIds = readonly number[];
type GroupFilter = Pick<EventFilter, "topic" | "group">;

export interface GroupRef {
  readonly topicId: number;
  readonly group: string;
}

export type TopicSchedule = readonly [topicId: number, schedule: Schedule];

export interface EventStateAndHistory {
  /** The event's current state, or undefined if it was cancelled or removed by retention. */
  readonly whereabouts: EventInspection | undefined;
  /** The event's history entries, oldest first. */
  readonly history: readonly TimedEventHistoryEntry[];
}

export interface DeadLetterErrors {
  readonly errors: readonly DeadLetterErrorSummary[];
  readonly complete: boolean;
}

/** The monitor's reads of topics. Lists of topic ids must be sorted by topic name. */
export interface TopicMonitoringReader {
  topics(ids: TopicIds): Promise<readonly (TopicStatus | undefined)[]>;
  groups(groupRefs: readonly GroupRef[]): Promise<readonly (GroupStatus | undefined)[]>;
  timeline(ids: TopicIds, axis: TimeAxis, now?: number): Promise<TopicTimelinesResult>;
  search(ids: TopicIds, query: SearchQuery): Promise<SearchPage<FoundEvent>>;
  life(topicId: number, id: string): Promise<EventStateAndHistory | undefined>;
  deadLetters(ids: TopicIds, query: DeadLetterSearchQuery): Promise<DeadLetterPage>;
  deadErrors(ids: TopicIds, filter: GroupFilter): Promise<DeadLetterErrors>;
  schedules(ids: TopicIds, query: SchedulesQuery): Promise<SchedulesPage<ListedSchedule>>;
  runs(ids: TopicIds, query: ScheduleRunsQuery): Promise<SchedulesPage<ScheduleRuns>>;
  withLastRuns(schedules: readonly TopicSchedule[]): Promise<readonly ListedSchedule[]>;
  /** Throws NOT_FOUND if the filter names a topic and a group that the topic does not have. */
  checkGroup(ids: TopicIds, filter: GroupFilter): Promise<void>;
  /**
   * Reports the topic's events as they fire and as their deliveries end. Returns a function that
   * stops watching.
   */
  watch(topicId: number, watcher: EventWatcher): () => void;
}

/** The calls that the monitor's background work makes to other shards. */
export interface RemoteMonitorCalls {
  /**
   * Runs a task step on the topic's shard and resolves once it is durable. Returns undefined if the
   * topic is local.
   */
  step(task: BulkTaskRow): Promise<Omit<BulkTaskStep, "change">> | undefined;
  /** Fetches the other shards' statistics for an interval. See EventRateRecorder. */
  points(time: number): Promise<readonly StatisticsPoint[]>;
}

export class LocalTopicMonitoringReader implements TopicMonitoringReader {
  readonly #deps: BulkTaskStepDependencies;
  readonly #rates: EventRateRecorder;
  readonly #tallies: IncrementalCountRunner;
  readonly #timelines: TimelineReader;

  constructor(deps: BulkTaskStepDependencies, rates: EventRateRecorder) {
    this.#deps = deps;
    this.#rates = rates;
    this.#tallies = new IncrementalCountRunner(deps);
    this.#timelines = new TimelineReader(deps, this.#tallies);
    deps.shard.attach(this.#timelines);
  }

  topics(ids: TopicIds) {
    return mapAsyncInSlices(this.#deps.clock, ids, (id) => topicStatus(this.#deps, id));
  }

  groups(groupRefs: readonly GroupRef[]) {
    return this.#deps.model.reads.map(groupRefs, ({ topicId, group: name }) => {
      const [topic] = this.#find([topicId]);
      const group = topic && this.#deps.model.groups.of(topic).get(name);
      return group && groupStatus(this.#deps, group);
    });
  }

  timeline(ids: TopicIds, axis: TimeAxis, now?: number) {
    return this.#timelines.read(this.#find(ids), axis, now);
  }

  async search(ids: TopicIds, query: SearchQuery) {
    await this.checkGroup(ids, query);
    return searchEvents(this.#deps, this.#find(ids), query);
  }

  /** Searches the local partitions of a divided topic. */
  async searchPart(topicId: number, query: SearchQuery): Promise<ShardSearchPage | undefined> {
    await this.checkGroup([topicId], query);
    const [topic] = this.#find([topicId]);
    return topic && searchLocalPartitions(this.#deps, topic, query);
  }

  async life(topicId: number, id: string) {
    const { shard, model, clock } = this.#deps;
    const [topic] = this.#find([topicId]);
    if (topic === undefined) return undefined;
    const stored = await model.changes.find(topic.ref, id);
    const { tip } = shard;
    // Fall back to the id index, because retention may have removed the event and left only its
    // dead letter.
    const location =
      stored ?? findEventsById({ tip, view: tip }, model.dedup.index, { topic, id }).places.at(-1);
    const groups = nonPrivateGroupsOfTopic(model, topic);
    const found =
      location && inspectStoredEvent(tip, location, { groups, open: model.dispatcher.open, clock });
    const { rows, recentAcks } = model.history;
    const acks = found ? groups.flatMap((group) => recentAcks.find(group, found.event) ?? []) : [];
    const notes = [...rows.read(tip, topic, { id, limit: HISTORY_NOTES_MAX }), ...acks];
    if (found === undefined && notes.length === 0) return undefined;
    return { whereabouts: found, history: notes.sort((a, b) => a.time - b.time) };
  }

  async deadLetters(ids: TopicIds, query: DeadLetterSearchQuery) {
    return searchDeadLetters(this.#deps, () => this.#groupsWithDeadLetters(ids, query), query);
  }

  async deadErrors(ids: TopicIds, filter: GroupFilter) {
    const { reads } = this.#deps.model;
    const dying = await this.#groupsWithDeadLetters(ids, filter);
    const isCounted = await this.#tallies.read(
      await reads.map(dying, deadLetterCounter),
      new TimeBudget(this.#deps),
    );
    const complete = isCounted && dying.every(({ isIndexed }) => isIndexed);
    return { errors: await reads.steps(summarizeDeadLetterErrors(dying)), complete };
  }

  schedules(ids: TopicIds, query: SchedulesQuery) {
    return listSchedules(this.#deps, this.#find(ids), query);
  }

  runs(ids: TopicIds, query: ScheduleRunsQuery) {
    return listScheduleRuns(this.#deps, this.#find(ids), query);
  }

  withLastRuns(schedules: readonly TopicSchedule[]) {
    return this.#deps.model.reads.map(schedules, ([topicId, schedule]) => {
      return withLastRun(this.#deps.shard.tip, schedule, scheduleKey(topicId, schedule.name));
    });
  }

  async checkGroup(ids: TopicIds, filter: GroupFilter): Promise<void> {
    if (filter.topic !== undefined) matchingGroups(this.#deps.model, this.#find(ids), filter);
  }

  watch(topicId: number, watcher: EventWatcher): () => void {
    const [topic] = this.#find([topicId]);
    return topic === undefined ? () => {} : this.#deps.model.history.watchers.add(topic, watcher);
  }

  /** Runs one step of a task that is stored on another shard. */
  async step(task: BulkTaskRow): Promise<Omit<BulkTaskStep, "change">> {
    const { shard, model } = this.#deps;
    await shard.backpressure();
    try {
      const { topicId, dryRun = false } = task;
      if (topicId !== undefined && !dryRun) model.changes.requireUnlocked(topicId);
    } catch (error) {
      if (!(error instanceof RowsLockedError)) throw error;
      return error.rerun(() => this.step(task));
    }
    const { row, count, change } = planNextTaskStep(this.#deps, task);
    if (count === 0 || task.dryRun === true) return { row, count };
    shard.run((tx) => {
      change(tx);
      storeTaskProgress(tx, row);
    });
    await shard.tipDurable();
    return { row, count };
  }

  points(time: number): Promise<readonly StatisticsPoint[]> {
    return this.#rates.pointsAt(time);
  }

  async #groupsWithDeadLetters(ids: TopicIds, filter: GroupFilter): Promise<Group[]> {
    const { model } = this.#deps;
    const found: Group[] = [];
    await model.reads.map(ids, (id) => {
      for (const group of matchingGroups(model, this.#find([id]), filter))
        if (group.deadLetters > 0) found.push(group);
    });
    return found;
  }

  #find(ids: TopicIds): Topic[] {
    const { catalog } = this.#deps.model;
    return ids.map((id) => catalog.byId(id)).filter((topic) => topic !== undefined);
  }
}
