/** Formats the details of an event history entry, other than its time, kind and group. */
import type { EventNoticeResponse } from "../responses.ts";
import { formatOptional } from "../columns.ts";
import { humanDuration, timeText } from "../human-readable.ts";
import type { ShellTimeZone } from "../zone.ts";

export function historyEntryText(note: EventNoticeResponse, zone: ShellTimeZone): string {
  const parts = [
    formatOptional(note.attempt, (attempt) => `attempt ${attempt}`),
    formatOptional(note.startedAt, (begin) => `took ${humanDuration(note.time - begin)}`),
    formatOptional(note.to, (time) => `to ${timeText(time, zone)}`),
    formatOptional(note.nextAt, (time) => `again at ${timeText(time, zone)}`),
  ];
  const told = parts.filter((part) => part !== "").join(", ");
  return [told, note.error ?? ""].filter((part) => part !== "").join(": ");
}
