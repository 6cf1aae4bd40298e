/** Events whose changes by an operator are noted: which operations those are, and their words. */
import type { EventSelector, EventsApi } from "../events/events-api.ts";
import type { ChangeLog, AuditEntry, Actor } from "../auth/change-log.ts";

export interface Noting {
  readonly changes: ChangeLog;
  readonly actor: Actor;
  readonly namespace: string;
}

type Words<Name extends keyof EventsApi> = (
  args: Parameters<EventsApi[Name]>,
  result: Awaited<ReturnType<EventsApi[Name]>>,
  actor: Actor,
) => AuditEntry | false;

const verb = (isPaused: boolean): string => (isPaused ? "paused" : "resumed");

/** False: nothing has changed, or it is what programs do all day. */
const entries: { readonly [Name in keyof EventsApi]?: Words<Name> } = {
  configureTopic: ([topic, settings]) => {
    return { operation: "configured the topic", topic, detail: fieldsText(settings) };
  },
  pauseTopic: ([topic, isPaused]) => ({ operation: `${verb(isPaused)} the topic`, topic }),
  deleteTopic: ([topic], isDone) => isDone && { operation: "deleted the topic", topic },
  runRetention: ([{ topic } = {}], { eventsRemoved: count }) => {
    return count > 0 && { operation: "removed old events", topic, detail: counted(count, "event") };
  },
  pauseGroup: ([group, topic, isPaused]) => {
    return { operation: `${verb(isPaused)} the group`, topic, group };
  },
  limitGroup: ([group, topic, limits]) => {
    return { operation: "limited the group", topic, group, detail: fieldsText(limits) };
  },
  seekGroup: ([group, topic, to]) => {
    return { operation: "moved the position of the group", topic, group, detail: fieldsText(to) };
  },
  deleteGroup: ([group, topic], isDone) => {
    return isDone && { operation: "deleted the group", topic, group };
  },
  cancelEvents: ([selector], { changed }, actor) => {
    return eventsEntry({ selector, count: changed }, actor);
  },
  rescheduleEvents: ([selector, at], { changed }, actor) => {
    return eventsEntry({ selector, count: changed, at }, actor);
  },
  redriveDeadLetters: ([{ topic, group, ids }], count) => {
    const detail = counted(count, "dead letter");
    return count > 0 && { operation: "delivered dead letters again", topic, group, ids, detail };
  },
  purgeDeadLetters: ([{ topic, group, ids }], count) => {
    const detail = counted(count, "dead letter");
    return count > 0 && { operation: "purged dead letters", topic, group, ids, detail };
  },
  schedule: ([{ topic, name, cron }]) => {
    return { operation: "set the schedule", topic, detail: `${name}: ${cron}` };
  },
  pauseSchedule: ([topic, name, isPaused]) => {
    return { operation: `${verb(isPaused)} the schedule`, topic, detail: name };
  },
  runSchedule: ([topic, name], { id }) => {
    return { operation: "ran the schedule", topic, ids: [id], detail: name };
  },
  deleteSchedule: ([topic, name], isDone) => {
    return isDone && { operation: "deleted the schedule", topic, detail: name };
  },
};

/** An operation resolves when its change is noted, too. */
export function notedEvents<Events extends EventsApi>(events: Events, noting: Noting): Events {
  const { changes, actor, namespace } = noting;
  return new Proxy(events, {
    get(_target, name) {
      const value: unknown = Reflect.get(events, name, events);
      if (typeof value !== "function") return value;
      if (!Object.hasOwn(entries, name)) return value.bind(events);
      return async (...args: readonly unknown[]): Promise<unknown> => {
        const result: unknown = await Reflect.apply(value, events, args);
        const words = Reflect.get(entries, name) as (...given: unknown[]) => AuditEntry | false;
        const entry = words(args, result, actor);
        if (entry !== false) await changes.note(actor, { ...entry, namespace });
        return result;
      };
    },
  });
}

export interface ChangeOfEvents {
  readonly selector: EventSelector;
  readonly count: number;
  /** Their new time; absent: they were cancelled. */
  readonly at?: number | undefined;
}

/** Programs cancel and move single events all the time. */
export function eventsEntry(change: ChangeOfEvents, actor: Actor): AuditEntry | false {
  const { selector, count, at } = change;
  if (count < (actor.isAtConsole === true ? 1 : 2)) return false;
  const { topic, ids, prefix, meta } = selector;
  const what = count > 1 ? "events" : "the event";
  const operation = `${at === undefined ? "cancelled" : "moved"} ${what}`;
  const to = at === undefined ? undefined : new Date(at).toISOString();
  const detail = fieldsText({ count: count > 1 ? count : undefined, prefix, meta, to });
  return { operation, topic, ids, detail };
}

/** "maxAttempts 3, rate {"events":5}"; undefined if there are none. */
export function fieldsText(fields: object): string | undefined {
  const texts = Object.entries(fields).flatMap(([name, value]: [string, unknown]) => {
    if (value === undefined) return [];
    return [`${name} ${typeof value === "object" ? JSON.stringify(value, plain) : String(value)}`];
  });
  return texts.join(", ") || undefined;
}

function plain(_name: string, value: unknown): unknown {
  return typeof value === "bigint" ? String(value) : value;
}

function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}
