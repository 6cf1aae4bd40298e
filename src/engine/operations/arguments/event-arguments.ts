/**
 * The arguments of the functions on events. Events themselves are checked where they are encoded,
 * because a batch reports each bad event separately.
 */
import type { EventsScope } from "../../events/events-scope-api.ts";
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
} from "../../events/events-api.ts";
import { nackOptions } from "../../events/nack-options.ts";
import type { RetentionOptions } from "../../events/retention-api.ts";
import { atOnce, checkedBy, takes } from "../check-calls.ts";
import type { Rows } from "../check-calls.ts";
import { anything, fields, flag, func, listOf, number, onOff } from "../../common/shape.ts";
import { int32, integer, ordinal, positive } from "../../common/shape.ts";
import { optional, recordOf, someText, text, textOrNumber, value } from "../../common/shape.ts";
import type { Shape } from "../../common/shape.ts";

/** An event being processed by a consumer, or the id of its delivery. */
const delivery: Shape = {
  expected: "an event of a subscription, or its deliveryId",
  accepts: (given) => {
    if (typeof given !== "object" || given === null) return typeof given === "string";
    return "deliveryId" in given && typeof given.deliveryId === "string";
  },
};
/** Each is answered for. */
const eventList: Shape = { expected: "a list of events", accepts: Array.isArray };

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

const publishOptions = fields<PublishOptions>({
  allowDuplicate: optional(flag),
  replace: optional(flag),
});

const subscribed = {
  topic: text,
  group: optional(text),
  partition: optional(ordinal),
  from: optional(start),
};
const subscribeOptions = fields<SubscribeOptions>({
  ...subscribed,
  replay: optional(flag),
  credits: optional(positive),
  subscriptionId: optional(text),
});
const workOptions = fields<WorkOptions>({
  ...subscribed,
  // An empty name would mean a private group, whose failed events are lost.
  group: optional(someText),
  concurrency: optional(number),
  timeoutMs: optional(number),
  onFailure: optional(func),
});

const meta = recordOf(textOrNumber);
const selector = fields<EventSelector>({
  topic: text,
  ids: optional(listOf(text)),
  prefix: optional(text),
  meta: optional(meta),
});
const deadLetterSelector = fields<DeadLetterSelector>({
  topic: text,
  group: optional(text),
  ids: optional(listOf(text)),
});
const page = { topic: text, limit: optional(positive), after: optional(text) };

/** Programs that change a schedule pass back the fields that they read from it. */
const ofSchedules: readonly (keyof Schedule)[] = ["paused", "nextAt", "runs"];
const ruleFields = {
  cron: text,
  timeZone: optional(text),
  startAt: optional(integer),
  endAt: optional(integer),
};
const schedule = fields<ScheduleInput>(
  {
    topic: text,
    name: text,
    ...ruleFields,
    payload: value,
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

/** Likewise. */
const ofTopics: readonly (keyof TopicInfo)[] = ["topic", "createdAt", "paused", "pending"];
const topicSettings = fields<TopicSettings>(
  {
    partitions: optional(positive),
    retentionMs: optional(integer),
    retentionBytes: optional(integer),
    dedupTtlMs: optional(integer),
    maxAttempts: optional(positive),
    ackTimeoutMs: optional(integer),
    retryBackoffMs: optional(integer),
  },
  ofTopics,
);

const limits = {
  concurrency: optional(number),
  rate: optional(fields<RateLimit>({ events: number, perMs: number })),
};
const groupLimits = fields<GroupLimits>({
  ...limits,
  perKey: optional(fields<NonNullable<GroupLimits["perKey"]>>({ tag: text, ...limits })),
});

type Seek = Parameters<EventsApi["seekGroup"]>[2];
type Preview = NonNullable<Parameters<EventsApi["previewSchedule"]>[1]>;

const selected = takes({ selector });
const moved = takes({ selector, at: integer });
const published = takes({ event: anything, options: optional(publishOptions) });
const ofTopic = takes({ topic: text });
const ofSomeTopic = takes({ topic: optional(text) });
const ofEvent = takes({ topic: text, id: text });
const ofSchedule = takes({ topic: text, name: text });
const ofGroup = { group: text, topic: text };

export const eventRows: Rows<EventsApi> = {
  publish: published,
  publishBatch: takes({ events: eventList, options: optional(publishOptions) }),
  work: atOnce(takes({ options: workOptions, handler: func })),
  subscribe: atOnce(takes({ options: subscribeOptions })),
  replay: atOnce(
    takes({
      options: fields<ReplayOptions>({
        topic: text,
        partition: optional(ordinal),
        from: optional(integer),
        to: optional(integer),
        startOffset: optional(integer),
        count: optional(eventCount),
        speed: optional(number),
      }),
    }),
  ),
  cancel: selected,
  cancelEvents: selected,
  reschedule: moved,
  rescheduleEvents: moved,
  eventState: ofEvent,
  listPending: takes({
    query: fields<PendingQuery>({ ...page, from: optional(integer), to: optional(integer) }),
  }),
  get: ofEvent,
  schedule: takes({ schedule }),
  listSchedules: ofSomeTopic,
  pauseSchedule: takes({ topic: text, name: text, paused: onOff }),
  runSchedule: ofSchedule,
  deleteSchedule: ofSchedule,
  previewSchedule: takes({
    schedule: fields<Rule>(ruleFields, [...otherFields, ...ofSchedules]),
    options: optional(fields<Preview>({ count: optional(positive), from: optional(integer) })),
  }),
  listDeadLetters: takes({
    query: fields<DeadLetterQuery>({ ...page, group: optional(text) }),
  }),
  redriveDeadLetters: takes({ selector: deadLetterSelector }),
  purgeDeadLetters: takes({ selector: deadLetterSelector }),
  configureTopic: takes({ topic: text, settings: topicSettings }),
  pauseTopic: takes({ topic: text, paused: onOff }),
  listTopics: takes(),
  deleteTopic: ofTopic,
  createGroup: takes(ofGroup),
  getGroup: takes({ group: text }),
  listGroups: ofSomeTopic,
  deleteGroup: takes(ofGroup),
  pauseGroup: takes({ ...ofGroup, paused: onOff }),
  limitGroup: takes({ ...ofGroup, limits: groupLimits }),
  seekGroup: takes({
    ...ofGroup,
    to: fields<Seek>({ partition: optional(ordinal), position }),
  }),
  listPartitions: ofSomeTopic,
  schedulerStatus: takes({ partition: optional(int32) }),
  runRetention: takes({
    options: optional(
      fields<RetentionOptions>({
        topic: optional(text),
        partition: optional(ordinal),
        maxAgeMs: optional(number),
        maxBytes: optional(number),
        minOffset: optional(number),
      }),
    ),
  }),
};

export const checkedEvents = checkedBy<EventsApi>("events", eventRows);

/** Of transactions, here and over the network. */
const inTransactions = {
  publish: published,
  cancel: selected,
  reschedule: moved,
  ack: takes({ delivery }),
  nack: takes({ delivery, error: optional(anything), options: optional(nackOptions) }),
  postpone: takes({ delivery, delayMs: number }),
};

export const eventScopeRows: Rows<EventsScope> = {
  ...inTransactions,
  cancelEvents: selected,
  rescheduleEvents: moved,
};

/** What does not exist over the network is not known there before the transaction is over. */
export const remoteEventScopeRows: Rows<Omit<EventsScope, "cancelEvents" | "rescheduleEvents">> =
  inTransactions;
