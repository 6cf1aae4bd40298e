/** Formats the details of an event history entry, other than its time, kind and group. */
import type { EventLifecycleEntry } from "../responses.ts";
import { formatOptional } from "../columns.ts";
import { humanDuration, timeText } from "../human-readable.ts";
import type { ShellTimeZone } from "../zone.ts";

export function historyEntryText(note: EventLifecycleEntry, zone: ShellTimeZone): string {
  const parts = [
    formatOptional(note.attempt, (attempt) => `attempt ${attempt}`),
    formatOptional(note.startedAt, (begin) => `took ${humanDuration(note.time - begin)}`),
    formatOptional(note.to, (time) => `to ${timeText(time, zone)}`),
    formatOptional(note.nextAt, (time) => `again at ${timeText(time, zone)}`),
  ];
  const summary = parts.filter((part) => part !== "").join(", ");
  return [summary, note.error ?? ""].filter((part) => part !== "").join(": ");
}
