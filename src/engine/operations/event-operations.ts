/** The operation table for events, topics, groups and schedules. */
import type { RequestedCommand } from "../auth/access-request.ts";
import {
  anyValueShape,
  functionShape,
  int32Shape,
  integerShape,
  numberShape,
  booleanOrBitShape,
  optional,
  textShape,
} from "../common/shape.ts";
import type { EncodedEventsApi, EventsAccessControlApi } from "../events/encoded-events.ts";
import type { EventPollingApi } from "../events/event-poll.ts";
import type { EventsApi } from "../events/events-api.ts";
import type { EventsScope } from "../events/events-scope-api.ts";
import { nackOptionsShape } from "../events/nack-options.ts";
import { hasReplaceOption } from "../events/publish-options.ts";
import { countWithNoun, eventsAuditEntry, formatAuditFields } from "./audit-texts.ts";
import { withSynchronousResult, withArgumentChecks, defineCallSignature } from "./check-calls.ts";
import type { CallSignatures } from "./check-calls.ts";
import * as shapes from "./event-argument-shapes.ts";
import {
  defineDeliveryOperation,
  defineAuditCallback,
  topicsOfEncodedEvents,
  topicsOfEvents,
  topicAtArgument,
  noTopics,
  defineEventOperation,
  lastScannedEvents,
  topicOfRequest,
} from "./define-event-operation.ts";
import type {
  EventOperationSpec,
  EventOperation,
  TopicExtractor,
} from "./define-event-operation.ts";
import { fieldOf, parseCommandRule } from "./operation.ts";
import type { OperationArguments } from "./operation.ts";

const readRule = (command: string) => parseCommandRule(`${command} read event slow observe`);
const writeRule = (command: string) => parseCommandRule(`${command} write event slow`);
const adminRule = (command: string) =>
  parseCommandRule(`${command} write event admin dangerous slow`);
/**
 * The rule for routine maintenance of schedules, groups and dead letters. +@admin also allows it.
 */
const maintenanceRule = (command: string) => ({
  ...writeRule(command),
  rules: ["+@admin", "+@dangerous"],
});
/** A user who may acknowledge may also nack, postpone and extend, unless denied by name. */
const settleRule = (command: string) => ({ ...writeRule(command), rules: ["+event.ack"] });

/** Users who may read and change events may consume them, too. */
export const consumePermissions = {
  amountsTo: [
    ["read", "event"],
    ["write", "event"],
  ],
} as const;

const publish = writeRule("event.publish");
const cancel = writeRule("event.cancel");
const reschedule = writeRule("event.reschedule");
const replay = readRule("event.replay");
const seek = maintenanceRule("seekgroup");
const subscribe = { ...parseCommandRule("event.subscribe event slow"), ...consumePermissions };

const publishOptions = optional(shapes.publishOptions);
const published = defineCallSignature({ event: anyValueShape, options: publishOptions });
const ofSelector = defineCallSignature({ selector: shapes.eventSelectorShape });
const moved = defineCallSignature({ selector: shapes.eventSelectorShape, at: integerShape });
const ofSomeTopic = defineCallSignature({ topic: optional(textShape) });
const ofEvent = defineCallSignature({ topic: textShape, id: textShape });
const ofSchedule = { topic: textShape, name: textShape };
const ofGroup = { group: textShape, topic: textShape };
const ofDeadLetters = defineCallSignature({ selector: shapes.deadLetterSelector });
const ofReplay = withSynchronousResult(defineCallSignature({ options: shapes.replayOptions }));

const custom = { at: "custom" } as const;
const meta = { at: "meta" } as const;
const atTopic = { at: "topic", merge: "custom" } as const;
/**
 * Routing for schedule operations. The first shard's response is enough, because a divided topic
 * has no schedules and all its shards respond alike.
 */
const ofSchedules = { at: "topic", merge: "first" } as const;

const publishing: EventOperationSpec = {
  ...custom,
  takes: published,
  includes: ([, options]) => (hasReplaceOption(fieldOf(options, "replace")) ? [cancel] : []),
};

function seeking([options]: OperationArguments): readonly RequestedCommand[] {
  const isShared = (fieldOf(options, "group") ?? "") !== "";
  return isShared && fieldOf(options, "replay") === true ? [seek] : [];
}

const verb = (isPaused: boolean): string => (isPaused ? "paused" : "resumed");

const events = {
  publish: defineEventOperation(publish, topicOfRequest, publishing),
  publishBatch: defineEventOperation(publish, topicsOfEvents, {
    ...publishing,
    takes: defineCallSignature({ events: shapes.eventList, options: publishOptions }),
  }),
  subscribe: defineEventOperation(subscribe, topicOfRequest, {
    ...meta,
    takes: withSynchronousResult(defineCallSignature({ options: shapes.subscribeOptions })),
    includes: seeking,
  }),
  work: defineEventOperation(subscribe, topicOfRequest, {
    ...meta,
    takes: withSynchronousResult(
      defineCallSignature({ options: shapes.workOptions, handler: functionShape }),
    ),
    includes: seeking,
  }),
  replay: defineEventOperation(replay, topicOfRequest, { ...custom, takes: ofReplay }),
  cancel: defineEventOperation(cancel, topicOfRequest, { ...custom, takes: ofSelector }),
  cancelEvents: defineEventOperation(cancel, topicOfRequest, {
    ...atTopic,
    takes: ofSelector,
    audit: defineAuditCallback<"cancelEvents">(([selector], { changed }, actor) => {
      return eventsAuditEntry({ selector, count: changed }, actor);
    }),
  }),
  reschedule: defineEventOperation(reschedule, topicOfRequest, { ...custom, takes: moved }),
  rescheduleEvents: defineEventOperation(reschedule, topicOfRequest, {
    ...atTopic,
    takes: moved,
    audit: defineAuditCallback<"rescheduleEvents">(([selector, at], { changed }, actor) => {
      return eventsAuditEntry({ selector, count: changed, at }, actor);
    }),
  }),
  get: defineEventOperation(readRule("event.get"), topicAtArgument(0), {
    ...atTopic,
    takes: ofEvent,
  }),
  eventState: defineEventOperation(readRule("event.state"), topicAtArgument(0), {
    ...atTopic,
    takes: ofEvent,
  }),
  listPending: defineEventOperation(readRule("event.pending"), topicOfRequest, {
    ...atTopic,
    takes: defineCallSignature({ query: shapes.pendingQuery }),
  }),
};

const policyTopics: TopicExtractor = ([topic, policy]) => {
  return [topic, fieldOf(policy, "deadLetterTopic")].filter((each) => typeof each === "string");
};

const results = {
  result: defineEventOperation(
    parseCommandRule("event.result read event slow observe blocking"),
    topicAtArgument(0),
    {
      ...custom,
      takes: defineCallSignature({
        topic: textShape,
        id: textShape,
        options: optional(shapes.resultOptions),
      }),
    },
  ),
  reportProgress: {
    ...defineDeliveryOperation(settleRule("event.progress")),
    ...defineCallSignature({ deliveryId: textShape, progress: textShape }),
    isUnlimited: false,
  },
  // This operation is not audited, because every worker sets the policy when it starts.
  setFailurePolicy: defineEventOperation(maintenanceRule("setfailurepolicy"), policyTopics, {
    ...custom,
    merge: "first",
    takes: defineCallSignature({ topic: textShape, policy: shapes.failurePolicy }),
    includes: (args) => (policyTopics(args).length > 1 ? [publish] : []),
  }),
  getBatch: defineEventOperation(readRule("getbatch"), noTopics, {
    ...custom,
    takes: defineCallSignature({ id: textShape }),
  }),
  listBatchChildren: defineEventOperation(readRule("listbatchchildren"), noTopics, {
    ...custom,
    takes: defineCallSignature({ query: shapes.batchChildrenQuery }),
  }),
};

const deadLetters = {
  listDeadLetters: defineEventOperation(readRule("listdeadletters"), topicOfRequest, {
    ...atTopic,
    takes: defineCallSignature({ query: shapes.deadLetterQuery }),
  }),
  redriveDeadLetters: defineEventOperation(maintenanceRule("redrivedeadletters"), topicOfRequest, {
    takes: ofDeadLetters,
    at: "topic",
    merge: "sum",
    audit: defineAuditCallback<"redriveDeadLetters">(([{ topic, group, ids }], count) => {
      const detail = countWithNoun(count, "dead letter");
      return count > 0 && { operation: "delivered dead letters again", topic, group, ids, detail };
    }),
  }),
  purgeDeadLetters: defineEventOperation(adminRule("purgedeadletters"), topicOfRequest, {
    takes: ofDeadLetters,
    at: "topic",
    merge: "sum",
    audit: defineAuditCallback<"purgeDeadLetters">(([{ topic, group, ids }], count) => {
      const detail = countWithNoun(count, "dead letter");
      return count > 0 && { operation: "purged dead letters", topic, group, ids, detail };
    }),
  }),
};

const schedules = {
  schedule: defineEventOperation(maintenanceRule("schedule"), topicOfRequest, {
    ...ofSchedules,
    ...custom,
    takes: defineCallSignature({ schedule: shapes.scheduleInputShape }),
    includes: () => [publish],
    audit: defineAuditCallback<"schedule">(([{ topic, name, cron }]) => {
      return { operation: "set the schedule", topic, detail: `${name}: ${cron}` };
    }),
  }),
  listSchedules: defineEventOperation(readRule("listschedules"), topicAtArgument(0), {
    ...ofSchedules,
    ...custom,
    takes: ofSomeTopic,
  }),
  pauseSchedule: defineEventOperation(maintenanceRule("pauseschedule"), topicAtArgument(0), {
    ...ofSchedules,
    takes: defineCallSignature({ ...ofSchedule, paused: booleanOrBitShape }),
    audit: defineAuditCallback<"pauseSchedule">(([topic, name, isPaused]) => {
      return { operation: `${verb(isPaused)} the schedule`, topic, detail: name };
    }),
  }),
  runSchedule: defineEventOperation(maintenanceRule("runschedule"), topicAtArgument(0), {
    ...ofSchedules,
    takes: defineCallSignature(ofSchedule),
    includes: () => [publish],
    audit: defineAuditCallback<"runSchedule">(([topic, name], { id }) => {
      return { operation: "ran the schedule", topic, ids: [id], detail: name };
    }),
  }),
  deleteSchedule: defineEventOperation(maintenanceRule("deleteschedule"), topicAtArgument(0), {
    ...ofSchedules,
    takes: defineCallSignature(ofSchedule),
    audit: defineAuditCallback<"deleteSchedule">(([topic, name], isDone) => {
      return isDone && { operation: "deleted the schedule", topic, detail: name };
    }),
  }),
  previewSchedule: defineEventOperation(readRule("previewschedule"), noTopics, {
    ...meta,
    takes: defineCallSignature({
      schedule: shapes.schedulePreviewInput,
      options: optional(shapes.previewOptions),
    }),
  }),
};

const topics = {
  configureTopic: defineEventOperation(adminRule("configuretopic"), topicAtArgument(0), {
    takes: defineCallSignature({ topic: textShape, settings: shapes.topicSettings }),
    at: "custom",
    merge: "topic",
    audit: defineAuditCallback<"configureTopic">(([topic, settings]) => {
      return { operation: "configured the topic", topic, detail: formatAuditFields(settings) };
    }),
  }),
  pauseTopic: defineEventOperation(adminRule("pausetopic"), topicAtArgument(0), {
    takes: defineCallSignature({ topic: textShape, paused: booleanOrBitShape }),
    at: "topic",
    merge: "topic",
    audit: defineAuditCallback<"pauseTopic">(([topic, isPaused]) => {
      return { operation: `${verb(isPaused)} the topic`, topic };
    }),
  }),
  deleteTopic: defineEventOperation(adminRule("deletetopic"), topicAtArgument(0), {
    ...custom,
    takes: defineCallSignature({ topic: textShape }),
    audit: defineAuditCallback<"deleteTopic">(([topic], isDone) => {
      return isDone && { operation: "deleted the topic", topic };
    }),
  }),
  listTopics: defineEventOperation(readRule("listtopics"), noTopics, {
    ...custom,
    takes: defineCallSignature(),
  }),
  listPartitions: defineEventOperation(readRule("listpartitions"), topicAtArgument(0), {
    ...custom,
    takes: ofSomeTopic,
  }),
  schedulerStatus: defineEventOperation(readRule("schedulerstatus"), noTopics, {
    ...custom,
    takes: defineCallSignature({ partition: optional(int32Shape) }),
  }),
  runRetention: defineEventOperation(adminRule("runretention"), topicOfRequest, {
    ...custom,
    takes: defineCallSignature({ options: optional(shapes.retentionOptions) }),
    isForAll: true,
    audit: defineAuditCallback<"runRetention">(([{ topic } = {}], { eventsRemoved }) => {
      const detail = countWithNoun(eventsRemoved, "event");
      return eventsRemoved > 0 && { operation: "removed old events", topic, detail };
    }),
  }),
};

const groups = {
  createGroup: defineEventOperation(maintenanceRule("creategroup"), topicAtArgument(1), {
    ...atTopic,
    takes: defineCallSignature(ofGroup),
  }),
  getGroup: defineEventOperation(readRule("getgroup"), noTopics, {
    ...custom,
    takes: defineCallSignature({ group: textShape }),
  }),
  listGroups: defineEventOperation(readRule("listgroups"), topicAtArgument(0), {
    ...custom,
    takes: ofSomeTopic,
  }),
  deleteGroup: defineEventOperation(maintenanceRule("deletegroup"), topicAtArgument(1), {
    ...atTopic,
    takes: defineCallSignature(ofGroup),
    audit: defineAuditCallback<"deleteGroup">(([group, topic], isDone) => {
      return isDone && { operation: "deleted the group", topic, group };
    }),
  }),
  pauseGroup: defineEventOperation(maintenanceRule("pausegroup"), topicAtArgument(1), {
    takes: defineCallSignature({ ...ofGroup, paused: booleanOrBitShape }),
    at: "topic",
    merge: "group",
    audit: defineAuditCallback<"pauseGroup">(([group, topic, isPaused]) => {
      return { operation: `${verb(isPaused)} the group`, topic, group };
    }),
  }),
  limitGroup: defineEventOperation(maintenanceRule("limitgroup"), topicAtArgument(1), {
    takes: defineCallSignature({ ...ofGroup, limits: shapes.groupLimits }),
    at: "custom",
    merge: "group",
    audit: defineAuditCallback<"limitGroup">(([group, topic, limits]) => {
      return { operation: "limited the group", topic, group, detail: formatAuditFields(limits) };
    }),
  }),
  listBlockedKeys: defineEventOperation(readRule("listblockedkeys"), topicOfRequest, {
    ...atTopic,
    takes: defineCallSignature({ query: shapes.blockedKeysQuery }),
  }),
  seekGroup: defineEventOperation(seek, topicAtArgument(1), {
    ...atTopic,
    takes: defineCallSignature({ ...ofGroup, to: shapes.seekTarget }),
    audit: defineAuditCallback<"seekGroup">(([group, topic, to]) => {
      return {
        operation: "moved the position of the group",
        topic,
        group,
        detail: formatAuditFields(to),
      };
    }),
  }),
};

/** The operations of the library's EventsApi. */
export const libraryEventOperations = {
  ...events,
  ...results,
  ...deadLetters,
  ...schedules,
  ...topics,
  ...groups,
} satisfies Record<keyof EventsApi, EventOperation>;

/**
 * The operations with plain-data arguments and results, which need just one request and response.
 */
export const plainDataEventOperations: Readonly<Record<string, EventOperation>> =
  Object.fromEntries(
    Object.entries(libraryEventOperations).filter(([, { isAtOnce, rule }]) => {
      return !isAtOnce && rule !== publish;
    }),
  );

/** The defaults for encoded operations, whose arguments the protocols validate while decoding. */
const raw: EventOperationSpec = { ...custom, takes: defineCallSignature() };
const take = { ...parseCommandRule("event.take event blocking slow"), ...consumePermissions };

/** The operations that acknowledge, reject, postpone or extend a delivery. */
export const deliveryOperations = {
  ack: defineDeliveryOperation(writeRule("event.ack")),
  nack: defineDeliveryOperation(settleRule("event.nack")),
  postpone: defineDeliveryOperation(settleRule("event.postpone")),
  extend: defineDeliveryOperation(settleRule("event.extend")),
};

function operationOfOutcome(outcome: unknown): EventOperation {
  if (fieldOf(outcome, "ok") !== false) return deliveryOperations.ack;
  return fieldOf(outcome, "isPostponed") === true
    ? deliveryOperations.postpone
    : deliveryOperations.nack;
}

/** All event operations, including those that protocols call with encoded events. */
export const eventOperations = {
  ...libraryEventOperations,
  publishEncoded: defineEventOperation(publish, topicsOfEncodedEvents(false), publishing),
  publishBatchEncoded: defineEventOperation(publish, topicsOfEncodedEvents(true), {
    ...raw,
    includes: () => (lastScannedEvents.replace ? [cancel] : []),
  }),
  subscribeEncoded: defineEventOperation(subscribe, topicOfRequest, { ...raw, includes: seeking }),
  takeEncoded: defineEventOperation(take, topicOfRequest, {
    ...raw,
    takes: withSynchronousResult(defineCallSignature()),
  }),
  replayEncoded: defineEventOperation(replay, topicOfRequest, { ...raw, takes: ofReplay }),
  settleEncoded: {
    ...deliveryOperations.ack,
    needs: (args, place) => operationOfOutcome(args[1]).needs(args, place),
  },
  extendEncoded: deliveryOperations.extend,
} satisfies Record<EventOperationName, EventOperation>;

export type EventOperationName = Exclude<
  keyof (EventsApi & EncodedEventsApi & EventPollingApi),
  keyof EventsAccessControlApi
>;

/** Returns the operation with this name. A name missing from the table requires @admin. */
export function eventOperationByName(name: string): EventOperation {
  if (Object.hasOwn(eventOperations, name)) return eventOperations[name as EventOperationName];
  return defineEventOperation(adminRule(name), noTopics, raw);
}

/** The operations that are not RESP commands, keyed by their names in ACL rules. */
export const eventOperationsByAclName: ReadonlyMap<string, EventOperation> = new Map(
  Object.values(eventOperations)
    .filter(({ rule }) => !rule.command.includes("."))
    .map((operation) => [operation.rule.command, operation]),
);

export const withEventsArgumentChecks = withArgumentChecks<EventsApi>(
  "events",
  libraryEventOperations,
);

/**
 * The event signatures in an async transaction. Methods that return counts are omitted, because the
 * counts are unknown until commit.
 */
export const remoteEventScopeSignatures: CallSignatures<
  Omit<EventsScope, "cancelEvents" | "rescheduleEvents">
> = {
  publish: published,
  startBatch: defineCallSignature({ batch: shapes.batchInput }),
  cancel: ofSelector,
  reschedule: moved,
  ack: defineCallSignature({ delivery: shapes.deliveryOrId, options: anyValueShape }),
  nack: defineCallSignature({
    delivery: shapes.deliveryOrId,
    error: optional(anyValueShape),
    options: optional(nackOptionsShape),
  }),
  postpone: defineCallSignature({ delivery: shapes.deliveryOrId, delayMs: numberShape }),
};

export const eventScopeSignatures: CallSignatures<EventsScope> = {
  ...remoteEventScopeSignatures,
  cancelEvents: ofSelector,
  rescheduleEvents: moved,
};
