/**
 * Prepares the large filters and the collation of a request in time slices, before it reads or writes
 * anything. Compiling and planning cannot pause, but then find their slow parts in caches.
 */
import { isCronosError } from "../../base/errors.ts";
import { tryOrUndefined } from "../../base/or-undefined.ts";
import { isDocument } from "../../bson/types.ts";
import type { BsonArray, BsonDocument } from "../../bson/types.ts";
import { prepareSources } from "../../models/documents/plan/prepared-sources.ts";
import type { FilterNode } from "../../mql/filter/filter-node.ts";
import {
  areLargeFilters,
  isLargeFilterNode,
  prepareFilter,
} from "../../mql/filter/prepare-filter.ts";
import { filtersInPipeline } from "../../mql/pipeline/pipeline-filters.ts";
import type { PipelineFilter } from "../../mql/pipeline/pipeline-filters.ts";
import { compileSort } from "../../mql/compile-sort.ts";
import type { SortField } from "../../mql/sort-order.ts";
import type { Pausable } from "../../mql/steps.ts";
import { backgroundPacerOf } from "../../ports/background-pacer.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";
import { missingTablesOf } from "./collation-preparer.ts";
import type { ScanRequest } from "./document-calls.ts";
import { collationOf } from "./document-query-executor.ts";
import type {
  AggregateRequest,
  BucketOptions,
  FindRequest,
  MaybePromise,
  UpdateRequest,
} from "./documents-api.ts";
import type { CreateIndexesRequest } from "./index-definitions.ts";
import type { DocumentWriteDependencies } from "./insert-documents.ts";
import { andThen } from "./maybe-promise.ts";
import { runSyncOrInTimeSlices } from "./slow-values.ts";
import { viewDefinitionOf } from "./view-definition.ts";
import type { ViewDefinition } from "./view-definition.ts";

type FilteredRequest = FindRequest &
  Partial<
    Pick<AggregateRequest, "pipeline"> & Pick<ScanRequest, "node"> & Pick<UpdateRequest, "isMulti">
  >;
type Call<Request, T> = (context: SessionCallContext, request: Request) => MaybePromise<T>;

interface RequestFilter extends Omit<PipelineFilter, "filter"> {
  readonly filter: BsonDocument | FilterNode;
}

/**
 * Wraps a call so that its large filters are prepared first. A "route" is a read that compiles its
 * filters, but leaves planning them to other shards.
 */
export function withFilterPreparation<Request extends FilteredRequest, T>(
  deps: DocumentWriteDependencies,
  access: "read" | "write" | "route",
  call: Call<Request, T>,
): Call<Request, T> {
  return (context, request) => {
    if (context.isAtomic) return call(context, request);
    const filters = largeFiltersOf(deps, context, request);
    const buildTables = request.collation && missingTablesOf(request.collation);
    if (filters === undefined && buildTables === undefined) return call(context, request);
    const isOrdered = access === "write" && context.isAutocommit;
    if (access === "write" && !request.pausesIfLarge) return call(context, request);
    // The function of an exclusive transaction may be waiting for a call behind the gate.
    if (isOrdered && deps.shard.retryPriorities.hasExclusive) return call(context, request);
    // The tables serve the whole process, and this request may not even need them.
    const deadline = buildTables ? undefined : deps.buckets.locks.deadlineOf(request.maxTimeMs);
    const plans = access !== "route";
    const steps = prepareRequest(deps, context, { request, filters, buildTables, plans });
    const prepared = runSyncOrInTimeSlices(steps, deps, { context, deadline });
    if (prepared === undefined) return call(context, request);
    const run = () => {
      if (deadline === undefined) return call(context, request);
      // A limit of 0 would mean no limit.
      const maxTimeMs = Math.max(1, Math.ceil(deadline - deps.clock.monotonic()));
      return call(context, { ...request, maxTimeMs });
    };
    const gate = request.pausesIfLarge;
    if (isOrdered) return writeWhenPrepared(deps, context, { prepared, gate, write: run });
    // A read has no view yet, so the client's later writes must wait too.
    return typeof gate === "object" ? gate.after(prepared, async () => run()) : prepared.then(run);
  };
}

/** Runs the part of a read that compiles its filters without planning them, such as routing. */
export function routeWithPreparedFilters<Request extends FilteredRequest, T>(
  { deps, context }: { deps: DocumentWriteDependencies; context: SessionCallContext },
  request: Request,
  route: (request: Request) => MaybePromise<T>,
): MaybePromise<T> {
  return withFilterPreparation(deps, "route", (_, own: Request) => route(own))(context, request);
}

/** Runs a write that compiles the validator or the view of `options` in order to check it. */
export function defineWithPreparedFilters<T>(
  { deps, context }: { deps: DocumentWriteDependencies; context: SessionCallContext },
  options: BucketOptions,
  define: () => MaybePromise<T>,
): MaybePromise<T> {
  const stages = viewDefinitionOf(options)?.pipeline ?? [];
  const { validator } = options;
  const pipeline = validator === undefined ? stages : [new Map([["$match", validator]]), ...stages];
  // A definition is not planned, so the request names no bucket.
  const request = { bucket: "", pipeline, pausesIfLarge: true };
  return withFilterPreparation(deps, "write", define)(context, request);
}

/**
 * Runs a write that compiles the partial filters of new indexes in order to check them. Defining an
 * index takes milliseconds, so after the first few of a turn, a client's calls wait for their turn.
 */
export function indexWithPreparedFilters<T>(
  { deps, context }: { deps: DocumentWriteDependencies; context: SessionCallContext },
  { indexes, maxTimeMs, pausesIfLarge = true }: CreateIndexesRequest,
  create: () => MaybePromise<T>,
): MaybePromise<T> {
  const pipeline = indexes.flatMap(({ partialFilter }) =>
    partialFilter ? [new Map([["$match", partialFilter]])] : [],
  );
  const request = { bucket: "", pipeline, maxTimeMs, pausesIfLarge };
  // The result is wrapped, so that closing the database does not wait for a build in the background.
  const begin = withFilterPreparation(deps, "write", () => ({ created: create() }));
  const write = () => begin(context, request);
  const { retryPriorities, longWrites } = deps.shard;
  const hasGate = typeof pausesIfLarge === "object" && context.isAutocommit && !context.isAtomic;
  // Large filters pause by themselves. See withFilterPreparation() for exclusive transactions.
  const mayWait =
    hasGate &&
    !retryPriorities.hasExclusive &&
    !longWrites.isClosed &&
    largeFiltersOf(deps, context, request) === undefined;
  const prepared = mayWait ? backgroundPacerOf(deps.clock).admit() : undefined;
  const begun =
    prepared === undefined
      ? write()
      : writeWhenPrepared(deps, context, { prepared, gate: pausesIfLarge, write });
  return andThen(begun, ({ created }) => created);
}

interface PausedWrite<T> {
  readonly prepared: Promise<void>;
  readonly gate: FilteredRequest["pausesIfLarge"];
  readonly write: () => MaybePromise<T>;
}

/** Keeps the client's later calls, and the closing of the database, behind a write that has paused. */
function writeWhenPrepared<T>(
  { shard }: DocumentWriteDependencies,
  context: SessionCallContext,
  { prepared, gate, write }: PausedWrite<T>,
): Promise<T> {
  const ready = prepared.then(() =>
    shard.retryPriorities.exclusive === undefined ? context.room() : undefined,
  );
  const start = async (): Promise<T> =>
    shard.retryPriorities.exclusive === undefined ? write() : andThen(context.room(), write);
  // Nothing waits for it if the database is already closing.
  ready.catch(() => {});
  return shard.longWrites.run(() =>
    typeof gate === "object" ? gate.after(ready, start) : ready.then(start),
  );
}

/** Returns all filters of a request if they are large together. */
function largeFiltersOf(
  { buckets }: DocumentWriteDependencies,
  context: SessionCallContext,
  request: FilteredRequest,
): readonly RequestFilter[] | undefined {
  const { bucket: collection, filter, node, pipeline } = request;
  if (pipeline !== undefined) {
    const filters = filtersWithViews(pipeline, collection, (name) => {
      // The call itself reports why it cannot read a bucket.
      const bucket = tryOrUndefined(() => {
        const namespace = name === "" ? undefined : buckets.namespaceOf(context);
        return namespace && buckets.findAny(context.view(), namespace, name);
      });
      return bucket && viewDefinitionOf(bucket.settings);
    });
    return areLargeFilters(filters.map((each) => each.filter)) ? filters : undefined;
  }
  if (node !== undefined)
    return isLargeFilterNode(node) ? [{ filter: node, collection }] : undefined;
  return filter !== undefined && areLargeFilters([filter]) ? [{ filter, collection }] : undefined;
}

/** Returns the filters of a pipeline, and of the definitions of all views that it reads. */
function filtersWithViews(
  pipeline: BsonArray,
  collection: string,
  findView: (name: string) => ViewDefinition | undefined,
): readonly PipelineFilter[] {
  const sources = new Set([collection]);
  let filters = filtersInPipeline(pipeline, collection, sources);
  // The loop also visits the names that it adds, each of them once.
  for (const name of sources) {
    const view = findView(name);
    if (view === undefined) continue;
    sources.add(view.viewOn);
    filters = filters.concat(filtersInPipeline(view.pipeline, view.viewOn, sources));
  }
  return filters;
}

interface Preparation {
  readonly request: FilteredRequest;
  readonly filters: readonly RequestFilter[] | undefined;
  readonly buildTables: (() => Pausable<void>) | undefined;
  readonly plans: boolean;
}

function* prepareRequest(
  { buckets }: DocumentWriteDependencies,
  context: SessionCallContext,
  { request, filters = [], buildTables, plans }: Preparation,
): Pausable<void> {
  try {
    const namespace = buckets.namespaceOf(context);
    const find = (name: string) => namespace && buckets.findAny(context.view(), namespace, name);
    const own = find(request.bucket);
    // The call must refuse a view without a pause. It is then repeated as a pipeline (views.ts).
    const isView = own !== undefined && viewDefinitionOf(own.settings) !== undefined;
    if (request.pipeline === undefined && isView) return;
    // A view accepts only its own collation, which is prepared in the background.
    if (buildTables !== undefined && !isView) yield* buildTables();
    const spec = request.collation ?? own?.settings.collation;
    const collation = spec && collationOf(spec);
    const checksShapes = own !== undefined || request.pipeline !== undefined;
    const planned = filters.map(({ filter, collection, variables = [] }) => ({
      filter,
      bucket: plans && collection !== undefined ? find(collection) : undefined,
      variables: [...(request.let?.keys() ?? []), ...variables],
    }));
    // Such a write is atomic only if its search is quick, which it is not if it compiles schemas.
    const compilesSchemas = request.isMulti === true && context.isAutocommit;
    for (const { filter, bucket, variables } of planned) {
      const node = yield* prepareFilter(filter, checksShapes, { variables, compilesSchemas });
      if (bucket === undefined) continue;
      yield* prepareSources(node, { bucket, collation, sort: sortFieldsOf(request) });
    }
  } catch (error) {
    // The call reports an invalid request itself, so that it chooses among several errors as usual.
    if (!isCronosError(error) || error.kind === "internal") throw error;
  }
}

/** Returns the sort that the planner will probably get. A wrong guess only wastes the prepared plan. */
function sortFieldsOf({ sort, pipeline }: FilteredRequest): readonly SortField[] | undefined {
  const second = pipeline?.[1];
  const spec = isDocument(second) ? second.get("$sort") : sort;
  if (!isDocument(spec) || spec.size === 0) return undefined;
  // This fails for $natural and for most of $meta, which no index serves.
  return tryOrUndefined(() => compileSort(spec, { now: 0 }).fields);
}
