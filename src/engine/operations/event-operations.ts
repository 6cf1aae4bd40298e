/** The operation table for events, topics, groups and schedules. */
import type { RequestedCommand } from "../auth/access-request.ts";
import {
  anyValue,
  func,
  int32,
  integer,
  number,
  flagOrBit,
  optional,
  text,
} from "../common/shape.ts";
import type { EncodedEventsApi, GuardedEventsApi } from "../events/encoded-events.ts";
import type { EventPollingApi } from "../events/event-take.ts";
import type { EventsApi } from "../events/events-api.ts";
import type { EventsScope } from "../events/events-scope-api.ts";
import { nackOptionsShape } from "../events/nack-options.ts";
import { hasReplaceOption } from "../events/publish-options.ts";
import { countWithNoun, eventsAuditEntry, formatAuditFields } from "./audit-texts.ts";
import { returnsSynchronously, withArgumentChecks, takesArguments } from "./check-calls.ts";
import type { CallSignatures } from "./check-calls.ts";
import * as shapes from "./event-arguments.ts";
import {
  defineDeliveryOperation,
  typedAudit,
  topicsOfEncoded,
  topicsOfEvents,
  topicAtArgument,
  noTopics,
  defineEventOperation,
  lastScannedEvents,
  topicOfRequest,
} from "./event-row.ts";
import type { EventOperationSpec, EventOperation, TopicExtractor } from "./event-row.ts";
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
const published = takesArguments({ event: anyValue, options: publishOptions });
const ofSelector = takesArguments({ selector: shapes.selector });
const moved = takesArguments({ selector: shapes.selector, at: integer });
const ofSomeTopic = takesArguments({ topic: optional(text) });
const ofEvent = takesArguments({ topic: text, id: text });
const ofSchedule = { topic: text, name: text };
const ofGroup = { group: text, topic: text };
const ofDeadLetters = takesArguments({ selector: shapes.deadLetterSelector });
const ofReplay = returnsSynchronously(takesArguments({ options: shapes.replayOptions }));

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
    takes: takesArguments({ events: shapes.eventList, options: publishOptions }),
  }),
  subscribe: defineEventOperation(subscribe, topicOfRequest, {
    ...meta,
    takes: returnsSynchronously(takesArguments({ options: shapes.subscribeOptions })),
    includes: seeking,
  }),
  work: defineEventOperation(subscribe, topicOfRequest, {
    ...meta,
    takes: returnsSynchronously(takesArguments({ options: shapes.workOptions, handler: func })),
    includes: seeking,
  }),
  replay: defineEventOperation(replay, topicOfRequest, { ...custom, takes: ofReplay }),
  cancel: defineEventOperation(cancel, topicOfRequest, { ...custom, takes: ofSelector }),
  cancelEvents: defineEventOperation(cancel, topicOfRequest, {
    ...atTopic,
    takes: ofSelector,
    audit: typedAudit<"cancelEvents">(([selector], { changed }, actor) => {
      return eventsAuditEntry({ selector, count: changed }, actor);
    }),
  }),
  reschedule: defineEventOperation(reschedule, topicOfRequest, { ...custom, takes: moved }),
  rescheduleEvents: defineEventOperation(reschedule, topicOfRequest, {
    ...atTopic,
    takes: moved,
    audit: typedAudit<"rescheduleEvents">(([selector, at], { changed }, actor) => {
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
    takes: takesArguments({ query: shapes.pendingQuery }),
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
      takes: takesArguments({ topic: text, id: text, options: optional(shapes.resultOptions) }),
    },
  ),
  reportProgress: {
    ...defineDeliveryOperation(settleRule("event.progress")),
    ...takesArguments({ deliveryId: text, progress: text }),
    isUnlimited: false,
  },
  // This operation is not audited, because every worker sets the policy when it starts.
  setFailurePolicy: defineEventOperation(maintenanceRule("setfailurepolicy"), policyTopics, {
    ...custom,
    merge: "first",
    takes: takesArguments({ topic: text, policy: shapes.failurePolicy }),
    includes: (args) => (policyTopics(args).length > 1 ? [publish] : []),
  }),
  getBatch: defineEventOperation(readRule("getbatch"), noTopics, {
    ...custom,
    takes: takesArguments({ id: text }),
  }),
  listBatchChildren: defineEventOperation(readRule("listbatchchildren"), noTopics, {
    ...custom,
    takes: takesArguments({ query: shapes.batchChildrenQuery }),
  }),
};

const deadLetters = {
  listDeadLetters: defineEventOperation(readRule("listdeadletters"), topicOfRequest, {
    ...atTopic,
    takes: takesArguments({ query: shapes.deadLetterQuery }),
  }),
  redriveDeadLetters: defineEventOperation(maintenanceRule("redrivedeadletters"), topicOfRequest, {
    takes: ofDeadLetters,
    at: "topic",
    merge: "sum",
    audit: typedAudit<"redriveDeadLetters">(([{ topic, group, ids }], count) => {
      const detail = countWithNoun(count, "dead letter");
      return count > 0 && { operation: "delivered dead letters again", topic, group, ids, detail };
    }),
  }),
  purgeDeadLetters: defineEventOperation(adminRule("purgedeadletters"), topicOfRequest, {
    takes: ofDeadLetters,
    at: "topic",
    merge: "sum",
    audit: typedAudit<"purgeDeadLetters">(([{ topic, group, ids }], count) => {
      const detail = countWithNoun(count, "dead letter");
      return count > 0 && { operation: "purged dead letters", topic, group, ids, detail };
    }),
  }),
};

const schedules = {
  schedule: defineEventOperation(maintenanceRule("schedule"), topicOfRequest, {
    ...ofSchedules,
    ...custom,
    takes: takesArguments({ schedule: shapes.schedule }),
    includes: () => [publish],
    audit: typedAudit<"schedule">(([{ topic, name, cron }]) => {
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
    takes: takesArguments({ ...ofSchedule, paused: flagOrBit }),
    audit: typedAudit<"pauseSchedule">(([topic, name, isPaused]) => {
      return { operation: `${verb(isPaused)} the schedule`, topic, detail: name };
    }),
  }),
  runSchedule: defineEventOperation(maintenanceRule("runschedule"), topicAtArgument(0), {
    ...ofSchedules,
    takes: takesArguments(ofSchedule),
    includes: () => [publish],
    audit: typedAudit<"runSchedule">(([topic, name], { id }) => {
      return { operation: "ran the schedule", topic, ids: [id], detail: name };
    }),
  }),
  deleteSchedule: defineEventOperation(maintenanceRule("deleteschedule"), topicAtArgument(0), {
    ...ofSchedules,
    takes: takesArguments(ofSchedule),
    audit: typedAudit<"deleteSchedule">(([topic, name], isDone) => {
      return isDone && { operation: "deleted the schedule", topic, detail: name };
    }),
  }),
  previewSchedule: defineEventOperation(readRule("previewschedule"), noTopics, {
    ...meta,
    takes: takesArguments({
      schedule: shapes.previewedSchedule,
      options: optional(shapes.previewOptions),
    }),
  }),
};

const topics = {
  configureTopic: defineEventOperation(adminRule("configuretopic"), topicAtArgument(0), {
    takes: takesArguments({ topic: text, settings: shapes.topicSettings }),
    at: "custom",
    merge: "topic",
    audit: typedAudit<"configureTopic">(([topic, settings]) => {
      return { operation: "configured the topic", topic, detail: formatAuditFields(settings) };
    }),
  }),
  pauseTopic: defineEventOperation(adminRule("pausetopic"), topicAtArgument(0), {
    takes: takesArguments({ topic: text, paused: flagOrBit }),
    at: "topic",
    merge: "topic",
    audit: typedAudit<"pauseTopic">(([topic, isPaused]) => {
      return { operation: `${verb(isPaused)} the topic`, topic };
    }),
  }),
  deleteTopic: defineEventOperation(adminRule("deletetopic"), topicAtArgument(0), {
    ...custom,
    takes: takesArguments({ topic: text }),
    audit: typedAudit<"deleteTopic">(([topic], isDone) => {
      return isDone && { operation: "deleted the topic", topic };
    }),
  }),
  listTopics: defineEventOperation(readRule("listtopics"), noTopics, {
    ...custom,
    takes: takesArguments(),
  }),
  listPartitions: defineEventOperation(readRule("listpartitions"), topicAtArgument(0), {
    ...custom,
    takes: ofSomeTopic,
  }),
  schedulerStatus: defineEventOperation(readRule("schedulerstatus"), noTopics, {
    ...custom,
    takes: takesArguments({ partition: optional(int32) }),
  }),
  runRetention: defineEventOperation(adminRule("runretention"), topicOfRequest, {
    ...custom,
    takes: takesArguments({ options: optional(shapes.retentionOptions) }),
    isForAll: true,
    audit: typedAudit<"runRetention">(([{ topic } = {}], { eventsRemoved }) => {
      const detail = countWithNoun(eventsRemoved, "event");
      return eventsRemoved > 0 && { operation: "removed old events", topic, detail };
    }),
  }),
};

const groups = {
  createGroup: defineEventOperation(maintenanceRule("creategroup"), topicAtArgument(1), {
    ...atTopic,
    takes: takesArguments(ofGroup),
  }),
  getGroup: defineEventOperation(readRule("getgroup"), noTopics, {
    ...custom,
    takes: takesArguments({ group: text }),
  }),
  listGroups: defineEventOperation(readRule("listgroups"), topicAtArgument(0), {
    ...custom,
    takes: ofSomeTopic,
  }),
  deleteGroup: defineEventOperation(maintenanceRule("deletegroup"), topicAtArgument(1), {
    ...atTopic,
    takes: takesArguments(ofGroup),
    audit: typedAudit<"deleteGroup">(([group, topic], isDone) => {
      return isDone && { operation: "deleted the group", topic, group };
    }),
  }),
  pauseGroup: defineEventOperation(maintenanceRule("pausegroup"), topicAtArgument(1), {
    takes: takesArguments({ ...ofGroup, paused: flagOrBit }),
    at: "topic",
    merge: "group",
    audit: typedAudit<"pauseGroup">(([group, topic, isPaused]) => {
      return { operation: `${verb(isPaused)} the group`, topic, group };
    }),
  }),
  limitGroup: defineEventOperation(maintenanceRule("limitgroup"), topicAtArgument(1), {
    takes: takesArguments({ ...ofGroup, limits: shapes.groupLimits }),
    at: "custom",
    merge: "group",
    audit: typedAudit<"limitGroup">(([group, topic, limits]) => {
      return { operation: "limited the group", topic, group, detail: formatAuditFields(limits) };
    }),
  }),
  listBlockedKeys: defineEventOperation(readRule("listblockedkeys"), topicOfRequest, {
    ...atTopic,
    takes: takesArguments({ query: shapes.blockedKeysQuery }),
  }),
  seekGroup: defineEventOperation(seek, topicAtArgument(1), {
    ...atTopic,
    takes: takesArguments({ ...ofGroup, to: shapes.seekTarget }),
    audit: typedAudit<"seekGroup">(([group, topic, to]) => {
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
export const plainEventOperations: Readonly<Record<string, EventOperation>> = Object.fromEntries(
  Object.entries(libraryEventOperations).filter(([, { isAtOnce, rule }]) => {
    return !isAtOnce && rule !== publish;
  }),
);

/** The defaults for encoded operations, whose arguments the protocols validate while decoding. */
const raw: EventOperationSpec = { ...custom, takes: takesArguments() };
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
  publishEncoded: defineEventOperation(publish, topicsOfEncoded(false), publishing),
  publishBatchEncoded: defineEventOperation(publish, topicsOfEncoded(true), {
    ...raw,
    includes: () => (lastScannedEvents.replace ? [cancel] : []),
  }),
  subscribeEncoded: defineEventOperation(subscribe, topicOfRequest, { ...raw, includes: seeking }),
  takeEncoded: defineEventOperation(take, topicOfRequest, {
    ...raw,
    takes: returnsSynchronously(takesArguments()),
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
  keyof GuardedEventsApi
>;

/** Returns the operation with this name. A name missing from the table requires @admin. */
export function eventOperation(name: string): EventOperation {
  if (Object.hasOwn(eventOperations, name)) return eventOperations[name as EventOperationName];
  return defineEventOperation(adminRule(name), noTopics, raw);
}

/** The operations that are not RESP commands, keyed by their names in ACL rules. */
export const eventOperationsByAclName: ReadonlyMap<string, EventOperation> = new Map(
  Object.values(eventOperations)
    .filter(({ rule }) => !rule.command.includes("."))
    .map((operation) => [operation.rule.command, operation]),
);

export const checkedEvents = withArgumentChecks<EventsApi>("events", libraryEventOperations);

/**
 * The event signatures in an async transaction. Methods that return counts are omitted, because the
 * counts are unknown until commit.
 */
export const remoteEventScopeSignatures: CallSignatures<
  Omit<EventsScope, "cancelEvents" | "rescheduleEvents">
> = {
  publish: published,
  startBatch: takesArguments({ batch: shapes.batch }),
  cancel: ofSelector,
  reschedule: moved,
  ack: takesArguments({ delivery: shapes.delivery, options: anyValue }),
  nack: takesArguments({
    delivery: shapes.delivery,
    error: optional(anyValue),
    options: optional(nackOptionsShape),
  }),
  postpone: takesArguments({ delivery: shapes.delivery, delayMs: number }),
};

export const eventScopeSignatures: CallSignatures<EventsScope> = {
  ...remoteEventScopeSignatures,
  cancelEvents: ofSelector,
  rescheduleEvents: moved,
};
