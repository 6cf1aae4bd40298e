/**
 * Runs an aggregation that reads or writes buckets on other shards. The shards of its bucket run
 * the first stages (mql/divided/), and this process runs the rest. Stages such as $lookup read
 * through the router. A pipeline that refers to other buckets runs on the meta shard, which has all
 * definitions.
 */
import { must } from "../../base/assert.ts";
import { HASH_SLOT_COUNT } from "../../base/crc16.ts";
import { pushToMapList } from "../../base/maps.ts";
import { readDocument } from "../../bson/read.ts";
import { bsonDocumentFromFields, Double } from "../../bson/types.ts";
import type { BsonArray, BsonDocument } from "../../bson/types.ts";
import { lostResponseError } from "../../cluster/shard-link.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import { compileAggregate } from "../../engine/documents/aggregate-documents.ts";
import type { CompiledAggregate } from "../../engine/documents/aggregate-documents.ts";
import type { RoutableDocumentOperations } from "../../engine/documents/document-calls.ts";
import { TimeSlicedCursor } from "../../engine/documents/document-cursor.ts";
import type {
  AggregateRequest,
  BaseBucketRequest,
  DocumentCursor,
  MaybePromise,
} from "../../engine/documents/documents-api.ts";
import { routeWithPreparedFilters } from "../../engine/documents/large-filters.ts";
import { TimeSlicedReader } from "../../engine/documents/time-sliced-reader.ts";
import { viewDefinitionOf } from "../../engine/documents/view-definition.ts";
import { resolveViews, viewDepthError, VIEW_DEPTH_MAX } from "../../engine/documents/views.ts";
import { writePipelineOutput } from "../../engine/documents/write-results.ts";
import { bucketsInPipeline } from "../../engine/operations/pipeline-resources.ts";
import type { SessionCallContext } from "../../engine/sessions/call-context.ts";
import {
  bucketMovedError,
  isBucketMovedError,
  placementOf,
  isOnlyOnShard,
  shardKeyOf,
  shardOfSlot,
} from "../../models/documents/placement.ts";
import type { BucketShardLayout } from "../../models/documents/placement.ts";
import { withStatementTime } from "../../engine/documents/document-query-executor.ts";
import { mergeSamples } from "../../mql/divided/merge-samples.ts";
import { mergeShardResults } from "../../mql/divided/merge-shard-results.ts";
import { planShardedPipeline } from "../../mql/divided/split-pipeline.ts";
import { compileFilterNode } from "../../mql/filter/compile-filter.ts";
import type { FilterNode } from "../../mql/filter/filter-node.ts";
import { toEncodedDocument } from "../../mql/mql-document.ts";
import type { MqlDocument } from "../../mql/mql-document.ts";
import { mqlError } from "../../mql/mql-error.ts";
import type {
  CollectionName,
  PipelineOutputSpec,
  ForeignCollectionReader,
  VectorQuery,
} from "../../mql/pipeline/pipeline.ts";
import { filterDocuments } from "../../mql/pipeline/stages/match.ts";
import { wrapDocumentWithScore } from "../../mql/pipeline/stages/vector-search.ts";
import type { PausableIterable } from "../../mql/steps.ts";
import type { BucketCallRouter, RoutedBucketContext } from "./bucket-call-router.ts";
import { isRemoteBucket } from "./catalog-replicator.ts";
import { shardOfNewDocument } from "./divided-insert.ts";
import type { DividedBucketReader } from "./divided-bucket-reader.ts";
import { openNamespaceContext } from "./document-shard-dependencies.ts";
import type { DocumentShardDependencies } from "./document-shard-dependencies.ts";
import { currentBucketDefinition, waitForStreamedWritesVisible } from "./bucket-shard-server.ts";
import type { BucketShardCall } from "./bucket-shard-call.ts";
import { ShardPipelineInputs } from "./shard-inputs.ts";
import { readShardsAtSnapshot, readShardsIndependently } from "./snapshot-reads.ts";

/** The maximum number of documents in one write of $merge. */
const MERGE_DOCUMENTS = 500;
const MERGE_BYTES = 1024 * 1024;

const simple = bsonDocumentFromFields({ locale: "simple" });

export interface PipelineRoutingDependencies {
  readonly routes: BucketCallRouter;
  readonly reads: DividedBucketReader;
  /** The document calls that route to other shards, as opposed to the local calls. */
  readonly calls: RoutableDocumentOperations;
}

/** `depth` is the number of views within which this pipeline is nested. */
type Request = AggregateRequest & { readonly depth?: number };

interface ShardSampleRequest {
  readonly shards: readonly number[];
  readonly options: Omit<AggregateRequest, "pipeline">;
  readonly size: number;
}

export function routePipeline(
  host: PipelineRoutingDependencies,
  context: SessionCallContext,
  request: Request,
): MaybePromise<DocumentCursor> {
  const { routes } = host;
  const call = { name: "aggregate", request } as const;
  const { links, calls, traffic, catalog } = routes.host;
  const named = bucketsInPipeline(request.pipeline);
  return routes.retrying(context, request.bucket, () => {
    const target = routes.find(context, request.bucket);
    if (target !== undefined && named.length === 0 && !viewDefinitionOf(target.bucket.settings)) {
      const [shard, other] = placementOf(target.bucket).shards;
      if (other === undefined) return routes.runOn(target, must(shard), call);
    } else if (links.own !== META_SHARD) {
      const isLocal = target !== undefined && readsOnlyLocalBuckets(routes, target, named);
      return isLocal ? routes.runOn(target, links.own, call) : routes.onMeta(context, call);
    } else if (
      !catalog.hasRemoteBuckets ||
      !pipelineUsesOtherShards(routes.host, context, request)
    ) {
      const written = named.find(({ isWritten }) => isWritten);
      const result = calls.aggregate(context, request);
      return written === undefined ? result : traffic.trackWrite(written.bucket, result);
    }
    if (context.isAtomic) throw bucketMovedError(request.bucket);
    return routeWithPreparedFilters({ deps: routes.host.parts, context }, request, (own) =>
      new CrossShardPipeline(host, context, own).run(),
    );
  });
}

/** Returns whether a pipeline that names other buckets can run on this shard alone. */
function readsOnlyLocalBuckets(
  routes: BucketCallRouter,
  { context, bucket }: RoutedBucketContext,
  named: ReturnType<typeof bucketsInPipeline>,
): boolean {
  const { links, held } = routes.host;
  // Outside of a transaction, the read of each bucket has to wait for prepared writes.
  if (context.transaction === undefined && !held.isEmpty) return false;
  return (
    isOnlyOnShard(bucket, links.own) &&
    named.every(({ namespace, bucket: name, isWritten }) => {
      if (isWritten || namespace !== undefined) return false;
      if (waitForStreamedWritesVisible(routes.host, context, name) !== undefined) return false;
      return isOnlyOnShard(routes.find(context, name)?.bucket ?? {}, links.own);
    })
  );
}

export function pipelineUsesOtherShards(
  host: DocumentShardDependencies,
  context: SessionCallContext,
  request: Request,
): boolean {
  const seen = new Set<number>();
  const uses = (own: SessionCallContext, bucket: string, pipeline: BsonArray): boolean => {
    return [{ namespace: undefined, bucket }, ...bucketsInPipeline(pipeline)].some((each) => {
      const there = each.namespace === undefined ? own : openNamespaceContext(host, each.namespace);
      const found = currentBucketDefinition(host, there, each.bucket);
      if (found === undefined || seen.has(found.id)) return false;
      seen.add(found.id);
      const view = viewDefinitionOf(found.settings);
      return view === undefined ? isRemoteBucket(found) : uses(there, view.viewOn, view.pipeline);
    });
  };
  return uses(context, request.bucket, request.pipeline);
}

class CrossShardPipeline implements ForeignCollectionReader {
  readonly #host: PipelineRoutingDependencies;
  readonly #context: SessionCallContext;
  /**
   * The context for reading other buckets. The client's session may have changed its namespace by
   * the time the cursor is read.
   */
  readonly #reader: SessionCallContext;
  readonly #parts;
  readonly #compiled: CompiledAggregate;
  readonly #depth: number;
  readonly #inputs = new ShardPipelineInputs();

  constructor(host: PipelineRoutingDependencies, context: SessionCallContext, request: Request) {
    const { parts } = host.routes.host;
    this.#host = host;
    this.#context = context;
    this.#depth = request.depth ?? 0;
    const { transaction, namespaceName } = context;
    this.#reader = transaction ? context : openNamespaceContext(host.routes.host, namespaceName);
    this.#parts = { ...parts, memory: parts.use.memoryOfCursor(request.allowDiskUse) };
    this.#compiled = compileAggregate(
      this.#parts,
      context,
      withStatementTime(request, parts.clock),
    );
  }

  async run(): Promise<DocumentCursor> {
    const parts = this.#parts;
    const context = this.#context;
    const inputs = this.#inputs;
    const {
      asked,
      environment,
      pipeline: { end },
    } = this.#compiled;
    const { maxTimeMs, bypassValidation: skipsValidator } = asked;
    const documents = await this.#open();
    const open = (): PausableIterable<Buffer> => documents;
    const reader = new TimeSlicedReader<Buffer>({ ...parts, context, inputs, maxTimeMs, open });
    if (end === undefined) return new TimeSlicedCursor(reader, parts);
    if (end.stage === "$merge" && context.transaction === undefined) {
      return this.#mergeAll(new TimeSlicedCursor(reader), end);
    }
    const deadline = parts.buckets.locks.deadlineOf(maxTimeMs);
    const results = { reader, end, environment, skipsValidator, deadline };
    return writePipelineOutput(parts, context, results).finally(() => reader.close());
  }

  find(from: CollectionName, node: FilterNode = { kind: "always" }): PausableIterable<Buffer> {
    const { calls } = this.#host;
    const { environment } = this.#compiled;
    const { context, source } = this.#sourceOf(from);
    const request = { ...this.#options, bucket: source?.bucket?.name ?? "" };
    if (source?.pipeline === undefined) {
      return this.#inputs.lazily(() => calls.scan(context, { ...request, node }));
    }
    if (this.#depth === VIEW_DEPTH_MAX) throw viewDepthError();
    const viewRequest = { ...request, pipeline: source.pipeline, depth: this.#depth + 1 };
    const all = this.#inputs.lazily(() => routePipeline(this.#host, context, viewRequest));
    return eachBytes(filterDocuments(all, compileFilterNode(node, environment)));
  }

  *searchVectors(from: CollectionName, query: VectorQuery): PausableIterable<BsonDocument> {
    const { context, source } = this.#sourceOf(from);
    if (source?.bucket === undefined || source.pipeline !== undefined) return;
    const request = { ...this.#options, ...query, bucket: from.collection };
    const found = yield* this.#inputs.wait(() => this.#host.calls.searchVectors(context, request));
    for (const { score, document } of found) yield wrapDocumentWithScore(score, document);
  }

  /**
   * The request options for reading other buckets, which use the pipeline's collation instead of
   * their own.
   */
  get #options(): Omit<BaseBucketRequest, "bucket"> {
    const { asked, bucket } = this.#compiled;
    const collation = asked.collation ?? bucket?.settings.collation ?? simple;
    const { maxTimeMs, allowDiskUse } = asked;
    return { collation, maxTimeMs, allowDiskUse, let: asked.let, now: asked.now };
  }

  #sourceOf({ database, collection: name }: CollectionName) {
    const { buckets } = this.#parts;
    const isOwn = database === undefined || database === this.#reader.namespaceName;
    const context = isOwn ? this.#reader : openNamespaceContext(this.#host.routes.host, database);
    const namespace = buckets.namespaceOf(context);
    return {
      context,
      source: namespace && resolveViews(buckets, context.view(), { namespace, name }),
    };
  }

  async #open(): Promise<PausableIterable<Buffer>> {
    const { routes, reads } = this.#host;
    const { asked, bucket, environment, pipeline } = this.#compiled;
    const target = bucket && routes.find(this.#context, bucket.name);
    if (target === undefined || pipeline.start.kind === "none") {
      return eachBytes(pipeline.run([], this));
    }
    const split = planShardedPipeline(asked.pipeline, environment);
    const { part = { pipeline: asked.pipeline.slice(0, 1) } } = split ?? {};
    const { pipeline: _, ...options } = { ...asked, bucket: target.bucket.name };
    const shards = reads.shardsOf(target, { ...options, ...(split && { node: split.filter }) });
    const { start } = pipeline;
    if (start.kind === "documents" && start.sampleSize !== undefined) {
      const sample = await this.#sample(target, { shards, options, size: start.sampleSize });
      return eachBytes(pipeline.run(sample, this));
    }
    const name = "pipeline" in part ? "aggregate" : "find";
    const call = { name, request: { ...options, ...part } } as const;
    const parts = await this.#inputs.open(
      await readShardsAtSnapshot(routes, target, { shards, call }),
    );
    return split?.merge(parts, this) ?? eachBytes(pipeline.run(mergeShardResults(parts, {}), this));
  }

  /** Lets each shard take its own sample, and combines them according to the shards' sizes. */
  async #sample(
    target: RoutedBucketContext,
    { shards, options, size }: ShardSampleRequest,
  ): Promise<PausableIterable<Buffer>> {
    const { routes } = this.#host;
    const count = { name: "count", request: { bucket: options.bucket } } as const;
    const counts = await readShardsIndependently(routes, target, { shards, call: count });
    const $sample = bsonDocumentFromFields({ size: new Double(size) });
    const pipeline = [bsonDocumentFromFields({ $sample })];
    const call = { name: "aggregate", request: { ...options, pipeline } } as const;
    const samples = await this.#inputs.open(
      await readShardsAtSnapshot(routes, target, { shards, call }),
    );
    const parts = samples.map((sample, at) => ({ sample, documents: must(counts[at]) }));
    return mergeSamples(parts, size, () => this.#parts.random.next());
  }

  async #mergeAll(results: DocumentCursor, end: PipelineOutputSpec): Promise<DocumentCursor> {
    const { context } = this.#sourceOf(end.into);
    try {
      do await this.#merge(context, end, await results.next(MERGE_DOCUMENTS, MERGE_BYTES));
      while (!results.isExhausted);
      await context.settled();
      return results;
    } catch (error) {
      // Report a moved bucket as an unknown outcome, so that the router does not retry the
      // pipeline. Some documents may already have been merged.
      throw isBucketMovedError(error) ? lostResponseError() : error;
    } finally {
      results.close();
    }
  }

  /**
   * Writes a batch of results to the output bucket of $merge. Each of its shards runs the stage on
   * the documents that belong there.
   */
  async #merge(
    context: SessionCallContext,
    end: PipelineOutputSpec,
    documents: readonly Buffer[],
  ): Promise<void> {
    const { routes } = this.#host;
    const { asked } = this.#compiled;
    const callFor = (share: readonly Buffer[]): BucketShardCall<"aggregate"> => {
      const $documents = bsonDocumentFromFields({
        $literal: share.map((each) => readDocument(each)),
      });
      const pipeline = [bsonDocumentFromFields({ $documents }), must(asked.pipeline.at(-1))];
      const own = { bucket: end.into.collection, bypassValidation: asked.bypassValidation };
      return { name: "aggregate", mode: "merge", request: { ...this.#options, ...own, pipeline } };
    };
    await routes.route(context, callFor(documents), async (target) => {
      const layout = placementOf(target.bucket);
      checkMergeFields(layout, end);
      const any = shardOfSlot(layout, this.#parts.random.below(HASH_SLOT_COUNT));
      const shares = new Map<number, Buffer[]>([[any, []]]);
      for (const each of documents)
        pushToMapList(shares, shardOfNewDocument(layout, each) ?? any, each);
      const send = () => [...shares].map(([to, share]) => routes.send(target, to, callFor(share)));
      return must((await routes.writeToParts(target, send))[0]);
    });
  }
}

function checkMergeFields(layout: BucketShardLayout, { argument, into }: PipelineOutputSpec): void {
  const on = [argument.get("on") ?? "_id"].flat();
  const { paths } = shardKeyOf(layout);
  if (paths.every((path) => on.includes(path))) return;
  const text = `$merge into '${into.collection}' must have the shard key in 'on'`;
  throw mqlError(51183, `${text}: ${paths.join(", ")}`);
}

function* eachBytes(documents: PausableIterable<MqlDocument>): PausableIterable<Buffer> {
  for (const document of documents) yield document && toEncodedDocument(document);
}
