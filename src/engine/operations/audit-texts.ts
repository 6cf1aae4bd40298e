/** Helpers that format audit log entries. */
import type { AuditActor, AuditEntry } from "../auth/audit-log.ts";
import type { EventSelector } from "../events/events-api.ts";

export interface AuditedEventChange {
  readonly selector: EventSelector;
  readonly count: number;
  /** The events' new due time, or undefined if they were cancelled. */
  readonly at?: number | undefined;
}

/**
 * Builds the entry for cancelled or rescheduled events. Returns false if an application changed
 * only one event, which is routine.
 */
export function eventsAuditEntry(
  change: AuditedEventChange,
  actor: AuditActor,
): AuditEntry | false {
  const { selector, count, at } = change;
  if (count < (actor.isAtConsole === true ? 1 : 2)) return false;
  const { topic, ids, prefix, meta } = selector;
  const what = count > 1 ? "events" : "the event";
  const operation = `${at === undefined ? "cancelled" : "moved"} ${what}`;
  const to = at === undefined ? undefined : new Date(at).toISOString();
  const detail = formatAuditFields({ count: count > 1 ? count : undefined, prefix, meta, to });
  return { operation, topic, ids, detail };
}

/** Formats fields as in `maxAttempts 3, rate {"events":5}`. Returns undefined if there are none. */
export function formatAuditFields(fields: object): string | undefined {
  const texts = Object.entries(fields).flatMap(([name, value]: [string, unknown]) => {
    if (value === undefined) return [];
    return [`${name} ${typeof value === "object" ? JSON.stringify(value, plain) : String(value)}`];
  });
  return texts.join(", ") || undefined;
}

function plain(_name: string, value: unknown): unknown {
  return typeof value === "bigint" ? String(value) : value;
}

export function countWithNoun(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}
