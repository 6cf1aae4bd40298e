/** The routes that look up, list, cancel and reschedule stored events. */
import type { ChangedEvents } from "../../../engine/events/events-api.ts";
import { CronosError } from "../../../base/errors.ts";
import { invalidFieldError } from "../../../base/invalid-argument.ts";
import { eventOperations } from "../../../engine/operations/event-operations.ts";
import type { Clock } from "../../../ports/clock.ts";
import {
  dueTimeFieldSchemas,
  parseDueTime,
  eventIdSchema,
  eventListSchema,
  StoredEventSchema,
  storedEventToJson,
  storedEventFieldSchemas,
  timeSchema,
  timeFieldsToUnixMs,
  topicNameSchema,
} from "../event-json.ts";
import { jsonResponseSpec, okResponse, defineRoute, defineRouteGroup } from "../route.ts";
import {
  arraySchema,
  booleanSchema,
  unionSchema,
  integerSchema,
  objectSchema,
  enumSchema,
  optionalSchema,
  recordSchema,
  stringSchema,
} from "../schema.ts";
import type { InferSchemaValue } from "../schema.ts";
import { eventLifecycleFieldSchemas, eventLifecycleToJson } from "../monitor/monitor-json.ts";
import { requireMonitor } from "../monitor/monitor-of.ts";

export const pageItemsMax = 10_000;
const selectedIdsMax = 10_000;

const topicParams = objectSchema({ topic: topicNameSchema });
const eventParams = objectSchema({ topic: topicNameSchema, id: eventIdSchema });

export const pageLimitSchema = integerSchema({
  description: "Maximum number of items; default 100",
  minimum: 1,
  maximum: pageItemsMax,
});
export const afterPageTokenSchema = stringSchema({
  description: "Start after the page that returned this as next",
});
export const nextPageTokenSchema = stringSchema({
  description: "Pass as after for the next page; absent at the end",
});

const selectorFields = {
  ids: optionalSchema(arraySchema(eventIdSchema, { minItems: 1, maxItems: selectedIdsMax })),
  prefix: optionalSchema(
    stringSchema({ description: "Ids that start with this text", minLength: 1 }),
  ),
  meta: optionalSchema(
    recordSchema(stringSchema(), {
      description: "Every one of these tags with this value",
      minProperties: 1,
    }),
  ),
};
const Selector = objectSchema(selectorFields, {
  title: "EventSelector",
  description: "Which unfinished events: exactly one of ids, prefix, meta",
});

/** The number of selected events in each state before the change. */
const stateCountFields = {
  pending: integerSchema({ description: "Affected events that were not yet due" }),
  ready: integerSchema({ description: "Affected events that were waiting for a handler" }),
  retrying: integerSchema({ description: "Affected events that were waiting for a retry" }),
  running: integerSchema({ description: "Affected events that were in progress" }),
  finished: integerSchema({ description: "Ids that were acknowledged or dead, and not changed" }),
  unknown: integerSchema({ description: "Ids for which no event exists" }),
};
const Cancelled = objectSchema({
  cancelled: integerSchema({ description: "Events that will not be handled" }),
  ...stateCountFields,
});
const Rescheduled = objectSchema({
  rescheduled: integerSchema({ description: "Events that have a new due time" }),
  ...stateCountFields,
});
const State = objectSchema({
  state: enumSchema(["pending", "ready", "retrying", "running", "acknowledged", "dead"]),
});

const EventLifecycleSchema = objectSchema(
  { ...storedEventFieldSchemas, ...eventLifecycleFieldSchemas },
  { title: "EventLife" },
);
const History = objectSchema(
  { topic: stringSchema(), id: stringSchema(), ...eventLifecycleFieldSchemas },
  { title: "EventHistory", description: "For an event that is no longer stored" },
);

const getEvent = defineRoute({
  method: "GET",
  path: "/api/v1/topics/{topic}/events/{id}",
  operation: eventOperations.get,
  summary: "The stored event with this id, fired or not",
  params: eventParams,
  query: objectSchema({
    history: optionalSchema(
      booleanSchema({ description: "With its state in each group, attempts and changes" }),
    ),
  }),
  responses: {
    200: jsonResponseSpec(
      "The event",
      unionSchema(
        StoredEventSchema,
        unionSchema(EventLifecycleSchema, History, { description: "With history" }),
        {
          description: "The event",
        },
      ),
    ),
  },
  async handle({ params: { topic, id }, query }, backend) {
    if (query.history === true) {
      const life = await requireMonitor(backend).eventDetails(topic, id);
      return life === undefined
        ? noEvent(topic, id)
        : okResponse(eventLifecycleToJson(life, { topic, id }));
    }
    const event = await backend.events.get(topic, id);
    return event === undefined ? noEvent(topic, id) : okResponse(storedEventToJson(event));
  },
});

const getEventState = defineRoute({
  method: "GET",
  path: "/api/v1/topics/{topic}/events/{id}/state",
  operation: eventOperations.eventState,
  summary: "The state of the event with this id",
  params: eventParams,
  responses: {
    200: jsonResponseSpec("With several groups, the most advanced unfinished state", State),
  },
  async handle({ params: { topic, id } }, { events }) {
    const state = await events.eventState(topic, id);
    return state === undefined ? noEvent(topic, id) : okResponse({ state });
  },
});

const cancelEvent = defineRoute({
  method: "DELETE",
  path: "/api/v1/topics/{topic}/events/{id}",
  operation: eventOperations.cancelEvents,
  summary: "Cancel an unfinished event; a handler that is processing it is notified",
  params: eventParams,
  responses: { 200: jsonResponseSpec("How many were cancelled: 0 or 1", Cancelled) },
  async handle({ params: { topic, id } }, { events }) {
    return okResponse(cancelled(await events.cancelEvents({ topic, ids: [id] })));
  },
});

const rescheduleEvent = defineRoute({
  method: "PATCH",
  path: "/api/v1/topics/{topic}/events/{id}",
  operation: eventOperations.rescheduleEvents,
  summary: "Reschedule an unfinished event",
  params: eventParams,
  body: objectSchema(dueTimeFieldSchemas("the new due time")),
  responses: { 200: jsonResponseSpec("How many were rescheduled: 0 or 1", Rescheduled) },
  async handle({ params: { topic, id }, body }, { events, clock }) {
    const at = newTime(body, clock);
    return okResponse(rescheduled(await events.rescheduleEvents({ topic, ids: [id] }, at)));
  },
});

const cancelEvents = defineRoute({
  method: "POST",
  path: "/api/v1/topics/{topic}/cancel",
  operation: eventOperations.cancelEvents,
  summary: "Cancel the unfinished events that match a selector",
  params: topicParams,
  body: Selector,
  responses: { 200: jsonResponseSpec("How many were cancelled", Cancelled) },
  async handle({ params: { topic }, body }, { events }) {
    return okResponse(cancelled(await events.cancelEvents({ topic, ...body })));
  },
});

const rescheduleEvents = defineRoute({
  method: "POST",
  path: "/api/v1/topics/{topic}/reschedule",
  operation: eventOperations.rescheduleEvents,
  summary: "Reschedule the unfinished events that match a selector",
  params: topicParams,
  body: objectSchema({ ...selectorFields, ...dueTimeFieldSchemas("the new due time") }),
  responses: { 200: jsonResponseSpec("How many were rescheduled", Rescheduled) },
  async handle({ params: { topic }, body: { at, delayMs, ...selected } }, { events, clock }) {
    const due = newTime({ at, delayMs }, clock);
    return okResponse(rescheduled(await events.rescheduleEvents({ topic, ...selected }, due)));
  },
});

const listPendingEvents = defineRoute({
  method: "GET",
  path: "/api/v1/topics/{topic}/pending",
  operation: eventOperations.listPending,
  summary: "Events not yet due, in order of due time",
  params: topicParams,
  query: objectSchema({
    from: optionalSchema(timeSchema("due at or after")),
    to: optionalSchema(timeSchema("due before")),
    limit: optionalSchema(pageLimitSchema),
    after: optionalSchema(afterPageTokenSchema),
  }),
  responses: {
    200: jsonResponseSpec(
      "A page",
      objectSchema({ items: eventListSchema, next: optionalSchema(nextPageTokenSchema) }),
    ),
  },
  async handle({ params: { topic }, query }, { events }) {
    const { from, to, ...page } = query;
    const times = timeFieldsToUnixMs("query", { from, to });
    const { items, ...rest } = await events.listPending({ topic, ...times, ...page });
    return okResponse({ items: items.map(storedEventToJson), ...rest });
  },
});

export const eventRoutes = defineRouteGroup("Events", {
  getEvent,
  getEventState,
  cancelEvent,
  rescheduleEvent,
  cancelEvents,
  rescheduleEvents,
  listPendingEvents,
});

function noEvent(topic: string, id: string): never {
  throw new CronosError("NOT_FOUND", `No event ${JSON.stringify(id)} in topic ${topic}`, {
    details: { topic, id },
  });
}

function cancelled({ changed, ...where }: ChangedEvents): InferSchemaValue<typeof Cancelled> {
  return { cancelled: changed, ...where };
}

function rescheduled({ changed, ...where }: ChangedEvents): InferSchemaValue<typeof Rescheduled> {
  return { rescheduled: changed, ...where };
}

/** Returns the new due time of a reschedule request, which must have `at` or `delayMs`. */
function newTime(body: Parameters<typeof parseDueTime>[0], clock: Clock): number {
  const at = parseDueTime(body, { now: clock.now(), field: "body" });
  if (at !== undefined) return at;
  throw invalidFieldError("body.at", undefined, "at or delayMs");
}
