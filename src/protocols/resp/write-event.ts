/** Encodes events as RESP replies. */
import type { StoredEvent } from "../../engine/events/events-api.ts";
import type { ReplyWriter } from "./reply-writer.ts";

/** Writes a map entry with an integer value. */
export function writeIntegerMapEntry(reply: ReplyWriter, name: string, value: number): void {
  reply.text(name);
  reply.integer(value);
}

/** Writes an event as a map. */
export function writeEventReply(reply: ReplyWriter, event: StoredEvent): void {
  const { priority = 0 } = event;
  reply.map(priority === 0 ? 8 : 9);
  reply.text("topic");
  reply.text(event.topic);
  reply.text("id");
  reply.text(event.id);
  writeIntegerMapEntry(reply, "at", event.at);
  reply.text("payload");
  reply.bulk(event.payload);
  reply.text("meta");
  const meta = Object.entries(event.meta);
  reply.map(meta.length);
  for (const [key, value] of meta) {
    reply.text(key);
    reply.text(value);
  }
  writeIntegerMapEntry(reply, "created_at", event.createdAt);
  writeIntegerMapEntry(reply, "partition", event.partition);
  writeIntegerMapEntry(reply, "offset", event.offset);
  if (priority !== 0) writeIntegerMapEntry(reply, "priority", priority);
}
