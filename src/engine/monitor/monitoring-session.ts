/**
 * The operator's view of events: backlogs, timelines, event histories, failures and bulk tasks.
 * Every request is bounded in rows and time regardless of the number of events, and returns only
 * durable data.
 */
import { CronosError } from "../../base/errors.ts";
import { checkWellFormedUnicode } from "../../base/well-formed.ts";
import type { EventWatcher } from "../../models/events/history/topic-watchers.ts";
import { compileContentFilter } from "../../models/events/monitor/event-filter.ts";
import type { TimeAxis } from "../../models/events/monitor/time-bins.ts";
import type { Topic } from "../../models/events/topics/topic.ts";
import { deleteKeysAccessRequest, listKeysAccessRequest } from "../operations/key-requests.ts";
import {
  redactPayload,
  redactedTextPlaceholder,
  maySeePayloads,
} from "../operations/payload-permissions.ts";
import type { TopicAndPayload } from "../operations/payload-permissions.ts";
import type { UserStore } from "../auth/user-store.ts";
import { createRescheduleChange } from "../events/event-lookup-and-change.ts";
import type { DeadLetter, Schedule } from "../events/events-api.ts";
import type { MonitorDependencies } from "./budget.ts";
import { checkTimeRange } from "./filter.ts";
import type { EventFilter } from "./filter.ts";
import { checkBulkTaskRequest, requiredOperationByTaskAction } from "./bulk-task.ts";
import type { BulkTask, BulkTaskRequest, BulkTaskRow } from "./bulk-task.ts";
import type { BulkTaskRunner } from "./bulk-task-runner.ts";
import { listAuditLog } from "./list-audit-log.ts";
import type { AuditLogPage, AuditLogQuery } from "./list-audit-log.ts";
import { listKeys } from "./list-keys.ts";
import type { KeysPage, KeysQuery } from "./list-keys.ts";
import type { EventRateRecorder, EventRateRecorderDependencies } from "./event-rate-recorder.ts";
import { readEventRates } from "./read-rates.ts";
import type { EventRates, EventRatesQuery } from "./read-rates.ts";
import type {
  ListedSchedule,
  ScheduleRunsQuery,
  ScheduleRuns,
  SchedulesPage,
  SchedulesQuery,
} from "./schedule-lists.ts";
import type { DeadLetterSearchQuery } from "./search-dead-letters.ts";
import type { FoundEvent, WithPayloadSize, SearchPage, SearchQuery } from "./search-events.ts";
import type { GroupStatus, TopicStatus } from "./topic-status.ts";
import type { TopicTimelinesResult } from "./timelines.ts";
import type {
  DeadLetterErrors,
  EventStateAndHistory,
  TopicMonitoringReader,
} from "./topic-monitoring-reader.ts";
import type { MonitorAccessFilter } from "./access-filter.ts";
import type { NamespaceWaits } from "../common/namespace-waits.ts";

/**
 * How long startTask() waits. Most tasks finish in this time, so the response reports them as done.
 */
const TASK_WAIT_MS = 200;
/** The interval assumed for recorded rates when this node is not recording them. */
const INTERVAL_MS_USUAL = 10_000;

/** The state shared by the monitors of all viewers. */
export interface SharedMonitorState
  extends MonitorDependencies, Pick<EventRateRecorderDependencies, "series"> {
  readonly reads: () => TopicMonitoringReader;
  readonly tasks: BulkTaskRunner;
  readonly rates: EventRateRecorder;
  readonly users: UserStore;
  readonly namespaceWaits: NamespaceWaits;
}

export interface TimelineQuery extends TimeAxis {
  readonly topic?: string | undefined;
  /** The maximum number of topics, and the topic name after which the page starts. */
  readonly limit: number;
  readonly after?: string | undefined;
}

export class MonitoringSession {
  readonly #parts: SharedMonitorState;
  readonly #viewer: MonitorAccessFilter;

  constructor(parts: SharedMonitorState, viewer: MonitorAccessFilter) {
    this.#parts = parts;
    this.#viewer = viewer;
  }

  /** Returns each topic's status, or undefined if it was deleted. The caller checks permissions. */
  topics(names: readonly string[]): Promise<readonly (TopicStatus | undefined)[]> {
    return this.#parts.reads().topics(names.map((name) => this.#idOf(name)));
  }

  /** Returns each group's status, or undefined if it was deleted. The caller checks permissions. */
  groups(
    names: readonly { readonly topic: string; readonly group: string }[],
  ): Promise<readonly (GroupStatus | undefined)[]> {
    const groupRefs = names.map(({ topic, group }) => ({ topicId: this.#idOf(topic), group }));
    return this.#parts.reads().groups(groupRefs);
  }

  async timeline(
    query: TimelineQuery,
  ): Promise<TopicTimelinesResult & { readonly next?: string | undefined }> {
    const { after = "", limit } = query;
    const all = await this.#topicsOf("listPartitions", query);
    const topics = all.filter(({ name }) => name > after);
    const read = await this.#parts.reads().timeline(topicIdsOf(topics.slice(0, limit)), query);
    const next = read.topics.length < topics.length ? read.topics.at(-1)?.topic : undefined;
    return this.#durable({ ...read, next });
  }

  async search(query: SearchQuery): Promise<SearchPage<FoundEvent>> {
    const topics = await this.#topicsOf("replay", query);
    const filter = await this.#allowedFilter("replay", topics, query);
    return this.#shownPage("replay", await this.#parts.reads().search(topicIdsOf(topics), filter));
  }

  /** Returns an event's current state and history, or undefined if the id is unknown. */
  async eventDetails(topicName: string, id: string): Promise<EventStateAndHistory | undefined> {
    this.#viewer.require("get", topicName);
    checkWellFormedUnicode("Event id", id);
    const life = await this.#parts.reads().life(this.#idOf(topicName), id);
    if (life === undefined) return undefined;
    const { whereabouts: found } = life;
    const shown = found && {
      ...found,
      event: redactPayload(this.#viewer.access, "get", found.event),
    };
    return this.#durable({ ...life, whereabouts: shown });
  }

  /**
   * Reports the topic's events as they fire and as their deliveries end. Returns a function that
   * stops watching. The watcher ends with an error if the namespace is moved or removed.
   */
  watch(topic: string, watcher: EventWatcher & { ended(error?: CronosError): void }): () => void {
    const viewer = this.#viewer;
    viewer.require("replay", topic);
    const unwatch = this.#parts.reads().watch(viewer.topic(topic).id, watcher);
    const stop = (): void => {
      remove();
      unwatch();
    };
    const scope = { path: viewer.namespace, namespaceId: () => viewer.namespaceId };
    const remove = this.#parts.namespaceWaits.add(scope, (error) => {
      stop();
      watcher.ended(error);
    });
    return stop;
  }

  async deadLetters(
    query: DeadLetterSearchQuery,
  ): Promise<SearchPage<WithPayloadSize<DeadLetter>>> {
    const topics = await this.#topicsOf("listDeadLetters", query);
    const filter = await this.#allowedFilter("listDeadLetters", topics, query);
    const { places: _, ...page } = await this.#parts
      .reads()
      .deadLetters(topicIdsOf(topics), filter);
    return this.#shownPage("listDeadLetters", page);
  }

  async deadErrors(query: Pick<EventFilter, "topic" | "group">): Promise<DeadLetterErrors> {
    const topics = await this.#topicsOf("listDeadLetters", query);
    return this.#durable(await this.#parts.reads().deadErrors(topicIdsOf(topics), query));
  }

  async rates(query: EventRatesQuery): Promise<EventRates> {
    const topics = await this.#topicsOf("listPartitions", query);
    await this.#parts.reads().checkGroup(topicIdsOf(topics), query);
    const { series, clock, rates } = this.#parts;
    const intervalMs = rates.intervalMs || INTERVAL_MS_USUAL;
    return readEventRates({ series, intervalMs, clock }, this.#viewer, query);
  }

  async schedules(query: SchedulesQuery): Promise<SchedulesPage<ListedSchedule>> {
    const topics = await this.#scheduleTopics(query);
    const page = await this.#parts.reads().schedules(topicIdsOf(topics), query);
    const { access } = this.#viewer;
    const schedules = page.schedules.map((each) => redactPayload(access, "listSchedules", each));
    return this.#durable({ ...page, schedules });
  }

  /** Adds the latest run to schedules that the viewer has already been allowed to list. */
  withLastRuns(schedules: readonly Schedule[]): Promise<readonly ListedSchedule[]> {
    const idOf = ({ topic }: Schedule): number => this.#viewer.find(topic)?.id ?? 0;
    return this.#parts.reads().withLastRuns(schedules.map((each) => [idOf(each), each]));
  }

  async runs(query: ScheduleRunsQuery): Promise<SchedulesPage<ScheduleRuns>> {
    const topics = await this.#scheduleTopics(query);
    checkTimeRange(query, this.#parts.clock.now());
    return this.#durable(await this.#parts.reads().runs(topicIdsOf(topics), query));
  }

  async keys(query: KeysQuery): Promise<KeysPage> {
    return this.#durable(await listKeys(this.#parts, this.#viewer, query));
  }

  async changes(query: AuditLogQuery): Promise<AuditLogPage> {
    return this.#durable(await listAuditLog(this.#parts.users.changes, this.#viewer, query));
  }

  async startTask(request: BulkTaskRequest): Promise<BulkTask> {
    const { tasks, clock } = this.#parts;
    const { action, filter, at } = request;
    checkBulkTaskRequest(request);
    this.#requireAction(request);
    // Read permission is required too, because a filter's matches reveal the events' content.
    const topics = action === "delete-keys" ? [] : await this.#topicsOf("replay", filter);
    await this.#parts.reads().checkGroup(topicIdsOf(topics), filter);
    compileContentFilter(filter);
    if (at !== undefined) createRescheduleChange(at, clock.now());
    const allowed = { ...request, filter: await this.#allowedFilter("replay", topics, filter) };
    await this.#parts.shard.backpressure();
    const { namespaceId, userName } = this.#viewer;
    const topicId = filter.topic === undefined ? undefined : this.#viewer.topic(filter.topic).id;
    const id = await tasks.add({ namespaceId, topicId }, allowed, userName);
    await tasks.waitUntilIdle(id, TASK_WAIT_MS);
    return this.task(id);
  }

  /** Lists the tasks that the viewer may see, newest first, excluding dry runs. */
  tasks(): Promise<readonly BulkTask[]> {
    this.#requireTasks();
    const shown = this.#parts.tasks.all.filter((task) => task.dryRun !== true && this.#shows(task));
    return this.#durable(shown.toReversed().map((task) => this.#shownTask(task)));
  }

  async task(id: number): Promise<BulkTask> {
    this.#requireTasks();
    const task = this.#parts.tasks.find(id);
    if (task !== undefined && this.#shows(task)) return this.#durable(this.#shownTask(task));
    // Include the id as `job` too, because clients of /api/v1/jobs read that field.
    const details = { task: id, job: id };
    throw new CronosError("NOT_FOUND", `Task ${id} does not exist`, { details });
  }

  async setTaskState(id: number, state: "running" | "paused" | "stopped"): Promise<BulkTask> {
    this.#requireAction(await this.task(id));
    await this.#parts.tasks.setState(id, state);
    return this.task(id);
  }

  #requireAction({ action, filter: { topic, prefix = "" } }: BulkTaskRequest): void {
    const viewer = this.#viewer;
    if (action !== "delete-keys")
      return viewer.require(requiredOperationByTaskAction[action], topic);
    viewer.requireAccess(deleteKeysAccessRequest(prefix, viewer.namespace));
    viewer.requireAccess(listKeysAccessRequest(viewer.namespace));
  }

  /** Throws unless the viewer may read either events or keys. */
  #requireTasks(): void {
    const viewer = this.#viewer;
    if (!viewer.allows(listKeysAccessRequest(viewer.namespace))) viewer.require("replay");
  }

  #shows({ namespaceId, filter: { topic, prefix = "" } }: BulkTaskRow): boolean {
    const viewer = this.#viewer;
    if (namespaceId !== viewer.namespaceId) return false;
    if (topic !== undefined) return viewer.may("replay", topic);
    const { ranges = [] } = deleteKeysAccessRequest(prefix, viewer.namespace);
    return viewer.allows({ ...listKeysAccessRequest(viewer.namespace), ranges });
  }

  /**
   * Hides a task's search text from viewers who may not see payloads, since it reveals their
   * content.
   */
  #shownTask(task: BulkTask): BulkTask {
    const { topic = "", text, skipsPayloads = false } = task.filter;
    if (text === undefined || skipsPayloads || this.#viewer.seesPayloads(topic)) return task;
    return { ...task, filter: { ...task.filter, text: redactedTextPlaceholder } };
  }

  /** Excludes payloads from a text search if the viewer may not see them. */
  async #allowedFilter<Filter extends EventFilter>(
    operation: string,
    topics: readonly Topic[],
    filter: Filter,
  ): Promise<Filter> {
    const { access } = this.#viewer;
    if (access === undefined || filter.text === undefined) return filter;
    const { reads } = this.#parts.model;
    const seen = await reads.map(topics, ({ name }) => maySeePayloads(access, operation, name));
    return seen.includes(false) ? { ...filter, skipsPayloads: true } : filter;
  }

  #shownPage<Item extends TopicAndPayload>(
    operation: string,
    page: SearchPage<Item>,
  ): Promise<SearchPage<Item>> {
    const items = page.items.map((item) => redactPayload(this.#viewer.access, operation, item));
    return this.#durable({ ...page, items });
  }

  /**
   * Returns the topics whose schedules to list. A missing topic gives an empty list, not an error.
   */
  async #scheduleTopics({ topic }: SchedulesQuery): Promise<readonly Topic[]> {
    this.#viewer.require("listSchedules", topic);
    const isMissing = topic !== undefined && this.#viewer.find(topic) === undefined;
    return isMissing
      ? []
      : this.#parts.model.reads.steps(this.#viewer.topics("listSchedules", topic));
  }

  #topicsOf(
    operation: Parameters<MonitorAccessFilter["require"]>[0],
    filter: Pick<EventFilter, "topic" | "from" | "to">,
  ): Promise<Topic[]> {
    this.#viewer.require(operation, filter.topic);
    checkTimeRange(filter, this.#parts.clock.now());
    return this.#parts.model.reads.steps(this.#viewer.topics(operation, filter.topic));
  }

  /** Returns the topic's id, or the unused id 0 if it does not exist. */
  #idOf(name: string): number {
    return this.#viewer.find(name)?.id ?? 0;
  }

  /**
   * Returns the result once the state that it was read from is durable. Throws UNAVAILABLE if this
   * node may have lost leadership.
   */
  async #durable<Answer>(answer: Answer): Promise<Answer> {
    const { shard } = this.#parts;
    await shard.tipDurable();
    void shard.current;
    return answer;
  }
}

export function topicIdsOf(topics: readonly Topic[]): number[] {
  return topics.map(({ id }) => id);
}
