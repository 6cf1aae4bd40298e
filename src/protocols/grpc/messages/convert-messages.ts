/**
 * Converts between gRPC messages and the types of the events API, for both the server and the
 * client. Where the API has an optional field, zero or empty on the wire means "not set".
 */
import { CronosError } from "../../../base/errors.ts";
import { stringifyIfNumber, stringifyNumberValues } from "../../../base/number-text.ts";
import type {
  ChangedEvents,
  DeadLetter,
  MissedPolicy,
  PartitionInfo,
  Schedule,
  ScheduleInput,
  StoredEvent,
  TopicInfo,
  TopicSettings,
} from "../../../engine/events/events-api.ts";
import type {
  CancelResponse,
  ConfigureTopicRequest,
  CreateScheduleRequest,
  DeadLetterMessage,
  EventMessage,
  MissedRuns,
  PartitionInfoMessage,
  ScheduleMessage,
  TopicInfoMessage,
} from "./messages.ts";

/** Returns `{ [name]: value }`, or `{}` if the value is undefined, 0 or "". */
export function fieldIfSet<Name extends string, Value>(
  name: Name,
  value: Value | undefined,
): { readonly [Key in Name]?: Value } {
  if (value === undefined || value === 0 || value === "") return {};
  return { [name]: value } as { readonly [Key in Name]: Value };
}

/** The number of events in each state, as reported by Cancel and Reschedule. */
type ChangedCounts = Omit<CancelResponse, "cancelled_count">;

export function changedEventsToCounts(events: ChangedEvents): ChangedCounts {
  return {
    pending_count: events.pending,
    ready_count: events.ready,
    retrying_count: events.retrying,
    running_count: events.running,
    finished_count: events.finished,
    unknown_count: events.unknown,
  };
}

export function changedEventsFromCounts(changed: number, counts: ChangedCounts): ChangedEvents {
  return {
    changed,
    pending: counts.pending_count,
    ready: counts.ready_count,
    retrying: counts.retrying_count,
    running: counts.running_count,
    finished: counts.finished_count,
    unknown: counts.unknown_count,
  };
}

export function eventToMessage(event: StoredEvent): EventMessage {
  return {
    message_id: event.id,
    schedule_ts: event.at,
    payload: event.payload,
    topic: event.topic,
    meta: event.meta,
    created_ts: event.createdAt,
    offset: event.offset,
    partition_id: event.partition,
    checksum: 0,
    term: 0,
    priority: event.priority ?? 0,
  };
}

/** Decodes a required event field. Throws INTERNAL if it is missing. */
export function eventFromMessage(message: EventMessage | null): StoredEvent {
  if (message === null) throw new CronosError("INTERNAL", "The server sent no event");
  return {
    topic: message.topic,
    id: message.message_id,
    at: message.schedule_ts,
    payload: message.payload,
    meta: message.meta,
    createdAt: message.created_ts,
    partition: message.partition_id,
    offset: message.offset,
    ...fieldIfSet("priority", message.priority),
  };
}

export function deadLetterToMessage(letter: DeadLetter): DeadLetterMessage {
  return {
    event: eventToMessage(letter),
    consumer_group: letter.group,
    attempts: letter.attempts,
    last_error: letter.lastError,
    dead_ts: letter.deadAt,
    stack: letter.stack ?? "",
  };
}

export function deadLetterFromMessage(message: DeadLetterMessage): DeadLetter {
  return {
    ...eventFromMessage(message.event),
    group: message.consumer_group,
    attempts: message.attempts,
    lastError: message.last_error,
    ...(message.stack === "" ? {} : { stack: message.stack }),
    deadAt: message.dead_ts,
  };
}

/**
 * Builds a partition's message. The caller fills in the node's name and the log's segment count.
 */
export function partitionInfoToMessage(info: PartitionInfo): PartitionInfoMessage {
  return {
    partition_id: info.partition,
    topic: info.topic,
    leader_id: "",
    replica_ids: [],
    high_watermark: info.highWatermark,
    last_offset: info.lastOffset,
    segment_count: 0,
    disk_usage_bytes: info.bytes,
    first_offset: info.firstOffset,
  };
}

export function partitionInfoFromMessage(message: PartitionInfoMessage): PartitionInfo {
  return {
    topic: message.topic,
    partition: message.partition_id,
    highWatermark: message.high_watermark,
    firstOffset: message.first_offset,
    lastOffset: message.last_offset,
    bytes: message.disk_usage_bytes,
  };
}

export function topicInfoToMessage(info: TopicInfo): TopicInfoMessage {
  return {
    ...(topicSettingsToRequest(info.topic, info) as Required<ConfigureTopicRequest>),
    created_ts: info.createdAt,
    pending_count: info.pending,
    paused: info.paused,
  };
}

export function topicInfoFromMessage(message: TopicInfoMessage): TopicInfo {
  return {
    topic: message.topic,
    ...(topicSettingsFromRequest(message) as TopicSettings),
    createdAt: message.created_ts,
    pending: message.pending_count,
    paused: message.paused,
  };
}

/**
 * The wire name of each topic setting. Unlike in other messages, 0 does not mean "not set" here.
 */
const settingNames = {
  partitions: "partitions",
  retentionMs: "retention_ms",
  retentionBytes: "retention_bytes",
  dedupTtlMs: "dedup_ttl_ms",
  maxAttempts: "max_attempts",
  ackTimeoutMs: "ack_timeout_ms",
  retryBackoffMs: "retry_backoff_ms",
  deadLetterRetentionMs: "dead_letter_retention_ms",
} as const satisfies Record<keyof TopicSettings, keyof ConfigureTopicRequest>;

const settingKeys = Object.keys(settingNames) as (keyof TopicSettings)[];

export function topicSettingsFromRequest(request: ConfigureTopicRequest): Partial<TopicSettings> {
  const set = settingKeys.filter((key) => request[settingNames[key]] !== undefined);
  return Object.fromEntries(set.map((key) => [key, request[settingNames[key]]]));
}

export function topicSettingsToRequest(
  topic: string,
  settings: Partial<TopicSettings>,
): ConfigureTopicRequest {
  const set = settingKeys.filter((key) => settings[key] !== undefined);
  return { topic, ...Object.fromEntries(set.map((key) => [settingNames[key], settings[key]])) };
}

const missedRuns = {
  skip: "MISSED_RUNS_SKIP",
  "fire-once": "MISSED_RUNS_FIRE_ONCE",
  "fire-all": "MISSED_RUNS_FIRE_ALL",
} as const satisfies Record<MissedPolicy, MissedRuns>;

const missedPolicies = {
  MISSED_RUNS_UNSPECIFIED: undefined,
  MISSED_RUNS_SKIP: "skip",
  MISSED_RUNS_FIRE_ONCE: "fire-once",
  MISSED_RUNS_FIRE_ALL: "fire-all",
} as const satisfies Record<MissedRuns, MissedPolicy | undefined>;

export function scheduleInputFromRequest(request: CreateScheduleRequest): ScheduleInput {
  return {
    topic: request.topic,
    name: request.name,
    cron: request.cron,
    payload: request.payload,
    meta: request.meta,
    ...fieldIfSet("timeZone", request.time_zone),
    ...fieldIfSet("startAt", request.start_ts),
    ...fieldIfSet("endAt", request.end_ts),
    ...fieldIfSet("jitterMs", request.jitter_ms),
    ...fieldIfSet("missed", missedPolicies[request.missed]),
    ...(request.skip_overlap ? { overlap: "skip" as const } : {}),
    ...fieldIfSet("priority", request.priority),
  };
}

export function scheduleInputToRequest(input: ScheduleInput): CreateScheduleRequest {
  return {
    topic: input.topic,
    name: input.name,
    cron: input.cron,
    time_zone: input.timeZone ?? "",
    payload: Buffer.from(stringifyIfNumber(input.payload)),
    meta: stringifyNumberValues(input.meta ?? {}),
    start_ts: input.startAt ?? 0,
    end_ts: input.endAt ?? 0,
    jitter_ms: input.jitterMs ?? 0,
    missed: input.missed === undefined ? "MISSED_RUNS_UNSPECIFIED" : missedRuns[input.missed],
    skip_overlap: input.overlap === "skip",
    priority: input.priority ?? 0,
  };
}

export function scheduleToMessage(schedule: Schedule): ScheduleMessage {
  return {
    ...scheduleInputToRequest(schedule),
    paused: schedule.paused,
    next_ts: schedule.nextAt ?? 0,
    runs: schedule.runs,
  };
}

export function scheduleFromMessage(message: ScheduleMessage): Schedule {
  return {
    ...scheduleInputFromRequest(message),
    timeZone: message.time_zone,
    payload: message.payload,
    meta: message.meta,
    jitterMs: message.jitter_ms,
    missed: missedPolicies[message.missed] ?? "fire-once",
    paused: message.paused,
    runs: message.runs,
    ...fieldIfSet("nextAt", message.next_ts),
  };
}
