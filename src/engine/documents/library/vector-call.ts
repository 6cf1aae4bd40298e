/** Implements the library's searchVectors() call and the defaults of vector indexes. */
import { invalidArgumentError } from "../../../base/invalid-argument.ts";
import { bsonTypes, toBsonDouble } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { buildBsonDocument } from "../../../bson/write.ts";
import { vectorIndexType } from "../../../models/documents/vector/vector-index.ts";
import { VECTOR_RESULTS_MAX } from "../../../mql/pipeline/stages/vector-search.ts";
import { vectorOfValue } from "../../../mql/vector-value.ts";
import type { SessionCallContext } from "../../sessions/call-context.ts";
import type { BaseBucketRequest, MaybePromise } from "../documents-api.ts";
import type { DocumentService } from "../document-service.ts";
import { andThen } from "../maybe-promise.ts";
import type { BucketCallArguments } from "./call-arguments.ts";

const LIMIT = 10;

export function runSearchVectorsCall(
  {
    documents,
    context,
  }: { readonly documents: DocumentService; readonly context: SessionCallContext },
  args: BucketCallArguments,
  request: BaseBucketRequest,
): MaybePromise<Buffer> {
  const { options } = args;
  const given = args.array("vector");
  const count = options.amount("limit") ?? LIMIT;
  const vector = vectorOfValue(given);
  if (vector === undefined) {
    throw invalidArgumentError("bucket.searchVectors() vector", given, "a list of numbers");
  }
  if (count > VECTOR_RESULTS_MAX) {
    const expected = `at most ${VECTOR_RESULTS_MAX}`;
    throw invalidArgumentError("bucket.searchVectors() options.limit", count, expected);
  }
  const found = documents.searchVectors(context, {
    ...request,
    field: args.text("field") ?? "",
    vector,
    count,
    scoreMin: options.number("minScore"),
    filter: options.document("filter"),
    projection: options.document("projection"),
  });
  return andThen(found, (matches) => {
    const rows = matches.map(({ score, document }) =>
      buildBsonDocument((writer) => {
        writer.field("score", toBsonDouble(score));
        writer.rawField("document", raw(bsonTypes.document, document));
      }),
    );
    const list = buildBsonDocument((writer) => {
      rows.forEach((row, at) => writer.rawField(String(at), raw(bsonTypes.document, row)));
    });
    return buildBsonDocument((writer) => writer.rawField("matches", raw(bsonTypes.array, list)));
  });
}

function raw(type: number, bytes: Buffer) {
  return { type, bytes, at: 0, end: bytes.length };
}

/** Adds the default distance to the options of a vector index. Other indexes are unchanged. */
export function withVectorDefaults(
  key: BsonDocument,
  options: BsonDocument | undefined,
): BsonDocument | undefined {
  if (![...key.values()].includes(vectorIndexType)) return options;
  return new Map<string, BsonValue>([["distance", "cosine"], ...(options ?? [])]);
}
