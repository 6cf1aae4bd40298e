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
import type {
  BatchChildrenQuery,
  BatchQuery,
  BatchInput,
  ResultOptions,
} from "../events/results-api.ts";
import type { RetentionOptions } from "../events/retention-api.ts";
import {
  objectWithFields,
  booleanOrNullShape,
  functionShape,
  int32Shape,
  integerShape,
  listOf,
  amountShape,
  numberShape,
  objectShape,
  oneOf,
  optional,
  nonNegativeInt32Shape,
  positiveInt32Shape,
  recordOf,
  abortSignalShape,
  nonEmptyTextShape,
  textShape,
  textOrNumberShape,
  storableValueShape,
} from "../common/shape.ts";
import type { Shape } from "../common/shape.ts";

/** Accepts an event that a consumer is processing, or the id of its delivery. */
export const deliveryOrIdShape: Shape = {
  expected: "an event of a subscription, or its deliveryId",
  accepts: (given) => {
    if (typeof given !== "object" || given === null) return typeof given === "string";
    return "deliveryId" in given && typeof given.deliveryId === "string";
  },
};
/** Accepts any array. Its events are validated and reported individually later. */
export const eventListShape: Shape = { expected: "a list of events", accepts: Array.isArray };

const eventCount: Shape = {
  expected: "an integer, 1 or more",
  accepts: (given) => integerShape.accepts(given) && Number(given) >= 1,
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

export const replaceOptionFieldShapes = {
  replace: optional({
    expected: 'true or false, or "unless-running"',
    accepts: (given) => booleanOrNullShape.accepts(given) || given === "unless-running",
  }),
  maxWaitMs: optional(numberShape),
  keepTime: optional(booleanOrNullShape),
};

export const publishOptionsShape = objectWithFields<PublishOptions>({
  allowDuplicate: optional(booleanOrNullShape),
  ...replaceOptionFieldShapes,
});

const subscribed = {
  topic: textShape,
  group: optional(textShape),
  partition: optional(nonNegativeInt32Shape),
  from: optional(start),
};
export const subscribeOptionsShape = objectWithFields<SubscribeOptions>({
  ...subscribed,
  replay: optional(booleanOrNullShape),
  credits: optional(positiveInt32Shape),
  subscriptionId: optional(textShape),
});
export const workOptionsShape = objectWithFields<WorkOptions>({
  ...subscribed,
  // Reject an empty name, which would select a private group, whose failed events are lost.
  group: optional(nonEmptyTextShape),
  concurrency: optional(numberShape),
  timeoutMs: optional(numberShape),
  onFailure: optional(functionShape),
  storeResults: optional(booleanOrNullShape),
});

const meta = recordOf(textOrNumberShape);
const selectorFields = {
  topic: textShape,
  ids: optional(listOf(textShape)),
  prefix: optional(textShape),
  meta: optional(meta),
};
export const eventSelectorShape = objectWithFields<EventSelector>(selectorFields);
/** It also accepts a JobSelector, whose field error messages do not offer. */
export const cancelSelectorShape = objectWithFields<EventSelector>(selectorFields, ["unlessEnded"]);
export const deadLetterSelectorShape = objectWithFields<DeadLetterSelector>({
  topic: textShape,
  group: optional(textShape),
  ids: optional(listOf(textShape)),
});
const page = { topic: textShape, limit: optional(positiveInt32Shape), after: optional(textShape) };

/** These read-only fields are ignored, so that a program can modify a Schedule and pass it back. */
const readOnlyScheduleFields: readonly (keyof Schedule)[] = ["paused", "nextAt", "runs"];
const ruleFields = {
  cron: textShape,
  timeZone: optional(textShape),
  startAt: optional(integerShape),
  endAt: optional(integerShape),
};
export const scheduleInputShape = objectWithFields<ScheduleInput>(
  {
    topic: textShape,
    name: textShape,
    ...ruleFields,
    payload: storableValueShape,
    meta: optional(meta),
    jitterMs: optional(integerShape),
    missed: optional(textShape),
    overlap: optional(textShape),
    priority: optional(int32Shape),
  },
  readOnlyScheduleFields,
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
const readOnlyTopicFields: readonly (keyof TopicInfo)[] = [
  "topic",
  "createdAt",
  "paused",
  "pending",
];
export const topicSettingsShape = objectWithFields<TopicSettings>(
  {
    partitions: optional(positiveInt32Shape),
    retentionMs: optional(integerShape),
    retentionBytes: optional(integerShape),
    dedupTtlMs: optional(integerShape),
    maxAttempts: optional(positiveInt32Shape),
    ackTimeoutMs: optional(integerShape),
    retryBackoffMs: optional(integerShape),
    deadLetterRetentionMs: optional(integerShape),
  },
  readOnlyTopicFields,
);

const limits = {
  concurrency: optional(numberShape),
  rate: optional(objectWithFields<RateLimit>({ events: numberShape, perMs: numberShape })),
};
const perKeyLimitsShape = objectWithFields<NonNullable<GroupLimits["perKey"]>>({
  tag: textShape,
  ...limits,
  ordered: optional(booleanOrNullShape),
  onDead: optional(oneOf(["block", "continue"])),
});
export const groupLimitsShape = objectWithFields<GroupLimits>({
  ...limits,
  perKey: optional(perKeyLimitsShape),
});

export const blockedKeysQueryShape = objectWithFields<BlockedKeysQuery>({
  topic: textShape,
  group: textShape,
  limit: page.limit,
  after: page.after,
});

export const seekTargetShape = objectWithFields<Parameters<EventsApi["seekGroup"]>[2]>({
  partition: optional(nonNegativeInt32Shape),
  position,
});

export const schedulePreviewInputShape = objectWithFields<Rule>(ruleFields, [
  ...otherFields,
  ...readOnlyScheduleFields,
]);
export const schedulePreviewOptionsShape = objectWithFields<
  NonNullable<Parameters<EventsApi["previewSchedule"]>[1]>
>({
  count: optional(positiveInt32Shape),
  from: optional(integerShape),
});

const times = { from: optional(integerShape), to: optional(integerShape) };
export const pendingQueryShape = objectWithFields<PendingQuery>({ ...page, ...times });
export const deadLetterQueryShape = objectWithFields<DeadLetterQuery>({
  ...page,
  group: optional(textShape),
});

export const replayOptionsShape = objectWithFields<ReplayOptions>({
  topic: textShape,
  partition: optional(nonNegativeInt32Shape),
  ...times,
  startOffset: optional(integerShape),
  count: optional(eventCount),
  speed: optional(numberShape),
});

export const retentionOptionsShape = objectWithFields<RetentionOptions>({
  topic: optional(textShape),
  partition: optional(nonNegativeInt32Shape),
  maxAgeMs: optional(amountShape),
  maxBytes: optional(amountShape),
  minOffset: optional(amountShape),
});

export const resultOptionsShape = objectWithFields<ResultOptions>({
  waitMs: optional(numberShape),
  knownUpdates: optional(integerShape),
  signal: optional(abortSignalShape),
});

export const retryPolicyShape: Shape = {
  expected: "a retry policy",
  accepts: (given) => findRetryPolicyError(given, "retry") === undefined,
  refusal: findRetryPolicyError,
};

export const failurePolicyShape = objectWithFields<FailurePolicy>({
  retry: optional(retryPolicyShape),
  deadLetterTopic: optional(nonEmptyTextShape),
});

export const batchFailureModeShape = optional(oneOf(["continue", "cancel-rest"]));

export const batchInputShape = objectWithFields<BatchInput>({
  id: textShape,
  children: eventListShape,
  join: objectShape,
  onFailure: batchFailureModeShape,
});

export const batchChildrenQueryShape = objectWithFields<BatchChildrenQuery>({
  id: textShape,
  limit: page.limit,
  after: page.after,
});

export const batchQueryShape = optional(
  objectWithFields<BatchQuery>({
    limit: page.limit,
    after: page.after,
  }),
);
