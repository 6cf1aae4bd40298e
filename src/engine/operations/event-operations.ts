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
import {
  markSignatureSynchronous,
  createArgumentCheckWrapper,
  defineCallSignature,
} from "./check-calls.ts";
import type { CallSignatures } from "./check-calls.ts";
import * as shapes from "./event-argument-shapes.ts";
import {
  defineDeliveryOperation,
  defineAuditCallback,
  encodedEventsTopicExtractor,
  extractEventTopics,
  topicExtractorForArgument,
  extractNoTopics,
  defineEventOperation,
  lastTopicScanEventList,
  extractRequestTopic,
} from "./define-event-operation.ts";
import type {
  EventOperationSpec,
  EventOperation,
  TopicExtractor,
} from "./define-event-operation.ts";
import { readUnvalidatedField, parseCommandRule } from "./operation.ts";
import type { OperationArguments } from "./operation.ts";
import { allowedToWorkflowWorkers, isWorkflowTopic, runOperations } from "./run-operations.ts";
import { WORKER_GROUP_NAME_DEFAULT } from "../../models/events/results/event-results.ts";
import { runCommandShape } from "../events/run-request-shapes.ts";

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
const ackImpliedRule = (command: string) => ({ ...writeRule(command), rules: ["+event.ack"] });

/** Users who may read and change events may consume them, too. */
export const permissionsImplyingConsume = {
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
const subscribe = {
  ...parseCommandRule("event.subscribe event slow"),
  ...permissionsImplyingConsume,
};

const publishOptions = optional(shapes.publishOptionsShape);
const published = defineCallSignature({ event: anyValueShape, options: publishOptions });
const ofSelector = defineCallSignature({ selector: shapes.eventSelectorShape });
const cancelled = defineCallSignature({ selector: shapes.cancelSelectorShape });
const moved = defineCallSignature({ selector: shapes.eventSelectorShape, at: integerShape });
const ofSomeTopic = defineCallSignature({ topic: optional(textShape) });
const ofEvent = defineCallSignature({ topic: textShape, id: textShape });
const ofSchedule = { topic: textShape, name: textShape };
const ofGroup = { group: textShape, topic: textShape };
const ofDeadLetters = defineCallSignature({ selector: shapes.deadLetterSelectorShape });
const ofReplay = markSignatureSynchronous(
  defineCallSignature({ options: shapes.replayOptionsShape }),
);

const custom = { at: "custom" } as const;
const anyProcess = { at: "any" } as const;
const atHome = { at: "any", owner: "namespace" } as const;
const local = { at: "local" } as const;
const meta = { at: "meta" } as const;
const atTopic = { at: "topic", merge: "custom" } as const;
/**
 * Routing for schedule operations. The first shard's response is enough, because a divided topic
 * has no schedules and all its shards respond alike.
 */
const scheduleRouting = { at: "topic", merge: "first" } as const;

const publishing: EventOperationSpec = {
  ...anyProcess,
  takes: published,
  includes: ([, options]) =>
    hasReplaceOption(readUnvalidatedField(options, "replace")) ? [cancel] : [],
};

function seeking([options]: OperationArguments): readonly RequestedCommand[] {
  const isShared = (readUnvalidatedField(options, "group") ?? "") !== "";
  return isShared && readUnvalidatedField(options, "replay") === true ? [seek] : [];
}

const verb = (isPaused: boolean): string => (isPaused ? "paused" : "resumed");

const events = {
  publish: defineEventOperation(publish, extractRequestTopic, publishing),
  publishBatch: defineEventOperation(publish, extractEventTopics, {
    ...publishing,
    takes: defineCallSignature({ events: shapes.eventListShape, options: publishOptions }),
  }),
  subscribe: defineEventOperation(subscribe, extractRequestTopic, {
    ...local,
    takes: markSignatureSynchronous(defineCallSignature({ options: shapes.subscribeOptionsShape })),
    includes: seeking,
  }),
  work: defineEventOperation(subscribe, extractRequestTopic, {
    ...local,
    takes: markSignatureSynchronous(
      defineCallSignature({ options: shapes.workOptionsShape, handler: functionShape }),
    ),
    includes: seeking,
  }),
  replay: defineEventOperation(replay, extractRequestTopic, { ...custom, takes: ofReplay }),
  cancel: defineEventOperation(cancel, extractRequestTopic, { ...custom, takes: cancelled }),
  cancelEvents: defineEventOperation(cancel, extractRequestTopic, {
    ...atTopic,
    takes: cancelled,
    audit: defineAuditCallback<"cancelEvents">(([selector], { changed }, actor) => {
      return eventsAuditEntry({ selector, count: changed }, actor);
    }),
  }),
  reschedule: defineEventOperation(reschedule, extractRequestTopic, { ...custom, takes: moved }),
  rescheduleEvents: defineEventOperation(reschedule, extractRequestTopic, {
    ...atTopic,
    takes: moved,
    audit: defineAuditCallback<"rescheduleEvents">(([selector, at], { changed }, actor) => {
      return eventsAuditEntry({ selector, count: changed, at }, actor);
    }),
  }),
  get: defineEventOperation(readRule("event.get"), topicExtractorForArgument(0), {
    ...atTopic,
    takes: ofEvent,
  }),
  eventState: defineEventOperation(readRule("event.state"), topicExtractorForArgument(0), {
    ...atTopic,
    takes: ofEvent,
  }),
  listPending: defineEventOperation(readRule("event.pending"), extractRequestTopic, {
    ...atTopic,
    takes: defineCallSignature({ query: shapes.pendingQueryShape }),
  }),
};

const policyTopics: TopicExtractor = ([topic, policy]) => {
  return [topic, readUnvalidatedField(policy, "deadLetterTopic")].filter(
    (each) => typeof each === "string",
  );
};

/** Every worker of a job with a policy sets it, so the permission to acknowledge allows that. */
const policyRule = {
  ...writeRule("setfailurepolicy"),
  rules: ["+@admin", "+@dangerous", "+event.ack"],
};
const setPolicy = defineEventOperation(policyRule, policyTopics, {
  ...anyProcess,
  merge: "first",
  takes: defineCallSignature({ topic: textShape, policy: shapes.failurePolicyShape }),
  includes: (args) => (policyTopics(args).length > 1 ? [publish] : []),
});

const results = {
  result: defineEventOperation(
    parseCommandRule("event.result read event slow observe blocking"),
    topicExtractorForArgument(0),
    {
      ...anyProcess,
      takes: defineCallSignature({
        topic: textShape,
        id: textShape,
        options: optional(shapes.resultOptionsShape),
      }),
    },
  ),
  reportProgress: {
    ...defineDeliveryOperation(ackImpliedRule("event.progress")),
    ...defineCallSignature({ deliveryId: textShape, progress: textShape }),
    isUnlimited: false,
  },
  // This operation is not audited, because every worker sets the policy when it starts.
  setFailurePolicy: {
    ...setPolicy,
    // The dead letters reveal the topic's payloads to those who may read the other topic.
    needs: (args, scope) => {
      const copies = policyTopics(args).length > 1;
      const consuming = copies ? events.subscribe.needs([{ topic: args[0] }], scope) : [];
      return [...setPolicy.needs(args, scope), ...consuming];
    },
  } satisfies EventOperation,
  getBatch: defineEventOperation(readRule("getbatch"), extractNoTopics, {
    ...atHome,
    takes: defineCallSignature({ id: textShape }),
  }),
  listBatches: defineEventOperation(readRule("listbatches"), extractNoTopics, {
    ...atHome,
    takes: defineCallSignature({ query: shapes.batchQueryShape }),
  }),
  listBatchChildren: defineEventOperation(readRule("listbatchchildren"), extractNoTopics, {
    ...atHome,
    takes: defineCallSignature({ query: shapes.batchChildrenQueryShape }),
  }),
};

const deadLetters = {
  listDeadLetters: defineEventOperation(readRule("listdeadletters"), extractRequestTopic, {
    ...atTopic,
    takes: defineCallSignature({ query: shapes.deadLetterQueryShape }),
  }),
  redriveDeadLetters: defineEventOperation(
    maintenanceRule("redrivedeadletters"),
    extractRequestTopic,
    {
      takes: ofDeadLetters,
      at: "topic",
      merge: "sum",
      audit: defineAuditCallback<"redriveDeadLetters">(([{ topic, group, ids }], count) => {
        const detail = countWithNoun(count, "dead letter");
        return (
          count > 0 && { operation: "delivered dead letters again", topic, group, ids, detail }
        );
      }),
    },
  ),
  purgeDeadLetters: defineEventOperation(adminRule("purgedeadletters"), extractRequestTopic, {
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
  schedule: defineEventOperation(maintenanceRule("schedule"), extractRequestTopic, {
    ...scheduleRouting,
    ...custom,
    takes: defineCallSignature({ schedule: shapes.scheduleInputShape }),
    includes: () => [publish],
    audit: defineAuditCallback<"schedule">(([{ topic, name, cron }]) => {
      return { operation: "set the schedule", topic, detail: `${name}: ${cron}` };
    }),
  }),
  listSchedules: defineEventOperation(readRule("listschedules"), topicExtractorForArgument(0), {
    ...scheduleRouting,
    ...custom,
    takes: ofSomeTopic,
  }),
  pauseSchedule: defineEventOperation(
    maintenanceRule("pauseschedule"),
    topicExtractorForArgument(0),
    {
      ...scheduleRouting,
      takes: defineCallSignature({ ...ofSchedule, paused: booleanOrBitShape }),
      audit: defineAuditCallback<"pauseSchedule">(([topic, name, isPaused]) => {
        return { operation: `${verb(isPaused)} the schedule`, topic, detail: name };
      }),
    },
  ),
  runSchedule: defineEventOperation(maintenanceRule("runschedule"), topicExtractorForArgument(0), {
    ...scheduleRouting,
    takes: defineCallSignature(ofSchedule),
    includes: () => [publish],
    audit: defineAuditCallback<"runSchedule">(([topic, name], { id }) => {
      return { operation: "ran the schedule", topic, ids: [id], detail: name };
    }),
  }),
  deleteSchedule: defineEventOperation(
    maintenanceRule("deleteschedule"),
    topicExtractorForArgument(0),
    {
      ...scheduleRouting,
      takes: defineCallSignature(ofSchedule),
      audit: defineAuditCallback<"deleteSchedule">(([topic, name], isDone) => {
        return isDone && { operation: "deleted the schedule", topic, detail: name };
      }),
    },
  ),
  previewSchedule: defineEventOperation(readRule("previewschedule"), extractNoTopics, {
    ...local,
    takes: defineCallSignature({
      schedule: shapes.schedulePreviewInputShape,
      options: optional(shapes.schedulePreviewOptionsShape),
    }),
  }),
};

const topics = {
  configureTopic: defineEventOperation(adminRule("configuretopic"), topicExtractorForArgument(0), {
    takes: defineCallSignature({ topic: textShape, settings: shapes.topicSettingsShape }),
    at: "custom",
    merge: "topic",
    audit: defineAuditCallback<"configureTopic">(([topic, settings]) => {
      return { operation: "configured the topic", topic, detail: formatAuditFields(settings) };
    }),
  }),
  pauseTopic: defineEventOperation(adminRule("pausetopic"), topicExtractorForArgument(0), {
    takes: defineCallSignature({ topic: textShape, paused: booleanOrBitShape }),
    at: "topic",
    merge: "topic",
    audit: defineAuditCallback<"pauseTopic">(([topic, isPaused]) => {
      return { operation: `${verb(isPaused)} the topic`, topic };
    }),
  }),
  deleteTopic: defineEventOperation(adminRule("deletetopic"), topicExtractorForArgument(0), {
    ...meta,
    takes: defineCallSignature({ topic: textShape }),
    audit: defineAuditCallback<"deleteTopic">(([topic], isDone) => {
      return isDone && { operation: "deleted the topic", topic };
    }),
  }),
  listTopics: defineEventOperation(readRule("listtopics"), extractNoTopics, {
    ...custom,
    takes: defineCallSignature(),
  }),
  listPartitions: defineEventOperation(readRule("listpartitions"), topicExtractorForArgument(0), {
    ...custom,
    takes: ofSomeTopic,
  }),
  schedulerStatus: defineEventOperation(readRule("schedulerstatus"), extractNoTopics, {
    ...meta,
    takes: defineCallSignature({ partition: optional(int32Shape) }),
  }),
  runRetention: defineEventOperation(adminRule("runretention"), extractRequestTopic, {
    ...custom,
    takes: defineCallSignature({ options: optional(shapes.retentionOptionsShape) }),
    isForAll: true,
    audit: defineAuditCallback<"runRetention">(([{ topic } = {}], { eventsRemoved }) => {
      const detail = countWithNoun(eventsRemoved, "event");
      return eventsRemoved > 0 && { operation: "removed old events", topic, detail };
    }),
  }),
};

const groups = {
  createGroup: defineEventOperation(maintenanceRule("creategroup"), topicExtractorForArgument(1), {
    ...atTopic,
    takes: defineCallSignature(ofGroup),
  }),
  getGroup: defineEventOperation(readRule("getgroup"), extractNoTopics, {
    ...custom,
    takes: defineCallSignature({ group: textShape }),
  }),
  listGroups: allowedToWorkflowWorkers(
    ([topic]) => isWorkflowTopic(topic),
    defineEventOperation(readRule("listgroups"), topicExtractorForArgument(0), {
      ...custom,
      takes: ofSomeTopic,
    }),
  ),
  deleteGroup: defineEventOperation(maintenanceRule("deletegroup"), topicExtractorForArgument(1), {
    ...atTopic,
    takes: defineCallSignature(ofGroup),
    audit: defineAuditCallback<"deleteGroup">(([group, topic], isDone) => {
      return isDone && { operation: "deleted the group", topic, group };
    }),
  }),
  pauseGroup: defineEventOperation(maintenanceRule("pausegroup"), topicExtractorForArgument(1), {
    takes: defineCallSignature({ ...ofGroup, paused: booleanOrBitShape }),
    at: "topic",
    merge: "group",
    audit: defineAuditCallback<"pauseGroup">(([group, topic, isPaused]) => {
      return { operation: `${verb(isPaused)} the group`, topic, group };
    }),
  }),
  limitGroup: allowedToWorkflowWorkers(
    ([group, topic]) => group === WORKER_GROUP_NAME_DEFAULT && isWorkflowTopic(topic),
    defineEventOperation(maintenanceRule("limitgroup"), topicExtractorForArgument(1), {
      takes: defineCallSignature({ ...ofGroup, limits: shapes.groupLimitsShape }),
      at: "custom",
      merge: "group",
      audit: defineAuditCallback<"limitGroup">(([group, topic, limits]) => {
        return { operation: "limited the group", topic, group, detail: formatAuditFields(limits) };
      }),
    }),
  ),
  listBlockedKeys: defineEventOperation(readRule("listblockedkeys"), extractRequestTopic, {
    ...atTopic,
    takes: defineCallSignature({ query: shapes.blockedKeysQueryShape }),
  }),
  seekGroup: defineEventOperation(seek, topicExtractorForArgument(1), {
    ...atTopic,
    takes: defineCallSignature({ ...ofGroup, to: shapes.seekTargetShape }),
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
  ...runOperations,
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
const encodedOperationDefaults: EventOperationSpec = {
  ...anyProcess,
  takes: defineCallSignature(),
};
const take = {
  ...parseCommandRule("event.take event blocking slow"),
  ...permissionsImplyingConsume,
};

/** The operations that acknowledge, reject, postpone or extend a delivery. */
export const deliveryOperations = {
  ack: defineDeliveryOperation(writeRule("event.ack")),
  nack: defineDeliveryOperation(ackImpliedRule("event.nack")),
  postpone: defineDeliveryOperation(ackImpliedRule("event.postpone")),
  extend: defineDeliveryOperation(ackImpliedRule("event.extend")),
};

function operationOfOutcome(outcome: unknown): EventOperation {
  if (readUnvalidatedField(outcome, "ok") !== false) return deliveryOperations.ack;
  return readUnvalidatedField(outcome, "isPostponed") === true
    ? deliveryOperations.postpone
    : deliveryOperations.nack;
}

/** All event operations, including those that protocols call with encoded events. */
export const eventOperations = {
  ...libraryEventOperations,
  publishEncoded: defineEventOperation(publish, encodedEventsTopicExtractor(false), publishing),
  publishBatchEncoded: defineEventOperation(publish, encodedEventsTopicExtractor(true), {
    ...encodedOperationDefaults,
    includes: () => (lastTopicScanEventList.replace ? [cancel] : []),
  }),
  subscribeEncoded: defineEventOperation(subscribe, extractRequestTopic, {
    ...encodedOperationDefaults,
    includes: seeking,
  }),
  takeEncoded: defineEventOperation(take, extractRequestTopic, {
    ...encodedOperationDefaults,
    takes: markSignatureSynchronous(defineCallSignature()),
  }),
  replayEncoded: defineEventOperation(replay, extractRequestTopic, {
    ...custom,
    takes: ofReplay,
  }),
  settleEncoded: {
    ...deliveryOperations.ack,
    needs: (args, scope) => operationOfOutcome(args[1]).needs(args, scope),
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
  return defineEventOperation(adminRule(name), extractNoTopics, encodedOperationDefaults);
}

/** The operations that are not RESP commands, keyed by their names in ACL rules. */
export const eventOperationsByAclName: ReadonlyMap<string, EventOperation> = new Map(
  Object.values(eventOperations)
    .filter(({ rule }) => !rule.command.startsWith("event."))
    .map((operation) => [operation.rule.command, operation]),
);

export const withEventsArgumentChecks = createArgumentCheckWrapper<EventsApi>(
  "events",
  libraryEventOperations,
);

/**
 * The event signatures in an async transaction. Methods that return counts are omitted, because the
 * counts are unknown until commit.
 */
export const remoteTxEventCallSignatures: CallSignatures<
  Omit<EventsScope, "cancelEvents" | "rescheduleEvents">
> = {
  publish: published,
  startBatch: defineCallSignature({ batch: shapes.batchInputShape }),
  cancel: ofSelector,
  reschedule: moved,
  ack: defineCallSignature({ delivery: shapes.deliveryOrIdShape, options: anyValueShape }),
  nack: defineCallSignature({
    delivery: shapes.deliveryOrIdShape,
    error: optional(anyValueShape),
    options: optional(nackOptionsShape),
  }),
  postpone: defineCallSignature({ delivery: shapes.deliveryOrIdShape, delayMs: numberShape }),
  changeRun: defineCallSignature({ command: runCommandShape }),
};

export const txEventCallSignatures: CallSignatures<EventsScope> = {
  ...remoteTxEventCallSignatures,
  cancelEvents: ofSelector,
  rescheduleEvents: moved,
};
