/**
 * Reads views. When BucketManager.find() rejects a view, the request is retried as an aggregation
 * over the underlying bucket. Requests for ordinary buckets therefore need no extra check.
 */
import { areEqual } from "../../bson/compare.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../bson/types.ts";
import { readDocument } from "../../bson/read.ts";
import { withCollationDefaults } from "../../mql/full-collation.ts";
import { mongoCodeOf, mongoErrorCodes, mqlError } from "../../mql/mql-error.ts";
import { compilePipeline } from "../../mql/pipeline/compile-pipeline.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { SessionNamespace } from "../common/session-namespace.ts";
import type { BucketManager } from "./bucket-manager.ts";
import type {
  AggregateRequest,
  DocumentCursor,
  FindRequest,
  MaybePromise,
} from "./documents-api.ts";
import { andThen } from "./maybe-promise.ts";
import { viewDefinitionOf } from "./view-definition.ts";
import type { ViewDefinition } from "./view-definition.ts";

/** The maximum nesting depth of views, as in MongoDB. */
export const VIEW_DEPTH_MAX = 20;
/** The limits on one batch that is read from a view's cursor. */
const BATCH_DOCUMENTS = 1000;
const BATCH_BYTES = 1024 * 1024;

const simple: BsonDocument = new Map([["locale", "simple"]]);

/** The result of resolving a bucket name through any views. */
export interface ResolvedBucket {
  /** The bucket that stores the documents, or undefined if it does not exist. */
  readonly bucket: Bucket | undefined;
  /**
   * The concatenated pipelines of all views, innermost first, or undefined if the name is not a
   * view.
   */
  readonly pipeline: BsonArray | undefined;
  /** The collation of the outermost view. */
  readonly collation: BsonDocument | undefined;
}

export function resolveViews(
  buckets: BucketManager,
  view: ReadView,
  { namespace, name }: { readonly namespace: SessionNamespace; readonly name: string },
): ResolvedBucket {
  const first = buckets.findAny(view, namespace, name);
  let bucket = first;
  let pipeline: BsonArray | undefined;
  for (let depth = 0; bucket !== undefined; depth++) {
    const definition = viewDefinitionOf(bucket.settings);
    if (definition === undefined) break;
    if (depth === VIEW_DEPTH_MAX) throw viewDepthError();
    pipeline = [...definition.pipeline, ...(pipeline ?? [])];
    bucket = buckets.findAny(view, namespace, definition.viewOn);
  }
  return { bucket, pipeline, collation: first?.settings.collation };
}

export function viewDepthError(): Error {
  const text = `View depth too deep: there are more than ${VIEW_DEPTH_MAX} views on each other`;
  return mqlError("ViewDepthLimitExceeded", text);
}

/** Rewrites a request on a view into a request on the underlying bucket. */
export function expandView(
  request: AggregateRequest,
  { pipeline, collation }: ResolvedBucket,
): AggregateRequest {
  if (pipeline === undefined) return request;
  const requestedCollation = request.collation;
  if (
    requestedCollation !== undefined &&
    !areEqual(withCollationDefaults(requestedCollation), withCollationDefaults(collation))
  ) {
    throw mqlError("OptionNotSupportedOnView", "Cannot override a view's default collation");
  }
  const stages = [...pipeline, ...request.pipeline];
  return { ...request, pipeline: stages, collation: collation ?? simple };
}

/** Whether a request was refused because its bucket is a view. */
export function isNotSupportedOnView(error: unknown): boolean {
  return mongoCodeOf(error) === mongoErrorCodes.CommandNotSupportedOnView;
}

/** Converts a find request to an aggregation, and appends the stages in `last`. */
export function findAsAggregation(request: FindRequest, last: BsonArray = []): AggregateRequest {
  const { filter, sort, projection, skip, limit, hint, ...rest } = request;
  const isNatural = sort?.has("$natural") === true;
  const stages: readonly (readonly [string, BsonValue | undefined])[] = [
    ["$match", filter],
    ["$sort", isNatural || sort?.size === 0 ? undefined : sort],
    ["$skip", skip || undefined],
    ["$limit", limit || undefined],
    ["$project", projection?.size === 0 ? undefined : projection],
  ];
  const pipeline: BsonDocument[] = [];
  for (const [name, argument] of stages) {
    if (argument !== undefined) pipeline.push(new Map([[name, argument]]));
  }
  return { ...rest, hint: isNatural ? sort : hint, pipeline: [...pipeline, ...last] };
}

/** Returns an aggregation that counts the results of a find request. */
export function countAsAggregation({ projection: _, ...request }: FindRequest): AggregateRequest {
  return findAsAggregation(request, [new Map([["$count", "n"]])]);
}

export function readCountResult(cursor: DocumentCursor): MaybePromise<number> {
  let count = 0;
  const add = (document: Buffer): void => void (count = Number(readDocument(document).get("n")));
  return andThen(eachOf(cursor, add), () => count);
}

/** Passes every document of a cursor to `take`, and closes the cursor. */
function eachOf(cursor: DocumentCursor, take: (document: Buffer) => void): MaybePromise<void> {
  let isWaiting = false;
  try {
    while (!cursor.isExhausted) {
      const batch = cursor.next(BATCH_DOCUMENTS, BATCH_BYTES);
      if (batch instanceof Promise) {
        isWaiting = true;
        return readRemainingBatches(cursor, take, batch);
      }
      for (const document of batch) take(document);
    }
    return undefined;
  } finally {
    if (!isWaiting) cursor.close();
  }
}

async function readRemainingBatches(
  cursor: DocumentCursor,
  take: (document: Buffer) => void,
  first: Promise<readonly Buffer[]>,
): Promise<void> {
  try {
    for (const document of await first) take(document);
    while (!cursor.isExhausted) {
      for (const document of await cursor.next(BATCH_DOCUMENTS, BATCH_BYTES)) take(document);
    }
  } finally {
    cursor.close();
  }
}

/**
 * Throws if the pipeline has a stage that views do not allow, or if the view would form a cycle.
 */
export function checkViewDefinition(
  { viewOn, pipeline }: ViewDefinition,
  { fullName, isBehind }: { readonly fullName: string; readonly isBehind: (on: string) => boolean },
): void {
  const { end, start } = compilePipeline(pipeline, { now: 0, isDefinition: true });
  if (end !== undefined || start.kind === "special") {
    const stage = end?.stage ?? (start.kind === "special" ? start.stage : "");
    const text = `The aggregation stage ${stage} cannot be used in the view definition of`;
    throw mqlError(
      "OptionNotSupportedOnView",
      `Invalid pipeline for view ${fullName} :: caused by :: ${text} ${fullName}`,
    );
  }
  if (!isBehind(viewOn)) return;
  throw mqlError("GraphContainsCycle", `View cycle detected: ${fullName} is a view on itself`);
}
