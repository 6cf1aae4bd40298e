/**
 * Runs aggregations. The planner finds the input documents, and the pipeline's stages process them.
 */
import { Double, isDocument } from "../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../bson/types.ts";
import { bucketMovedError, isOnlyOnShard } from "../../models/documents/placement.ts";
import { compileFilterNode } from "../../mql/filter/compile-filter.ts";
import type { Filter } from "../../mql/filter/filter.ts";
import type { TextAndGeoIndexes } from "../../mql/filter/search-indexes.ts";
import { toEncodedDocument } from "../../mql/mql-document.ts";
import { mqlError } from "../../mql/mql-error.ts";
import { compilePipeline } from "../../mql/pipeline/compile-pipeline.ts";
import type { Pipeline, ForeignCollectionReader } from "../../mql/pipeline/pipeline.ts";
import { filterDocuments } from "../../mql/pipeline/stages/match.ts";
import type { PausableIterable } from "../../mql/steps.ts";
import { compiledRulesOfBucket } from "../../models/documents/bucket-rules.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import { parseCappedLimits } from "../../models/documents/capped.ts";
import { readBucketTotals } from "../../models/documents/bucket-totals.ts";
import { choosePlan } from "../../models/documents/plan/choose-plan.ts";
import { documentsByIdKeys, executeReadPlan } from "../../models/documents/plan/scan.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { SessionNamespace } from "../common/session-namespace.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";
import type { ScanRequest } from "./document-calls.ts";
import { TimeSlicedCursor } from "./document-cursor.ts";
import type { DocumentSampler } from "./document-sampler.ts";
import type { AggregateRequest, DocumentCursor, MaybePromise } from "./documents-api.ts";
import { runVectorSearchStage } from "./find-vectors.ts";
import type { VectorSearchDependencies } from "./find-vectors.ts";
import type { ResolvedBucket } from "./views.ts";
import { writePipelineOutput } from "./write-results.ts";
import { collectDistinctValues } from "./read-documents.ts";
import type { DocumentReadDependencies } from "./read-documents.ts";
import { createQueryContext, DocumentQueryExecutor } from "./document-query-executor.ts";
import type { QueryContextWithCounters } from "./document-query-executor.ts";
import { spoolWhenIdle } from "./spooled-cursor.ts";
import { TimeSlicedReader } from "./time-sliced-reader.ts";
import type { UpdateDependencies } from "./update-documents.ts";
import { resolveViews, viewDepthError, VIEW_DEPTH_MAX, expandView } from "./views.ts";
import { explicitIndexesOf } from "../../models/documents/collated-id-index.ts";

export function runAggregation(
  given: DocumentReadDependencies & UpdateDependencies,
  context: SessionCallContext,
  request: AggregateRequest,
): MaybePromise<DocumentCursor> {
  const { use } = given;
  const memory = use?.memoryOfCursor(request.allowDiskUse);
  const parts = { ...given, memory };
  const { maxTimeMs, pipeline: stages } = request;
  const { bucket, environment, pipeline } = compileAggregate(parts, context, request);
  const run = new PipelineRun(parts, context, { request, bucket, environment, pipeline });
  const open = (view: ReadView): PausableIterable<Buffer> => run.documents(view);
  const reader = new TimeSlicedReader<Buffer>({ ...parts, context, open, maxTimeMs });
  const { end } = pipeline;
  if (end === undefined || stages.length === 0)
    return spoolWhenIdle(given, context, new TimeSlicedCursor(reader, { use, memory }));
  return writePipelineOutput(parts, context, {
    reader,
    end,
    environment,
    skipsValidator: request.bypassValidation,
    newIds: request.newIds,
    deadline: parts.buckets.locks.deadlineOf(maxTimeMs),
  });
}

/**
 * Returns the distinct values in the results of a pipeline. This implements distinct() on a view.
 */
export function distinctValuesOfPipeline(
  given: DocumentReadDependencies & UpdateDependencies,
  context: SessionCallContext,
  request: AggregateRequest & { readonly path: string },
): MaybePromise<BsonArray> {
  const { path, maxTimeMs, allowDiskUse } = request;
  const parts = { ...given, context, maxTimeMs, memory: given.use?.memoryOfCursor(allowDiskUse) };
  const compiled = compileAggregate(parts, context, request);
  const run = new PipelineRun(parts, context, { request, ...compiled });
  const { collation } = compiled.environment;
  return collectDistinctValues(parts, (view) => run.documents(view), { path, collation });
}

/** Scans a bucket on behalf of a stage such as $lookup whose pipeline runs on another shard. */
export function scanDocuments(
  deps: DocumentReadDependencies,
  context: SessionCallContext,
  request: ScanRequest,
): DocumentCursor {
  const known = deps.buckets.find(context.view(), context, request.bucket);
  const open = (view: ReadView): PausableIterable<Buffer> => {
    const bucket = known && deps.buckets.catalog.reload(view, known);
    if (bucket === undefined) return [];
    const environment = createQueryContext(deps, bucket, request);
    return matchesIn(view, bucket, {
      filter: compileFilterNode(request.node, environment),
      environment,
    });
  };
  const reader = new TimeSlicedReader<Buffer>({ ...deps, context, open });
  return spoolWhenIdle(deps, context, new TimeSlicedCursor(reader));
}

function matchesIn(
  view: ReadView,
  bucket: Bucket,
  {
    filter,
    environment,
  }: { readonly filter: Filter | undefined; readonly environment: QueryContextWithCounters },
): PausableIterable<Buffer> {
  const { collation, examined: counts = { keys: 0, documents: 0 } } = environment;
  const { read } = choosePlan({ bucket, filter: filter?.node ?? { kind: "always" }, collation });
  return executeReadPlan(read, { view, bucketId: bucket.id, filter, counts });
}

export interface CompiledAggregate {
  /** The request, extended with the stages and the collation of the views that it reads. */
  readonly asked: AggregateRequest;
  readonly bucket: Bucket | undefined;
  readonly environment: QueryContextWithCounters;
  readonly pipeline: Pipeline;
}

export function compileAggregate(
  deps: DocumentReadDependencies,
  context: SessionCallContext,
  request: AggregateRequest,
): CompiledAggregate {
  const { buckets } = deps;
  const { bucket: name } = request;
  const namespace = name === "" ? undefined : buckets.namespaceOf(context);
  const source = namespace && resolveViews(buckets, context.view(), { namespace, name });
  const spec = source === undefined ? request : expandView(request, source);
  const searchIndexesOf = (other: string): TextAndGeoIndexes | undefined => {
    const found = namespace && resolveViews(buckets, context.view(), { namespace, name: other });
    return found?.pipeline === undefined ? indexesOf(found?.bucket) : undefined;
  };
  const own = createQueryContext(deps, source?.bucket, spec);
  const environment = { ...own, searchIndexesOf, scriptMs: undefined };
  const pipeline = compilePipeline(spec.pipeline, environment);
  return { asked: spec, bucket: source?.bucket, environment, pipeline };
}

function indexesOf(bucket: Bucket | undefined): TextAndGeoIndexes | undefined {
  return bucket && compiledRulesOfBucket(bucket).searchIndexes;
}

/**
 * Returns true if the pipeline reads no fields, like the pipeline that drivers send for
 * countDocuments().
 */
export function isCountOnlyPipeline({ start }: Pipeline): boolean {
  return start.kind === "documents" && start.fields?.size === 0;
}

interface ViewRun {
  readonly bucket: Bucket | undefined;
  readonly pipeline: BsonArray;
  readonly filter: Filter | undefined;
  readonly sources: ForeignCollectionReader;
}

interface RunOptions extends Omit<CompiledAggregate, "asked"> {
  readonly request: AggregateRequest;
}

type RunDependencies = VectorSearchDependencies & {
  readonly sampler?: DocumentSampler | undefined;
};

class PipelineRun {
  readonly #deps: RunDependencies;
  readonly #context: SessionCallContext;
  readonly #options: RunOptions;
  #bucket: Bucket | undefined;

  constructor(deps: RunDependencies, context: SessionCallContext, options: RunOptions) {
    this.#deps = deps;
    this.#context = context;
    this.#options = options;
    this.#bucket = options.bucket;
  }

  *documents(view: ReadView): PausableIterable<Buffer> {
    const { pipeline, bucket } = this.#options;
    // Reload the bucket's definition, because its indexes may have changed since the pipeline was
    // compiled.
    if (bucket !== undefined) {
      const { catalog } = this.#deps.buckets;
      this.#bucket = catalog.reload(view, bucket);
    }
    for (const document of pipeline.run(this.#input(view), this.#sources(view, 0))) {
      yield document && toEncodedDocument(document);
    }
  }

  #input(view: ReadView): PausableIterable<Buffer | BsonDocument> {
    const { environment, request, pipeline } = this.#options;
    const { start } = pipeline;
    if (start.kind === "none") return [];
    if (start.kind === "special") return this.#statsStage(view, start.stage, start.argument);
    if (start.kind === "vectors") {
      const current = { images: this.#deps.images, context: this.#context };
      return runVectorSearchStage(view, start.query, {
        bucket: this.#bucket,
        environment,
        current,
      });
    }
    const { hint } = request;
    const selection = new DocumentQueryExecutor(this.#bucket, { ...start, hint }, environment);
    const { groupEnds } = start;
    if (groupEnds !== undefined)
      return selection.afterPlanning(() => selection.withGroupEnds(view, groupEnds));
    if (start.sampleSize !== undefined && hint === undefined)
      return this.#sampleInput(view, selection, start.sampleSize);
    const isCount = isCountOnlyPipeline(pipeline);
    const read = () => (isCount ? selection.matches(view) : selection.documents(view));
    return selection.afterPlanning(read, isCount);
  }

  /** Yields `size` random documents if they can be drawn directly, and otherwise all documents. */
  *#sampleInput(
    view: ReadView,
    all: DocumentQueryExecutor,
    size: number,
  ): PausableIterable<Buffer> {
    if (this.#bucket === undefined) return;
    const { sampler } = this.#deps;
    const scan = { view, bucketId: this.#bucket.id, filter: undefined, counts: all.counts };
    const idKeys = sampler && (yield* sampler.draw(this.#context, scan, size));
    yield* idKeys === undefined ? all.documents(view) : documentsByIdKeys(idKeys, scan);
  }

  /**
   * Gives stages such as $lookup access to other buckets. `depth` is the number of enclosing views,
   * and `own` is the database to use if a stage names none.
   */
  #sources(view: ReadView, depth: number, own?: string): ForeignCollectionReader {
    return {
      searchVectors: ({ database = own, collection: name }, query) => {
        const namespace = this.#namespaceOf(view, database);
        const source = namespace && this.#localSource(view, namespace, name);
        // Search no bucket if the source is a MongoDB view, because a view has no vector indexes.
        const bucket = source?.pipeline === undefined ? source?.bucket : undefined;
        return runVectorSearchStage(view, query, {
          bucket,
          environment: this.#options.environment,
        });
      },
      find: ({ database = own, collection: name }, node = { kind: "always" }) => {
        const namespace = this.#namespaceOf(view, database);
        if (namespace === undefined) return [];
        const source = this.#localSource(view, namespace, name);
        const { bucket, pipeline } = source;
        const environment = { ...this.#options.environment, searchIndexes: indexesOf(bucket) };
        const filter = node.kind === "always" ? undefined : compileFilterNode(node, environment);
        if (pipeline !== undefined) {
          if (depth === VIEW_DEPTH_MAX) throw viewDepthError();
          const sources = this.#sources(view, depth + 1, namespace.name);
          return this.#viewDocuments(view, { bucket, pipeline, filter, sources });
        }
        return bucket === undefined ? [] : matchesIn(view, bucket, { filter, environment });
      },
    };
  }

  /**
   * Resolves a source and checks that it is on this shard, because a bucket may move between
   * routing and the first read.
   */
  #localSource(view: ReadView, namespace: SessionNamespace, name: string): ResolvedBucket {
    const { buckets } = this.#deps;
    const source = resolveViews(buckets, view, { namespace, name });
    if (source.bucket && !isOnlyOnShard(source.bucket, buckets.shard)) throw bucketMovedError(name);
    return source;
  }

  /** Yields the documents of a view that a stage such as $lookup reads. */
  *#viewDocuments(
    view: ReadView,
    { bucket, pipeline, filter, sources }: ViewRun,
  ): PausableIterable<Buffer> {
    const environment = { ...this.#options.environment, searchIndexes: indexesOf(bucket) };
    const { start, run } = compilePipeline(pipeline, environment);
    let input: PausableIterable<Buffer | BsonDocument> = [];
    if (start.kind === "documents") {
      const selection = new DocumentQueryExecutor(bucket, start, environment);
      input = selection.afterPlanning(() => selection.documents(view));
    }
    if (start.kind === "vectors")
      input = runVectorSearchStage(view, start.query, { bucket, environment });
    const documents = run(input, sources);
    for (const document of filter === undefined ? documents : filterDocuments(documents, filter)) {
      yield document && toEncodedDocument(document);
    }
  }

  #namespaceOf(view: ReadView, database: string | undefined): SessionNamespace | undefined {
    const own = this.#deps.buckets.namespaceOf(this.#context);
    if (database === undefined || database === own?.name) return own;
    return this.#deps.buckets.namespaceNamed(view, this.#context, database);
  }

  /** Runs $collStats or $indexStats, which describe the bucket instead of reading its documents. */
  #statsStage(view: ReadView, stage: string, argument: BsonValue): PausableIterable<BsonDocument> {
    const { request } = this.#options;
    const bucket = this.#bucket;
    const fullName = `${this.#context.namespaceName}.${request.bucket}`;
    if (stage === "$collStats") {
      if (bucket === undefined) {
        throw mqlError("NamespaceNotFound", `Collection [${fullName}] not found.`);
      }
      return [collectionStats(view, bucket, { fullName, argument })];
    }
    if (stage === "$indexStats") return bucket === undefined ? [] : indexStats(bucket);
    throw mqlError("CommandNotSupportedOnView", `${stage} is not supported here`);
  }
}

function collectionStats(
  view: ReadView,
  bucket: Bucket,
  { fullName, argument }: { readonly fullName: string; readonly argument: BsonValue },
): BsonDocument {
  const { documents, bytes } = readBucketTotals(view, bucket.id);
  const spec = isDocument(argument) ? argument : new Map<string, BsonValue>();
  const stats = new Map<string, BsonValue>([["ns", fullName]]);
  const names = ["_id_", ...explicitIndexesOf(bucket).map(({ name }) => name)];
  if (spec.has("count")) stats.set("count", documents);
  if (spec.has("storageStats")) {
    stats.set(
      "storageStats",
      new Map<string, BsonValue>([
        ["size", bytes],
        ["count", documents],
        ["avgObjSize", documents === 0 ? 0 : Math.floor(bytes / documents)],
        ["storageSize", bytes],
        ["freeStorageSize", 0],
        ["capped", parseCappedLimits(bucket.settings) !== undefined],
        ["nindexes", names.length],
        ["indexSizes", new Map(names.map((name) => [name, 0]))],
        ["totalIndexSize", 0],
        ["totalSize", bytes],
        ["scaleFactor", 1],
      ]),
    );
  }
  return stats;
}

function indexStats(bucket: Bucket): readonly BsonDocument[] {
  const idKey: BsonDocument = new Map([["_id", 1]]);
  const indexes = explicitIndexesOf(bucket).filter(({ state }) => state !== "failed");
  return [{ name: "_id_", key: idKey }, ...indexes].map(({ name, key }) => {
    return new Map<string, BsonValue>([
      ["name", name],
      ["key", key],
      ["accesses", new Map([["ops", new Double(0)]])],
    ]);
  });
}
