/** The route that replays stored events as JSON or NDJSON. */
import type { ReplayOptions } from "../../../engine/events/events-api.ts";
import { eventOperations } from "../../../engine/operations/event-operations.ts";
import { ndjsonContentType } from "../documents/document-stream.ts";
import {
  eventListSchema,
  StoredEventSchema,
  timeSchema,
  timeFieldsToUnixMs,
  topicNameSchema,
} from "../event-json.ts";
import { jsonReplayFormat, ndjsonReplayFormat, createReplayStream } from "../event-stream.ts";
import { defineRoute, defineRouteGroup } from "../route.ts";
import {
  integerSchema,
  numberSchema,
  objectSchema,
  enumSchema,
  optionalSchema,
} from "../schema.ts";

const replayEvents = defineRoute({
  method: "GET",
  path: "/api/v1/topics/{topic}/replay",
  operation: eventOperations.replay,
  summary: "Stored events, fired or not, by schedule time, as a stream of any length",
  params: objectSchema({ topic: topicNameSchema }),
  query: objectSchema({
    format: optionalSchema(
      enumSchema(["json", "ndjson"], {
        description: "Default: as the Accept header says, else json",
      }),
    ),
    partition: optionalSchema(
      integerSchema({ description: "One partition; default all", minimum: 0 }),
    ),
    from: optionalSchema(timeSchema("schedule time at or after")),
    to: optionalSchema(timeSchema("schedule time before")),
    startOffset: optionalSchema(integerSchema({ description: "Offset at or after", minimum: 0 })),
    count: optionalSchema(
      integerSchema({ description: "Maximum number of events; default all", minimum: 1 }),
    ),
    speed: optionalSchema(
      numberSchema({ description: "1 = real time; 0 = as fast as possible", minimum: 0 }),
    ),
  }),
  responses: {
    200: {
      description: "The events; one per line in NDJSON",
      content: {
        "application/json": objectSchema({ events: eventListSchema }).json,
        [ndjsonContentType]: StoredEventSchema.json,
      },
    },
  },
  async handle({ params: { topic }, query, accept }, { events }) {
    const { format, from, to, ...rest } = query;
    const options: ReplayOptions = { topic, ...rest, ...timeFieldsToUnixMs("query", { from, to }) };
    const isNdjson =
      format === undefined ? accept.includes(ndjsonContentType) : format === "ndjson";
    const form = {
      ...(isNdjson ? ndjsonReplayFormat : jsonReplayFormat),
      isPaced: (query.speed ?? 0) > 0,
    };
    const body = await createReplayStream(events.replay(options), form);
    return {
      status: 200,
      body,
      contentType: isNdjson ? ndjsonContentType : "application/json; charset=utf-8",
      // Abort the connection, so that a partial replay cannot be mistaken for a complete one.
      finish: () => body.destroy(),
    };
  },
});

export const replayRoutes = defineRouteGroup("Replay", { replayEvents });
