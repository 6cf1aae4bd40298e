/**
 * Plans the branches of a large filter in steps before its request runs. choosePlan() cannot pause,
 * and uses the result if the bucket's definition, the sort and the collation are still the same.
 */
import type { Steps } from "../../../base/steps.ts";
import { areEqual } from "../../../bson/compare.ts";
import { isArray, isDocument } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import type { FilterNode } from "../../../mql/filter/filter-node.ts";
import type { QueryContext } from "../../../mql/query-context.ts";
import type { SortField } from "../../../mql/sort-order.ts";
import { compiledRulesOfBucket } from "../bucket-rules.ts";
import type { Bucket } from "../bucket.ts";
import { prepareAccessPaths } from "./access-path.ts";
import type { QueryRequirements } from "./access-path.ts";
import { collectFilterConditions } from "./conditions.ts";
import { CandidateSourceFinder } from "./find-sources.ts";
import type { CandidateSource } from "./source.ts";

/** Everything besides the filter that the sources depend on. */
interface SourceInputs extends Pick<QueryRequirements, "sort" | "collation"> {
  readonly bucket: Bucket;
}

export interface PreparedSources extends SourceInputs {
  readonly sources: readonly CandidateSource[];
}

/** Planning this many branches takes about 10 ms. */
const MANY_BRANCHES = 400;

const prepared = new WeakMap<FilterNode, PreparedSources>();

export function* prepareSources(filter: FilterNode, inputs: SourceInputs): Steps<void> {
  if (preparedSourcesOf(filter, inputs) !== undefined) return;
  const { bucket, collation } = inputs;
  const { indexes } = compiledRulesOfBucket(bucket);
  const plain = collectFilterConditions(filter);
  yield* prepareAccessPaths(indexes, { conditions: plain, collation });
  // The ranges that an $expr implies can depend on the time and the variables of the query.
  if (plain.choices.length === 0 || usesVariables(filter)) return;
  prepared.set(filter, yield* findSources(filter, inputs, { now: 0, collation }));
}

/** The result is valid only for queries with the same time and variables, if the filter uses them. */
export function* findSources(
  filter: FilterNode,
  { bucket, sort, collation }: SourceInputs,
  context: QueryContext | undefined,
): Steps<PreparedSources> {
  const conditions = collectFilterConditions(filter, { context });
  const wanted = { conditions, sort, collation, hasLongIds: bucket.hasLongIds };
  const sources = yield* new CandidateSourceFinder(bucket, context).sourcesInSteps(wanted);
  return { bucket, sort, collation, sources };
}

export function hasManyBranches(filter: FilterNode): boolean {
  if (filter.kind === "or" && filter.filters.length >= MANY_BRANCHES) return true;
  return (filter.kind === "and" || filter.kind === "or") && filter.filters.some(hasManyBranches);
}

export function preparedSourcesOf(
  filter: FilterNode,
  { bucket, sort, collation }: SourceInputs,
  known = prepared.get(filter),
): readonly CandidateSource[] | undefined {
  if (known?.bucket !== bucket || !isSameSort(known.sort, sort)) return undefined;
  return areEqual(known.collation?.options, collation?.options) ? known.sources : undefined;
}

function usesVariables(node: FilterNode): boolean {
  if ("filters" in node) return node.filters.some(usesVariables);
  return node.kind === "expression" && mentionsVariable(node.expression);
}

function mentionsVariable(value: BsonValue): boolean {
  if (typeof value === "string") return value.startsWith("$$");
  if (isArray(value)) return value.some(mentionsVariable);
  return isDocument(value) && [...value.values()].some(mentionsVariable);
}

function isSameSort(a: readonly SortField[] = [], b: readonly SortField[] = []): boolean {
  return (
    a.length === b.length &&
    a.every(
      ({ path, isDescending }, at) => path === b[at]?.path && isDescending === b[at].isDescending,
    )
  );
}
