/** The route that streams the changes of a bucket's documents. */
import { invalidFieldError } from "../../../base/invalid-argument.ts";
import { documentOperations } from "../../../engine/operations/document-operations.ts";
import { streamChanges } from "../documents/change-stream.ts";
import {
  bucketParamsSchema,
  outputFormatFieldSchemas,
  jsonStyleOf,
} from "../documents/document-schemas.ts";
import { ndjsonContentType } from "../documents/document-stream.ts";
import { openCallerDocumentAccess } from "../documents/http-document-service.ts";
import { defineRoute, defineRouteGroup } from "../route.ts";
import {
  anyJsonSchema,
  arraySchema,
  integerSchema,
  objectSchema,
  enumSchema,
  optionalSchema,
  stringSchema,
} from "../schema.ts";

const kinds = ["insert", "update", "replace", "delete", "drop", "rename", "dropDatabase"] as const;

const Change = objectSchema(
  {
    token: optionalSchema(
      stringSchema({ description: "In NDJSON; Server-Sent Events have it as id" }),
    ),
    kind: enumSchema([...kinds, "invalidate"]),
    id: optionalSchema(anyJsonSchema({ description: "The _id of the document" })),
    time: integerSchema({ description: "Unix ms" }),
    document: optionalSchema({
      json: { type: "object", description: "As it is after the change" },
    }),
    updatedFields: optionalSchema({
      json: { type: "object", description: "New values by their paths" },
    }),
    removedFields: optionalSchema(arraySchema(stringSchema())),
    renamedTo: optionalSchema(stringSchema()),
  },
  { title: "DocumentChange" },
);

const watchDocuments = defineRoute({
  method: "GET",
  path: "/api/v1/buckets/{bucket}/watch",
  operation: documentOperations.watch,
  summary: "Changes of a bucket, until the client disconnects",
  params: bucketParamsSchema,
  query: objectSchema({
    ...outputFormatFieldSchemas,
    after: optionalSchema(
      stringSchema({ description: "Resume after this token, like Last-Event-ID" }),
    ),
  }),
  responses: {
    200: {
      description:
        "Server-Sent Events, or a change per line in NDJSON; then `end` if the server ends it",
      content: { "text/event-stream": Change.json, [ndjsonContentType]: Change.json },
    },
  },
  async handle({ params: { bucket }, query, accept, lastEventId }, backend) {
    const scope = openCallerDocumentAccess(backend);
    const { format, after = lastEventId === "" ? undefined : lastEventId } = query;
    const isNdjson =
      format === undefined ? accept.includes(ndjsonContentType) : format === "ndjson";
    if (format === "json")
      throw invalidFieldError("query.format", format, "ndjson, or none for SSE");
    const feed = await scope.documents.openFeed(scope.context, { bucket, after });
    try {
      // Wait until the watch's registration is durable, because its resume token is not valid
      // before that.
      await scope.context.settled();
    } catch (error) {
      feed.close();
      throw error;
    }
    return streamChanges(feed, { isNdjson, style: jsonStyleOf(query) }, backend.clock);
  },
});

export const documentWatchRoutes = defineRouteGroup("Documents", { watchDocuments });
