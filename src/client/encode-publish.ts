/**
 * PublishRequest and PublishBatchRequest by hand, with the encoder of the engine.
 *
 *   1 event (of a batch: once per event), then the fields of publish-options.ts
 *
 * The server's errors name the fields of gRPC; refusalOf() finds the engine's error, as in one
 * process. An event that cannot be encoded, or whose time is in seconds (which gRPC accepts), is
 * sent as an empty one, which the server rejects at its position.
 */
import type { CronosError } from "../base/errors.ts";
import { isCronosError } from "../base/errors.ts";
import { keyU48Max } from "../base/key.ts";
import { varintSize, wireBytes, writeVarint } from "../base/protobuf.ts";
import type { AnyEventInput, PublishOptions } from "../engine/events/events-api.ts";
import { encodePublishOptions } from "../engine/events/publish-options.ts";
import { EventEncoder, timedEvent } from "../models/events/messages/event-encoder.ts";
import { eventError } from "../models/events/messages/event-error.ts";
import { EventList } from "../models/events/messages/event-list.ts";
import { looksLikeSeconds } from "../models/events/messages/time-in-seconds.ts";
import { takesTrace, traceEntries } from "../models/events/messages/trace-meta.ts";
import { activeTrace } from "../ports/trace-context.ts";

const eventTag = (1 << 3) | wireBytes;

/** Used by one call at a time: encoding waits for nothing. */
const encoder = new EventEncoder();
const refused = new EventList();

export interface EncodeOptions extends PublishOptions {
  /** Unix ms. */
  readonly now: number;
}

/** A request with these events; of one event it is a PublishRequest, too. */
export function encodePublish(events: readonly AnyEventInput[], options: EncodeOptions): Buffer {
  const { now } = options;
  encoder.reset();
  // Added here, it reaches the consumers whether the server traces or not.
  const trace = activeTrace();
  const entries = trace && traceEntries(trace);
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
    const event = timedEvent(given, now);
    encoder.add(event);
    if (looksLikeSeconds(event.at, now)) encoder.length = start;
  } catch (thrown) {
    if (!isCronosError(thrown)) throw thrown;
    encoder.length = start;
  }
}

/** To the last event, which begins at `start`. */
function addTraceAt(start: number, entries: Buffer): void {
  const event = encoder.bytes.subarray(start, encoder.length);
  if (event.length > 0 && takesTrace(event, entries)) encoder.addFields(entries);
}

/** The meta of a valid event, with the context of the active span as encodePublish() adds it. */
export function tracedMeta(event: AnyEventInput): AnyEventInput["meta"] {
  const trace = activeTrace();
  if (trace === undefined) return event.meta;
  encoder.reset();
  const { topic, id, payload, meta = {}, priority = 0 } = event;
  // The server sets the time of a delay; none takes more bytes than this one.
  encoder.add({ topic, id, payload, meta, priority, at: keyU48Max });
  const isTaken = takesTrace(encoder.bytes.subarray(0, encoder.length), traceEntries(trace));
  return isTaken ? { ...event.meta, ...trace } : event.meta;
}

/** The engine's error for the event, with its own field names; undefined for a valid event. */
export function refusalOf(event: AnyEventInput, now: number): CronosError | undefined {
  refused.encodeAll([event], now);
  return refused.error[0] === eventError.none ? undefined : refused.refusal(0, event);
}
