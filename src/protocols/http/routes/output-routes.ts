/** The routes that write and stream the output of jobs and workflow runs. */
import { eventOperations } from "../../../engine/operations/event-operations.ts";
import { runAddress } from "../../../jobs/workflows/run-names.ts";
import { eventIdSchema, topicNameSchema } from "../event-json.ts";
import { stringifyJsonPayload } from "../json-payload.ts";
import { defineRoute, defineRouteGroup, jsonResponseSpec, okResponse } from "../route.ts";
import {
  anyJsonSchema,
  arraySchema,
  booleanSchema,
  integerSchema,
  objectSchema,
  optionalSchema,
  stringSchema,
} from "../schema.ts";
import { streamOutput } from "../workflows/output-events.ts";
import { nameSchema, runParams, runPath } from "../workflows/run-schemas.ts";
import { publishBytesMax } from "./publish-routes.ts";

const CHUNKS_MAX = 10_000;

const stream = optionalSchema(nameSchema('Name of the stream; default "default"'));
const query = objectSchema({
  stream,
  after: optionalSchema(
    integerSchema({ description: "A cursor; Last-Event-ID overrides it", minimum: 0 }),
  ),
});
const responses = {
  200: {
    description: 'Chunks as {"cursor", "step", "attempt", "chunk"}, then the event "end"',
    content: { "text/event-stream": stringSchema().json },
  },
};

const watchEventOutput = defineRoute({
  method: "GET",
  path: "/api/v1/topics/{topic}/events/{id}/output",
  runsOn: "leader",
  operation: eventOperations.readOutput,
  summary: "The output of a job, as Server-Sent Events",
  params: objectSchema({ topic: topicNameSchema, id: eventIdSchema }),
  query,
  responses,
  async handle(request, backend) {
    return streamOutput({ ...request.params, ...request.query }, request, backend);
  },
});

const watchWorkflowOutput = defineRoute({
  method: "GET",
  path: `${runPath}/output`,
  runsOn: "leader",
  tag: "Workflows",
  summary: "The output of a run, as Server-Sent Events",
  params: runParams,
  query,
  responses,
  async handle(request, backend) {
    const { workflow, id } = request.params;
    return streamOutput({ ...runAddress(workflow, id), ...request.query }, request, backend);
  },
});

const writeOutput = defineRoute({
  method: "POST",
  path: "/api/v1/topics/{topic}/output",
  operation: eventOperations.writeOutput,
  summary: "Append to the output of the job or run that is being handled",
  params: objectSchema({ topic: topicNameSchema }),
  body: objectSchema({
    deliveryId: stringSchema(),
    chunks: arraySchema(anyJsonSchema(), { minItems: 1, maxItems: CHUNKS_MAX }),
    stream,
    step: optionalSchema(nameSchema("The step that writes")),
    attempt: optionalSchema(integerSchema({ description: "The attempt that writes", minimum: 1 })),
    sequence: optionalSchema(
      integerSchema({
        description: "Numbers the requests of an attempt, so that a repeated one adds nothing",
        minimum: 1,
      }),
    ),
  }),
  bodyBytesMax: publishBytesMax,
  responses: {
    200: jsonResponseSpec(
      "False for a repeated request",
      objectSchema({ written: booleanSchema() }),
    ),
  },
  async handle({ params: { topic }, body }, { events }) {
    const chunks = body.chunks.map((chunk, at) => stringifyJsonPayload(chunk, `body.chunks.${at}`));
    // A step can have several attempts within one delivery.
    const writer = `${body.deliveryId}/${body.attempt ?? 1}`;
    return okResponse({ written: await events.writeOutput({ ...body, topic, chunks, writer }) });
  },
});

export const outputRoutes = defineRouteGroup("Results", {
  watchEventOutput,
  watchWorkflowOutput,
  writeOutput,
});
