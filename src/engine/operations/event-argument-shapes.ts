/**
 * Shapes of the arguments in event-operations.ts. Events themselves are checked where they are
 * encoded, because a batch reports each bad event separately.
 */
import { findRetryPolicyError } from "../../models/events/messages/retry-policy.ts";
import type { FailurePolicy } from "../../models/events/topics/topic.ts";
import type {
  DeadLetterQuery,
  DeadLetterSelector,
  EventsApi,
  EventSelector,
  GroupLimits,
  PendingQuery,
  PublishOptions,
  RateLimit,
  ReplayOptions,
  Schedule,
  ScheduleInput,
  SubscribeOptions,
  TopicInfo,
  TopicSettings,
  WorkOptions,
} from "../events/events-api.ts";
import type { BlockedKeysQuery } from "../events/key-order-api.ts";
import type { BatchChildrenQuery, BatchInput, ResultOptions } from "../events/results-api.ts";
import type { RetentionOptions } from "../events/retention-api.ts";
import {
  objectWithFields,
  flag,
  functionShape,
  int32,
  integer,
  listOf,
  number,
  object,
  oneOf,
  optional,
  nonNegativeInt32,
  positiveInt32,
  recordOf,
  abortSignalShape,
  nonEmptyText,
  text,
  textOrNumber,
  storableValue,
} from "../common/shape.ts";
import type { Shape } from "../common/shape.ts";

/** Accepts an event that a consumer is processing, or the id of its delivery. */
export const deliveryOrId: Shape = {
  expected: "an event of a subscription, or its deliveryId",
  accepts: (given) => {
    if (typeof given !== "object" || given === null) return typeof given === "string";
    return "deliveryId" in given && typeof given.deliveryId === "string";
  },
};
/** Accepts any array. Its events are validated and reported individually later. */
export const eventList: Shape = { expected: "a list of events", accepts: Array.isArray };

const eventCount: Shape = {
  expected: "an integer, 1 or more",
  accepts: (given) => integer.accepts(given) && Number(given) >= 1,
};
const isEdge = (given: unknown): boolean => given === "earliest" || given === "latest";
const isOffset = (given: unknown): boolean => Number.isInteger(given) && Number(given) >= 0;
const start: Shape = {
  expected: '"earliest", "latest" or an offset',
  accepts: (given) => isEdge(given) || isOffset(given),
};
const position: Shape = {
  expected: '"earliest", "latest", { offset } or { time }, with an integer, 0 or more',
  accepts: (given) => {
    if (typeof given !== "object" || given === null) return isEdge(given);
    const [first, ...others] = Object.values(given);
    return ("offset" in given || "time" in given) && isOffset(first) && others.length === 0;
  },
};

export const replaceOptions = {
  replace: optional({
    expected: 'true or false, or "unless-running"',
    accepts: (given) => flag.accepts(given) || given === "unless-running",
  }),
  maxWaitMs: optional(number),
  keepTime: optional(flag),
};

export const publishOptions = objectWithFields<PublishOptions>({
  allowDuplicate: optional(flag),
  ...replaceOptions,
});

const subscribed = {
  topic: text,
  group: optional(text),
  partition: optional(nonNegativeInt32),
  from: optional(start),
};
export const subscribeOptions = objectWithFields<SubscribeOptions>({
  ...subscribed,
  replay: optional(flag),
  credits: optional(positiveInt32),
  subscriptionId: optional(text),
});
export const workOptions = objectWithFields<WorkOptions>({
  ...subscribed,
  // Reject an empty name, which would select a private group, whose failed events are lost.
  group: optional(nonEmptyText),
  concurrency: optional(number),
  timeoutMs: optional(number),
  onFailure: optional(functionShape),
  storeResults: optional(flag),
});

const meta = recordOf(textOrNumber);
export const eventSelectorShape = objectWithFields<EventSelector>({
  topic: text,
  ids: optional(listOf(text)),
  prefix: optional(text),
  meta: optional(meta),
});
export const deadLetterSelector = objectWithFields<DeadLetterSelector>({
  topic: text,
  group: optional(text),
  ids: optional(listOf(text)),
});
const page = { topic: text, limit: optional(positiveInt32), after: optional(text) };

/** These read-only fields are ignored, so that a program can modify a Schedule and pass it back. */
const ofSchedules: readonly (keyof Schedule)[] = ["paused", "nextAt", "runs"];
const ruleFields = {
  cron: text,
  timeZone: optional(text),
  startAt: optional(integer),
  endAt: optional(integer),
};
export const scheduleInputShape = objectWithFields<ScheduleInput>(
  {
    topic: text,
    name: text,
    ...ruleFields,
    payload: storableValue,
    meta: optional(meta),
    jitterMs: optional(integer),
    missed: optional(text),
    overlap: optional(text),
    priority: optional(int32),
  },
  ofSchedules,
);
type Rule = Parameters<EventsApi["previewSchedule"]>[0];
const otherFields: readonly (keyof ScheduleInput)[] = [
  "topic",
  "name",
  "payload",
  "meta",
  "jitterMs",
  "missed",
  "overlap",
  "priority",
];

/**
 * These read-only fields are ignored, so that a program can modify a TopicInfo and pass it back.
 */
const ofTopics: readonly (keyof TopicInfo)[] = ["topic", "createdAt", "paused", "pending"];
export const topicSettings = objectWithFields<TopicSettings>(
  {
    partitions: optional(positiveInt32),
    retentionMs: optional(integer),
    retentionBytes: optional(integer),
    dedupTtlMs: optional(integer),
    maxAttempts: optional(positiveInt32),
    ackTimeoutMs: optional(integer),
    retryBackoffMs: optional(integer),
  },
  ofTopics,
);

const limits = {
  concurrency: optional(number),
  rate: optional(objectWithFields<RateLimit>({ events: number, perMs: number })),
};
const keyLimits = objectWithFields<NonNullable<GroupLimits["perKey"]>>({
  tag: text,
  ...limits,
  ordered: optional(flag),
  onDead: optional(oneOf(["block", "continue"])),
});
export const groupLimits = objectWithFields<GroupLimits>({
  ...limits,
  perKey: optional(keyLimits),
});

export const blockedKeysQuery = objectWithFields<BlockedKeysQuery>({
  topic: text,
  group: text,
  limit: page.limit,
  after: page.after,
});

export const seekTarget = objectWithFields<Parameters<EventsApi["seekGroup"]>[2]>({
  partition: optional(nonNegativeInt32),
  position,
});

export const schedulePreviewInput = objectWithFields<Rule>(ruleFields, [
  ...otherFields,
  ...ofSchedules,
]);
export const previewOptions = objectWithFields<
  NonNullable<Parameters<EventsApi["previewSchedule"]>[1]>
>({
  count: optional(positiveInt32),
  from: optional(integer),
});

const times = { from: optional(integer), to: optional(integer) };
export const pendingQuery = objectWithFields<PendingQuery>({ ...page, ...times });
export const deadLetterQuery = objectWithFields<DeadLetterQuery>({
  ...page,
  group: optional(text),
});

export const replayOptions = objectWithFields<ReplayOptions>({
  topic: text,
  partition: optional(nonNegativeInt32),
  ...times,
  startOffset: optional(integer),
  count: optional(eventCount),
  speed: optional(number),
});

export const retentionOptions = objectWithFields<RetentionOptions>({
  topic: optional(text),
  partition: optional(nonNegativeInt32),
  maxAgeMs: optional(number),
  maxBytes: optional(number),
  minOffset: optional(number),
});

export const resultOptions = objectWithFields<ResultOptions>({
  waitMs: optional(number),
  knownUpdates: optional(integer),
  signal: optional(abortSignalShape),
});

export const retryPolicy: Shape = {
  expected: "a retry policy",
  accepts: (given) => findRetryPolicyError(given, "retry") === undefined,
  refusal: findRetryPolicyError,
};

export const failurePolicy = objectWithFields<FailurePolicy>({
  retry: optional(retryPolicy),
  deadLetterTopic: optional(nonEmptyText),
});

export const batchFailureMode = optional(oneOf(["continue", "cancel-rest"]));

export const batchInput = objectWithFields<BatchInput>({
  id: text,
  children: eventList,
  join: object,
  onFailure: batchFailureMode,
});

export const batchChildrenQuery = objectWithFields<BatchChildrenQuery>({
  id: text,
  limit: page.limit,
  after: page.after,
});
