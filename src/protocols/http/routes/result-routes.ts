/** The routes for event results, failure policies and batches. */
import { CronosError } from "../../../base/errors.ts";
import { unknownBatchError } from "../../../engine/events/batch-queries.ts";
import { DELAY_MS_MAX } from "../../../engine/events/check-delay.ts";
import { eventOperations } from "../../../engine/operations/event-operations.ts";
import { eventIdSchema, eventIdCharsMax, topicNameSchema } from "../event-json.ts";
import { jsonResponseSpec, okResponse, defineRoute, defineRouteGroup } from "../route.ts";
import { array, either, integer, number, object, oneOf, optional, string } from "../schema.ts";
import { afterTokenSchema, pageLimitSchema, nextTokenSchema } from "./event-routes.ts";

const batchParams = object({
  id: string({ description: "Id of the batch", minLength: 1, maxLength: eventIdCharsMax }),
});

const result = optional(string({ description: "The text that was stored with the ack" }));
const error = optional(string({ description: "The last error of a dead letter" }));

const EventResult = object(
  {
    state: oneOf(["pending", "ready", "retrying", "running", "acknowledged", "dead"]),
    result,
    progress: optional(string({ description: "The latest progress report" })),
    updates: integer({ description: "The number of progress reports so far" }),
    error,
    stack: optional(string()),
  },
  { title: "EventResult" },
);

const Retry = object({
  attempts: optional(integer({ description: "Including the first attempt", minimum: 1 })),
  backoffMs: optional(
    either(integer({ minimum: 0 }), array(integer({ minimum: 0 }), { minItems: 1 }), {
      description: "a delay that doubles with each failure, or a list of delays",
    }),
  ),
  maxBackoffMs: optional(integer({ description: "The longest delay", minimum: 0 })),
  jitter: optional(
    number({ description: "Shortens each delay by up to this fraction", minimum: 0, maximum: 1 }),
  ),
});

const FailurePolicy = object(
  { retry: optional(Retry), deadLetterTopic: optional(topicNameSchema) },
  { title: "FailurePolicy" },
);

const Batch = object(
  {
    total: integer({ description: "The number of children" }),
    done: integer(),
    dead: integer(),
    cancelled: integer(),
    join: object(
      { topic: string(), id: string() },
      { description: "The event that is delivered when all children have ended" },
    ),
  },
  { title: "Batch" },
);

const BatchChild = object(
  {
    topic: string(),
    id: string(),
    state: oneOf(["unfinished", "done", "dead", "cancelled"]),
    result,
    error,
  },
  { title: "BatchChild" },
);

const getEventResult = defineRoute({
  method: "GET",
  path: "/api/v1/topics/{topic}/events/{id}/result",
  operation: eventOperations.result,
  summary: "The result, progress or final error of an event; can wait for the event to finish",
  params: object({ topic: topicNameSchema, id: eventIdSchema }),
  query: object({
    waitMs: optional(
      integer({
        description: "Wait up to this long for the event to finish; default 0",
        minimum: 0,
        maximum: DELAY_MS_MAX,
      }),
    ),
    knownUpdates: optional(
      integer({ description: "Also stop waiting when updates differs from this", minimum: 0 }),
    ),
  }),
  responses: {
    200: jsonResponseSpec("The state of the event at the end of the wait", EventResult),
  },
  async handle({ params: { topic, id }, query, waitSignal }, { events }) {
    const signal = (query.waitMs ?? 0) > 0 ? waitSignal() : undefined;
    const found = await events.result(topic, id, { ...query, signal });
    if (found !== undefined) return okResponse(found);
    const text = `Event ${JSON.stringify(id)} of topic ${topic} is unknown, cancelled or expired`;
    throw new CronosError("NOT_FOUND", text, { details: { topic, id } });
  },
});

const setFailurePolicy = defineRoute({
  method: "PUT",
  path: "/api/v1/topics/{topic}/failure-policy",
  operation: eventOperations.setFailurePolicy,
  summary: "Replace the retry policy and the dead-letter topic of a topic",
  params: object({ topic: topicNameSchema }),
  body: FailurePolicy,
  responses: { 200: jsonResponseSpec("The new policy", FailurePolicy) },
  async handle({ params: { topic }, body }, { events }) {
    await events.setFailurePolicy(topic, body);
    return okResponse(body);
  },
});

const getBatch = defineRoute({
  method: "GET",
  path: "/api/v1/batches/{id}",
  operation: eventOperations.getBatch,
  summary: "How many children of a batch are done, dead and cancelled",
  params: batchParams,
  responses: { 200: jsonResponseSpec("The batch", Batch) },
  async handle({ params: { id } }, { events }) {
    const batch = await events.getBatch(id);
    if (batch === undefined) throw unknownBatchError(id);
    return okResponse(batch);
  },
});

const listBatchChildren = defineRoute({
  method: "GET",
  path: "/api/v1/batches/{id}/children",
  operation: eventOperations.listBatchChildren,
  summary: "The children of a batch with their results, in their original order",
  params: batchParams,
  query: object({ limit: optional(pageLimitSchema), after: optional(afterTokenSchema) }),
  responses: {
    200: jsonResponseSpec(
      "A page",
      object({ items: array(BatchChild), next: optional(nextTokenSchema) }),
    ),
  },
  async handle({ params: { id }, query }, { events }) {
    return okResponse(await events.listBatchChildren({ id, ...query }));
  },
});

export const resultRoutes = defineRouteGroup("Results", {
  getEventResult,
  setFailurePolicy,
  getBatch,
  listBatchChildren,
});
