/** Implements BUCKET.COUNT, DISTINCT, AGGREGATE and FINDANDMODIFY. */
import { must } from "../../../base/assert.ts";
import { finishSteps } from "../../../base/steps.ts";
import { isArray, isDocument } from "../../../bson/types.ts";
import type { BsonArray, BsonDocument } from "../../../bson/types.ts";
import {
  changeFirstMatch,
  removeFirstMatch,
} from "../../../engine/documents/change-first-match.ts";
import type { FindRequest, MaybePromise } from "../../../engine/documents/documents-api.ts";
import { documentOperations } from "../../../engine/operations/document-operations.ts";
import type { SessionCallContext } from "../../../engine/sessions/call-context.ts";
import { checkPermissions } from "../access.ts";
import type { RespClient } from "../command.ts";
import { argumentAt, isKeyword } from "../commands/arguments.ts";
import { ReplyError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { computeInSlices } from "../sliced-commands.ts";
import { runTranslatingBucketErrors } from "./bucket-errors.ts";
import { parseBucketQueryOptions } from "./bucket-query-options.ts";
import { compileBucketProjection } from "./bucket-projection.ts";
import type { BucketQueryOptions, BucketQueryOptionName } from "./bucket-query-options.ts";
import { parseBucketUpdate, toMongoUpdates } from "./bucket-update.ts";
import type { BucketUpdate } from "./bucket-update.ts";
import {
  parseDocumentOrArray,
  formatDocuments,
  formatValues,
  writeFormatted,
  writeFormattedArray,
} from "./document-forms.ts";
import {
  effectiveCollation,
  DocumentsCursor,
  buildFindRequest,
  parseQueryArgument,
  truncatedJson,
} from "./find.ts";
import type { ParsedBucketFilter } from "./find.ts";
import { openBucket } from "./open-bucket.ts";
import type { BucketHandle } from "./open-bucket.ts";
import { replyWithFirstBatch } from "./queries.ts";
import { andThen } from "../../../engine/documents/maybe-promise.ts";

const everything: ParsedBucketFilter = { filter: new Map(), text: "{}" };

function queryAt(args: readonly Buffer[], at: number): ParsedBucketFilter {
  const argument = args[at];
  return argument === undefined ? everything : parseQueryArgument(argument);
}

export function handleCountDocuments(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): MaybePromise<void> {
  const options = parseBucketQueryOptions(args, 2, ["COLLATION", "HINT", "SKIP", "TOTAL"]);
  const bucket = openBucket(client, argumentAt(args, 0));
  const request = buildFindRequest(client, { bucket, asked: queryAt(args, 1), options });
  return andThen(
    runTranslatingBucketErrors(bucket.name, () => bucket.documents.count(bucket.context, request)),
    (found) => reply.integer(found),
  );
}

export function handleDistinct(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): MaybePromise<void> {
  const options = parseBucketQueryOptions(args, 3, ["COLLATION", "HINT"]);
  const bucket = openBucket(client, argumentAt(args, 0));
  const path = argumentAt(args, 1).toString("utf8");
  const parsedFilter = queryAt(args, 2);
  const request = { ...buildFindRequest(client, { bucket, asked: parsedFilter, options }), path };
  return andThen(
    runTranslatingBucketErrors(bucket.name, () =>
      bucket.documents.distinct(bucket.context, request),
    ),
    (values) => {
      const texts = computeInSlices(client, formatValues(client.attributes, values));
      return andThen(texts, (all) => writeFormattedArray(reply, all));
    },
  );
}

export function handleAggregate(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): MaybePromise<void> {
  const options = parseBucketQueryOptions(args, 2, ["COLLATION", "HINT", "LIMIT"]);
  const bucket = openBucket(client, argumentAt(args, 0));
  const pipeline = pipelineIn(args);
  const { collation, hint } = options;
  const request = { bucket: bucket.name, pipeline, collation, hint };
  const scope = { namespace: client.session.namespaceName, bucket: bucket.name };
  checkPermissions(client, documentOperations.aggregate.needs([pipeline], scope));
  return andThen(
    runTranslatingBucketErrors(bucket.name, () =>
      bucket.documents.aggregate(bucket.context, request),
    ),
    (found) => {
      const cursor = new DocumentsCursor({
        client,
        bucket: bucket.name,
        query: {
          get text() {
            return truncatedJson(pipeline);
          },
        },
        found,
        limit: options.limit || client.attributes.limit,
        tellsEnd: false,
      });
      return replyWithFirstBatch(client, { kind: "QUERY", cursor }, reply);
    },
  );
}

/**
 * Atomically finds and changes one document, and replies with the document or null. The third
 * argument is an update or the keyword REMOVE.
 */
export function handleFindAndModify(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): MaybePromise<void> {
  const options = parseBucketQueryOptions(args, 3, modifyWords);
  const isRemoved = isKeyword(args[2], "REMOVE");
  const given = isRemoved ? undefined : parseBucketUpdate(argumentAt(args, 2));
  if (isRemoved && (options.returnsNew === true || options.isUpsert === true)) {
    throw new ReplyError("ERR REMOVE cannot be combined with NEW and UPSERT");
  }
  const bucket = openBucket(client, argumentAt(args, 0));
  const parsedFilter = parseQueryArgument(argumentAt(args, 1));
  const { filter } = parsedFilter;
  const collation = effectiveCollation(bucket, options);
  const now = client.server.clock.now();
  const projection = compileBucketProjection(options.projection, { filter, collation, now });
  const modified = runTranslatingBucketErrors(bucket.name, () => {
    const request = {
      ...buildFindRequest(client, { bucket, asked: parsedFilter, options }),
      filter,
    };
    const mayPause = client.isInForwardedExec !== true;
    if (given === undefined)
      return removeFirstMatch(bucket.documents, bucket.context, { request, mayPause });
    return changeFirstMatch(bucket.documents, bucket.context, {
      request,
      updateBytes: argumentAt(args, 2).length,
      mayPause,
      change: (context, found, pausesIfLarge) => {
        return modifyOne(context, found, {
          client,
          bucket,
          request: { ...request, pausesIfLarge },
          given,
          options,
        });
      },
    });
  });
  return andThen(modified, ({ document }) => {
    if (document === undefined) return reply.null();
    const steps = formatDocuments(client.attributes, [projection.whole(document)]);
    return andThen(computeInSlices(client, steps), ([text]) => writeFormatted(reply, must(text)));
  });
}

const modifyWords: readonly BucketQueryOptionName[] = [
  "SORT",
  "SORTBY",
  "PROJECTION",
  "COLLATION",
  "HINT",
  "NEW",
  "UPSERT",
];

interface Modification {
  readonly client: RespClient;
  readonly bucket: BucketHandle;
  readonly request: FindRequest & { readonly filter: BsonDocument };
  readonly given: BucketUpdate;
  readonly options: BucketQueryOptions;
}

function modifyOne(
  context: SessionCallContext,
  found: Buffer | undefined,
  { client, bucket, request, given, options }: Modification,
): MaybePromise<{ readonly document: Buffer | undefined }> {
  const { documents } = bucket;
  const { filter } = request;
  const collation = effectiveCollation(bucket, options);
  const returnsNew = options.returnsNew === true;
  if (found === undefined) {
    if (!given.isUpsert && options.isUpsert !== true) return { document: undefined };
    const { update, arrayFilters } = given;
    const filters = arrayFilters.length === 0 ? undefined : arrayFilters;
    const inserting = { ...request, update, arrayFilters: filters, isUpsert: true, returnsNew };
    return documents.findAndModify(context, inserting);
  }
  const steps = toMongoUpdates([found], given, { filter, collation });
  const groups =
    request.pausesIfLarge === true ? computeInSlices(client, steps) : finishSteps(steps);
  return andThen(groups, ([group]) => {
    // No part of the update applies to this document.
    if (group === undefined) return { document: found };
    const { ids, ...changes } = group;
    const only: BsonDocument = new Map([["_id", new Map([["$in", ids]])]]);
    const own = { ...request, filter: new Map([["$and", [only, filter]]]), ...changes, returnsNew };
    return documents.findAndModify(context, own);
  });
}

function pipelineIn(args: readonly Buffer[]): BsonArray {
  const given = parseDocumentOrArray(argumentAt(args, 1), "Pipeline");
  // Treat an empty document as an empty pipeline, because BSON encodes both the same way.
  const pipeline = isDocument(given) && given.size === 0 ? [] : given;
  if (isArray(pipeline)) return pipeline;
  throw new ReplyError("ERR Pipeline must be an array of stages");
}

/** Matches the names of the stages that write, and the JSON escapes that could spell them. */
const writeStageHint = /\$(?:out|merge)\b|\\u00(?:24|6|7)/;

/** Returns false only for a pipeline that reads, without the long step of parsing it. */
export function pipelineMayWrite(args: readonly Buffer[]): boolean {
  return writeStageHint.test(args[1]?.toString("latin1") ?? "");
}

export function pipelineHasWriteStage(args: readonly Buffer[]): boolean {
  if (!pipelineMayWrite(args)) return false;
  try {
    return documentOperations.aggregate.writes([pipelineIn(args)]);
  } catch {
    // Treat a malformed pipeline as a read. The command's handler reports the error later.
    return false;
  }
}
