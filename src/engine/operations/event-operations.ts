/**
 * The operations on events as rules see them: a topic counts as a key, an operation as the RESP
 * command that does the same. What RESP has no command for has a name of its own, which rules may
 * use like a command's ("+schedule"), and these categories:
 *
 *   looking                              @read @event @observe
 *   schedules, groups, dead letters      @write @event
 *   topics, purging, retention           @write @event @admin @dangerous
 *
 * An operation without a rule is denied.
 */
import { isBytes } from "../../base/any-realm.ts";
import { EventList } from "../../models/events/messages/event-list.ts";
import type { EncodedEventsApi, GuardedEventsApi } from "../events/encoded-events.ts";
import type { EventsApi } from "../events/events-api.ts";
import type { AccessRequest } from "../auth/access-request.ts";

type Operation = Exclude<keyof (EventsApi & EncodedEventsApi), keyof GuardedEventsApi>;
type Arguments = readonly unknown[];
type TopicsOf = (args: Arguments) => readonly string[];

type RuledBy = Pick<AccessRequest, "command" | "categories" | "rules" | "amountsTo">;

export interface OperationRule extends RuledBy {
  readonly topics: TopicsOf;
  /** Without a topic it changes all of them. */
  readonly isForAll?: boolean;
  /**
   * Others that it does the work of: a user who is denied one of them by name is denied this one.
   */
  readonly does?: (args: Arguments) => readonly Operation[];
}

const none: TopicsOf = () => [];
/** The argument is a topic; without one the operation goes over the whole namespace. */
const named = (at: number): TopicsOf => {
  return (args) => (typeof args[at] === "string" ? [args[at]] : []);
};
/** The first argument has a topic. */
const selected: TopicsOf = ([request]) => {
  const topic = fieldOf(request, "topic");
  return typeof topic === "string" ? [topic] : [];
};
const listed: TopicsOf = ([events]) => {
  return Array.isArray(events) ? events.flatMap((each: unknown) => selected([each])) : [];
};

function fieldOf(request: unknown, name: string): unknown {
  return typeof request === "object" && request !== null ? Reflect.get(request, name) : undefined;
}

const list = new EventList();
const encoded = (isBatch: boolean): TopicsOf => {
  return ([bytes]) => {
    if (!isBytes(bytes)) return [];
    if (isBatch) list.scanBatch(bytes);
    else list.scanOne(bytes);
    const topics = new Set<string>();
    for (let i = 0; i < list.count; i++) {
      // An invalid event is reported when it is published, which then fails.
      if (list.error[i] !== 0) continue;
      topics.add(list.bytes.toString("utf8", list.topicStart[i], list.topicEnd[i]));
    }
    return [...topics];
  };
};

type Kind = "read" | "write" | "pubsub";

function rule(command: string, kind: Kind, topics: TopicsOf): OperationRule {
  if (kind === "read") return look(`event.${command}`, topics);
  const kinds = kind === "pubsub" ? [] : [kind];
  return { command: `event.${command}`, categories: [...kinds, "event", "slow"], topics };
}

function look(command: string, topics: TopicsOf): OperationRule {
  return { command, categories: ["read", "event", "slow", "observe"], topics };
}

/** Ordinary work on what a topic has. It was in @admin before, whose users keep the right to it. */
function tend(command: string, topics: TopicsOf): OperationRule {
  const rules = ["+@admin", "+@dangerous"];
  return { command, categories: ["write", "event", "slow"], rules, topics };
}

function manage(command: string, topics: TopicsOf): OperationRule {
  return { command, categories: ["write", "event", "admin", "dangerous", "slow"], topics };
}

/** In the place of events that it cancels. */
const publishing = (topics: TopicsOf): OperationRule => ({
  ...rule("publish", "write", topics),
  does: ([, options]) => (fieldOf(options, "replace") === true ? ["cancel"] : []),
});

/** Users who may read and change events may consume them, too. */
export const consumption = { amountsTo: [["read", "event"], ["write", "event"]] } as const;

const consuming: OperationRule = {
  ...rule("subscribe", "pubsub", selected),
  ...consumption,
  does: ([options]) => {
    const isShared = (fieldOf(options, "group") ?? "") !== "";
    return isShared && fieldOf(options, "replay") === true ? ["seekGroup"] : [];
  },
};

const publishingRuns = { does: (): readonly Operation[] => ["publish"] };

const operations: Readonly<Record<Operation, OperationRule>> = {
  publish: publishing(selected),
  publishBatch: publishing(listed),
  publishEncoded: publishing(encoded(false)),
  publishBatchEncoded: {
    ...rule("publish", "write", encoded(true)),
    // The list has just been filled for the topics.
    does: () => (list.replace ? ["cancel"] : []),
  },
  cancel: rule("cancel", "write", selected),
  cancelEvents: rule("cancel", "write", selected),
  reschedule: rule("reschedule", "write", selected),
  rescheduleEvents: rule("reschedule", "write", selected),
  listPending: rule("pending", "read", selected),
  get: rule("get", "read", named(0)),
  eventState: rule("state", "read", named(0)),
  replay: rule("replay", "read", selected),
  replayEncoded: rule("replay", "read", selected),
  subscribe: consuming,
  subscribeEncoded: consuming,
  work: consuming,
  settleEncoded: rule("ack", "write", none),
  extendEncoded: answer("extend"),
  schedule: { ...tend("schedule", selected), ...publishingRuns },
  listSchedules: look("listschedules", named(0)),
  pauseSchedule: tend("pauseschedule", named(0)),
  runSchedule: { ...tend("runschedule", named(0)), ...publishingRuns },
  deleteSchedule: tend("deleteschedule", named(0)),
  previewSchedule: look("previewschedule", none),
  listDeadLetters: look("listdeadletters", selected),
  redriveDeadLetters: tend("redrivedeadletters", selected),
  purgeDeadLetters: manage("purgedeadletters", selected),
  configureTopic: manage("configuretopic", named(0)),
  listTopics: look("listtopics", none),
  pauseTopic: manage("pausetopic", named(0)),
  deleteTopic: manage("deletetopic", named(0)),
  createGroup: tend("creategroup", named(1)),
  getGroup: look("getgroup", none),
  listGroups: look("listgroups", named(0)),
  deleteGroup: tend("deletegroup", named(1)),
  pauseGroup: tend("pausegroup", named(1)),
  limitGroup: tend("limitgroup", named(1)),
  seekGroup: tend("seekgroup", named(1)),
  listPartitions: look("listpartitions", named(0)),
  schedulerStatus: look("schedulerstatus", none),
  runRetention: { ...manage("runretention", selected), isForAll: true },
};

/** A user who may acknowledge may give all other answers, unless one is denied by its name. */
function answer(command: "nack" | "postpone" | "extend"): OperationRule {
  return { ...rule(command, "write", none), rules: ["+event.ack"] };
}

/** The rule of an operation that is called so. */
export function ruleOf(name: string, args: Arguments): OperationRule {
  if (name === "settleEncoded" && fieldOf(args[1], "ok") === false) {
    return answer(fieldOf(args[1], "isPostponed") === true ? "postpone" : "nack");
  }
  return Object.hasOwn(operations, name) ? operations[name as Operation] : manage(name, none);
}

/** The operation that rules know by this name, if it is no command of RESP. */
export function operationNamed(command: string): string | undefined {
  if (command.includes(".")) return undefined;
  return Object.entries(operations).find(([, each]) => each.command === command)?.[0];
}

/** The operations that are no commands of RESP, by the names that rules have for them. */
export const eventOperations: ReadonlyMap<string, readonly string[]> = new Map(
  Object.values(operations)
    .filter(({ command }) => !command.includes("."))
    .map(({ command, categories }) => [command, categories]),
);
