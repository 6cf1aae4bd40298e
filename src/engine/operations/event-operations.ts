/** The operation table for events, topics, groups and schedules. */
import type { RequestedCommand } from "../auth/access-request.ts";
import { anything, func, int32, integer, number, onOff, optional, text } from "../common/shape.ts";
import type { EncodedEventsApi, GuardedEventsApi } from "../events/encoded-events.ts";
import type { EventTakes } from "../events/event-take.ts";
import type { EventsApi } from "../events/events-api.ts";
import type { EventsScope } from "../events/events-scope-api.ts";
import { nackOptions } from "../events/nack-options.ts";
import { isReplacing } from "../events/publish-options.ts";
import { counted, eventsEntry, fieldsText } from "./audit-texts.ts";
import { atOnce, checkedBy, takes } from "./check-calls.ts";
import type { Rows } from "./check-calls.ts";
import * as shapes from "./event-arguments.ts";
import {
  answering,
  audited,
  encoded,
  listed,
  named,
  none,
  row,
  scanned,
  selected,
} from "./event-row.ts";
import type { EventFacts, EventOperation, TopicsOf } from "./event-row.ts";
import { fieldOf, ruleOf } from "./operation.ts";
import type { Arguments } from "./operation.ts";

const look = (command: string) => ruleOf(`${command} read event slow observe`);
const change = (command: string) => ruleOf(`${command} write event slow`);
const manage = (command: string) => ruleOf(`${command} write event admin dangerous slow`);
/**
 * The rule for routine maintenance of schedules, groups and dead letters. +@admin also allows it.
 */
const tend = (command: string) => ({ ...change(command), rules: ["+@admin", "+@dangerous"] });
/** A user who may acknowledge may also nack, postpone and extend, unless denied by name. */
const answer = (command: string) => ({ ...change(command), rules: ["+event.ack"] });

/** Users who may read and change events may consume them, too. */
export const consumption = {
  amountsTo: [
    ["read", "event"],
    ["write", "event"],
  ],
} as const;

const publish = change("event.publish");
const cancel = change("event.cancel");
const reschedule = change("event.reschedule");
const replay = look("event.replay");
const seek = tend("seekgroup");
const subscribe = { ...ruleOf("event.subscribe event slow"), ...consumption };

const publishOptions = optional(shapes.publishOptions);
const published = takes({ event: anything, options: publishOptions });
const ofSelector = takes({ selector: shapes.selector });
const moved = takes({ selector: shapes.selector, at: integer });
const ofSomeTopic = takes({ topic: optional(text) });
const ofEvent = takes({ topic: text, id: text });
const ofSchedule = { topic: text, name: text };
const ofGroup = { group: text, topic: text };
const ofDeadLetters = takes({ selector: shapes.deadLetterSelector });
const ofReplay = atOnce(takes({ options: shapes.replayOptions }));

const custom = { at: "custom" } as const;
const meta = { at: "meta" } as const;
const atTopic = { at: "topic", merge: "custom" } as const;
/** A divided topic has no schedules, so all its shards return the same response. */
const ofSchedules = { at: "topic", merge: "first" } as const;

const publishing: EventFacts = {
  ...custom,
  takes: published,
  includes: ([, options]) => (isReplacing(fieldOf(options, "replace")) ? [cancel] : []),
};

function seeking([options]: Arguments): readonly RequestedCommand[] {
  const isShared = (fieldOf(options, "group") ?? "") !== "";
  return isShared && fieldOf(options, "replay") === true ? [seek] : [];
}

const verb = (isPaused: boolean): string => (isPaused ? "paused" : "resumed");

const events = {
  publish: row(publish, selected, publishing),
  publishBatch: row(publish, listed, {
    ...publishing,
    takes: takes({ events: shapes.eventList, options: publishOptions }),
  }),
  subscribe: row(subscribe, selected, {
    ...meta,
    takes: atOnce(takes({ options: shapes.subscribeOptions })),
    includes: seeking,
  }),
  work: row(subscribe, selected, {
    ...meta,
    takes: atOnce(takes({ options: shapes.workOptions, handler: func })),
    includes: seeking,
  }),
  replay: row(replay, selected, { ...custom, takes: ofReplay }),
  cancel: row(cancel, selected, { ...custom, takes: ofSelector }),
  cancelEvents: row(cancel, selected, {
    ...atTopic,
    takes: ofSelector,
    audit: audited<"cancelEvents">(([selector], { changed }, actor) => {
      return eventsEntry({ selector, count: changed }, actor);
    }),
  }),
  reschedule: row(reschedule, selected, { ...custom, takes: moved }),
  rescheduleEvents: row(reschedule, selected, {
    ...atTopic,
    takes: moved,
    audit: audited<"rescheduleEvents">(([selector, at], { changed }, actor) => {
      return eventsEntry({ selector, count: changed, at }, actor);
    }),
  }),
  get: row(look("event.get"), named(0), { ...atTopic, takes: ofEvent }),
  eventState: row(look("event.state"), named(0), { ...atTopic, takes: ofEvent }),
  listPending: row(look("event.pending"), selected, {
    ...atTopic,
    takes: takes({ query: shapes.pendingQuery }),
  }),
};

const policyTopics: TopicsOf = ([topic, policy]) => {
  return [topic, fieldOf(policy, "deadLetterTopic")].filter((each) => typeof each === "string");
};

const results = {
  result: row(ruleOf("event.result read event slow observe blocking"), named(0), {
    ...custom,
    takes: takes({ topic: text, id: text, options: optional(shapes.resultOptions) }),
  }),
  reportProgress: {
    ...answering(answer("event.progress")),
    ...takes({ deliveryId: text, progress: text }),
    isUnlimited: false,
  },
  // This operation is not audited, because every worker sets the policy when it starts.
  setFailurePolicy: row(tend("setfailurepolicy"), policyTopics, {
    ...custom,
    merge: "first",
    takes: takes({ topic: text, policy: shapes.failurePolicy }),
    includes: (args) => (policyTopics(args).length > 1 ? [publish] : []),
  }),
  getBatch: row(look("getbatch"), none, { ...custom, takes: takes({ id: text }) }),
  listBatchChildren: row(look("listbatchchildren"), none, {
    ...custom,
    takes: takes({ query: shapes.batchChildrenQuery }),
  }),
};

const deadLetters = {
  listDeadLetters: row(look("listdeadletters"), selected, {
    ...atTopic,
    takes: takes({ query: shapes.deadLetterQuery }),
  }),
  redriveDeadLetters: row(tend("redrivedeadletters"), selected, {
    takes: ofDeadLetters,
    at: "topic",
    merge: "sum",
    audit: audited<"redriveDeadLetters">(([{ topic, group, ids }], count) => {
      const detail = counted(count, "dead letter");
      return count > 0 && { operation: "delivered dead letters again", topic, group, ids, detail };
    }),
  }),
  purgeDeadLetters: row(manage("purgedeadletters"), selected, {
    takes: ofDeadLetters,
    at: "topic",
    merge: "sum",
    audit: audited<"purgeDeadLetters">(([{ topic, group, ids }], count) => {
      const detail = counted(count, "dead letter");
      return count > 0 && { operation: "purged dead letters", topic, group, ids, detail };
    }),
  }),
};

const schedules = {
  schedule: row(tend("schedule"), selected, {
    ...ofSchedules,
    ...custom,
    takes: takes({ schedule: shapes.schedule }),
    includes: () => [publish],
    audit: audited<"schedule">(([{ topic, name, cron }]) => {
      return { operation: "set the schedule", topic, detail: `${name}: ${cron}` };
    }),
  }),
  listSchedules: row(look("listschedules"), named(0), {
    ...ofSchedules,
    ...custom,
    takes: ofSomeTopic,
  }),
  pauseSchedule: row(tend("pauseschedule"), named(0), {
    ...ofSchedules,
    takes: takes({ ...ofSchedule, paused: onOff }),
    audit: audited<"pauseSchedule">(([topic, name, isPaused]) => {
      return { operation: `${verb(isPaused)} the schedule`, topic, detail: name };
    }),
  }),
  runSchedule: row(tend("runschedule"), named(0), {
    ...ofSchedules,
    takes: takes(ofSchedule),
    includes: () => [publish],
    audit: audited<"runSchedule">(([topic, name], { id }) => {
      return { operation: "ran the schedule", topic, ids: [id], detail: name };
    }),
  }),
  deleteSchedule: row(tend("deleteschedule"), named(0), {
    ...ofSchedules,
    takes: takes(ofSchedule),
    audit: audited<"deleteSchedule">(([topic, name], isDone) => {
      return isDone && { operation: "deleted the schedule", topic, detail: name };
    }),
  }),
  previewSchedule: row(look("previewschedule"), none, {
    ...meta,
    takes: takes({ schedule: shapes.previewed, options: optional(shapes.previewOptions) }),
  }),
};

const topics = {
  configureTopic: row(manage("configuretopic"), named(0), {
    takes: takes({ topic: text, settings: shapes.topicSettings }),
    at: "custom",
    merge: "topic",
    audit: audited<"configureTopic">(([topic, settings]) => {
      return { operation: "configured the topic", topic, detail: fieldsText(settings) };
    }),
  }),
  pauseTopic: row(manage("pausetopic"), named(0), {
    takes: takes({ topic: text, paused: onOff }),
    at: "topic",
    merge: "topic",
    audit: audited<"pauseTopic">(([topic, isPaused]) => {
      return { operation: `${verb(isPaused)} the topic`, topic };
    }),
  }),
  deleteTopic: row(manage("deletetopic"), named(0), {
    ...custom,
    takes: takes({ topic: text }),
    audit: audited<"deleteTopic">(([topic], isDone) => {
      return isDone && { operation: "deleted the topic", topic };
    }),
  }),
  listTopics: row(look("listtopics"), none, { ...custom, takes: takes() }),
  listPartitions: row(look("listpartitions"), named(0), { ...custom, takes: ofSomeTopic }),
  schedulerStatus: row(look("schedulerstatus"), none, {
    ...custom,
    takes: takes({ partition: optional(int32) }),
  }),
  runRetention: row(manage("runretention"), selected, {
    ...custom,
    takes: takes({ options: optional(shapes.retentionOptions) }),
    isForAll: true,
    audit: audited<"runRetention">(([{ topic } = {}], { eventsRemoved }) => {
      const detail = counted(eventsRemoved, "event");
      return eventsRemoved > 0 && { operation: "removed old events", topic, detail };
    }),
  }),
};

const groups = {
  createGroup: row(tend("creategroup"), named(1), { ...atTopic, takes: takes(ofGroup) }),
  getGroup: row(look("getgroup"), none, { ...custom, takes: takes({ group: text }) }),
  listGroups: row(look("listgroups"), named(0), { ...custom, takes: ofSomeTopic }),
  deleteGroup: row(tend("deletegroup"), named(1), {
    ...atTopic,
    takes: takes(ofGroup),
    audit: audited<"deleteGroup">(([group, topic], isDone) => {
      return isDone && { operation: "deleted the group", topic, group };
    }),
  }),
  pauseGroup: row(tend("pausegroup"), named(1), {
    takes: takes({ ...ofGroup, paused: onOff }),
    at: "topic",
    merge: "group",
    audit: audited<"pauseGroup">(([group, topic, isPaused]) => {
      return { operation: `${verb(isPaused)} the group`, topic, group };
    }),
  }),
  limitGroup: row(tend("limitgroup"), named(1), {
    takes: takes({ ...ofGroup, limits: shapes.groupLimits }),
    at: "custom",
    merge: "group",
    audit: audited<"limitGroup">(([group, topic, limits]) => {
      return { operation: "limited the group", topic, group, detail: fieldsText(limits) };
    }),
  }),
  listBlockedKeys: row(look("listblockedkeys"), selected, {
    ...atTopic,
    takes: takes({ query: shapes.blockedKeysQuery }),
  }),
  seekGroup: row(seek, named(1), {
    ...atTopic,
    takes: takes({ ...ofGroup, to: shapes.seekTarget }),
    audit: audited<"seekGroup">(([group, topic, to]) => {
      return { operation: "moved the position of the group", topic, group, detail: fieldsText(to) };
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
const raw: EventFacts = { ...custom, takes: takes() };
const take = { ...ruleOf("event.take event blocking slow"), ...consumption };

/** The operations that settle or extend a delivery. */
export const answers = {
  ack: answering(change("event.ack")),
  nack: answering(answer("event.nack")),
  postpone: answering(answer("event.postpone")),
  extend: answering(answer("event.extend")),
};

function answerOf(outcome: unknown): EventOperation {
  if (fieldOf(outcome, "ok") !== false) return answers.ack;
  return fieldOf(outcome, "isPostponed") === true ? answers.postpone : answers.nack;
}

/** All event operations, including those that protocols call with encoded events. */
export const eventOperations = {
  ...libraryEventOperations,
  publishEncoded: row(publish, encoded(false), publishing),
  publishBatchEncoded: row(publish, encoded(true), {
    ...raw,
    includes: () => (scanned.replace ? [cancel] : []),
  }),
  subscribeEncoded: row(subscribe, selected, { ...raw, includes: seeking }),
  takeEncoded: row(take, selected, { ...raw, takes: atOnce(takes()) }),
  replayEncoded: row(replay, selected, { ...raw, takes: ofReplay }),
  settleEncoded: { ...answers.ack, needs: (args, place) => answerOf(args[1]).needs(args, place) },
  extendEncoded: answers.extend,
} satisfies Record<EventOperationName, EventOperation>;

export type EventOperationName = Exclude<
  keyof (EventsApi & EncodedEventsApi & EventTakes),
  keyof GuardedEventsApi
>;

/** Returns the operation with this name. A name missing from the table requires @admin. */
export function eventOperation(name: string): EventOperation {
  if (Object.hasOwn(eventOperations, name)) return eventOperations[name as EventOperationName];
  return row(manage(name), none, raw);
}

/** The operations that are not RESP commands, keyed by their names in ACL rules. */
export const namedOperations: ReadonlyMap<string, EventOperation> = new Map(
  Object.values(eventOperations)
    .filter(({ rule }) => !rule.command.includes("."))
    .map((operation) => [operation.rule.command, operation]),
);

export const checkedEvents = checkedBy<EventsApi>("events", libraryEventOperations);

/**
 * The event signatures in an async transaction. Methods that return counts are omitted, because the
 * counts are unknown until commit.
 */
export const remoteEventScopeRows: Rows<Omit<EventsScope, "cancelEvents" | "rescheduleEvents">> = {
  publish: published,
  startBatch: takes({ batch: shapes.batch }),
  cancel: ofSelector,
  reschedule: moved,
  ack: takes({ delivery: shapes.delivery, options: anything }),
  nack: takes({
    delivery: shapes.delivery,
    error: optional(anything),
    options: optional(nackOptions),
  }),
  postpone: takes({ delivery: shapes.delivery, delayMs: number }),
};

export const eventScopeRows: Rows<EventsScope> = {
  ...remoteEventScopeRows,
  cancelEvents: ofSelector,
  rescheduleEvents: moved,
};
