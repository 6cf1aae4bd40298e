/**
 * Runs pipelines on documents that do not come from a collection, such as server statistics and
 * change events.
 */
import type { BsonDocument } from "../../../bson/types.ts";
import { encodeDocument } from "../../../bson/write.ts";
import type { AggregateRequest, MaybePromise } from "../../../engine/documents/documents-api.ts";
import { andThen } from "../../../engine/documents/maybe-promise.ts";
import type { CommandCall } from "../command.ts";
import { QueryBatchSource, ArrayBatchSource } from "../cursors/batch-source.ts";
import type { CursorBatchSource } from "../cursors/batch-source.ts";

/** Runs all stages of the pipeline except the first on the documents in `found`. */
export function runStagesAfterFirst(
  call: CommandCall,
  found: readonly BsonDocument[],
  request: AggregateRequest,
): MaybePromise<CursorBatchSource> {
  const rest = request.pipeline.slice(1);
  if (rest.length === 0) return new ArrayBatchSource(found.map(encodeDocument));
  // Use $literal so that strings starting with "$" are not taken for field paths.
  const literal = new Map([["$literal", found]]);
  const pipeline = [new Map([["$documents", literal]]), ...rest];
  const { documents } = call.client.server;
  const result = documents.aggregate(call.context, { ...request, bucket: "", pipeline });
  return andThen(result, (cursor) => new QueryBatchSource(cursor));
}
