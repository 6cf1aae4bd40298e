/**
 * Chooses the sources of candidate documents for a query (source.ts), using only the filter and the
 * index definitions. There are no statistics: if several sources remain, competing-sources.ts finds
 * the best source while the query runs.
 */
import { must } from "../../../base/assert.ts";
import type { Steps } from "../../../base/steps.ts";
import { encodeOrderedKey } from "../../../bson/ordered-key.ts";
import { isArray, isDocument } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import type { FilterNode } from "../../../mql/filter/filter-node.ts";
import type { Collation } from "../../../mql/collation.ts";
import { isLargeValue } from "../../../mql/large-values.ts";
import type { QueryContext } from "../../../mql/query-context.ts";
import type { SortField } from "../../../mql/sort-order.ts";
import { compiledRulesOfBucket } from "../bucket-rules.ts";
import type { Bucket } from "../bucket.ts";
import { ID_KEY_BYTES_MAX, truncateKeyWithHash } from "../rows.ts";
import { indexAccessPaths, idOrderAccessPath } from "./access-path.ts";
import type { AccessPath, QueryRequirements } from "./access-path.ts";
import { collectFilterConditions } from "./conditions.ts";
import { compareAccessPaths, CandidateSourceFinder, sourceOfAccessPath } from "./find-sources.ts";
import { planNearQuery } from "./near-plan.ts";
import { findSources, preparedSourcesOf } from "./prepared-sources.ts";
import type { PreparedSources } from "./prepared-sources.ts";
import type { ReadPlan } from "./scan.ts";
import { textAndGeoAccessPaths } from "./search-paths.ts";
import { hasSortKeys, allCandidatesMatchFilter, isInSortOrder } from "./source.ts";
import type { CandidateSource } from "./source.ts";

/**
 * The maximum number of candidate sources that a query compares. Comparing more costs more than it
 * can save.
 */
const SOURCES_MAX = 8;
/** The maximum number of competing paths that read all documents in sort order. */
const ORDERED_PATHS_MAX = 2;

export interface PlanRequest {
  readonly bucket: Bucket;
  readonly filter: FilterNode;
  readonly collation: Collation | undefined;
  /** The context for evaluating constants in $expr. */
  readonly context?: QueryContext | undefined;
  readonly sort?: readonly SortField[] | undefined;
  /** Whether the results must be sorted by their $near distance. */
  readonly isByDistance?: boolean | undefined;
  /** The maximum number of documents needed, if known. */
  readonly limit?: number | undefined;
  /** The name of the index that must be used, or "$natural" to use no index. */
  readonly hint?: string | undefined;
  /** Whether a "$natural" scan runs from the last document to the first. */
  readonly isReversed?: boolean | undefined;
  /** Whether only the number of matching documents is needed. */
  readonly isCount?: boolean | undefined;
  /** The result of prepareChoice(). */
  readonly prepared?: PreparedSources | undefined;
}

export interface ChosenQueryPlan {
  readonly read: ReadPlan;
  /** Whether the plan already yields documents in sort order. */
  readonly isSorted: boolean;
}

export function choosePlan(request: PlanRequest): ChosenQueryPlan {
  const { bucket, filter, collation, hint, context } = request;
  const id = hint === undefined ? idIn(filter, collation !== undefined) : undefined;
  if (id !== undefined && !isLargeValue(id)) {
    const idKey = truncateKeyWithHash(encodeOrderedKey(id), ID_KEY_BYTES_MAX);
    return { read: { kind: "document", idKey }, isSorted: true };
  }
  const conditions = collectFilterConditions(filter, { context });
  const sort = plannedSortOf(request);
  const { hasLongIds } = bucket;
  const wanted: QueryRequirements = {
    conditions,
    sort,
    collation,
    hasLongIds,
    isHinted: hint !== undefined,
  };
  if (hint !== undefined) return hintedPlan(request, wanted);
  const finder = new CandidateSourceFinder(bucket, context);
  const sourcesOf = (own: QueryRequirements): CandidateSource[] =>
    finder.sourcesOf(own).slice(0, SOURCES_MAX);
  const near =
    request.isByDistance &&
    planNearQuery(compiledRulesOfBucket(bucket).searches, wanted, sourcesOf);
  if (near) return { read: near, isSorted: true };
  const prepared = preparedSourcesOf(filter, { bucket, sort, collation }, request.prepared);
  const sources = prepared?.slice(0, SOURCES_MAX) ?? sourcesOf(wanted);
  const best = sources.find((source) => isBest(source, wanted, request));
  if (best !== undefined) return planOf(best);
  const ordered = sort && !sources.some(isInSortOrder) ? orderedPaths(request, wanted) : [];
  const [first] = sources;
  const hasLimit = request.limit !== undefined;
  const inOrder = hasLimit ? ordered : [];
  if (first === undefined && inOrder.length < 2) {
    return planOf(sourceOfAccessPath(ordered[0] ?? idOrderAccessPath(wanted)));
  }
  const sortsEntries =
    hasLimit && sources.some((each) => !isInSortOrder(each) && hasSortKeys(each));
  if (sources.length === 1 && inOrder.length === 0 && !sortsEntries) return planOf(must(first));
  const isSorted = inOrder.length > 0 || sortsEntries || sources.some(isInSortOrder);
  return { read: { kind: "race", sources, inOrder, isSorted, hasLimit }, isSorted };
}

/** Does the slow part of choosePlan() in steps. Returns undefined if there is none left. */
export function* prepareChoice(request: PlanRequest): Steps<PreparedSources | undefined> {
  const { bucket, filter, collation, hint, context, prepared } = request;
  if (hint !== undefined || idIn(filter, collation !== undefined) !== undefined) return undefined;
  const inputs = { bucket, sort: plannedSortOf(request), collation };
  if (preparedSourcesOf(filter, inputs, prepared) !== undefined) return prepared;
  return yield* findSources(filter, inputs, context);
}

function plannedSortOf({ isCount, sort }: PlanRequest): PlanRequest["sort"] {
  return isCount === true || sort?.length === 0 ? undefined : sort;
}

/** Returns the _id that the filter requires by equality, if any. */
function idIn(filter: FilterNode, hasCollation: boolean): BsonValue | undefined {
  if (filter.kind === "and") {
    for (const each of filter.filters) {
      const id = idIn(each, hasCollation);
      if (id !== undefined) return id;
    }
  }
  if (filter.kind !== "compare" || filter.operator !== "eq" || filter.path !== "_id") {
    return undefined;
  }
  const { value } = filter;
  const isPlain = !hasCollation || (typeof value !== "string" && !isDocument(value));
  return isPlain && !isArray(value) ? value : undefined;
}

function planOf(source: CandidateSource): ChosenQueryPlan {
  return { read: source, isSorted: isInSortOrder(source) };
}

function hintedPlan(request: PlanRequest, wanted: QueryRequirements): ChosenQueryPlan {
  const { bucket, hint, isReversed } = request;
  if (hint === "$natural") {
    const order = isReversed === true ? "reverse" : undefined;
    return {
      read: { kind: "path", path: { ...idOrderAccessPath(wanted), order } },
      isSorted: false,
    };
  }
  // The index of collated ids has this name too, but it lacks the ids that are not strings.
  const named = hint === "_id_" ? [] : compiledRulesOfBucket(bucket).indexes;
  const rules = named.find(({ index }) => index.name === hint);
  const searches = compiledRulesOfBucket(bucket).searches.filter(
    ({ index }) => index.name === hint,
  );
  const near = request.isByDistance && planNearQuery(searches, wanted, () => []);
  if (near) return { read: near, isSorted: true };
  const [path] =
    rules === undefined
      ? textAndGeoAccessPaths(searches, wanted)
      : indexAccessPaths(rules, wanted).toSorted(compareAccessPaths);
  return planOf(
    sourceOfAccessPath(path ?? { ...idOrderAccessPath(wanted), isHinted: hint === "_id_" }),
  );
}

/** Returns whether the source is so good that no other source needs to be tried. */
function isBest(
  source: CandidateSource,
  { sort }: QueryRequirements,
  { isCount }: PlanRequest,
): boolean {
  if (source.kind === "union" && source.parts.length === 0) return true;
  if (source.kind === "path") {
    const { rules, ranges, pointFields, checks } = source.path;
    if (rules?.search !== undefined) return false;
    const isUnique = rules?.index.isUnique === true && pointFields === rules.index.fields.length;
    if (ranges.length <= (isUnique ? 1 : 0)) return true;
    // A path with per-entry checks is not clearly the best, because it may read many entries that
    // fail them.
    if (checks.length > 0) return false;
  } else if (isCount !== true) return false;
  return allCandidatesMatchFilter(source) && (sort === undefined || isInSortOrder(source));
}

/**
 * Returns the access paths that yield all documents in sort order and are worth using. They differ
 * in the order of ties, which can put all documents that do not match first.
 */
function orderedPaths(request: PlanRequest, wanted: QueryRequirements): readonly AccessPath[] {
  const primary = idOrderAccessPath(wanted);
  if (primary.order !== undefined) return [primary];
  // Without a limit, a full scan rejects non-matching documents faster than an index scan.
  if (request.limit === undefined && request.filter.kind !== "always") return [];
  const [first] = wanted.sort ?? [];
  const paths = compiledRulesOfBucket(request.bucket)
    .indexes.filter(({ index }) => index.fields[0]?.path === first?.path)
    .flatMap((rules) => indexAccessPaths(rules, wanted))
    .filter(({ order }) => order !== undefined)
    .sort(compareAccessPaths);
  const [best] = paths;
  if (best === undefined) return [];
  // A path is always better than those that check fewer conditions on their entries.
  const rivals = paths.filter(({ checked }) => checked.length >= best.checked.length);
  return rivals.slice(0, best.isCovered ? 1 : ORDERED_PATHS_MAX);
}
