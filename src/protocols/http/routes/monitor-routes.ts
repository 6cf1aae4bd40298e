/**
 * The read-only routes for monitoring events: the timeline, searches, dead-letter errors and rates.
 */
import { eventOperations } from "../../../engine/operations/event-operations.ts";
import { deadLetterFieldSchemas, storedEventFieldSchemas, topicNameSchema } from "../event-json.ts";
import {
  contentFilterFieldSchemas,
  errorFilterFieldSchemas,
  parseEventFilter,
  payloadBytesMaxSchema,
  stateFilterSchema,
  timeRangeFieldSchemas,
} from "../monitor/filter-fields.ts";
import {
  listedEventToJson,
  TopicActivitySchema,
  payloadSizeSchema,
  searchProgressFieldSchemas,
  eventStateSchema,
} from "../monitor/monitor-json.ts";
import { requireMonitor } from "../monitor/monitor-of.ts";
import { streamTopicActivity } from "../monitor/topic-activity-stream.ts";
import { jsonResponseSpec, okResponse, defineRoute, defineRouteGroup } from "../route.ts";
import {
  arraySchema,
  booleanSchema,
  integerSchema,
  numberSchema,
  objectSchema,
  enumSchema,
  optionalSchema,
  stringSchema,
} from "../schema.ts";
import { afterPageTokenSchema, pageLimitSchema, nextPageTokenSchema } from "./event-routes.ts";
import { groupNameSchema } from "./group-routes.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

const scope = { topic: optionalSchema(topicNameSchema), group: optionalSchema(groupNameSchema) };
const page = {
  limit: optionalSchema(pageLimitSchema),
  after: optionalSchema(afterPageTokenSchema),
  payloadBytesMax: payloadBytesMaxSchema,
};
const bins = optionalSchema(
  integerSchema({ description: "Maximum number; default 60", minimum: 1, maximum: 1000 }),
);
const counting = booleanSchema({ description: "False: they are still being counted; ask again" });

const counts = {
  due: integerSchema({ description: "Not yet due" }),
  waiting: integerSchema({ description: "Due, and neither acknowledged nor dead" }),
  done: integerSchema(),
  dead: integerSchema(),
};
const binNames = ["due", "waiting", "done", "dead"] as const;
const byBin = arraySchema(integerSchema());

const Timeline = objectSchema({
  now: integerSchema(),
  bins: arraySchema(objectSchema({ from: integerSchema(), to: integerSchema(), ...counts }), {
    description: "The sums of the topics of this page",
  }),
  topics: arraySchema(
    objectSchema({
      topic: stringSchema(),
      due: byBin,
      waiting: byBin,
      done: byBin,
      dead: byBin,
      exact: booleanSchema({
        description: "False if some counts were estimated across adjacent bins",
      }),
    }),
  ),
  next: optionalSchema(nextPageTokenSchema),
  complete: counting,
});

const getTimeline = defineRoute({
  method: "GET",
  path: "/api/v1/timeline",
  operation: eventOperations.listPartitions,
  summary: "How many events are due, waiting, done and dead in each span of time",
  query: objectSchema({
    topic: optionalSchema(topicNameSchema),
    ...timeRangeFieldSchemas("default 7 days ago to 30 days from now; due"),
    bins,
    scale: optionalSchema(
      enumSchema(["linear", "log"], { description: "log: bins grow with the distance from now" }),
    ),
    limit: optionalSchema(
      integerSchema({
        description: "Maximum number of topics; default 100",
        minimum: 1,
        maximum: 1000,
      }),
    ),
    after: optionalSchema(afterPageTokenSchema),
  }),
  responses: { 200: jsonResponseSpec("The bins", Timeline) },
  async handle({ query }, backend) {
    const now = backend.clock.now();
    const { from, to, ...rest } = parseEventFilter(query, "query");
    const { edges, ...read } = await requireMonitor(backend).timeline({
      bins: 60,
      scale: "linear",
      limit: 100,
      ...rest,
      from: from ?? Math.max(0, Math.min(now, to ?? now) - 7 * DAY_MS),
      to: to ?? Math.max(now, from ?? now) + 30 * DAY_MS,
    });
    const sums = edges.slice(1).map((end, bin) => {
      const sumOf = (name: (typeof binNames)[number]): number => {
        return read.topics.reduce((sum, topic) => sum + (topic[name][bin] ?? 0), 0);
      };
      const all = Object.fromEntries(binNames.map((name) => [name, sumOf(name)]));
      return { from: edges[bin], to: end, ...all };
    });
    return okResponse({ ...read, bins: sums });
  },
});

const FoundEvent = objectSchema(
  {
    ...storedEventFieldSchemas,
    payloadBytes: payloadSizeSchema,
    state: eventStateSchema,
    dueAt: integerSchema({ description: "at, or when it was stored if that was later" }),
  },
  { title: "FoundEvent" },
);

const searchEvents = defineRoute({
  method: "GET",
  path: "/api/v1/events",
  operation: eventOperations.replay,
  summary: "Search events in any state by id, tags, text and due time; scans for at most 200 ms",
  query: objectSchema({
    ...scope,
    state: stateFilterSchema,
    ...timeRangeFieldSchemas("due"),
    ...contentFilterFieldSchemas,
    order: optionalSchema(
      enumSchema(["oldest", "newest", "any"], { description: "any is fastest; default oldest" }),
    ),
    ...page,
  }),
  responses: {
    200: jsonResponseSpec(
      "A page",
      objectSchema({
        items: arraySchema(FoundEvent),
        next: optionalSchema(nextPageTokenSchema),
        ...searchProgressFieldSchemas,
      }),
    ),
  },
  async handle({ query }, backend) {
    const { items, ...rest } = await requireMonitor(backend).search(
      parseEventFilter(query, "query"),
    );
    return okResponse({ items: items.map(listedEventToJson), ...rest });
  },
});

const watchTopic = defineRoute({
  method: "GET",
  path: "/api/v1/topics/{topic}/watch",
  operation: eventOperations.replay,
  summary: "Watch events fire and settle, as Server-Sent Events, without consuming them",
  params: objectSchema({ topic: topicNameSchema }),
  responses: {
    200: {
      description: "A message for each notice, named by its kind; then `end`",
      content: { "text/event-stream": TopicActivitySchema.json },
    },
  },
  async handle({ params: { topic } }, backend) {
    return streamTopicActivity(requireMonitor(backend), topic, backend.clock);
  },
});

const searchDeadLetters = defineRoute({
  method: "GET",
  path: "/api/v1/dead-letters",
  operation: eventOperations.listDeadLetters,
  tag: "Dead letters",
  summary: "Dead letters of all topics, newest first; scans for at most 200 ms",
  query: objectSchema({
    ...scope,
    ...errorFilterFieldSchemas,
    ...timeRangeFieldSchemas("died"),
    ...contentFilterFieldSchemas,
    order: optionalSchema(enumSchema(["newest", "oldest"])),
    ...page,
  }),
  responses: {
    200: jsonResponseSpec(
      "A page",
      objectSchema({
        items: arraySchema(
          objectSchema({ ...deadLetterFieldSchemas, payloadBytes: payloadSizeSchema }),
        ),
        next: optionalSchema(nextPageTokenSchema),
        ...searchProgressFieldSchemas,
      }),
    ),
  },
  async handle({ query }, backend) {
    const { items, ...rest } = await requireMonitor(backend).deadLetters(
      parseEventFilter(query, "query"),
    );
    return okResponse({ items: items.map(listedEventToJson), ...rest });
  },
});

export const DeadLetterErrorSchema = objectSchema(
  {
    topic: stringSchema(),
    group: stringSchema(),
    pattern: stringSchema({ description: "The error with * for numbers, ids and addresses" }),
    count: integerSchema(),
    firstAt: integerSchema(),
    lastAt: integerSchema(),
    example: stringSchema({ description: "The beginning of the latest error" }),
  },
  { title: "DeadLetterError" },
);

const listDeadLetterErrors = defineRoute({
  method: "GET",
  path: "/api/v1/dead-letters/errors",
  operation: eventOperations.listDeadLetters,
  tag: "Dead letters",
  summary: "How many dead letters each error has, the most frequent first",
  query: objectSchema(scope),
  responses: {
    200: jsonResponseSpec(
      "At most 1000",
      objectSchema({ errors: arraySchema(DeadLetterErrorSchema), complete: counting }),
    ),
  },
  async handle({ query }, backend) {
    return okResponse(await requireMonitor(backend).deadErrors(query));
  },
});

const perSecond = arraySchema(numberSchema(), { description: "Events per second" });
const highest = arraySchema(numberSchema(), { description: "The maximum of each bin" });

const getRates = defineRoute({
  method: "GET",
  path: "/api/v1/rates",
  operation: eventOperations.listPartitions,
  summary: "Rates and backlog over time, of all topics, a topic or a group",
  query: objectSchema({ ...scope, ...timeRangeFieldSchemas("default the last hour;"), bins }),
  responses: {
    200: jsonResponseSpec(
      "A value for each bin",
      objectSchema({
        from: integerSchema({ description: "Where the first bin begins" }),
        stepMs: integerSchema(),
        published: perSecond,
        fired: perSecond,
        acknowledged: perSecond,
        failed: perSecond,
        died: perSecond,
        pending: highest,
        waiting: highest,
        out: highest,
        dead: highest,
        age: arraySchema(numberSchema(), {
          description: "Age of the oldest waiting or delivered event, in seconds",
        }),
      }),
    ),
  },
  async handle({ query }, backend) {
    const { from, to = backend.clock.now(), ...rest } = parseEventFilter(query, "query");
    const span = { from: from ?? Math.max(0, to - HOUR_MS), to };
    return okResponse(await requireMonitor(backend).rates({ bins: 60, ...rest, ...span }));
  },
});

export const monitorRoutes = defineRouteGroup("Monitor", {
  getTimeline,
  searchEvents,
  watchTopic,
  getRates,
  searchDeadLetters,
  listDeadLetterErrors,
});
