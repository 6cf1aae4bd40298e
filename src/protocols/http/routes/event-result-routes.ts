/** The routes for event results, failure policies and batches. */
import { CronosError } from "../../../base/errors.ts";
import { unknownBatchError } from "../../../engine/events/batch-queries.ts";
import { DELAY_MS_MAX } from "../../../engine/events/check-delay.ts";
import { eventOperations } from "../../../engine/operations/event-operations.ts";
import { eventIdSchema, eventIdCharsMax, topicNameSchema } from "../event-json.ts";
import { jsonResponseSpec, okResponse, defineRoute, defineRouteGroup } from "../route.ts";
import {
  arraySchema,
  unionSchema,
  integerSchema,
  numberSchema,
  objectSchema,
  enumSchema,
  optionalSchema,
  stringSchema,
} from "../schema.ts";
import { afterPageTokenSchema, pageLimitSchema, nextPageTokenSchema } from "./event-routes.ts";
import { startBatchRoute } from "./start-batch-route.ts";

const batchParams = objectSchema({
  id: stringSchema({ description: "Id of the batch", minLength: 1, maxLength: eventIdCharsMax }),
});

const result = optionalSchema(
  stringSchema({ description: "The text that was stored with the ack" }),
);
const error = optionalSchema(stringSchema({ description: "The last error of a dead letter" }));

const EventResult = objectSchema(
  {
    state: enumSchema(["pending", "ready", "retrying", "running", "acknowledged", "dead"]),
    result,
    progress: optionalSchema(stringSchema({ description: "The latest progress report" })),
    updates: integerSchema({ description: "The number of progress reports so far" }),
    error,
    stack: optionalSchema(stringSchema()),
  },
  { title: "EventResult" },
);

const Retry = objectSchema({
  attempts: optionalSchema(
    integerSchema({ description: "Including the first attempt", minimum: 1 }),
  ),
  backoffMs: optionalSchema(
    unionSchema(
      integerSchema({ minimum: 0 }),
      arraySchema(integerSchema({ minimum: 0 }), { minItems: 1 }),
      {
        description: "a delay that doubles with each failure, or a list of delays",
      },
    ),
  ),
  maxBackoffMs: optionalSchema(integerSchema({ description: "The longest delay", minimum: 0 })),
  jitter: optionalSchema(
    numberSchema({
      description: "Shortens each delay by up to this fraction",
      minimum: 0,
      maximum: 1,
    }),
  ),
});

const FailurePolicy = objectSchema(
  { retry: optionalSchema(Retry), deadLetterTopic: optionalSchema(topicNameSchema) },
  { title: "FailurePolicy" },
);

const batchFields = {
  total: integerSchema({ description: "The number of children" }),
  done: integerSchema(),
  dead: integerSchema(),
  cancelled: integerSchema(),
  join: objectSchema(
    { topic: stringSchema(), id: stringSchema() },
    { description: "The event that is delivered when all children have ended" },
  ),
};
const Batch = objectSchema(batchFields, { title: "Batch" });
const BatchSummary = objectSchema(
  { id: stringSchema(), ...batchFields },
  { title: "BatchSummary" },
);

const BatchChild = objectSchema(
  {
    topic: stringSchema(),
    id: stringSchema(),
    state: enumSchema(["unfinished", "done", "dead", "cancelled"]),
    result,
    error,
  },
  { title: "BatchChild" },
);

const getEventResult = defineRoute({
  method: "GET",
  path: "/api/v1/topics/{topic}/events/{id}/result",
  // The request may wait for the result, and a follower cannot wake it.
  runsOn: "leader",
  operation: eventOperations.result,
  summary: "The result, progress or final error of an event; can wait for the event to finish",
  params: objectSchema({ topic: topicNameSchema, id: eventIdSchema }),
  query: objectSchema({
    waitMs: optionalSchema(
      integerSchema({
        description: "Wait up to this long for the event to finish; default 0",
        minimum: 0,
        maximum: DELAY_MS_MAX,
      }),
    ),
    knownUpdates: optionalSchema(
      integerSchema({
        description: "Also stop waiting when updates differs from this",
        minimum: 0,
      }),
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
  params: objectSchema({ topic: topicNameSchema }),
  body: FailurePolicy,
  responses: { 200: jsonResponseSpec("The new policy", FailurePolicy) },
  async handle({ params: { topic }, body }, { events }) {
    await events.setFailurePolicy(topic, body);
    return okResponse(body);
  },
});

const listBatches = defineRoute({
  method: "GET",
  path: "/api/v1/batches",
  operation: eventOperations.listBatches,
  summary: "The batches, newest first",
  query: objectSchema({
    limit: optionalSchema(pageLimitSchema),
    after: optionalSchema(afterPageTokenSchema),
  }),
  responses: {
    200: jsonResponseSpec(
      "A page",
      objectSchema({ items: arraySchema(BatchSummary), next: optionalSchema(nextPageTokenSchema) }),
    ),
  },
  async handle({ query }, { events }) {
    return okResponse(await events.listBatches(query));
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
  query: objectSchema({
    limit: optionalSchema(pageLimitSchema),
    after: optionalSchema(afterPageTokenSchema),
  }),
  responses: {
    200: jsonResponseSpec(
      "A page",
      objectSchema({ items: arraySchema(BatchChild), next: optionalSchema(nextPageTokenSchema) }),
    ),
  },
  async handle({ params: { id }, query }, { events }) {
    return okResponse(await events.listBatchChildren({ id, ...query }));
  },
});

export const eventResultRoutes = defineRouteGroup("Results", {
  getEventResult,
  setFailurePolicy,
  startBatch: startBatchRoute,
  listBatches,
  getBatch,
  listBatchChildren,
});
