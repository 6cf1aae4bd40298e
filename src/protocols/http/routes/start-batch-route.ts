/** The route that starts a batch of jobs, as the library's jobs.batch() does. */
import { forEachInTimeSlices } from "../../../engine/common/time-slices.ts";
import type { EventInput } from "../../../engine/events/events-api.ts";
import { authorizeOperation } from "../../../engine/operations/authorize.ts";
import { eventOperations } from "../../../engine/operations/event-operations.ts";
import { JOIN_JOB_BATCH_ID_TAG } from "../../../models/events/messages/waiting-join.ts";
import { newId } from "../../../jobs/new-id.ts";
import { admitEvents } from "../admit-request.ts";
import {
  eventBodyFieldSchemas,
  eventIdSchema,
  eventInputFromBody,
  topicNameSchema,
} from "../event-json.ts";
import { defineRoute, jsonResponseSpec, okResponse } from "../route.ts";
import { arraySchema, booleanSchema, enumSchema, objectSchema, optionalSchema } from "../schema.ts";
import type { InferSchemaValue } from "../schema.ts";
import { callerOf, uncheckedStore } from "../workflows/authorize-workflow.ts";
import { nameSchema } from "../workflows/run-schemas.ts";
import { batchBytesMax, batchEventsMax } from "./publish-routes.ts";

const BatchEvent = objectSchema(
  { topic: topicNameSchema, ...eventBodyFieldSchemas, id: optionalSchema(eventIdSchema) },
  { title: "BatchEvent" },
);
const Started = objectSchema({ started: booleanSchema() });

export const startBatchRoute = defineRoute({
  method: "POST",
  path: "/api/v1/batches",
  operation: eventOperations.publish,
  summary: "Publish child events, and a join event that is delivered when they have all ended",
  body: objectSchema({
    id: nameSchema("Id of the batch, and by default of its join"),
    children: arraySchema(BatchEvent, { maxItems: batchEventsMax }),
    join: BatchEvent,
    onFailure: optionalSchema(
      enumSchema(["continue", "cancel-rest"], {
        description: "What happens to the other children when one fails; default continue",
      }),
    ),
  }),
  bodyBytesMax: batchBytesMax,
  responses: {
    200: jsonResponseSpec("A batch with this id exists: nothing was changed", Started),
    201: jsonResponseSpec("Started", Started),
  },
  async handle({ body }, backend) {
    const { id, onFailure } = body;
    for (const topic of new Set([body.join, ...body.children].map((event) => event.topic))) {
      authorizeOperation(callerOf(backend), eventOperations.publish, [{ topic }]);
    }
    admitEvents(backend, body.children.length + 1);
    const now = backend.clock.now();
    const inputOf = (event: InferSchemaValue<typeof BatchEvent>, field: string): EventInput => {
      return eventInputFromBody({ id: newId(), ...event }, { topic: event.topic, now, field });
    };
    const meta = { ...body.join.meta, [JOIN_JOB_BATCH_ID_TAG]: id };
    const join = inputOf({ id, ...body.join, meta }, "body.join");
    const children: EventInput[] = [];
    await forEachInTimeSlices(
      body.children,
      (child) => void children.push(inputOf(child, `body.children.${children.length}`)),
      backend.clock,
    );
    const store = uncheckedStore(backend);
    if ((await store.data().events.getBatch(id)) !== undefined)
      return okResponse({ started: false });
    await store.transact(async (tx) => tx.events.startBatch({ id, children, join, onFailure }));
    return { status: 201, body: { started: true } };
  },
});
