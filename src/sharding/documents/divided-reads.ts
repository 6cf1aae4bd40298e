/** Reads of a divided bucket: on the shards that the filter allows, with the results merged. */
import { must } from "../../base/assert.ts";
import { documentOf } from "../../bson/types.ts";
import type { BsonArray } from "../../bson/types.ts";
import { encodeDocument } from "../../bson/write.ts";
import { allEnded } from "../../engine/common/all-ended.ts";
import type { DistinctRequest, ScanRequest } from "../../engine/documents/document-calls.ts";
import { StepCursor } from "../../engine/documents/document-cursor.ts";
import type { BucketRequest, BucketStats } from "../../engine/documents/documents-api.ts";
import type { DocumentCursor, ExplainRequest } from "../../engine/documents/documents-api.ts";
import type { Explanation, FindRequest } from "../../engine/documents/documents-api.ts";
import type { MaybePromise, VectorRequest } from "../../engine/documents/documents-api.ts";
import { distinctIn } from "../../engine/documents/read-documents.ts";
import { collationOf, queryContext } from "../../engine/documents/selection.ts";
import { StepReader } from "../../engine/documents/step-reader.ts";
import type { BucketCheck } from "../../models/documents/check-bucket.ts";
import { placementOf, shardKeyOf, shardOfSlot } from "../../models/documents/placement.ts";
import type { VectorMatch } from "../../models/documents/vector/search-vectors.ts";
import { mergeParts } from "../../mql/divided/merge-parts.ts";
import { splitFind } from "../../mql/divided/split-find.ts";
import type { SplitFind } from "../../mql/divided/split-find.ts";
import { splitPipeline } from "../../mql/divided/split-pipeline.ts";
import { parseFilter } from "../../mql/filter/parse-filter.ts";
import type { Steps } from "../../mql/steps.ts";
import type { BucketRoutes, Target } from "./bucket-routes.ts";
import type { CallName, RequestOf } from "./documents-host.ts";
import { ShardInputs } from "./shard-inputs.ts";

export class DividedReads {
  readonly #routes: BucketRoutes;

  constructor(routes: BucketRoutes) {
    this.#routes = routes;
  }

  /** The shards that can have matching documents; at least one, which also checks the request. */
  shardsOf({ bucket }: Target, request: FindRequest & Partial<ScanRequest>): readonly number[] {
    const [layout, { filter }] = [placementOf(bucket), request];
    if (layout.shards.length === 1) return layout.shards;
    const spec = request.collation ?? bucket.settings.collation;
    const node = request.node ?? (filter && parseFilter(filter));
    const slots = node && shardKeyOf(layout).slotsOf(node, spec && collationOf(spec));
    if (slots === undefined) return layout.shards;
    const shards = new Set<number>();
    for (const slot of slots) shards.add(shardOfSlot(layout, slot));
    return shards.size === 0 ? layout.shards.slice(0, 1) : [...shards];
  }

  /** Sends a call to each of these shards. */
  scatter<Name extends CallName>(target: Target, name: Name, request: RequestOf<Name>) {
    const shards = this.shardsOf(target, request);
    return shards.map((shard) => this.#routes.send(target, shard, { name, request }));
  }

  find(target: Target, request: FindRequest): MaybePromise<DocumentCursor> {
    const [first, other] = this.shardsOf(target, request);
    if (other === undefined) return this.#routes.on(target, must(first), { name: "find", request });
    const environment = queryContext(this.#routes.host.parts, target.bucket, request);
    const { part, merge } = splitFind(request, environment);
    const cursors = this.scatter(target, "find", { ...request, ...part, skip: undefined });
    return this.#merged(target, cursors, { ...request, merge });
  }

  scan(target: Target, request: ScanRequest): Promise<DocumentCursor> {
    const merge: SplitFind["merge"] = (parts) => mergeParts(parts, {});
    return this.#merged(target, this.scatter(target, "scan", request), { ...request, merge });
  }

  async count(target: Target, { skip = 0, limit, ...rest }: FindRequest): Promise<number> {
    const counts = this.scatter(target, "count", { ...rest, limit: limit && limit + skip });
    const count = sumOf(await allEnded(counts), (each) => each);
    return Math.min(Math.max(0, count - skip), limit || Infinity);
  }

  async distinct(target: Target, request: DistinctRequest): Promise<BsonArray> {
    const [{ parts }, { context, bucket }] = [this.#routes.host, target];
    const lists = await allEnded(this.scatter(target, "distinct", request));
    function* open(): Steps<Buffer> {
      for (const value of lists.flat()) yield encodeDocument(documentOf({ values: [value] }));
    }
    const { collation } = queryContext(parts, bucket, request);
    const reading = { ...parts, context, maxTimeMs: request.maxTimeMs };
    return distinctIn(reading, open, { path: "values", collation });
  }

  async searchVectors(target: Target, request: VectorRequest): Promise<readonly VectorMatch[]> {
    const all = await allEnded(this.scatter(target, "searchVectors", request));
    return all.flat().sort((a, b) => b.score - a.score).slice(0, request.count);
  }

  async stats(target: Target, request: BucketRequest): Promise<BucketStats> {
    return (await allEnded(this.scatter(target, "stats", request))).reduce(added);
  }

  async check(target: Target, request: BucketRequest): Promise<BucketCheck> {
    return (await allEnded(this.scatter(target, "check", request))).reduce(added);
  }

  /** As in MongoDB, the plan lists the shards that the query runs on, each with its own plan. */
  async explain(target: Target, request: ExplainRequest): Promise<Explanation> {
    const environment = queryContext(this.#routes.host.parts, target.bucket, request);
    const split = "pipeline" in request ? splitPipeline(request.pipeline, environment) : undefined;
    const numbers = this.shardsOf(target, { ...request, ...(split && { node: split.filter }) });
    const call = { name: "explain", request } as const;
    const all = await allEnded(numbers.map((shard) => this.#routes.send(target, shard, call)));
    const shards = all.map(({ winningPlan, rejectedPlans }, at) => {
      return documentOf({ shardName: String(numbers[at]), winningPlan, rejectedPlans });
    });
    const stage = all.length === 1 ? "SINGLE_SHARD" : "SHARD_MERGE";
    const plan = documentOf({ stage, inputStage: all[0]?.winningPlan, shards });
    return { ...all.reduce(added), winningPlan: plan, rejectedPlans: [] };
  }

  async #merged(
    { context }: Target,
    cursors: readonly Promise<DocumentCursor>[],
    { merge, limit, maxTimeMs }: FindRequest & Pick<SplitFind, "merge">,
  ): Promise<DocumentCursor> {
    const inputs = new ShardInputs();
    const documents = merge(await inputs.open(cursors));
    const reading = { context, inputs, maxTimeMs, open: () => documents };
    return new StepCursor(new StepReader({ ...this.#routes.host.parts, ...reading }), { limit });
  }
}

export function sumOf<T>(items: readonly T[], numberOf: (item: T) => number): number {
  return items.reduce((sum, item) => sum + numberOf(item), 0);
}

/** The figures of two parts: numbers are summed at any depth, other values are the first's. */
export function added<T>(a: T, b: T): T {
  if (typeof a === "number" && typeof b === "number") return (a + b) as T;
  if (typeof a !== "object" || a === null || !b) return a;
  const fields = Object.entries(a).map(([name, own]) => [name, added(own, b[name as keyof T])]);
  return (Array.isArray(a) ? fields.map(([, sum]) => sum) : Object.fromEntries(fields)) as T;
}
