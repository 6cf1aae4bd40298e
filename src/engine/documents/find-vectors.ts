/** Finds the documents of a bucket by the similarity of their vectors. */
import { must } from "../../base/assert.ts";
import type { BsonDocument } from "../../bson/types.ts";
import { compileProjection } from "../../mql/compile-projection.ts";
import { compileFilter } from "../../mql/filter/compile-filter.ts";
import { mqlError } from "../../mql/mql-error.ts";
import type { VectorQuery } from "../../mql/pipeline/pipeline.ts";
import { wrapDocumentWithScore } from "../../mql/pipeline/stages/vector-search.ts";
import type { PausableIterable } from "../../mql/steps.ts";
import type { Bucket, Index } from "../../models/documents/bucket.ts";
import { normalizeVectorForMetric } from "../../models/documents/vector/distance.ts";
import { searchVectors } from "../../models/documents/vector/search-vectors.ts";
import type {
  VectorMatch,
  VectorSearchParameters,
} from "../../models/documents/vector/search-vectors.ts";
import {
  searchIndexNameOf,
  vectorIndexDefinitionOf,
} from "../../models/documents/vector/vector-index.ts";
import type { VectorIndexDefinition } from "../../models/documents/vector/vector-index.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";
import type { MaybePromise, VectorSearchRequest } from "./documents-api.ts";
import type { DocumentReadDependencies } from "./read-documents.ts";
import { createQueryContext, DocumentQueryExecutor } from "./document-query-executor.ts";
import type { QueryContextWithCounters } from "./document-query-executor.ts";
import { TimeSlicedReader } from "./time-sliced-reader.ts";
import type { VectorIndexCache } from "./vector-index-cache.ts";

export type VectorSearchDependencies = DocumentReadDependencies & {
  readonly images?: VectorIndexCache | undefined;
};

/** The maximum total size of the documents that one search returns. */
const RESULT_BYTES_MAX = 256 * 1024 * 1024;

export function findNearestDocuments(
  deps: VectorSearchDependencies,
  context: SessionCallContext,
  request: VectorSearchRequest,
): MaybePromise<readonly VectorMatch[]> {
  const bucket = deps.buckets.get(context.view(), context, request.bucket);
  const environment = createQueryContext(deps, bucket, request);
  const { field, index } = request;
  const chosen =
    index === undefined
      ? indexOfField(bucket, field)
      : findVectorSearchIndex(bucket, { field, index });
  if (chosen === undefined) return [];
  const search = searchIn({ bucket, environment, ...chosen }, request);
  const { projection: spec, filter = new Map() } = request;
  const projection = spec?.size
    ? compileProjection(spec, { ...environment, filter: compileFilter(filter, environment) })
    : undefined;
  let found: VectorMatch[] = [];
  let bytes = 0;
  const reader = new TimeSlicedReader<VectorMatch>({
    ...deps,
    context,
    open: (view) =>
      searchVectors(view, withCachedVectors(search, { images: deps.images, context })),
    maxTimeMs: request.maxTimeMs,
  });
  const reading = reader.read({
    take: ({ score, document: whole }) => {
      const document = projection?.apply(whole) ?? whole;
      bytes += document.length;
      if (bytes > RESULT_BYTES_MAX) throw tooLarge(request.count);
      found.push({ score, document });
      return "more";
    },
    clear: () => {
      found = [];
      bytes = 0;
    },
  });
  return reading === undefined ? found : reading.then(() => found);
}

function tooLarge(count: number): Error {
  const text = `The ${count} most similar documents have more than ${RESULT_BYTES_MAX} bytes`;
  return mqlError("BSONObjectTooLarge", `${text}: ask for fewer`, { kind: "TOO_LARGE" });
}

export interface VectorStageContext {
  readonly bucket: Bucket | undefined;
  readonly environment: QueryContextWithCounters;
  /**
   * Access to the in-memory vector indexes. Omitted if the view may be older than the session's
   * current state.
   */
  readonly current?: VectorCacheAccess | undefined;
}

/** Yields the results of $vectorSearch as the input of the remaining pipeline. */
export function* runVectorSearchStage(
  view: ReadView,
  query: VectorQuery,
  { bucket, environment, current }: VectorStageContext,
): PausableIterable<BsonDocument> {
  const found = bucket && findVectorSearchIndex(bucket, query);
  if (bucket === undefined || found === undefined) return;
  const search = searchIn({ bucket, environment, ...found }, query);
  for (const match of searchVectors(view, current ? withCachedVectors(search, current) : search)) {
    yield match && wrapDocumentWithScore(match.score, match.document);
  }
}

interface VectorCacheAccess {
  readonly images: VectorIndexCache | undefined;
  readonly context: SessionCallContext;
}

/**
 * Makes a search use the in-memory copy of its index if possible. Must be called when reading
 * begins, because the copy reflects the current durable state.
 */
function withCachedVectors(
  search: VectorSearchParameters,
  { images, context }: VectorCacheAccess,
): VectorSearchParameters {
  const hasOwnView = !context.isAutocommit || context.pending;
  const isTooNew = images !== undefined && context.readsBefore(images.changedAt);
  if (hasOwnView || isTooNew || !search.hasRows) return search;
  return { ...search, blocks: images?.blocksOf(search.indexId, search.definition.dimensions) };
}

interface VectorIndex {
  readonly index: Index;
  readonly definition: VectorIndexDefinition;
}

function searchIn(
  target: VectorIndex & { readonly bucket: Bucket; readonly environment: QueryContextWithCounters },
  query: Pick<VectorSearchRequest, "vector" | "count" | "filter" | "scoreMin" | "candidatesMax">,
): VectorSearchParameters {
  const { bucket, environment, index, definition } = target;
  const { vector, count, scoreMin = Number.NEGATIVE_INFINITY, filter, candidatesMax } = query;
  const { distance, dimensions } = definition;
  if (vector.length !== dimensions) {
    const name = searchIndexNameOf(index) ?? index.name;
    const text = `Vector must have the ${dimensions} dimensions of the index '${name}'`;
    throw mqlError("BadValue", `${text}: it has ${vector.length}`);
  }
  const ready = vector.every(Number.isFinite)
    ? normalizeVectorForMetric(distance, vector)
    : undefined;
  if (ready === undefined) {
    throw mqlError("BadValue", "Vector must be non-zero and consist of 32-bit floats");
  }
  const selection = new DocumentQueryExecutor(bucket, { filter }, environment);
  return {
    bucketId: bucket.id,
    indexId: index.id,
    definition,
    hasRows: index.state === "ready",
    vector: ready,
    count,
    scoreMin,
    filter: selection.filter.node.kind === "always" ? undefined : selection.filter,
    // Plan the filter like a count, because the order of the documents does not matter.
    plan: must(selection.plan({ isCount: true })).read,
    counts: selection.counts,
    candidatesMax,
  };
}

function vectorIndexesOf({ indexes }: Bucket): readonly VectorIndex[] {
  return indexes.flatMap((index) => {
    const definition = vectorIndexDefinitionOf(index);
    return definition === undefined ? [] : { index, definition };
  });
}

function indexOfField(bucket: Bucket, field: string): VectorIndex {
  const all = vectorIndexesOf(bucket).filter(({ definition }) => definition.field === field);
  const found = all.find(({ index }) => searchIndexNameOf(index) === undefined) ?? all[0];
  if (found === undefined) {
    throw mqlError("IndexNotFound", `No vector index exists for the field '${field}'`, {
      kind: "NOT_FOUND",
    });
  }
  const { name, state } = found.index;
  if (state === "ready") return found;
  throw mqlError("IndexNotFound", `Vector index '${name}' is not ready yet`, {
    kind: "UNAVAILABLE",
    details: { index: name, state },
  });
}

/**
 * Finds the index that $vectorSearch names. Returns undefined for an unknown name, for which Atlas
 * returns no documents.
 */
export function findVectorSearchIndex(
  bucket: Bucket,
  query: Pick<VectorQuery, "index" | "field">,
): VectorIndex | undefined {
  const named = vectorIndexesOf(bucket).filter(({ index }) => {
    return (searchIndexNameOf(index) ?? index.name) === query.index;
  });
  const found = named.find(({ definition }) => definition.field === query.field);
  if (found !== undefined || named.length === 0) return found;
  const fields = named.map(({ definition }) => `'${definition.field}'`).join(", ");
  const text = `'${query.field}' is not indexed as a vector in the index '${query.index}'`;
  throw mqlError("BadValue", `$vectorSearch path ${text}: expected ${fields}`);
}
