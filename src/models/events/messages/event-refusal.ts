/**
 * Errors for events given as objects: they name the field as in the object, its value and what was
 * expected. The texts for gRPC are in event-error.ts.
 */
import { CronosError } from "../../../base/errors.ts";
import { stringifyIfNumber } from "../../../base/number-text.ts";
import type { DelayedEventFields, EventFields } from "./event-encoder.ts";
import {
  EVENT_ID_CHARACTERS_MAX,
  META_BYTES_MAX,
  PAYLOAD_BYTES_MAX,
  PRIORITY_MAX,
  TOPIC_CHARACTERS_MAX,
  eventErrorNumber,
  eventErrorCode,
  eventErrorMessage,
} from "./event-error.ts";
import { secondsInsteadOfMsHint } from "./time-in-seconds.ts";

interface Rule {
  readonly field: keyof EventFields;
  readonly verb: "be" | "have";
  readonly expected: string;
  /** Returns the offending value or size, for the error message. */
  got(event: EventFields | DelayedEventFields): number;
}

const idLength: Rule = {
  field: "id",
  verb: "have",
  expected: `1 to ${EVENT_ID_CHARACTERS_MAX} characters`,
  got: ({ id }) => id.length,
};
const topicLength: Rule = {
  field: "topic",
  verb: "have",
  expected: `1 to ${TOPIC_CHARACTERS_MAX} characters`,
  got: ({ topic }) => topic.length,
};

const rules: Readonly<Record<number, Rule>> = {
  [eventErrorNumber.idMissing]: idLength,
  [eventErrorNumber.idTooLong]: idLength,
  [eventErrorNumber.topicMissing]: topicLength,
  [eventErrorNumber.topicTooLong]: topicLength,
  [eventErrorNumber.atMissing]: {
    field: "at",
    verb: "be",
    expected: "Unix milliseconds, 1 or more",
    got: ({ at = NaN }) => at,
  },
  [eventErrorNumber.atTooFar]: {
    field: "at",
    verb: "be",
    expected: "Unix milliseconds before the year 10889, not micro- or nanoseconds",
    got: ({ at = NaN }) => at,
  },
  [eventErrorNumber.atInSeconds]: {
    field: "at",
    verb: "be",
    expected: secondsInsteadOfMsHint,
    got: ({ at = NaN }) => at,
  },
  [eventErrorNumber.priorityWrong]: {
    field: "priority",
    verb: "be",
    expected: `an integer from -${PRIORITY_MAX} to ${PRIORITY_MAX}`,
    got: ({ priority = 0 }) => priority,
  },
  [eventErrorNumber.payloadMissing]: {
    field: "payload",
    verb: "have",
    expected: "1 byte or more",
    got: () => 0,
  },
  [eventErrorNumber.payloadTooLarge]: {
    field: "payload",
    verb: "have",
    expected: `at most ${PAYLOAD_BYTES_MAX} bytes`,
    got: ({ payload }) => Buffer.byteLength(stringifyIfNumber(payload)),
  },
  [eventErrorNumber.metaTooLarge]: {
    field: "meta",
    verb: "have",
    expected: `at most ${META_BYTES_MAX} bytes, together with id and topic`,
    got: ({ meta = {} }) => {
      const parts = Object.entries(meta).flat().map(String);
      return parts.reduce((sum, part) => sum + Buffer.byteLength(part), 0);
    },
  },
};

/**
 * The errors that report an exceeded size limit. Their code is INVALID_ARGUMENT, so they are marked
 * with `details.isLimit`, which makes them fail a Redis transaction like other limit errors.
 */
const limits: ReadonlySet<number> = new Set([
  eventErrorNumber.idTooLong,
  eventErrorNumber.topicTooLong,
  eventErrorNumber.metaTooLarge,
]);

/**
 * Builds the error for an event object that failed validation with the `eventErrorNumber` in
 * `error`. The event's fields must have the right types.
 */
export function invalidEventError(
  error: number,
  event: EventFields | DelayedEventFields,
): CronosError {
  const code = eventErrorCode(error);
  const rule = rules[error];
  if (rule === undefined) return new CronosError(code, eventErrorMessage(error));
  const { field, verb, expected } = rule;
  const value = rule.got(event);
  return new CronosError(code, `Event ${field} must ${verb} ${expected}: got ${value}`, {
    details: { field, value, expected, ...(limits.has(error) && { isLimit: true }) },
  });
}
