/** The routes that look up, list, cancel and reschedule stored events. */
import type { ChangedEvents } from "../../../engine/events/events-api.ts";
import { CronosError } from "../../../base/errors.ts";
import { invalidFieldError } from "../../../base/invalid-argument.ts";
import { eventOperations } from "../../../engine/operations/event-operations.ts";
import type { Clock } from "../../../ports/clock.ts";
import {
  dueTimeFields,
  parseDueTime,
  eventIdSchema,
  eventListSchema,
  StoredEventBody,
  storedEventJson,
  storedEventFields,
  timeSchema,
  timesInMs,
  topicNameSchema,
} from "../event-json.ts";
import { jsonResponseSpec, okResponse, defineRoute, defineRouteGroup } from "../route.ts";
import {
  array,
  boolean,
  either,
  integer,
  object,
  oneOf,
  optional,
  record,
  string,
} from "../schema.ts";
import type { ValueOf } from "../schema.ts";
import { lifecycleFields, lifecycleJson } from "../monitor/monitor-json.ts";
import { requireMonitor } from "../monitor/monitor-of.ts";

export const pageItemsMax = 10_000;
const selectedIdsMax = 10_000;

const topicParams = object({ topic: topicNameSchema });
const eventParams = object({ topic: topicNameSchema, id: eventIdSchema });

export const pageLimitSchema = integer({
  description: "Maximum number of items; default 100",
  minimum: 1,
  maximum: pageItemsMax,
});
export const afterTokenSchema = string({
  description: "Start after the page that returned this as next",
});
export const nextTokenSchema = string({
  description: "Pass as after for the next page; absent at the end",
});

const selectorFields = {
  ids: optional(array(eventIdSchema, { minItems: 1, maxItems: selectedIdsMax })),
  prefix: optional(string({ description: "Ids that start with this text", minLength: 1 })),
  meta: optional(
    record(string(), { description: "Every one of these tags with this value", minProperties: 1 }),
  ),
};
const Selector = object(selectorFields, {
  title: "EventSelector",
  description: "Which unfinished events: exactly one of ids, prefix, meta",
});

/** The number of selected events in each state before the change. */
const stateCountFields = {
  pending: integer({ description: "Affected events that were not yet due" }),
  ready: integer({ description: "Affected events that were waiting for a handler" }),
  retrying: integer({ description: "Affected events that were waiting for a retry" }),
  running: integer({ description: "Affected events that were in progress" }),
  finished: integer({ description: "Ids that were acknowledged or dead, and not changed" }),
  unknown: integer({ description: "Ids for which no event exists" }),
};
const Cancelled = object({
  cancelled: integer({ description: "Events that will not be handled" }),
  ...stateCountFields,
});
const Rescheduled = object({
  rescheduled: integer({ description: "Events that have a new due time" }),
  ...stateCountFields,
});
const State = object({
  state: oneOf(["pending", "ready", "retrying", "running", "acknowledged", "dead"]),
});

const Life = object({ ...storedEventFields, ...lifecycleFields }, { title: "EventLife" });
const History = object(
  { topic: string(), id: string(), ...lifecycleFields },
  { title: "EventHistory", description: "For an event that is no longer stored" },
);

const getEvent = defineRoute({
  method: "GET",
  path: "/api/v1/topics/{topic}/events/{id}",
  operation: eventOperations.get,
  summary: "The stored event with this id, fired or not",
  params: eventParams,
  query: object({
    history: optional(
      boolean({ description: "With its state in each group, attempts and changes" }),
    ),
  }),
  responses: {
    200: jsonResponseSpec(
      "The event",
      either(StoredEventBody, either(Life, History, { description: "With history" }), {
        description: "The event",
      }),
    ),
  },
  async handle({ params: { topic, id }, query }, backend) {
    if (query.history === true) {
      const life = await requireMonitor(backend).eventDetails(topic, id);
      return life === undefined
        ? noEvent(topic, id)
        : okResponse(lifecycleJson(life, { topic, id }));
    }
    const event = await backend.events.get(topic, id);
    return event === undefined ? noEvent(topic, id) : okResponse(storedEventJson(event));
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
  body: object(dueTimeFields("the new due time")),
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
  body: object({ ...selectorFields, ...dueTimeFields("the new due time") }),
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
  query: object({
    from: optional(timeSchema("due at or after")),
    to: optional(timeSchema("due before")),
    limit: optional(pageLimitSchema),
    after: optional(afterTokenSchema),
  }),
  responses: {
    200: jsonResponseSpec(
      "A page",
      object({ items: eventListSchema, next: optional(nextTokenSchema) }),
    ),
  },
  async handle({ params: { topic }, query }, { events }) {
    const { from, to, ...page } = query;
    const times = timesInMs("query", { from, to });
    const { items, ...rest } = await events.listPending({ topic, ...times, ...page });
    return okResponse({ items: items.map(storedEventJson), ...rest });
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

function cancelled({ changed, ...where }: ChangedEvents): ValueOf<typeof Cancelled> {
  return { cancelled: changed, ...where };
}

function rescheduled({ changed, ...where }: ChangedEvents): ValueOf<typeof Rescheduled> {
  return { rescheduled: changed, ...where };
}

/** Returns the new due time of a reschedule request, which must have `at` or `delayMs`. */
function newTime(body: Parameters<typeof parseDueTime>[0], clock: Clock): number {
  const at = parseDueTime(body, { now: clock.now(), field: "body" });
  if (at !== undefined) return at;
  throw invalidFieldError("body.at", undefined, "at or delayMs");
}
