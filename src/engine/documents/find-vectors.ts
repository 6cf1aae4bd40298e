/** Finds the documents of a bucket by the similarity of their vectors. */
import { compileFilter } from "../../mql/filter/compile-filter.ts";
import { mqlError } from "../../mql/mql-error.ts";
import type { Bucket, Index } from "../../models/documents/bucket.ts";
import { prepared } from "../../models/documents/vector/distance.ts";
import { searchVectors } from "../../models/documents/vector/search-vectors.ts";
import type { VectorMatch, VectorSearch } from "../../models/documents/vector/search-vectors.ts";
import { vectorIndexOf } from "../../models/documents/vector/vector-index.ts";
import type { VectorDefinition } from "../../models/documents/vector/vector-index.ts";
import type { Session } from "../sessions/session.ts";
import type { MaybePromise, VectorRequest } from "./documents-api.ts";
import type { ReadParts } from "./read-documents.ts";
import { queryContext } from "./selection.ts";
import { StepReader } from "./step-reader.ts";
import type { VectorImages } from "./vector-images.ts";

export function findVectors(
  parts: VectorParts,
  session: Session,
  request: VectorRequest,
): MaybePromise<readonly VectorMatch[]> {
  const { dimensions, ...search } = searchFor(parts, session, request);
  const hasOwnView = session.isAtomic || session.transaction !== undefined || session.pending;
  let blocks = hasOwnView ? undefined : parts.images.blocksOf(search.indexId, dimensions);
  const found: VectorMatch[] = [];
  const reader = new StepReader<VectorMatch>({
    ...parts,
    session,
    open: (view) => {
      const steps = searchVectors(view, { ...search, blocks });
      // If reading has to begin again, it does so in a newer state.
      blocks = undefined;
      return steps;
    },
    maxTimeMs: request.maxTimeMs,
  });
  const reading = reader.read({
    take: (match) => {
      found.push(match);
      return "more";
    },
    clear: () => (found.length = 0),
  });
  return reading === undefined ? found : reading.then(() => found);
}

export type VectorParts = ReadParts & { readonly images: VectorImages };

function searchFor(
  parts: ReadParts,
  session: Session,
  request: VectorRequest,
): VectorSearch & { readonly dimensions: number } {
  const { vector, count, scoreMin = Number.NEGATIVE_INFINITY, filter, candidatesMax } = request;
  const bucket = parts.buckets.get(session.view(), session, request.bucket);
  const { index, definition } = vectorIndexFor(bucket, request.field);
  const { distance, dimensions } = definition;
  if (vector.length !== dimensions) {
    const text = `Vector must have the ${dimensions} dimensions of the index '${index.name}'`;
    throw mqlError("BadValue", `${text}: it has ${vector.length}`);
  }
  const ready = vector.every(Number.isFinite) ? prepared(distance, vector) : undefined;
  if (ready === undefined) {
    throw mqlError("BadValue", "Vector must be non-zero and consist of 32-bit floats");
  }
  return {
    bucketId: bucket.id,
    indexId: index.id,
    distance,
    dimensions,
    vector: ready,
    count,
    scoreMin,
    filter: filter && compileFilter(filter, queryContext(parts, bucket, request)),
    candidatesMax,
  };
}

interface VectorIndex {
  readonly index: Index;
  readonly definition: VectorDefinition;
}

function vectorIndexFor({ indexes }: Bucket, field: string): VectorIndex {
  for (const index of indexes) {
    const definition = vectorIndexOf(index);
    if (definition?.field !== field) continue;
    if (index.state === "ready") return { index, definition };
    throw mqlError("IndexNotFound", `Vector index '${index.name}' is not ready yet`, {
      kind: "UNAVAILABLE",
      details: { index: index.name, state: index.state },
    });
  }
  throw mqlError("IndexNotFound", `No vector index exists for the field '${field}'`, {
    kind: "NOT_FOUND",
  });
}
