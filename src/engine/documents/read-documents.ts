/** Implements find, count, distinct and the consistency check of a bucket. */
import { must } from "../../base/assert.ts";
import type { BsonArray, BsonValue } from "../../bson/types.ts";
import type { Collation } from "../../mql/collation.ts";
import { compileProjection } from "../../mql/compile-projection.ts";
import { pathValuesWithDedupKeys } from "../../mql/distinct-entries.ts";
import type { ValueWithDedupKey } from "../../mql/distinct-entries.ts";
import { compileFilter } from "../../mql/filter/compile-filter.ts";
import { LargeMap } from "../../base/large-map.ts";
import { mqlError } from "../../mql/mql-error.ts";
import { mapDocuments } from "../../mql/pipeline/each-document.ts";
import type { Projection } from "../../mql/projection.ts";
import type { QueryContext } from "../../mql/query-context.ts";
import type { PausableIterable } from "../../mql/steps.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import { DOCUMENT_BYTES_MAX } from "../../models/documents/bucket-writer.ts";
import { parseCappedLimits } from "../../models/documents/capped.ts";
import { placementOf } from "../../models/documents/placement.ts";
import { trySingleRangePlan } from "../../models/documents/plan/single-range-plan.ts";
import { checkBucketIntegrity } from "../../models/documents/check-bucket.ts";
import type { BucketCheckResult } from "../../models/documents/check-bucket.ts";
import type { Shard } from "../../shard/shard.ts";
import type { ReadView, Snapshot } from "../../store/base-tree.ts";
import type { ReadSpooler } from "../common/read-spooler.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";
import type { BucketManager } from "./bucket-manager.ts";
import { SingleRangeCursor } from "./single-range-cursor.ts";
import { spoolWhenIdle } from "./spooled-cursor.ts";
import type { SpoolableCursor } from "./spooled-cursor.ts";
import { TimeSlicedCursor } from "./document-cursor.ts";
import type { QueryResourceTracker } from "./query-resource-tracker.ts";
import type { DocumentCursor, FindRequest, MaybePromise } from "./documents-api.ts";
import { tryEqualityLookup, InMemoryCursor } from "./equality-lookup.ts";
import { createQueryContext, DocumentQueryExecutor } from "./document-query-executor.ts";
import type { QueryDependencies } from "./document-query-executor.ts";
import { TimeSlicedReader } from "./time-sliced-reader.ts";

export interface DocumentReadDependencies extends QueryDependencies {
  readonly shard: Shard;
  readonly buckets: BucketManager;
  readonly use?: QueryResourceTracker | undefined;
  readonly spooler?: ReadSpooler | undefined;
}

/** A request, compiled for the bucket as the session sees it. */
export interface CompiledFindQuery {
  readonly bucket: Bucket | undefined;
  readonly environment: QueryContext;
  readonly selection: DocumentQueryExecutor;
  /** Returns true if nothing can have changed since the request was compiled. */
  readonly isOfNow: () => boolean;
}

export function compileFindQuery(
  deps: DocumentReadDependencies,
  context: SessionCallContext,
  request: FindRequest,
): CompiledFindQuery {
  const bucket = deps.buckets.find(context.view(), context, request.bucket);
  const environment = createQueryContext(deps, bucket, request);
  const selection = new DocumentQueryExecutor(bucket, request, environment);
  return { bucket, environment, selection, isOfNow: unchangedSince(deps.shard, context) };
}

/** Returns a function that is true as long as the session's view is certainly unchanged. */
function unchangedSince(shard: Shard, context: SessionCallContext): () => boolean {
  const { written, durableIndex } = shard;
  const isAlone = context.isAutocommit;
  return () => isAlone && shard.written === written && shard.durableIndex === durableIndex;
}

/**
 * Returns a function that provides the selection for a view. The request is recompiled if the
 * bucket's definition, and so possibly its indexes, differs in that view.
 */
function selections(
  deps: DocumentReadDependencies,
  request: FindRequest,
  { bucket, environment, selection, isOfNow }: CompiledFindQuery,
): (view: ReadView) => DocumentQueryExecutor {
  return (view) => {
    if (isOfNow() || bucket === undefined) return selection;
    const current = deps.buckets.catalog.reload(view, bucket);
    if (current === bucket) return selection;
    const context = createQueryContext(deps, current, { ...request, now: environment.now });
    return new DocumentQueryExecutor(current, request, context);
  };
}

export function findDocuments(
  deps: DocumentReadDependencies,
  context: SessionCallContext,
  request: FindRequest,
): DocumentCursor {
  const cursor = findDirectly(deps, context, request) ?? findWithFilter(deps, context, request);
  return spoolWhenIdle(deps, context, cursor);
}

/**
 * Returns a function that takes a newer snapshot for a cursor, or undefined if the cursor must read
 * one state. The documents of a divided bucket can change shards, and a capped one has its own order.
 */
function resumption(
  { shard, buckets }: DocumentReadDependencies,
  bucket: Bucket | undefined,
  { mayResume, skip }: FindRequest,
): (() => Snapshot) | undefined {
  if (mayResume !== true || skip || bucket === undefined) return undefined;
  if (placementOf(bucket).shards.length > 1) return undefined;
  if (parseCappedLimits(bucket.settings) !== undefined) return undefined;
  return () => {
    if (buckets.catalog.reload(shard.current, bucket)?.id === bucket.id) return shard.snapshot();
    throw mqlError("QueryPlanKilled", `collection ${bucket.name} was dropped or renamed`);
  };
}

function findWithFilter(
  given: DocumentReadDependencies,
  context: SessionCallContext,
  request: FindRequest,
): SpoolableCursor {
  // Track the cursor's memory only for a sorted query, because no other query keeps memory between
  // two batches.
  const memory = request.sort && given.use?.memoryOfCursor(request.allowDiskUse);
  const deps = memory === undefined ? given : { ...given, memory };
  const compiled = compileFindQuery(deps, context, request);
  const { environment, selection } = compiled;
  const selectionIn = selections(deps, request, compiled);
  const { projection: spec, maxTimeMs, limit } = request;
  const hasProjection = spec !== undefined && spec.size > 0;
  const projection = hasProjection
    ? compileProjection(spec, { ...environment, filter: selection.filter })
    : undefined;
  const few = projection?.mayBeSlow === true ? undefined : findFew(context, request, compiled);
  if (few !== undefined) {
    deps.use?.recordReturned(few.length);
    return new InMemoryCursor(projection ? few.map((document) => projection.apply(document)) : few);
  }
  let running = selection;
  const open = (view: ReadView): PausableIterable<Buffer> => {
    running = selectionIn(view);
    const documents = running.afterPlanning(() => running.documents(view));
    return projection === undefined ? documents : projected(documents, projection);
  };
  const { use } = deps;
  const resume = resumption(deps, compiled.bucket, request);
  const mayResume = (): boolean => {
    // The request may have been compiled again, for another bucket of the same name.
    if (resume === undefined || running !== selection) return false;
    const read = selection.plan()?.read;
    return read?.kind === "path" && read.path.rules === undefined;
  };
  const how = { open, maxTimeMs, resume, mayResume };
  const reader = new TimeSlicedReader<Buffer>({ ...deps, context, ...how });
  return new TimeSlicedCursor(reader, { limit, use, memory });
}

/**
 * Tries the fast path of equality-lookup.ts. Transactions cannot use it, because their cursors must
 * show later writes and record the query for conflict checks.
 */
function findFew(
  context: SessionCallContext,
  { skip, limit, hint, sort }: FindRequest,
  { bucket, environment, selection }: CompiledFindQuery,
): readonly Buffer[] | undefined {
  const isInside = !context.isAutocommit;
  if (bucket === undefined || isInside) return undefined;
  if (skip || sort?.size || hint !== undefined || environment.collation !== undefined)
    return undefined;
  return tryEqualityLookup(context.view(), bucket, selection)?.slice(0, limit);
}

/**
 * Returns a `SingleRangeCursor` if one index range answers the request, as is common. Otherwise
 * returns undefined.
 */
function findDirectly(
  deps: DocumentReadDependencies,
  context: SessionCallContext,
  request: FindRequest,
): SpoolableCursor | undefined {
  const { skip, maxTimeMs, collation, projection: spec, limit } = request;
  if (skip || maxTimeMs || collation !== undefined) return undefined;
  const bucket = deps.buckets.find(context.view(), context, request.bucket);
  const plan = bucket && trySingleRangePlan(bucket, request);
  if (bucket === undefined || plan === undefined) return undefined;
  const projection = spec && spec.size > 0 ? projectionOf(deps, bucket, request) : undefined;
  // Use the general cursor if the projection has expressions, because `SingleRangeCursor` cannot
  // yield to the event loop while it evaluates them.
  if (projection?.mayBeSlow === true) return undefined;
  const { shard, clock, use } = deps;
  const isUnchanged = unchangedSince(shard, context);
  return new SingleRangeCursor({
    shard,
    clock,
    context,
    bucketId: bucket.id,
    plan,
    limit,
    use,
    isInside: !context.isAutocommit,
    change: projection && ((document) => projection.apply(document)),
    isOfNow: () => {
      if (isUnchanged()) return true;
      return bucket === deps.buckets.catalog.reload(context.view(), bucket);
    },
    resume: resumption(deps, bucket, request),
    findAgain: () => findWithFilter(deps, context, request),
  });
}

function projectionOf(
  deps: DocumentReadDependencies,
  bucket: Bucket,
  { projection = new Map(), filter = new Map(), ...request }: FindRequest,
): Projection | undefined {
  const environment = createQueryContext(deps, bucket, request);
  return compileProjection(projection, {
    ...environment,
    filter: compileFilter(filter, environment),
  });
}

function projected(
  documents: PausableIterable<Buffer>,
  projection: Projection,
): PausableIterable<Buffer> {
  return mapDocuments(documents, (document) => projection.apply(document));
}

export function countDocuments(
  deps: DocumentReadDependencies,
  context: SessionCallContext,
  request: FindRequest,
): MaybePromise<number> {
  const selectionIn = selections(deps, request, compileFindQuery(deps, context, request));
  let count = 0;
  return reduce<number, number>(
    { ...deps, context, maxTimeMs: request.maxTimeMs },
    {
      open: (view) => {
        const selection = selectionIn(view);
        return selection.afterPlanning(() => selection.count(view), true);
      },
      add: (each) => (count = each),
      clear: () => (count = 0),
      result: () => count,
    },
  );
}

export function distinctValues(
  deps: DocumentReadDependencies,
  context: SessionCallContext,
  request: FindRequest & { readonly path: string },
): MaybePromise<BsonArray> {
  const compiled = compileFindQuery(deps, context, request);
  const selectionIn = selections(deps, request, compiled);
  const { path, maxTimeMs } = request;
  const open = (view: ReadView): PausableIterable<Buffer> => {
    const selection = selectionIn(view);
    return selection.afterPlanning(() => selection.withDistinct(view, path));
  };
  const { collation } = compiled.environment;
  return collectDistinctValues({ ...deps, context, maxTimeMs }, open, { path, collation });
}

/** Returns the distinct values at a path in any source of documents. */
export function collectDistinctValues(
  deps: ReduceDependencies,
  open: (view: ReadView) => PausableIterable<Buffer>,
  { path, collation }: { readonly path: string; readonly collation: Collation | undefined },
): MaybePromise<BsonArray> {
  const values = new DistinctValueCollector(path, collation);
  return reduce<ValueWithDedupKey, BsonArray>(deps, {
    open: (view) => values.entriesOf(open(view)),
    add: (entry) => values.addEntry(entry),
    clear: () => values.clear(),
    result: () => values.all,
  });
}

/** Checks that a bucket's indexes and statistics agree with its documents. */
export function checkBucketConsistency(
  deps: DocumentReadDependencies,
  context: SessionCallContext,
  { bucket: name, maxTimeMs }: { readonly bucket: string; readonly maxTimeMs: number | undefined },
): MaybePromise<BucketCheckResult> {
  deps.buckets.get(context.view(), context, name);
  let result: BucketCheckResult | undefined;
  return reduce<BucketCheckResult, BucketCheckResult>(
    { ...deps, context, maxTimeMs },
    {
      open: (view) => checkBucketIntegrity(view, deps.buckets.get(view, context, name)),
      add: (check) => (result = check),
      clear: () => (result = undefined),
      result: () => must(result),
    },
  );
}

/** Collects the distinct values at a path. */
class DistinctValueCollector {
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

  entriesOf(documents: PausableIterable<Buffer>): PausableIterable<ValueWithDedupKey> {
    return pathValuesWithDedupKeys(documents, this.#path, this.#collation);
  }

  addEntry({ key, value }: ValueWithDedupKey): void {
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

type ReduceDependencies = DocumentReadDependencies & {
  readonly context: SessionCallContext;
  readonly maxTimeMs: number | undefined;
};

interface Reduction<T, R> {
  readonly open: (view: ReadView) => PausableIterable<T>;
  readonly add: (item: T) => void;
  readonly clear: () => void;
  readonly result: () => R;
}

/** Reads everything and returns one result. */
function reduce<T, R>(
  deps: ReduceDependencies,
  { open, add, clear, result }: Reduction<T, R>,
): MaybePromise<R> {
  const reader = new TimeSlicedReader<T>({ ...deps, open });
  const take = (item: T): "more" => {
    add(item);
    return "more";
  };
  const reading = reader.read({ take, clear });
  return reading === undefined ? result() : reading.then(result);
}
