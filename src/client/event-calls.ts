/**
 * Implements the event operations that consist of one request and one response. An operation uses
 * its dedicated rpc if there is one, because every server version supports it. The other operations
 * use DataService.Call. retries.ts decides which calls are retried after a lost connection.
 */
import { CronosError, isCronosError } from "../base/errors.ts";
import { stringifyNumberValues } from "../base/number-text.ts";
import type {
  DeadLetterSelector,
  EventSelector,
  EventsApi,
  EventState,
  GroupInfo,
  Page,
  SeekPosition,
} from "../engine/events/events-api.ts";
import type { JobSelector } from "../engine/events/job-selector.ts";
import { plainDataEventOperations } from "../engine/operations/event-operations.ts";
import { checkGroupLimits } from "../models/events/groups/group-limits.ts";
import {
  groupInfoFromMessage,
  groupLimitsToMessage,
} from "../protocols/grpc/messages/convert-groups.ts";
import {
  changedEventsFromCounts,
  topicSettingsToRequest,
  scheduleInputToRequest,
  deadLetterFromMessage,
  partitionInfoFromMessage,
  scheduleFromMessage,
  eventFromMessage,
  topicInfoFromMessage,
} from "../protocols/grpc/messages/convert-messages.ts";
import { isErrorCode } from "../protocols/grpc/messages/grpc-status.ts";
import type {
  CancelRequest,
  CancelResponse,
  DeleteTopicResponse,
  GetEventRequest,
  ListConsumerGroupsResponse,
  ListBlockedKeysResponse,
  ListDeadLettersResponse,
  ListPartitionsResponse,
  ListPendingResponse,
  ListSchedulesResponse,
  ListTopicsResponse,
  PreviewScheduleResponse,
  PublishResponse,
  PurgeDeadLettersRequest,
  PurgeDeadLettersResponse,
  RedriveDeadLettersResponse,
  RescheduleRequest,
  RescheduleResponse,
  RetentionResponse,
  RunScheduleResponse,
  SchedulerStatusMessage,
} from "../protocols/grpc/messages/messages.ts";
import type { ServiceName } from "../protocols/grpc/messages/proto-file.ts";
import type { RpcClient } from "./rpc-client.ts";
import { createRemoteOperationRunner } from "./remote-data.ts";

/**
 * The operations that are hand-written, because they take several messages or are on the hot path.
 */
type HandWrittenOperation =
  | "publish"
  | "publishBatch"
  | "subscribe"
  | "work"
  | "replay"
  | "createGroup";

export type EventRpcOperations = Omit<EventsApi, HandWrittenOperation>;

interface Row<Args extends readonly unknown[], Result> {
  readonly service: ServiceName;
  readonly rpc: string;
  readonly request: (...args: Args) => object;
  /** Converts the rpc's response message to the operation's result. */
  readonly result: (answer: never) => Result;
  /** The result to return for NOT_FOUND. If omitted, NOT_FOUND is thrown. */
  readonly missing?: { readonly result: Result };
}

type Rows = {
  readonly [Name in keyof EventRpcOperations]?: Row<
    Parameters<EventRpcOperations[Name]>,
    Awaited<ReturnType<EventRpcOperations[Name]>>
  >;
};

/**
 * Returns a helper that describes one rpc of `service`: its name, and the converters for its
 * request and response.
 */
function rowsOf(service: ServiceName) {
  return <Args extends readonly unknown[], Answer, Result>(
    rpc: string,
    request: (...args: Args) => object,
    result: (answer: Answer) => Result,
  ): Row<Args, Result> => ({ service, rpc, request, result });
}

const events = rowsOf("EventService");
const schedules = rowsOf("ScheduleService");
const topics = rowsOf("TopicService");
const groups = rowsOf("ConsumerGroupService");
const partitions = rowsOf("PartitionService");

function orUndefined<Args extends readonly unknown[], Result>(
  row: Row<Args, Result>,
): Row<Args, Result | undefined> {
  return { ...row, missing: { result: undefined } };
}

const rows: Rows = {
  cancel: events("Cancel", selectorRequest, (answer: CancelResponse) => answer.cancelled_count),
  cancelEvents: events("Cancel", selectorRequest, (answer: CancelResponse) => {
    return changedEventsFromCounts(answer.cancelled_count, answer);
  }),
  reschedule: events("Reschedule", rescheduleRequest, (answer: RescheduleResponse) => {
    return answer.rescheduled_count;
  }),
  rescheduleEvents: events("Reschedule", rescheduleRequest, (answer: RescheduleResponse) => {
    return changedEventsFromCounts(answer.rescheduled_count, answer);
  }),
  eventState: orUndefined(
    events("GetEventState", eventRequest, (answer: { readonly state: EventState }) => answer.state),
  ),
  get: orUndefined(events("GetEvent", eventRequest, eventFromMessage)),
  listPending: events(
    "ListPending",
    ({ topic, from, to, limit, after }) => {
      return { topic, from_ts: from, to_ts: to, limit, page_token: after };
    },
    (answer: ListPendingResponse) => pageOf(answer.events.map(eventFromMessage), answer),
  ),

  listDeadLetters: events(
    "ListDeadLetters",
    ({ topic, group, limit, after }) => {
      return { topic, consumer_group: group, limit, page_token: after };
    },
    (answer: ListDeadLettersResponse) =>
      pageOf(answer.dead_letters.map(deadLetterFromMessage), answer),
  ),
  redriveDeadLetters: events(
    "RedriveDeadLetters",
    deadLetterRequest,
    (answer: RedriveDeadLettersResponse) => answer.redriven_count,
  ),
  purgeDeadLetters: events(
    "PurgeDeadLetters",
    deadLetterRequest,
    (answer: PurgeDeadLettersResponse) => answer.purged_count,
  ),

  schedule: schedules("CreateSchedule", scheduleInputToRequest, scheduleFromMessage),
  listSchedules: schedules(
    "ListSchedules",
    (topic) => ({ topic }),
    (answer: ListSchedulesResponse) => answer.schedules.map(scheduleFromMessage),
  ),
  pauseSchedule: schedules(
    "PauseSchedule",
    (topic, name, paused) => ({ topic, name, resume: !paused }),
    scheduleFromMessage,
  ),
  runSchedule: schedules(
    "RunSchedule",
    (topic, name) => ({ topic, name }),
    ({ message_id: id, offset, partition_id, schedule_ts: at }: RunScheduleResponse) => {
      return { id, partition: partition_id, offset, at, duplicate: false };
    },
  ),
  deleteSchedule: schedules("DeleteSchedule", (topic, name) => ({ topic, name }), wasDeleted),
  previewSchedule: schedules(
    "PreviewSchedule",
    ({ cron, timeZone, startAt, endAt }, { count, from } = {}) => {
      const times = { start_ts: startAt, end_ts: endAt, from_ts: from };
      return { cron, time_zone: timeZone, count, ...times };
    },
    (answer: PreviewScheduleResponse) => answer.run_ts,
  ),

  configureTopic: topics("ConfigureTopic", topicSettingsToRequest, topicInfoFromMessage),
  listTopics: topics(
    "ListTopics",
    () => ({}),
    (answer: ListTopicsResponse) => answer.topics.map(topicInfoFromMessage),
  ),
  pauseTopic: topics(
    "PauseTopic",
    (topic, paused) => ({ topic, resume: !paused }),
    topicInfoFromMessage,
  ),
  deleteTopic: topics("DeleteTopic", (topic) => ({ topic }), wasDeleted),

  getGroup: groups("ListConsumerGroups", (group) => ({ group_id: group }), groupInfos),
  listGroups: groups("ListConsumerGroups", (topic) => ({ topic }), groupInfos),
  deleteGroup: groups("DeleteGroup", (group, topic) => ({ group_id: group, topic }), wasDeleted),
  pauseGroup: groups(
    "PauseGroup",
    (group, topic, paused) => ({ group_id: group, topic, resume: !paused }),
    groupInfoFromMessage,
  ),
  limitGroup: groups(
    "LimitGroup",
    (group, topic, limits) => {
      // Validate here, because a limit of 0 is invalid but would mean "no limit" on the wire.
      checkGroupLimits(limits);
      return { group_id: group, topic, limits: groupLimitsToMessage(limits) };
    },
    groupInfoFromMessage,
  ),
  listBlockedKeys: groups(
    "ListBlockedKeys",
    ({ topic, group, limit, after }) => ({ topic, group_id: group, limit, page_token: after }),
    (answer: ListBlockedKeysResponse) => {
      const keys = answer.keys.map(({ key, message_id: id, waiting }) => ({ key, id, waiting }));
      return pageOf(keys, answer);
    },
  ),
  seekGroup: groups(
    "SeekGroup",
    (group, topic, { partition, position }) => {
      const where = partition === undefined ? {} : { partition_id: partition };
      return { group_id: group, topic, ...where, ...seekFields(position) };
    },
    groupInfoFromMessage,
  ),

  listPartitions: partitions(
    "ListPartitions",
    (topic) => ({ topic }),
    (answer: ListPartitionsResponse) => answer.partitions.map(partitionInfoFromMessage),
  ),
  schedulerStatus: partitions(
    "GetSchedulerStatus",
    (partition = -1) => ({ partition_id: partition }),
    (answer: SchedulerStatusMessage) => ({
      pending: answer.active_timers,
      ready: answer.ready_events,
      delayMsAverage: answer.avg_delay_ms,
      delayMsMax: answer.max_delay_ms,
    }),
  ),
  runRetention: partitions(
    "RunRetention",
    ({ partition = -1, topic, maxAgeMs, maxBytes, minOffset } = {}) => {
      const limits = {
        max_age_ms: maxAgeMs,
        max_size_bytes: maxBytes,
        min_offset: minOffset,
        has_max_age: maxAgeMs !== undefined,
        has_max_size: maxBytes !== undefined,
        has_min_offset: minOffset !== undefined,
      };
      return { partition_id: partition, topic, ...limits };
    },
    (answer: RetentionResponse) => {
      throwIfFailed(answer);
      const { events_removed: eventsRemoved, events_held_back: eventsHeldBack } = answer;
      return { eventsRemoved, bytesFreed: answer.bytes_freed, eventsHeldBack };
    },
  ),
};

/** Creates a function for each event operation that runs the operation on the server. */
export function createEventRpcOperations(calls: RpcClient, rpcs: Rows = rows): EventRpcOperations {
  const callContext = { calls, namespace: calls.namespace };
  const functions = Object.entries(plainDataEventOperations).map(([name, operation]) => {
    const row: Row<never, unknown> | undefined = rpcs[name as keyof Rows];
    if (row !== undefined) return [name, callOf(calls, row)] as const;
    const run = createRemoteOperationRunner(`events.${name}`, operation);
    return [name, (...args: unknown[]) => run(callContext, args)] as const;
  });
  // The cast is safe: the compiler checks that the table of operations lists every function.
  return Object.fromEntries(functions) as unknown as EventRpcOperations;
}

function callOf(calls: RpcClient, row: Row<never, unknown>) {
  return async (...args: never): Promise<unknown> => {
    try {
      return row.result(await calls.call<never>(row.service, row.rpc, row.request(...args)));
    } catch (error) {
      if (row.missing !== undefined && isCronosError(error, "NOT_FOUND")) return row.missing.result;
      throw error;
    }
  };
}

/** Throws the error in a response whose `success` is false. */
export function throwIfFailed(answer: Failure & { readonly success: boolean }): void {
  if (!answer.success) throw errorFromResponse(answer);
}

type Failure = Pick<PublishResponse, "error" | "error_code">;

export function errorFromResponse({ error, error_code: code }: Failure): CronosError {
  return new CronosError(isErrorCode(code) ? code : "INVALID_ARGUMENT", error);
}

function eventRequest(topic: string, id: string): GetEventRequest {
  return { topic, message_id: id };
}

function selectorRequest({ topic, ids, prefix, meta, unlessEnded }: JobSelector): CancelRequest {
  return {
    topic,
    message_ids: ids ?? [],
    meta: stringifyNumberValues(meta ?? {}),
    ...(prefix === undefined ? {} : { prefix }),
    ...(unlessEnded === true ? { unless_ended: true } : {}),
  };
}

function rescheduleRequest(selector: EventSelector, at: number): RescheduleRequest {
  return { ...selectorRequest(selector), schedule_ts: at };
}

function deadLetterRequest({ topic, group, ids }: DeadLetterSelector): PurgeDeadLettersRequest {
  return { topic, consumer_group: group ?? "", message_ids: ids ?? [] };
}

function seekFields(position: SeekPosition): { offset: number } | { due_ts: number } {
  if (position === "latest") return { offset: -1 };
  if (position === "earliest") return { offset: 0 };
  return "time" in position ? { due_ts: position.time } : { offset: position.offset };
}

function wasDeleted({ deleted }: DeleteTopicResponse): boolean {
  return deleted;
}

function groupInfos(answer: ListConsumerGroupsResponse): GroupInfo[] {
  return answer.groups.map(groupInfoFromMessage);
}

function pageOf<Item>(
  items: readonly Item[],
  { next_page_token: next }: { readonly next_page_token: string },
): Page<Item> {
  return next === "" ? { items } : { items, next };
}
