/** The route that streams the changes of a bucket's documents. */
import { invalidFieldError } from "../../../base/invalid-argument.ts";
import { documentOperations } from "../../../engine/operations/document-operations.ts";
import { streamChanges } from "../documents/change-stream.ts";
import { bucketParams, formatFields, jsonStyleOf } from "../documents/document-schemas.ts";
import { ndjsonContentType } from "../documents/document-stream.ts";
import { openScopedDocuments } from "../documents/http-documents.ts";
import { defineRoute, defineRouteGroup } from "../route.ts";
import { anyJsonValue, array, integer, object, oneOf, optional, string } from "../schema.ts";

const kinds = ["insert", "update", "replace", "delete", "drop", "rename", "dropDatabase"] as const;

const Change = object(
  {
    token: optional(string({ description: "In NDJSON; Server-Sent Events have it as id" })),
    kind: oneOf([...kinds, "invalidate"]),
    id: optional(anyJsonValue({ description: "The _id of the document" })),
    time: integer({ description: "Unix ms" }),
    document: optional({ json: { type: "object", description: "As it is after the change" } }),
    updatedFields: optional({ json: { type: "object", description: "New values by their paths" } }),
    removedFields: optional(array(string())),
    renamedTo: optional(string()),
  },
  { title: "DocumentChange" },
);

const watchDocuments = defineRoute({
  method: "GET",
  path: "/api/v1/buckets/{bucket}/watch",
  operation: documentOperations.watch,
  summary: "Changes of a bucket, until the client disconnects",
  params: bucketParams,
  query: object({
    ...formatFields,
    after: optional(string({ description: "Resume after this token, like Last-Event-ID" })),
  }),
  responses: {
    200: {
      description:
        "Server-Sent Events, or a change per line in NDJSON; then `end` if the server ends it",
      content: { "text/event-stream": Change.json, [ndjsonContentType]: Change.json },
    },
  },
  async handle({ params: { bucket }, query, accept, lastEventId }, backend) {
    const place = openScopedDocuments(backend);
    const { format, after = lastEventId === "" ? undefined : lastEventId } = query;
    const isNdjson =
      format === undefined ? accept.includes(ndjsonContentType) : format === "ndjson";
    if (format === "json")
      throw invalidFieldError("query.format", format, "ndjson, or none for SSE");
    const feed = place.documents.watch(place.context, { bucket, after });
    try {
      // Wait until the watch's registration is durable, because its resume token is not valid
      // before that.
      await place.context.settled();
    } catch (error) {
      feed.close();
      throw error;
    }
    return streamChanges(feed, { isNdjson, style: jsonStyleOf(query) });
  },
});

export const documentWatchRoutes = defineRouteGroup("Documents", { watchDocuments });
