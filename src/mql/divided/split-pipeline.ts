/**
 * Splits a pipeline on a divided collection. The shards run the leading stages that reduce the data
 * they send. They run at least the stages that the planner handles on a single shard; see
 * stage-pushdown.ts.
 */
import { toDouble } from "../../bson/arithmetic.ts";
import type { BsonNumber } from "../../bson/arithmetic.ts";
import { findElement, readField } from "../../bson/read.ts";
import type { RawValue } from "../../bson/read.ts";
import { bsonDocumentFromFields } from "../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../bson/types.ts";
import { compileFilter } from "../filter/compile-filter.ts";
import type { FilterNode } from "../filter/filter-node.ts";
import { toEncodedDocument } from "../mql-document.ts";
import type { MqlDocument } from "../mql-document.ts";
import { compilePipeline } from "../pipeline/compile-pipeline.ts";
import { hasTextSearch } from "../pipeline/filter-fields.ts";
import { parseStages } from "../pipeline/parse-stages.ts";
import type {
  Pipeline,
  PipelineOutputSpec,
  ForeignCollectionReader,
} from "../pipeline/pipeline.ts";
import { wrapDocumentWithScore } from "../pipeline/stages/vector-search.ts";
import type { QueryContext } from "../query-context.ts";
import type { PausableIterable } from "../steps.ts";
import { splitGroupStage } from "./partial-group.ts";
import { planShardedFind } from "./split-find.ts";
import type { ShardFindRequest, CrossShardFindRequest } from "./split-find.ts";

type Parts = readonly PausableIterable<Buffer>[];

export interface ShardedPipelinePlan {
  /** The request for each shard. */
  readonly part: ShardFindRequest | { readonly pipeline: BsonArray };
  /** The parsed filter, from which ShardKey.slotsOf() selects the hash slots to query. */
  readonly filter: FilterNode;
  readonly end: PipelineOutputSpec | undefined;
  readonly merge: (parts: Parts, sources: ForeignCollectionReader) => PausableIterable<Buffer>;
}

interface Halves extends Pick<ShardedPipelinePlan, "part"> {
  readonly input: (parts: Parts) => PausableIterable<MqlDocument>;
  readonly rest: Pipeline;
}

/** Stages whose results for a document do not depend on other documents. */
const independent: ReadonlySet<string> = new Set(
  "$addFields $match $project $redact $replaceRoot $replaceWith $set $unset $unwind".split(" "),
);

/**
 * Returns undefined if the pipeline's input is not the collection's documents. Throws the same
 * errors as compilePipeline().
 */
export function planShardedPipeline(
  stages: BsonArray,
  context: QueryContext,
): ShardedPipelinePlan | undefined {
  const whole = compilePipeline(stages, context);
  const { start, end } = whole;
  if (start.kind !== "documents" && start.kind !== "vectors") return undefined;
  const { filter = new Map() } = start.kind === "vectors" ? start.query : start;
  const { part, input, rest } =
    start.kind === "vectors"
      ? { ...splitVectorSearch(stages[0] as BsonValue, start.query.count, context), rest: whole }
      : splitStages(stages, whole, context);
  return {
    part,
    end,
    filter: compileFilter(filter, context).node,
    *merge(parts, sources) {
      for (const document of rest.run(input(parts), sources))
        yield document && toEncodedDocument(document);
    },
  };
}

function splitStages(stages: BsonArray, whole: Pipeline, context: QueryContext): Halves {
  const specs = parseStages(stages, undefined);
  const dependent = specs.findIndex(({ name }) => !independent.has(name));
  const first = dependent < 0 ? specs : specs.slice(0, dependent);
  const next = specs[dependent];
  const group = next && splitGroupStage(next);
  if (group !== undefined) {
    const rest = compilePipeline([...group.combining, ...stages.slice(dependent + 1)], context);
    const pipeline = [...stages.slice(0, dependent), group.onShards];
    return { part: { pipeline }, input: planShardedFind({}, context).merge, rest };
  }
  const matched = first.findLastIndex(({ name }) => name === "$match") + 1;
  const count = next?.name === "$sort" ? dependent : matched;
  // For a $text search, fetch whole documents from the shards, because the text score is recomputed
  // from them after the merge.
  const isScored = first[0]?.name === "$match" && hasTextSearch(first[0].argument);
  if (isScored || first.slice(0, count).every(({ name }) => name === "$match")) {
    const start = whole.start as CrossShardFindRequest;
    const { part, merge } = planShardedFind(
      isScored ? { ...start, fields: undefined } : start,
      context,
    );
    return { part, input: merge, rest: whole };
  }
  const rest = compilePipeline(stages.slice(count), context);
  const { part, merge } = planShardedFind(rest.start as CrossShardFindRequest, context);
  return { part: { pipeline: [...stages.slice(0, count), ...stagesOf(part)] }, input: merge, rest };
}

function stagesOf({ filter, sort, limit, projection }: ShardFindRequest): BsonArray {
  const all = bsonDocumentFromFields({
    $match: filter,
    $sort: sort,
    $limit: limit,
    $project: projection,
  });
  return Array.from(all, (stage) => new Map([stage]));
}

function splitVectorSearch(
  search: BsonValue,
  limit: number,
  context: QueryContext,
): Omit<Halves, "rest"> {
  const score = bsonDocumentFromFields({ $meta: "vectorSearchScore" });
  const wrap = bsonDocumentFromFields({
    $replaceWith: bsonDocumentFromFields({ _id: "$_id", score, found: "$$ROOT" }),
  });
  const { merge } = planShardedFind(
    { sort: bsonDocumentFromFields({ score: -1 }), limit },
    context,
  );
  return {
    part: { pipeline: [search, wrap] },
    *input(parts) {
      for (const result of merge(parts)) yield result && unwrapped(result);
    },
  };
}

function unwrapped(result: Buffer): BsonDocument {
  const { at, end } = findElement(result, 0, Buffer.from("found")) as RawValue;
  const score = toDouble(readField(result, "score") as BsonNumber);
  return wrapDocumentWithScore(score, result.subarray(at, end));
}
