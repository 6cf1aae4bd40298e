/**
 * Encodes PublishRequest and PublishBatchRequest by hand, using the engine's event encoder. The
 * protobuf fields are:
 *
 *   1 event (repeated in a batch), then the fields of publish-options.ts
 *
 * An event that cannot be encoded, or whose time is in seconds (which gRPC accepts), is sent as an
 * empty event, so that the server rejects that position. The server's errors use the gRPC field
 * names, so eventValidationError() reproduces the error that an embedded database would throw.
 */
import type { CronosError } from "../base/errors.ts";
import { isCronosError } from "../base/errors.ts";
import { KEY_U48_MAX } from "../base/key.ts";
import { varintSize, WIRE_TYPE_BYTES, writeVarint } from "../base/protobuf.ts";
import type { AnyEventInput, PublishOptions } from "../engine/events/events-api.ts";
import { encodePublishOptions } from "../engine/events/publish-options.ts";
import { EventEncoder, withAbsoluteDueTime } from "../models/events/messages/event-encoder.ts";
import { eventErrorNumber } from "../models/events/messages/event-error.ts";
import { EventList } from "../models/events/messages/event-list.ts";
import { looksLikeSeconds } from "../models/events/messages/time-in-seconds.ts";
import {
  canAddTraceContext,
  encodeTraceMetaEntries,
} from "../models/events/messages/trace-meta.ts";
import { activeTraceFields } from "../ports/trace-context.ts";

const eventTag = (1 << 3) | WIRE_TYPE_BYTES;

/** All calls can share one encoder, because encoding is synchronous. */
const encoder = new EventEncoder();
const refused = new EventList();

export interface EncodePublishOptions extends PublishOptions {
  /** The current time in Unix milliseconds. */
  readonly now: number;
}

/** Encodes a PublishBatchRequest. With one event, the result is also a valid PublishRequest. */
export function encodePublish(
  events: readonly AnyEventInput[],
  options: EncodePublishOptions,
): Buffer {
  const { now } = options;
  encoder.reset();
  // The client adds the trace context, so that it reaches consumers even if the server does not
  // trace.
  const trace = activeTraceFields();
  const entries = trace && encodeTraceMetaEntries(trace);
  const ends = new Float64Array(events.length);
  const optionField = encodePublishOptions(options);
  let size = optionField.length;
  let start = 0;
  events.forEach((event, index) => {
    addOrLeaveEmpty(event, now);
    if (entries !== undefined) addTraceAt(start, entries);
    ends[index] = encoder.length;
    size += 1 + varintSize(encoder.length - start) + encoder.length - start;
    start = encoder.length;
  });
  const out = Buffer.allocUnsafe(size);
  let at = 0;
  start = 0;
  for (const end of ends) {
    out[at] = eventTag;
    at = writeVarint(out, at + 1, end - start);
    at += encoder.bytes.copy(out, at, start, end);
    start = end;
  }
  optionField.copy(out, at);
  return out;
}

function addOrLeaveEmpty(given: AnyEventInput, now: number): void {
  const start = encoder.length;
  try {
    const event = withAbsoluteDueTime(given, now);
    encoder.add(event);
    if (looksLikeSeconds(event.at, now)) encoder.length = start;
  } catch (thrown) {
    if (!isCronosError(thrown)) throw thrown;
    encoder.length = start;
  }
}

/** Appends the trace context to the last encoded event, which begins at `start`. */
function addTraceAt(start: number, entries: Buffer): void {
  const event = encoder.bytes.subarray(start, encoder.length);
  if (event.length > 0 && canAddTraceContext(event, entries)) encoder.addFields(entries);
}

/** Returns a valid event's `meta` plus the trace context that encodePublish() would add. */
export function metaWithTraceContext(event: AnyEventInput): AnyEventInput["meta"] {
  const trace = activeTraceFields();
  if (trace === undefined) return event.meta;
  encoder.reset();
  const { topic, id, payload, meta = {}, priority = 0 } = event;
  // The server computes the due time of a delayed event, so assume the longest possible encoding.
  encoder.add({ topic, id, payload, meta, priority, at: KEY_U48_MAX });
  const isTaken = canAddTraceContext(
    encoder.bytes.subarray(0, encoder.length),
    encodeTraceMetaEntries(trace),
  );
  return isTaken ? { ...event.meta, ...trace } : event.meta;
}

/** Returns the error with which the engine would reject the event, or undefined if it is valid. */
export function eventValidationError(event: AnyEventInput, now: number): CronosError | undefined {
  refused.encodeAll([event], now);
  return refused.error[0] === eventErrorNumber.none ? undefined : refused.refusal(0, event);
}
