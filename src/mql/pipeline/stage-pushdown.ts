/**
 * Extracts the leading $match, $sort, $skip and $limit stages of a pipeline, which the planner
 * executes.
 */
import type { BsonDocument } from "../../bson/types.ts";
import { andFilters } from "./move-matches.ts";
import type { StageSpec } from "./parse-stages.ts";
import type { PipelineInputSpec } from "./pipeline.ts";
import { parseLimitArgument, parseSkipArgument } from "./stages/limit.ts";

type DocumentsStart = Extract<PipelineInputSpec, { readonly kind: "documents" }>;

export interface PushedDownStages {
  readonly start: DocumentsStart;
  /** The number of stages that were merged into `start`. */
  readonly count: number;
}

export function extractPushedDownStages(stages: readonly StageSpec[]): PushedDownStages {
  const filters: BsonDocument[] = [];
  let sort: BsonDocument | undefined;
  let skip = 0;
  let limit = Number.POSITIVE_INFINITY;
  let count = 0;
  for (const { name, argument } of stages) {
    const isWhole = skip === 0 && limit === Number.POSITIVE_INFINITY;
    if (name === "$match" && sort === undefined && isWhole) {
      filters.push(argument as BsonDocument);
    } else if (name === "$sort" && sort === undefined && isWhole) sort = argument as BsonDocument;
    else if (name === "$limit") limit = Math.min(limit, parseLimitArgument(argument));
    else if (name === "$skip" && parseSkipArgument(argument) < limit) {
      skip += parseSkipArgument(argument);
      limit -= parseSkipArgument(argument);
    } else break;
    count++;
  }
  return {
    count,
    start: {
      kind: "documents",
      filter: filters.length === 0 ? undefined : andFilters(filters),
      sort,
      skip: skip === 0 ? undefined : skip,
      limit: Number.isFinite(limit) ? limit : undefined,
    },
  };
}
