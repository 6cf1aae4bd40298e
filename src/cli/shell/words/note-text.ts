/** Formats the details of an event history entry, other than its time, kind and group. */
import type { NoteAnswer } from "../answers.ts";
import { textIf } from "../columns.ts";
import { spanText, timeText } from "../people-text.ts";
import type { Zone } from "../zone.ts";

export function noteText(note: NoteAnswer, zone: Zone): string {
  const parts = [
    textIf(note.attempt, (attempt) => `attempt ${attempt}`),
    textIf(note.startedAt, (begin) => `took ${spanText(note.time - begin)}`),
    textIf(note.to, (time) => `to ${timeText(time, zone)}`),
    textIf(note.nextAt, (time) => `again at ${timeText(time, zone)}`),
  ];
  const told = parts.filter((part) => part !== "").join(", ");
  return [told, note.error ?? ""].filter((part) => part !== "").join(": ");
}
