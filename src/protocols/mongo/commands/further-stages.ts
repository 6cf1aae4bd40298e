/** Pipelines on documents that are in no collection: figures of the server, events. */
import type { BsonDocument } from "../../../bson/types.ts";
import { encodeDocument } from "../../../bson/write.ts";
import type { AggregateRequest, MaybePromise } from "../../../engine/documents/documents-api.ts";
import { afterwards } from "../../../engine/documents/soon.ts";
import type { Call } from "../command.ts";
import { FoundDocuments, ListedDocuments } from "../cursors/batch-source.ts";
import type { BatchSource } from "../cursors/batch-source.ts";

/** What the rest of a pipeline makes of documents that are in no collection. */
export function furtherStages(
  call: Call,
  found: readonly BsonDocument[],
  request: AggregateRequest,
): MaybePromise<BatchSource> {
  const rest = request.pipeline.slice(1);
  if (rest.length === 0) return new ListedDocuments(found.map(encodeDocument));
  // As a literal: texts in it that begin with "$" are no fields.
  const literal = new Map([["$literal", found]]);
  const pipeline = [new Map([["$documents", literal]]), ...rest];
  const { documents } = call.client.server;
  const result = documents.aggregate(call.context, { ...request, bucket: "", pipeline });
  return afterwards(result, (cursor) => new FoundDocuments(cursor));
}
