/**
 * Converts events to and from JSON. JSON cannot hold arbitrary bytes, so each event has one of two
 * payload fields: `payload` (text) or `payloadBase64`. A response uses `payload` if the bytes are
 * valid UTF-8, whichever field the event was published with. A published `payload` may be any JSON
 * value, which is stored and returned as its JSON text.
 *
 * Times in requests are Unix ms or RFC 3339 text; times in responses are Unix ms.
 */
import { Buffer, isUtf8 } from "node:buffer";
import { invalidFieldError } from "../../base/invalid-argument.ts";
import type {
  DeadLetter,
  EventInput,
  Schedule,
  StoredEvent,
} from "../../engine/events/events-api.ts";
import { CRON_CHARACTERS_MAX } from "../../models/events/schedules/cron.ts";
import { PRIORITY_MAX } from "../../models/events/messages/event-error.ts";
import { stringifyJsonPayload } from "./json-payload.ts";
import {
  anyJsonSchema,
  arraySchema,
  booleanSchema,
  unionSchema,
  integerSchema,
  objectSchema,
  enumSchema,
  optionalSchema,
  recordSchema,
  stringSchema,
} from "./schema.ts";
import type { InferSchemaValue } from "./schema.ts";
import { redactedPayloadPlaceholder } from "../../engine/operations/payload-permissions.ts";
import { scheduleRunOutcomes } from "../../models/events/schedules/past-runs.ts";

export const eventIdCharsMax = 128;
export const topicNameCharsMax = 255;
export const missedRunPolicies = ["skip", "fire-once", "fire-all"] as const;
const overlapPolicies = ["allow", "skip"] as const;

const rfc3339 = stringSchema({ format: "date-time" });
const timeExpected = "Unix ms or an RFC 3339 time such as 2030-01-31T12:00:00Z";

export function timeSchema(description: string) {
  return unionSchema(integerSchema(), rfc3339, { description: `${timeExpected}: ${description}` });
}

/** The due time of a published or rescheduled event: `at` or `delayMs`, or neither. */
export function dueTimeFieldSchemas(description: string) {
  return {
    at: optionalSchema(timeSchema(description)),
    delayMs: optionalSchema(
      integerSchema({ description: "Due this many ms from now, instead of at", minimum: 0 }),
    ),
  };
}

const payloadBase64 = optionalSchema(
  stringSchema({ description: "Payload as base64, instead of payload" }),
);
const payloadFields = {
  payload: optionalSchema(
    anyJsonSchema({
      description:
        "Payload as text. Any other JSON value (object, array, number, boolean, null) is stored " +
        "as its compact JSON text",
    }),
  ),
  payloadBase64,
};
const storedPayloadFields = {
  payload: optionalSchema(
    stringSchema({ description: "Payload as text, if it is UTF-8 and may be seen" }),
  ),
  payloadBase64,
};
const priorityField = {
  priority: optionalSchema(
    integerSchema({
      description: "Default 0; of the events that are due, the highest are delivered first",
      minimum: -PRIORITY_MAX,
      maximum: PRIORITY_MAX,
    }),
  ),
};
const metaField = {
  meta: optionalSchema(recordSchema(stringSchema(), { description: "Small string tags" })),
};

export const topicNameSchema = stringSchema({
  description: "Name of the topic",
  minLength: 1,
  maxLength: topicNameCharsMax,
});
export const eventIdSchema = stringSchema({
  description: "Identity of the event within its topic",
  minLength: 1,
  maxLength: eventIdCharsMax,
});

export const eventBodyFieldSchemas = {
  id: eventIdSchema,
  ...dueTimeFieldSchemas("when it is due; default now"),
  ...payloadFields,
  ...metaField,
  ...priorityField,
};

export const EventBodySchema = objectSchema(eventBodyFieldSchemas, { title: "Event" });

export const storedEventFieldSchemas = {
  topic: stringSchema(),
  id: stringSchema(),
  at: integerSchema({ description: "When it is due, Unix ms" }),
  ...storedPayloadFields,
  meta: recordSchema(stringSchema()),
  ...priorityField,
  createdAt: integerSchema({ description: "When it was stored, Unix ms" }),
  partition: integerSchema(),
  offset: integerSchema({ description: "Position in the partition, from 0" }),
};

export const StoredEventSchema = objectSchema(storedEventFieldSchemas, { title: "StoredEvent" });

export const DeliverySchema = objectSchema(
  {
    ...storedEventFieldSchemas,
    deliveryId: stringSchema({ description: "Id with which to acknowledge the delivery" }),
    attempt: integerSchema({ description: "1 for the first attempt" }),
    ackTimeoutMs: integerSchema({
      description: "Delivered again unless acknowledged in this time",
    }),
  },
  { title: "Delivery" },
);

export const deadLetterFieldSchemas = {
  ...storedEventFieldSchemas,
  group: stringSchema(),
  attempts: integerSchema(),
  lastError: stringSchema(),
  stack: optionalSchema(
    stringSchema({
      description: "Stack trace of the last error, if the consumer sent one",
    }),
  ),
  deadAt: integerSchema({ description: "When it became a dead letter, Unix ms" }),
};

export const DeadLetterSchema = objectSchema(deadLetterFieldSchemas, { title: "DeadLetter" });

export const cronExpressionSchema = stringSchema({
  description: "Five fields, or six with seconds first; or an interval such as @every 90m",
  minLength: 1,
  maxLength: CRON_CHARACTERS_MAX,
});

export const ScheduleBodySchema = objectSchema(
  {
    cron: cronExpressionSchema,
    timeZone: optionalSchema(
      stringSchema({ description: "IANA time zone; default UTC", maxLength: 100 }),
    ),
    ...payloadFields,
    ...metaField,
    ...priorityField,
    startAt: optionalSchema(timeSchema("no run before")),
    endAt: optionalSchema(timeSchema("no run at or after")),
    jitterMs: optionalSchema(
      integerSchema({ description: "Each run is delayed by a random 0 to jitterMs", minimum: 0 }),
    ),
    missed: optionalSchema(
      enumSchema(missedRunPolicies, {
        description: "What happens to runs missed during a downtime",
      }),
    ),
    overlap: optionalSchema(
      enumSchema(overlapPolicies, {
        description: "Whether it runs while the previous run's event is unfinished; default allow",
      }),
    ),
  },
  { title: "Schedule" },
);

export const StoredScheduleSchema = objectSchema(
  {
    topic: stringSchema(),
    name: stringSchema(),
    cron: stringSchema(),
    timeZone: stringSchema(),
    ...storedPayloadFields,
    meta: recordSchema(stringSchema()),
    startAt: optionalSchema(integerSchema()),
    endAt: optionalSchema(integerSchema()),
    jitterMs: integerSchema(),
    missed: enumSchema(missedRunPolicies),
    overlap: optionalSchema(enumSchema(overlapPolicies)),
    ...priorityField,
    paused: booleanSchema(),
    nextAt: optionalSchema(
      integerSchema({ description: "The next run; absent after the last one" }),
    ),
    runs: integerSchema({ description: "Runs published so far" }),
    lastRun: optionalSchema(
      objectSchema({ at: integerSchema(), outcome: enumSchema(scheduleRunOutcomes) }),
    ),
  },
  { title: "StoredSchedule" },
);

export const eventListSchema = arraySchema(StoredEventSchema);

/** Converts a validated time to Unix ms. Throws INVALID_ARGUMENT for a date that does not exist. */
export function toUnixMs(value: number | string, field: string): number {
  const ms = typeof value === "number" ? value : Date.parse(value);
  if (Number.isSafeInteger(ms)) return ms;
  throw invalidFieldError(field, value, timeExpected);
}

/** Converts each defined time to Unix ms. `location` prefixes the field names in error messages. */
export function timeFieldsToUnixMs<Name extends string>(
  location: string,
  times: Record<Name, number | string | undefined>,
): Partial<Record<Name, number>> {
  const converted: Partial<Record<Name, number>> = {};
  for (const name in times) {
    if (times[name] !== undefined) converted[name] = toUnixMs(times[name], `${location}.${name}`);
  }
  return converted;
}

interface DueFields {
  readonly at?: number | string | undefined;
  readonly delayMs?: number | undefined;
}

/**
 * Returns the due time in Unix ms, or undefined if the body has neither `at` nor `delayMs`. Throws
 * INVALID_ARGUMENT if it has both.
 */
export function parseDueTime(
  { at, delayMs }: DueFields,
  { now, field }: { readonly now: number; readonly field: string },
): number | undefined {
  if (at === undefined) return delayMs === undefined ? undefined : now + delayMs;
  if (delayMs === undefined) return toUnixMs(at, `${field}.at`);
  throw invalidFieldError(`${field}.delayMs`, delayMs, "at or delayMs, not both");
}

/** Converts a validated body to an event for the engine. `delayMs` counts from `now`. */
export function eventInputFromBody(
  body: InferSchemaValue<typeof EventBodySchema>,
  { topic, now, field }: { readonly topic: string; readonly now: number; readonly field: string },
): EventInput {
  const at = parseDueTime(body, { now, field }) ?? now;
  const { id, meta, priority } = body;
  return {
    topic,
    id,
    at,
    payload: payloadFromBody(body, field),
    ...(meta === undefined ? {} : { meta }),
    ...(priority === undefined ? {} : { priority }),
  };
}

interface PayloadFields<Payload = unknown> {
  readonly payload?: Payload;
  readonly payloadBase64?: string;
}

/**
 * Returns the payload of a body. Throws INVALID_ARGUMENT unless the body has exactly one valid
 * payload field.
 */
export function payloadFromBody(body: PayloadFields, field: string): Uint8Array | string {
  const { payload: value, payloadBase64: base64 } = body;
  if (base64 === undefined) {
    if (typeof value === "string") return value;
    if (value !== undefined) return stringifyJsonPayload(value, `${field}.payload`);
    throw invalidFieldError(`${field}.payload`, undefined, "payload or payloadBase64");
  }
  if (value !== undefined) {
    throw invalidFieldError(`${field}.payloadBase64`, base64, "payload or payloadBase64, not both");
  }
  return decodeBase64Field(base64, `${field}.payloadBase64`);
}

/** Decodes base64. Throws INVALID_ARGUMENT if the text is malformed. */
export function decodeBase64Field(base64: string, field: string): Buffer {
  const bytes = Buffer.from(base64, "base64");
  // Check the decoded length and the characters, because Buffer.from() silently skips invalid
  // base64.
  const digits = base64.replace(/=+$/, "").length;
  const isWhole = digits % 4 !== 1 && Math.floor((digits * 3) / 4) === bytes.length;
  if (isWhole && /^[\w+/-]*={0,2}$/.test(base64)) return bytes;
  throw invalidFieldError(field, base64, "base64");
}

function payloadFieldsOf(payload: Uint8Array): PayloadFields<string> {
  if (payload === redactedPayloadPlaceholder) return {};
  const bytes = Buffer.from(payload.buffer, payload.byteOffset, payload.byteLength);
  if (isUtf8(bytes)) return { payload: bytes.toString() };
  return { payloadBase64: bytes.toString("base64") };
}

export function storedEventToJson(event: StoredEvent): InferSchemaValue<typeof StoredEventSchema> {
  const { topic, id, at, meta, priority = 0, createdAt, partition, offset } = event;
  const payload = payloadFieldsOf(event.payload);
  const urgency = priority === 0 ? {} : { priority };
  return { topic, id, at, ...payload, meta, ...urgency, createdAt, partition, offset };
}

export function deadLetterToJson(letter: DeadLetter): InferSchemaValue<typeof DeadLetterSchema> {
  const { group, attempts, lastError, stack, deadAt } = letter;
  const json = { ...storedEventToJson(letter), group, attempts, lastError, deadAt };
  return stack === undefined ? json : { ...json, stack };
}

export function scheduleToJson(schedule: Schedule): InferSchemaValue<typeof StoredScheduleSchema> {
  const { payload, ...rest } = schedule;
  return { ...rest, ...payloadFieldsOf(payload) };
}
