/**
 * The reasons why events are rejected. The numbers index `messages`; the texts are those that
 * existing clients of gRPC expect (docs/reference/grpc.md). Events given as objects get the texts
 * of event-refusal.ts.
 */
import type { ErrorCode } from "../../../base/errors.ts";

export const eventErrorNumber = {
  none: 0,
  idMissing: 1,
  idTooLong: 2,
  atMissing: 3,
  atTooFar: 4,
  payloadMissing: 5,
  payloadTooLarge: 6,
  topicMissing: 7,
  topicTooLong: 8,
  metaTooLarge: 9,
  textInvalid: 10,
  /**
   * A field has the wrong type, or the bytes are not valid protobuf. EventList keeps the details.
   */
  malformed: 11,
  atInSeconds: 12,
  priorityWrong: 13,
} as const;

/** The maximum length of an event id, in characters. */
export const EVENT_ID_CHARACTERS_MAX = 128;
/** The maximum length of a topic name, in characters. */
export const TOPIC_CHARACTERS_MAX = 255;
/** Priorities range from -PRIORITY_MAX to PRIORITY_MAX. */
export const PRIORITY_MAX = 9;
export const PAYLOAD_BYTES_MAX = 4 * 1024 * 1024;
/** The maximum size of an event without its payload: the id, topic and meta together. */
export const META_BYTES_MAX = 64 * 1024;

const messages: readonly string[] = [
  "",
  "message_id is required",
  `message_id exceeds ${EVENT_ID_CHARACTERS_MAX} characters`,
  "schedule_ts is required",
  "schedule_ts must be Unix milliseconds before the year 10889 (are these micro- or nanoseconds?)",
  "payload is required",
  "payload exceeds 4MB limit",
  "topic is required",
  `topic exceeds ${TOPIC_CHARACTERS_MAX} characters`,
  `meta exceeds ${META_BYTES_MAX} bytes`,
  "message_id, topic and meta must be UTF-8 text",
  "event is malformed",
  "schedule_ts must be Unix milliseconds (this looks like seconds: multiply by 1000)",
  `priority must be from -${PRIORITY_MAX} to ${PRIORITY_MAX}`,
];

/**
 * Returns the error code for an `eventErrorNumber`. Only an oversized payload gets TOO_LARGE,
 * because the caller can split it; all others get INVALID_ARGUMENT.
 */
export function eventErrorCode(error: number): ErrorCode {
  return error === eventErrorNumber.payloadTooLarge ? "TOO_LARGE" : "INVALID_ARGUMENT";
}

/** Returns the message for an error number other than `none`. */
export function eventErrorMessage(error: number): string {
  return messages[error] as string;
}
