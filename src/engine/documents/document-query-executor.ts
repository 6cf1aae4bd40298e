/**
 * Compiles a request's filter, sort and hint, and reads or counts the selected documents with the
 * planner's help.
 */
import { getOrCreate } from "../../base/maps.ts";
import { areEqual } from "../../bson/compare.ts";
import { isDocument } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { encodeDocument } from "../../bson/write.ts";
import type { Collation } from "../../mql/collation.ts";
import { compileSort } from "../../mql/compile-sort.ts";
import { compileFilter } from "../../mql/filter/compile-filter.ts";
import type { Filter } from "../../mql/filter/filter.ts";
import { evaluateLetVariables } from "../../mql/let-values.ts";
import { makeCollation } from "../../mql/make-collation.ts";
import { mqlError } from "../../mql/mql-error.ts";
import { DOCUMENTS_PER_TIME_SLICE } from "../../mql/pipeline/stage.ts";
import type { QueryContext, SharedMemoryBudget } from "../../mql/query-context.ts";
import { sortDocuments } from "../../mql/sort-documents.ts";
import type { SortField, SortOrder } from "../../mql/sort-order.ts";
import { skipAndLimit } from "../../mql/steps.ts";
import type { PausableIterable } from "../../mql/steps.ts";
import { compiledRulesOfBucket } from "../../models/documents/bucket-rules.ts";
import type { CompiledIndexRules } from "../../models/documents/bucket-rules.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import { readBucketTotals } from "../../models/documents/bucket-totals.ts";
import { tryCappedScan } from "../../models/documents/plan/capped-scan.ts";
import { choosePlan, prepareChoice } from "../../models/documents/plan/choose-plan.ts";
import type { ChosenQueryPlan, PlanRequest } from "../../models/documents/plan/choose-plan.ts";
import {
  scanForDistinctValues,
  planDistinctScan,
} from "../../models/documents/plan/distinct-scan.ts";
import type { DistinctPlan } from "../../models/documents/plan/distinct-scan.ts";
import { planGroupEndsScan, scanGroupEnds } from "../../models/documents/plan/group-ends-scan.ts";
import { hasManyBranches } from "../../models/documents/plan/prepared-sources.ts";
import type { PreparedSources } from "../../models/documents/plan/prepared-sources.ts";
import type { GroupEnds } from "../../mql/pipeline/group-ends.ts";
import {
  narrowReadSetToMatches,
  executeReadPlan,
  documentsByIdKeys,
  candidateIdKeys,
  createCompetingSourcesScan,
} from "../../models/documents/plan/scan.ts";
import type { ExaminedCounts, ScanContext } from "../../models/documents/plan/scan.ts";
import { allCandidatesMatchFilter } from "../../models/documents/plan/source.ts";
import type { CandidateSource } from "../../models/documents/plan/source.ts";
import { conflictViewForCount } from "../../models/documents/query-views.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Random } from "../../ports/random.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { QueryResourceTracker } from "./query-resource-tracker.ts";
import type { BaseBucketRequest, FindRequest } from "./documents-api.ts";
import type { SlowExpressionCache } from "./slow-values.ts";

export interface QueryDependencies {
  readonly clock: Clock;
  readonly random: Random;
  readonly memory?: SharedMemoryBudget | undefined;
  readonly use?: Pick<QueryResourceTracker, "examined"> | undefined;
  /**
   * Computes slow expressions in time slices. Omitted if the request has none, or cannot yield to
   * the event loop.
   */
  readonly slowValues?: SlowExpressionCache | undefined;
}

export interface QueryContextWithCounters extends QueryContext {
  /** The shared counters that reads increment. If omitted, each selection has its own counters. */
  readonly examined?: ExaminedCounts | undefined;
}

/**
 * Returns the context in which a request is evaluated: its time, collation, variables and memory.
 */
export function createQueryContext(
  { clock, random, memory, use, slowValues }: QueryDependencies,
  bucket: Bucket | undefined,
  request: Pick<BaseBucketRequest, "collation" | "let" | "now" | "maxTimeMs">,
): QueryContextWithCounters {
  const spec = request.collation ?? bucket?.settings.collation;
  const context = {
    now: request.now ?? clock.now(),
    collation: spec && collationOf(spec),
    random: () => random.next(),
    scriptMs: request.maxTimeMs || Number.POSITIVE_INFINITY,
    searchIndexes: bucket && compiledRulesOfBucket(bucket).searchIndexes,
    memory,
    examined: use?.examined,
  };
  const { let: given } = request;
  if (given === undefined) return context;
  const compute = (): QueryContext["variables"] => evaluateLetVariables(given, context);
  return { ...context, variables: slowValues?.getOrCompute("let", compute) ?? compute() };
}

/** Fixes the value of `$$NOW` for all requests that are derived from this one. */
export function withStatementTime<Request extends Pick<BaseBucketRequest, "bucket" | "now">>(
  request: Request,
  clock: Clock,
): Request {
  return { ...request, now: request.now ?? clock.now() };
}

const collations = new WeakMap<BsonDocument, { readonly collation: Collation | undefined }>();

/**
 * Returns the collation for a specification. Collators are slow to create, so each is cached as
 * long as its specification is alive.
 */
export function collationOf(spec: BsonDocument): Collation | undefined {
  const known = getOrCreate(collations, spec, () => ({ collation: makeCollation(spec) }));
  return known.collation;
}

export type DocumentQuerySpec = Pick<FindRequest, "filter" | "sort" | "skip" | "limit" | "hint">;

/**
 * How documents are counted: from the bucket's statistics, from an index alone, or by reading them.
 */
export type CountPlan =
  | { readonly kind: "figures" }
  | { readonly kind: "index"; readonly source: CandidateSource; readonly plan: ChosenQueryPlan }
  | { readonly kind: "documents"; readonly plan: ChosenQueryPlan | undefined };

/** The number of entries that explain reads from each source to find the best source. */
const EXPLAINED_ENTRIES = 200;

const everything: BsonDocument = new Map();
const blank = encodeDocument(everything);
const byDistance: BsonDocument = new Map([["distance", new Map([["$meta", "geoNearDistance"]])]]);

export class DocumentQueryExecutor {
  readonly filter: Filter;
  readonly order: SortOrder | undefined;
  /** The numbers of keys and documents examined. */
  readonly counts: ExaminedCounts;
  readonly #bucket: Bucket | undefined;
  readonly #request: DocumentQuerySpec;
  readonly #context: QueryContext;
  readonly #hint: Hint;
  /** The sort fields, if an index could provide their order. */
  readonly #sortFields: readonly SortField[] | undefined;
  readonly #isByDistance: boolean;
  #prepared: PreparedSources | undefined;

  /** If `bucket` is undefined, the selection is empty. */
  constructor(
    bucket: Bucket | undefined,
    request: DocumentQuerySpec,
    context: QueryContextWithCounters,
  ) {
    this.counts = context.examined ?? { keys: 0, documents: 0 };
    this.#bucket = bucket;
    this.#request = request;
    this.#context = context;
    const { filter = everything, sort, hint } = request;
    this.#hint = readHint(bucket, hint, sort);
    const compiled = compileFilter(filter, context);
    const { rebuilt } = this.#hint;
    this.filter = rebuilt === undefined ? compiled : withinIndex(compiled, rebuilt);
    const spec = this.#sortSpec(sort);
    this.order = spec && compileSort(spec, { ...context, filter: this.filter });
    const isFieldSort = spec !== undefined && ![...spec.values()].some(isDocument);
    this.#isByDistance = spec === byDistance;
    this.#sortFields = isFieldSort ? this.order?.fields : undefined;
  }

  /** Returns the effective sort. Without an explicit sort, $near orders by distance. */
  #sortSpec(sort: BsonDocument | undefined): BsonDocument | undefined {
    if (sort !== undefined && sort.size > 0) return sort.has("$natural") ? undefined : sort;
    return this.filter.distance === undefined ? undefined : byDistance;
  }

  plan({ isCount = false, limit = this.#request.limit } = {}): ChosenQueryPlan | undefined {
    return this.#bucket && choosePlan(this.#planRequest(this.#bucket, isCount, limit));
  }

  #planRequest(bucket: Bucket, isCount: boolean, limit = this.#request.limit): PlanRequest {
    return {
      bucket,
      filter: this.filter.node,
      collation: this.#context.collation,
      context: this.#context,
      sort: this.#sortFields,
      isByDistance: this.#isByDistance && !isCount,
      limit,
      hint: this.#hint.index,
      isReversed: this.#hint.isReversed,
      isCount,
      prepared: this.#prepared,
    };
  }

  /**
   * Calls `read` after a long $or has been planned in steps. The preparation of a request cannot do
   * that for a filter that a pipeline builds, or whose plan depends on variables.
   */
  afterPlanning<T>(read: () => PausableIterable<T>, isCount = false): PausableIterable<T> {
    if (this.#bucket === undefined || !hasManyBranches(this.filter.node)) return read();
    return this.#planAndRead(this.#planRequest(this.#bucket, isCount), read);
  }

  *#planAndRead<T>(request: PlanRequest, read: () => PausableIterable<T>): PausableIterable<T> {
    this.#prepared = yield* prepareChoice(request);
    yield* read();
  }

  #scan(view: ReadView, { id }: Bucket, sort?: ScanContext["sort"]): ScanContext {
    const { filter, counts } = this;
    const matchesAll = filter.node.kind === "always" && !this.#hint.rebuilt;
    return { view, bucketId: id, filter: matchesAll ? undefined : filter, counts, sort };
  }

  /** Returns the matching documents, with sort, skip and limit applied. */
  documents(view: ReadView, limit = this.#request.limit): PausableIterable<Buffer> {
    const plan = this.plan({ limit });
    const bucket = this.#bucket;
    if (plan === undefined || bucket === undefined) return [];
    const { order } = this;
    const { skip = 0 } = this.#request;
    const sort =
      order &&
      ((unsorted: PausableIterable<Buffer>): PausableIterable<Buffer> => {
        const count = limit && limit + skip;
        const { memory } = this.#context;
        return sortDocuments(unsorted, order, { count, memory });
      });
    const scan = this.#scan(view, bucket, sort);
    const natural = { bucket, read: plan.read, hint: this.#hint.index };
    const inserted = order === undefined ? tryCappedScan(natural, scan) : undefined;
    const source = skip > 0 && (order === undefined || plan.isSorted) && this.#exactSource(plan);
    if (source && inserted === undefined) {
      const own = narrowReadSetToMatches(scan);
      return skipAndLimit(
        documentsByIdKeys(skipAndLimit(candidateIdKeys(source, own), skip, undefined), own),
        0,
        limit,
      );
    }
    let documents = inserted ?? executeReadPlan(plan.read, scan);
    if (sort !== undefined && !plan.isSorted) documents = sort(documents);
    return skip === 0 && limit === undefined ? documents : skipAndLimit(documents, skip, limit);
  }

  /**
   * Returns the plan's source if all its candidates match, so that they can be counted or skipped
   * without being read.
   */
  #exactSource({ read }: ChosenQueryPlan): CandidateSource | undefined {
    const isSource = read.kind !== "document" && read.kind !== "race" && read.kind !== "near";
    return isSource && !this.#hint.rebuilt && allCandidatesMatchFilter(read) ? read : undefined;
  }

  /**
   * For a plan with competing candidate sources, returns the source that runs out of entries first,
   * or undefined if none does within `EXPLAINED_ENTRIES`.
   */
  shortestSource({ read }: ChosenQueryPlan, view: ReadView): CandidateSource | undefined {
    if (read.kind !== "race" || this.#bucket === undefined) return undefined;
    const scan = { ...this.#scan(view, this.#bucket), counts: { keys: 0, documents: 0 } };
    return createCompetingSourcesScan(read, scan).shortestWithin(EXPLAINED_ENTRIES);
  }

  distinctPlan(path: string): DistinctPlan | undefined {
    const { skip, limit } = this.#request;
    if (this.#bucket === undefined || skip || limit !== undefined || this.order) return undefined;
    return planDistinctScan(this.#planRequest(this.#bucket, false), path);
  }

  /** Returns a subset of the matching documents that contains every distinct value at `path`. */
  withDistinct(view: ReadView, path: string): PausableIterable<Buffer> {
    const plan = this.distinctPlan(path);
    if (plan === undefined || this.#bucket === undefined) return this.documents(view);
    return scanForDistinctValues(plan, narrowReadSetToMatches(this.#scan(view, this.#bucket)));
  }

  /** Returns a subset of documents() that has the first or the last document of each group. */
  withGroupEnds(view: ReadView, ends: GroupEnds): PausableIterable<Buffer> {
    const { skip, limit } = this.#request;
    const chosen = skip || limit !== undefined ? undefined : this.plan();
    const plan = chosen && planGroupEndsScan(chosen, ends);
    if (plan === undefined || this.#bucket === undefined) return this.documents(view);
    return scanGroupEnds(plan, narrowReadSetToMatches(this.#scan(view, this.#bucket)));
  }

  countPlan(): CountPlan {
    const matchesAll = this.filter.node.kind === "always" && this.#hint.mayLack !== true;
    if (matchesAll && this.#bucket !== undefined) return { kind: "figures" };
    const plan = this.plan({ isCount: true });
    const source = plan && this.#exactSource(plan);
    return plan && source ? { kind: "index", source, plan } : { kind: "documents", plan };
  }

  /**
   * Counts the matching documents and yields the count last. Before that it yields undefined
   * wherever the event loop may run.
   */
  *count(view: ReadView): PausableIterable<number> {
    const plan = this.countPlan();
    if (plan.kind === "figures") return yield this.#countFromStatistics(view);
    let count = 0;
    for (const match of this.#matchesBy(plan, view)) {
      if (match === undefined) yield undefined;
      else count++;
    }
    return yield count;
  }

  /**
   * Yields one item for each result, for callers that only count. The items may be empty documents,
   * in any order.
   */
  matches(view: ReadView): PausableIterable<Buffer> {
    return this.#matchesBy(this.countPlan(), view);
  }

  #matchesBy(plan: CountPlan, view: ReadView): PausableIterable<Buffer> {
    if (plan.kind === "figures") return blanks(this.#countFromStatistics(view));
    const bucket = this.#bucket;
    if (plan.plan === undefined || bucket === undefined) return [];
    const scan = narrowReadSetToMatches({ ...this.#scan(view, bucket), isCount: true });
    const all =
      plan.kind === "index"
        ? blanksFor(candidateIdKeys(plan.source, scan))
        : executeReadPlan(plan.plan.read, scan);
    const { skip = 0, limit } = this.#request;
    if (limit === 0) return [];
    return skip === 0 && limit === undefined ? all : skipAndLimit(all, skip, limit);
  }

  #countFromStatistics(view: ReadView): number {
    const { skip = 0, limit = Number.POSITIVE_INFINITY } = this.#request;
    const id = this.#bucket?.id;
    const all =
      id === undefined ? 0 : readBucketTotals(conflictViewForCount(view, id), id).documents;
    return Math.min(Math.max(all - skip, 0), limit);
  }
}

function* blanks(count: number): PausableIterable<Buffer> {
  for (let at = 1; at <= count; at++) {
    yield blank;
    if (at % DOCUMENTS_PER_TIME_SLICE === 0) yield undefined;
  }
}

function* blanksFor(items: PausableIterable<unknown>): PausableIterable<Buffer> {
  for (const item of items) yield item === undefined ? undefined : blank;
}

interface Hint {
  /** The name of the hinted index, or "$natural" for a collection scan. */
  readonly index: string | undefined;
  readonly isReversed?: boolean;
  /**
   * Whether the index is sparse or partial. Documents without an entry must then not be returned.
   */
  readonly mayLack?: boolean;
  /**
   * The hinted sparse or partial index, if it is being rebuilt. The documents are then scanned
   * instead.
   */
  readonly rebuilt?: CompiledIndexRules | undefined;
}

/** Restricts a filter to the documents that belong in the index. */
function withinIndex(filter: Filter, rules: CompiledIndexRules): Filter {
  const matches = (document: Buffer): boolean => {
    return filter.matches(document) && rules.storedKeysOf(document).length > 0;
  };
  return { ...filter, matches };
}

function readHint(
  bucket: Bucket | undefined,
  hint: string | BsonDocument | undefined,
  sort: BsonDocument | undefined,
): Hint {
  const natural = sort?.get("$natural") ?? (isDocument(hint) ? hint.get("$natural") : undefined);
  if (natural !== undefined) return { index: "$natural", isReversed: isNegative(natural) };
  if (hint === undefined || bucket === undefined) return { index: undefined };
  if (isDocument(hint) && hint.size === 0) return { index: undefined };
  if (hint === "_id_" || areEqual(hint, idKey)) return { index: "_id_" };
  const index = bucket.indexes.find(({ name, key }) => name === hint || areEqual(key, hint));
  const mayLack = index?.isSparse === true || index?.partialFilter !== undefined;
  // A hint of a hidden index reads the whole bucket, which is only right if the index has all of it.
  if (index !== undefined && !(index.isHidden && mayLack)) {
    const isRebuilt = mayLack && index.isRebuilding === true;
    const rules = isRebuilt ? compiledRulesOfBucket(bucket).indexes : [];
    return { index: index.name, mayLack, rebuilt: rules.find((each) => each.index === index) };
  }
  throw mqlError(
    "BadValue",
    "error processing query: planner returned error :: caused by :: " +
      "hint provided does not correspond to an existing index",
  );
}

const idKey: BsonDocument = new Map([["_id", 1]]);

function isNegative(value: BsonValue): boolean {
  return Number((value as { readonly value?: number } | null)?.value ?? value) < 0;
}
