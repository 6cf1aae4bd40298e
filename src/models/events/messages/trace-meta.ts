/**
 * Adds the trace context of a publish to its events as two meta tags, which are stored and
 * delivered like any other tags. An event is left unchanged if it already has either tag, or if the
 * tags would exceed the size limit of meta: tracing never makes a publish fail.
 */
import { encodeBytesField } from "../../../base/protobuf.ts";
import type { TraceFields } from "../../../ports/trace-context.ts";
import { eventErrorNumber, META_BYTES_MAX } from "./event-error.ts";
import type { EventList } from "./event-list.ts";
import { ProtobufFieldReader } from "./field-reader.ts";
import { readEventTag } from "./read-event-tag.ts";

const PAYLOAD = 3;
const META = 5;
const names = [Buffer.from("traceparent"), Buffer.from("tracestate")];

/** A reader that all calls share, which is safe because they are synchronous. */
const reader = new ProtobufFieldReader();

/** Encodes the trace context as meta entries that can be appended to an Event message. */
export function encodeTraceMetaEntries(fields: TraceFields): Buffer {
  return Buffer.concat(
    Object.entries(fields).map(([name, value]) => {
      return encodeBytesField(
        META,
        Buffer.concat([encodeBytesField(1, name), encodeBytesField(2, value)]),
      );
    }),
  );
}

/** Returns whether the trace entries may be appended to this well-formed Event message. */
export function canAddTraceContext(event: Uint8Array, entries: Buffer): boolean {
  let payloadBytes = 0;
  let hasMeta = false;
  reader.over(event, 0, event.length);
  while (reader.next()) {
    if (reader.field === PAYLOAD && reader.wireType === 2) payloadBytes = reader.end - reader.start;
    hasMeta ||= reader.field === META;
  }
  if (event.length - payloadBytes + entries.length > META_BYTES_MAX) return false;
  return !hasMeta || names.every((name) => readEventTag(event, name) === undefined);
}

/** Rewrites the list's bytes so that its valid events carry the trace context. */
export function addTraceContext(list: EventList, fields: TraceFields): void {
  const entries = encodeTraceMetaEntries(fields);
  const parts: Uint8Array[] = [];
  const offsetArrays = [
    list.start,
    list.end,
    list.idStart,
    list.idEnd,
    list.topicStart,
    list.topicEnd,
  ];
  let length = 0;
  for (let i = 0; i < list.count; i++) {
    const event = list.bytes.subarray(list.start[i], list.end[i]);
    const shift = length - (list.start[i] as number);
    for (const offsetArray of offsetArrays) offsetArray[i] = (offsetArray[i] as number) + shift;
    parts.push(event);
    length += event.length;
    if (list.error[i] !== eventErrorNumber.none || !canAddTraceContext(event, entries)) continue;
    parts.push(entries);
    length += entries.length;
    list.end[i] = length;
  }
  list.bytes = Buffer.concat(parts, length);
}
