/** The routes that publish a single event or a batch. */
import { forEachInTimeSlices } from "../../../engine/common/time-slices.ts";
import { eventOperations } from "../../../engine/operations/event-operations.ts";
import { admitEvents } from "../admit-request.ts";
import { ValidatedEventBatch } from "../batch-inputs.ts";
import { eventInputFromBody, EventBodySchema, topicNameSchema } from "../event-json.ts";
import { jsonResponseSpec, okResponse, defineRoute, defineRouteGroup } from "../route.ts";
import {
  arraySchema,
  booleanSchema,
  unionSchema,
  integerSchema,
  objectSchema,
  enumSchema,
  optionalSchema,
  stringSchema,
  withoutValidation,
} from "../schema.ts";

/**
 * The size limit of a body with one payload. The largest payload, 4 MB, is 5.6 MB in base64, and
 * escaped text is rarely longer.
 */
export const publishBytesMax = 8 * 1024 * 1024;
export const batchBytesMax = 32 * 1024 * 1024;
export const batchEventsMax = 10_000;

const params = objectSchema({ topic: topicNameSchema });
const allowDuplicate = booleanSchema({
  description: "Store it even if its id was published before",
});

const replace = unionSchema(booleanSchema(), enumSchema(["unless-running"]), {
  description:
    "true to replace the unfinished event with this id, or unless-running to let an attempt in " +
    "progress finish first",
});

const optionFields = {
  allowDuplicate: optionalSchema(allowDuplicate),
  replace: optionalSchema(replace),
  maxWaitMs: optionalSchema(
    integerSchema({
      description: "With replace: due at most this long after the first replaced event was stored",
      minimum: 0,
    }),
  ),
  keepTime: optionalSchema(
    booleanSchema({ description: "With replace: keep the replaced event's due time" }),
  ),
};

export const publishReceiptFieldSchemas = {
  partition: integerSchema(),
  offset: integerSchema({
    description: "Offset of the event; for a duplicate, of the first event with its id",
  }),
  at: integerSchema({ description: "When the stored event is due, Unix ms" }),
  duplicate: booleanSchema({ description: "The id was published before: nothing was stored" }),
};

const Receipt = objectSchema(
  {
    ...publishReceiptFieldSchemas,
    replaced: optionalSchema(
      enumSchema(["pending", "ready", "retrying", "running", "acknowledged", "dead"], {
        description: "State of the event that was replaced; absent if there was none",
      }),
    ),
  },
  { title: "PublishReceipt" },
);

const BatchReceipt = objectSchema(
  {
    published: integerSchema(),
    duplicates: integerSchema(),
    errors: arraySchema(
      objectSchema({
        index: integerSchema({ description: "Position in the batch" }),
        code: stringSchema({ description: "As in an error response" }),
        message: stringSchema(),
      }),
      { description: "Events that were rejected; the others are stored" },
    ),
    firstOffset: integerSchema({
      description: "Smallest offset assigned; -1 when nothing was stored",
    }),
    lastOffset: integerSchema({
      description: "Largest offset assigned; -1 when nothing was stored",
    }),
    replaced: optionalSchema(integerSchema({ description: "Events that were replaced" })),
  },
  { title: "BatchReceipt" },
);

const publishEvent = defineRoute({
  method: "POST",
  path: "/api/v1/topics/{topic}/events",
  operation: eventOperations.publish,
  summary: "Publish an event with a due time; the response comes when it is durable",
  params,
  query: objectSchema(optionFields),
  body: EventBodySchema,
  bodyBytesMax: publishBytesMax,
  responses: {
    200: jsonResponseSpec("The id was published before: nothing was stored", Receipt),
    201: jsonResponseSpec("Stored", Receipt),
  },
  async handle({ params: { topic }, query, body }, backend) {
    const { events, clock } = backend;
    const event = eventInputFromBody(body, { topic, now: clock.now(), field: "body" });
    admitEvents(backend, 1);
    const receipt = await events.publish(event, query);
    return { status: receipt.duplicate ? 200 : 201, body: receipt };
  },
});

const publishEvents = defineRoute({
  method: "POST",
  path: "/api/v1/topics/{topic}/events/batch",
  operation: eventOperations.publish,
  summary: "Publish many events at once; a rejected one does not affect the others",
  params,
  body: objectSchema({
    events: arraySchema(withoutValidation(EventBodySchema), {
      minItems: 1,
      maxItems: batchEventsMax,
    }),
    ...optionFields,
  }),
  bodyBytesMax: batchBytesMax,
  responses: { 200: jsonResponseSpec("The result", BatchReceipt) },
  async handle({ params: { topic }, body, checkOf }, backend) {
    const { events, clock } = backend;
    const { events: batch, ...given } = body;
    admitEvents(backend, batch.length);
    const inputs = new ValidatedEventBatch({
      topic,
      now: clock.now(),
      check: checkOf(EventBodySchema),
    });
    await forEachInTimeSlices(batch, (event) => inputs.add(event), clock);
    const options = { allowDuplicate: false, replace: false, ...given };
    return okResponse(inputs.receipt(await events.publishBatch(inputs.valid, options)));
  },
});

export const publishRoutes = defineRouteGroup("Publish", { publishEvent, publishEvents });
