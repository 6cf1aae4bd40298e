/**
 * Runs reads of a divided bucket on the shards that can have matching documents, and merges the
 * results.
 */
import { must } from "../../base/assert.ts";
import { bsonDocumentFromFields } from "../../bson/types.ts";
import type { BsonArray } from "../../bson/types.ts";
import { encodeDocument } from "../../bson/write.ts";
import { allSettledOrThrow } from "../../engine/common/all-settled-or-throw.ts";
import type { DistinctRequest, ScanRequest } from "../../engine/documents/document-calls.ts";
import { TimeSlicedCursor } from "../../engine/documents/document-cursor.ts";
import type {
  BaseBucketRequest,
  BucketStats,
  DocumentCursor,
  ExplainRequest,
  ExplainResult,
  FindRequest,
  MaybePromise,
  VectorSearchRequest,
} from "../../engine/documents/documents-api.ts";
import { InMemoryCursor } from "../../engine/documents/equality-lookup.ts";
import { collectDistinctValues } from "../../engine/documents/read-documents.ts";
import { collationOf, createQueryContext } from "../../engine/documents/document-query-executor.ts";
import { TimeSlicedReader } from "../../engine/documents/time-sliced-reader.ts";
import type { BucketCheckResult } from "../../models/documents/check-bucket.ts";
import { placementOf, shardKeyOf, shardOfSlot } from "../../models/documents/placement.ts";
import type { VectorMatch } from "../../models/documents/vector/search-vectors.ts";
import { mergeShardResults } from "../../mql/divided/merge-shard-results.ts";
import { ShardKey } from "../../mql/divided/shard-key.ts";
import { routeWithPreparedFilters } from "../../engine/documents/large-filters.ts";
import { planShardedFind } from "../../mql/divided/split-find.ts";
import type { ShardedFindPlan } from "../../mql/divided/split-find.ts";
import { planShardedPipeline } from "../../mql/divided/split-pipeline.ts";
import { parseFilter } from "../../mql/filter/parse-filter.ts";
import type { PausableIterable } from "../../mql/steps.ts";
import type { BucketCallRouter, RoutedBucketContext } from "./bucket-call-router.ts";
import type { DocumentCallName, DocumentRequestOf } from "./document-shard-dependencies.ts";
import type { BucketShardCall } from "./bucket-shard-call.ts";
import { ShardPipelineInputs } from "./shard-inputs.ts";
import {
  needsCoordinatedSnapshots,
  readShardsIndependently,
  readShardsAtSnapshot,
} from "./snapshot-reads.ts";

type Merging = FindRequest & Pick<ShardedFindPlan, "merge">;

const byId = new ShardKey(bsonDocumentFromFields({ _id: 1 }));

export class DividedBucketReader {
  readonly #routes: BucketCallRouter;

  constructor(routes: BucketCallRouter) {
    this.#routes = routes;
  }

  /**
   * Returns the shards that can have matching documents. If nothing can match, it still returns one
   * shard, so that this shard validates the request.
   */
  shardsOf(
    { bucket }: RoutedBucketContext,
    request: FindRequest & Partial<ScanRequest>,
  ): readonly number[] {
    const layout = placementOf(bucket);
    const { filter } = request;
    if (layout.shards.length === 1) return layout.shards;
    const spec = request.collation ?? bucket.settings.collation;
    const node = request.node ?? (filter && parseFilter(filter));
    const slots = node && shardKeyOf(layout).slotsOf(node, spec && collationOf(spec));
    if (slots === undefined) return layout.shards;
    const shards = new Set<number>();
    for (const slot of slots) shards.add(shardOfSlot(layout, slot));
    return shards.size === 0 ? layout.shards.slice(0, 1) : [...shards];
  }

  /** Whether the filter allows only one _id. */
  isById({ bucket }: RoutedBucketContext, request: FindRequest & Partial<ScanRequest>): boolean {
    const spec = request.collation ?? bucket.settings.collation;
    const node = request.node ?? (request.filter && parseFilter(request.filter));
    return node !== undefined && byId.valuesOf(node, spec && collationOf(spec))?.length === 1;
  }

  /**
   * Sends a call to each shard that can have matching documents, and returns one promise per shard.
   */
  scatter<Name extends DocumentCallName>(
    target: RoutedBucketContext,
    name: Name,
    request: DocumentRequestOf<Name>,
  ) {
    const shards = this.shardsOf(target, request);
    return shards.map((shard) => this.#routes.send(target, shard, { name, request }));
  }

  find(target: RoutedBucketContext, request: FindRequest): MaybePromise<DocumentCursor> {
    const [first, other] = this.shardsOf(target, request);
    if (other === undefined)
      return this.#routes.runOn(target, must(first), { name: "find", request });
    return this.#whenPrepared(target, request, (own) => this.#findOnShards(target, own));
  }

  #findOnShards(target: RoutedBucketContext, request: FindRequest): Promise<DocumentCursor> {
    const environment = createQueryContext(this.#routes.host.parts, target.bucket, request);
    const { part, merge } = planShardedFind(request, environment);
    const call = { name: "find", request: { ...request, ...part, skip: undefined } } as const;
    return this.#open(target, call, { ...request, merge });
  }

  scan(target: RoutedBucketContext, request: ScanRequest): Promise<DocumentCursor> {
    const merge: ShardedFindPlan["merge"] = (parts) => mergeShardResults(parts, {});
    return this.#open(target, { name: "scan", request }, { ...request, merge });
  }

  async count(
    target: RoutedBucketContext,
    { skip = 0, limit, ...rest }: FindRequest,
  ): Promise<number> {
    const counts = this.#read(target, "count", { ...rest, limit: limit && limit + skip });
    const count = sumOf(await counts, (each) => each);
    return Math.min(Math.max(0, count - skip), limit || Infinity);
  }

  async distinct(target: RoutedBucketContext, request: DistinctRequest): Promise<BsonArray> {
    const { parts } = this.#routes.host;
    const { context, bucket } = target;
    const lists = await this.#read(target, "distinct", request);
    function* open(): PausableIterable<Buffer> {
      for (const value of lists.flat())
        yield encodeDocument(bsonDocumentFromFields({ values: [value] }));
    }
    const { collation } = createQueryContext(parts, bucket, request);
    const reading = { ...parts, context, maxTimeMs: request.maxTimeMs };
    return collectDistinctValues(reading, open, { path: "values", collation });
  }

  async searchVectors(
    target: RoutedBucketContext,
    request: VectorSearchRequest,
  ): Promise<readonly VectorMatch[]> {
    const all = await this.#read(target, "searchVectors", request);
    return all
      .flat()
      .sort((a, b) => b.score - a.score)
      .slice(0, request.count);
  }

  async stats(target: RoutedBucketContext, request: BaseBucketRequest): Promise<BucketStats> {
    return (await this.#read(target, "stats", request)).reduce(sumStatistics);
  }

  async check(target: RoutedBucketContext, request: BaseBucketRequest): Promise<BucketCheckResult> {
    return (await this.#read(target, "check", request)).reduce(sumStatistics);
  }

  /**
   * Explains a query. As in MongoDB, the result lists the shards that the query runs on, each with
   * its own plan.
   */
  async explain(target: RoutedBucketContext, request: ExplainRequest): Promise<ExplainResult> {
    if (!("pipeline" in request)) return this.#explainOnShards(target, request);
    return this.#whenPrepared(target, request, (own) => this.#explainOnShards(target, own));
  }

  async #explainOnShards(
    target: RoutedBucketContext,
    request: ExplainRequest,
  ): Promise<ExplainResult> {
    const environment = createQueryContext(this.#routes.host.parts, target.bucket, request);
    const split =
      "pipeline" in request ? planShardedPipeline(request.pipeline, environment) : undefined;
    const numbers = this.shardsOf(target, { ...request, ...(split && { node: split.filter }) });
    const call = { name: "explain", request } as const;
    const all = await allSettledOrThrow(
      numbers.map((shard) => this.#routes.send(target, shard, call)),
    );
    const shards = all.map(({ winningPlan, rejectedPlans }, at) => {
      return bsonDocumentFromFields({ shardName: String(numbers[at]), winningPlan, rejectedPlans });
    });
    const stage = all.length === 1 ? "SINGLE_SHARD" : "SHARD_MERGE";
    const plan = bsonDocumentFromFields({ stage, inputStage: all[0]?.winningPlan, shards });
    return { ...all.reduce(sumStatistics), winningPlan: plan, rejectedPlans: [] };
  }

  #whenPrepared<Request extends FindRequest, T>(
    { context }: RoutedBucketContext,
    request: Request,
    read: (request: Request) => Promise<T>,
  ): MaybePromise<T> {
    return routeWithPreparedFilters({ deps: this.#routes.host.parts, context }, request, read);
  }

  #read<Name extends DocumentCallName>(
    target: RoutedBucketContext,
    name: Name,
    request: DocumentRequestOf<Name>,
  ) {
    const shards = this.shardsOf(target, request);
    return readShardsAtSnapshot(this.#routes, target, { shards, call: { name, request } });
  }

  async #open(
    target: RoutedBucketContext,
    call: BucketShardCall<"find" | "scan">,
    merging: Merging,
  ) {
    const routes = this.#routes;
    const read = { shards: this.shardsOf(target, call.request), call };
    if (
      needsCoordinatedSnapshots(routes, target) &&
      !merging.skip &&
      this.isById(target, call.request)
    ) {
      // Try a read by _id without coordinated snapshots first, and accept it if it finds exactly
      // one document. A concurrent shard key change can make the document appear twice or not at
      // all.
      const cursor = await this.#merged(
        target,
        await readShardsIndependently(routes, target, read),
        merging,
      );
      const found = await cursor.next(2, Number.POSITIVE_INFINITY);
      cursor.close();
      if (found.length === 1) return new InMemoryCursor(found);
    }
    return this.#merged(target, await readShardsAtSnapshot(routes, target, read), merging);
  }

  async #merged(
    { context }: RoutedBucketContext,
    cursors: readonly DocumentCursor[],
    { merge, limit, maxTimeMs }: Merging,
  ): Promise<DocumentCursor> {
    const inputs = new ShardPipelineInputs();
    const documents = merge(await inputs.open(cursors));
    const reading = { context, inputs, maxTimeMs, open: () => documents };
    return new TimeSlicedCursor(new TimeSlicedReader({ ...this.#routes.host.parts, ...reading }), {
      limit,
    });
  }
}

export function sumOf<T>(items: readonly T[], numberOf: (item: T) => number): number {
  return items.reduce((sum, item) => sum + numberOf(item), 0);
}

/**
 * Merges the statistics of two shards' parts of a bucket. Numbers are summed at any depth, and
 * other values are taken from `a`.
 */
export function sumStatistics<T>(a: T, b: T): T {
  if (typeof a === "number" && typeof b === "number") return (a + b) as T;
  if (typeof a !== "object" || a === null || !b) return a;
  const fields = Object.entries(a).map(([name, own]) => [
    name,
    sumStatistics(own, b[name as keyof T]),
  ]);
  return (Array.isArray(a) ? fields.map(([, sum]) => sum) : Object.fromEntries(fields)) as T;
}
