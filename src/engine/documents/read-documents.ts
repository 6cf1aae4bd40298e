/** Finds, counts and lists distinct values. */
import { must } from "../../base/assert.ts";
import type { BsonArray, BsonValue } from "../../bson/types.ts";
import type { Collation } from "../../mql/collation.ts";
import { compileProjection } from "../../mql/compile-projection.ts";
import { distinctEntries } from "../../mql/distinct-entries.ts";
import type { DistinctEntry } from "../../mql/distinct-entries.ts";
import { compileFilter } from "../../mql/filter/compile-filter.ts";
import { LargeMap } from "../../mql/large-map.ts";
import { mqlError } from "../../mql/mql-error.ts";
import { eachDocument } from "../../mql/pipeline/each-document.ts";
import type { Projection } from "../../mql/projection.ts";
import type { QueryContext } from "../../mql/query-context.ts";
import type { Steps } from "../../mql/steps.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import { DOCUMENT_BYTES_MAX } from "../../models/documents/bucket-writer.ts";
import { directPlan } from "../../models/documents/plan/direct-plan.ts";
import { checkBucket } from "../../models/documents/check-bucket.ts";
import type { BucketCheck } from "../../models/documents/check-bucket.ts";
import type { Shard } from "../../shard/shard.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { Session } from "../sessions/session.ts";
import type { Buckets } from "./buckets.ts";
import { DirectCursor } from "./direct-cursor.ts";
import { StepCursor } from "./document-cursor.ts";
import type { DocumentUse } from "./document-use.ts";
import type { DocumentCursor, FindRequest, MaybePromise } from "./documents-api.ts";
import { fewDocuments, ListedCursor } from "./few-documents.ts";
import { queryContext, Selection } from "./selection.ts";
import type { QueryParts } from "./selection.ts";
import { StepReader } from "./step-reader.ts";

export interface ReadParts extends QueryParts {
  readonly shard: Shard;
  readonly buckets: Buckets;
  readonly use?: DocumentUse | undefined;
}

/** A request, compiled for the bucket as the session sees it. */
export interface Compiled {
  readonly bucket: Bucket | undefined;
  readonly context: QueryContext;
  readonly selection: Selection;
  /** Nothing can have changed since it was compiled. */
  readonly isOfNow: () => boolean;
}

export function compileRead(parts: ReadParts, session: Session, request: FindRequest): Compiled {
  const bucket = parts.buckets.find(session.view(), session, request.bucket);
  const context = queryContext(parts, bucket, request);
  const selection = new Selection(bucket, request, context);
  return { bucket, context, selection, isOfNow: unchangedSince(parts.shard, session) };
}

/** Tells whether what the session sees is surely still the same. */
function unchangedSince(shard: Shard, session: Session): () => boolean {
  const { written, durableIndex } = shard;
  const isAlone = !session.isAtomic && session.transaction === undefined;
  return () => isAlone && shard.written === written && shard.durableIndex === durableIndex;
}

/**
 * The selection for each time that reading begins. Where that is not the state for which it was
 * compiled, the bucket may have other indexes.
 */
function selections(
  parts: ReadParts,
  request: FindRequest,
  { bucket, selection, isOfNow }: Compiled,
): (view: ReadView) => Selection {
  return (view) => {
    if (isOfNow() || bucket === undefined) return selection;
    const now = parts.buckets.catalog.again(view, bucket);
    return now === bucket
      ? selection
      : new Selection(now, request, queryContext(parts, now, request));
  };
}

export function findDocuments(
  parts: ReadParts,
  session: Session,
  request: FindRequest,
): DocumentCursor {
  return findDirectly(parts, session, request) ?? findWithFilter(parts, session, request);
}

function findWithFilter(
  given: ReadParts,
  session: Session,
  request: FindRequest,
): DocumentCursor {
  // Only a sort holds memory between two batches.
  const memory = request.sort && given.use?.memoryOfCursor(request.allowDiskUse);
  const parts = memory === undefined ? given : { ...given, memory };
  const compiled = compileRead(parts, session, request);
  const { context, selection } = compiled;
  const selectionIn = selections(parts, request, compiled);
  const { projection: spec, maxTimeMs, limit } = request;
  const hasProjection = spec !== undefined && spec.size > 0;
  const projection = hasProjection
    ? compileProjection(spec, { ...context, filter: selection.filter })
    : undefined;
  const few = projection?.hasExpressions === true ? undefined : findFew(session, request, compiled);
  if (few !== undefined) {
    parts.use?.returned(few.length);
    return new ListedCursor(projection ? few.map((document) => projection.apply(document)) : few);
  }
  const open = (view: ReadView): Steps<Buffer> => {
    const documents = selectionIn(view).documents(view);
    return projection === undefined ? documents : projected(documents, projection);
  };
  const { use } = parts;
  const reader = new StepReader<Buffer>({ ...parts, session, open, maxTimeMs });
  return new StepCursor(reader, { limit, use, memory });
}

/** The cursor of a transaction shows its later writes, and records what it reads as a query. */
function findFew(
  session: Session,
  { skip, limit, hint, sort }: FindRequest,
  { bucket, context, selection }: Compiled,
): readonly Buffer[] | undefined {
  const isInside = session.isAtomic || session.transaction !== undefined;
  if (bucket === undefined || isInside) return undefined;
  if (skip || sort?.size || hint !== undefined || context.collation !== undefined) return undefined;
  return fewDocuments(session.view(), bucket, selection)?.slice(0, limit);
}

/** For most requests of programs one index is the answer: undefined if it is not. */
function findDirectly(
  parts: ReadParts,
  session: Session,
  request: FindRequest,
): DocumentCursor | undefined {
  const { skip, maxTimeMs, collation, projection: spec, limit } = request;
  if (skip || maxTimeMs || collation !== undefined) return undefined;
  const bucket = parts.buckets.find(session.view(), session, request.bucket);
  const plan = bucket && directPlan(bucket, request);
  if (bucket === undefined || plan === undefined) return undefined;
  const projection = spec && spec.size > 0 ? projectionOf(parts, bucket, request) : undefined;
  // A direct cursor cannot pause inside of a document.
  if (projection?.hasExpressions === true) return undefined;
  const { shard, clock, use } = parts;
  const isUnchanged = unchangedSince(shard, session);
  return new DirectCursor({
    shard,
    clock,
    session,
    bucketId: bucket.id,
    plan,
    limit,
    use,
    isInside: session.isAtomic || session.transaction !== undefined,
    change: projection && ((document) => projection.apply(document)),
    isOfNow: () => {
      if (isUnchanged()) return true;
      return bucket === parts.buckets.catalog.again(session.view(), bucket);
    },
    findAgain: () => findWithFilter(parts, session, request),
  });
}

function projectionOf(
  parts: ReadParts,
  bucket: Bucket,
  { projection = new Map(), filter = new Map(), ...request }: FindRequest,
): Projection | undefined {
  const context = queryContext(parts, bucket, request);
  return compileProjection(projection, { ...context, filter: compileFilter(filter, context) });
}

function projected(documents: Steps<Buffer>, projection: Projection): Steps<Buffer> {
  return eachDocument(documents, (document) => projection.apply(document));
}

export function countDocuments(
  parts: ReadParts,
  session: Session,
  request: FindRequest,
): MaybePromise<number> {
  const selectionIn = selections(parts, request, compileRead(parts, session, request));
  let count = 0;
  return reduce<number, number>({ ...parts, session, maxTimeMs: request.maxTimeMs }, {
    open: (view) => selectionIn(view).count(view),
    add: (each) => (count = each),
    clear: () => (count = 0),
    result: () => count,
  });
}

export function distinctValues(
  parts: ReadParts,
  session: Session,
  request: FindRequest & { readonly path: string },
): MaybePromise<BsonArray> {
  const compiled = compileRead(parts, session, request);
  const selectionIn = selections(parts, request, compiled);
  const { path, maxTimeMs } = request;
  const open = (view: ReadView): Steps<Buffer> => selectionIn(view).withDistinct(view, path);
  const { collation } = compiled.context;
  return distinctIn({ ...parts, session, maxTimeMs }, open, { path, collation });
}

/** The distinct values of any source of documents. */
export function distinctIn(
  parts: ReduceParts,
  open: (view: ReadView) => Steps<Buffer>,
  { path, collation }: { readonly path: string; readonly collation: Collation | undefined },
): MaybePromise<BsonArray> {
  const values = new DistinctValues(path, collation);
  return reduce<DistinctEntry, BsonArray>(parts, {
    open: (view) => values.entriesOf(open(view)),
    add: (entry) => values.addEntry(entry),
    clear: () => values.clear(),
    result: () => values.all,
  });
}

/** Compares the documents of a bucket with its indexes and figures. */
export function checkDocuments(
  parts: ReadParts,
  session: Session,
  { bucket: name, maxTimeMs }: { readonly bucket: string; readonly maxTimeMs: number | undefined },
): MaybePromise<BucketCheck> {
  parts.buckets.get(session.view(), session, name);
  let result: BucketCheck | undefined;
  return reduce<BucketCheck, BucketCheck>({ ...parts, session, maxTimeMs }, {
    open: (view) => checkBucket(view, parts.buckets.get(view, session, name)),
    add: (check) => (result = check),
    clear: () => (result = undefined),
    result: () => must(result),
  });
}

/** The values that documents have at a path, each once. */
class DistinctValues {
  readonly #path: string;
  readonly #collation: Collation | undefined;
  #values = new LargeMap<BsonValue>();
  #bytes = 0;

  constructor(path: string, collation: Collation | undefined) {
    this.#path = path;
    this.#collation = collation;
  }

  get all(): BsonArray {
    return this.#values.values();
  }

  entriesOf(documents: Steps<Buffer>): Steps<DistinctEntry> {
    return distinctEntries(documents, this.#path, this.#collation);
  }

  addEntry({ key, value }: DistinctEntry): void {
    if (this.#values.get(key) !== undefined) return;
    this.#values.add(key, value);
    this.#bytes += key.length;
    if (this.#bytes > DOCUMENT_BYTES_MAX) throw mqlError(17_217, "distinct too big, 16mb cap");
  }

  clear(): void {
    this.#values = new LargeMap();
    this.#bytes = 0;
  }
}

type ReduceParts = ReadParts & {
  readonly session: Session;
  readonly maxTimeMs: number | undefined;
};

interface Reduction<T, R> {
  readonly open: (view: ReadView) => Steps<T>;
  readonly add: (item: T) => void;
  readonly clear: () => void;
  readonly result: () => R;
}

/** Reads everything and returns one result. */
function reduce<T, R>(
  parts: ReduceParts,
  { open, add, clear, result }: Reduction<T, R>,
): MaybePromise<R> {
  const reader = new StepReader<T>({ ...parts, open });
  const take = (item: T): "more" => {
    add(item);
    return "more";
  };
  const reading = reader.read({ take, clear });
  return reading === undefined ? result() : reading.then(result);
}
