/** Describes the plan of a query in the format of MongoDB's explain command. */
import type { BsonArray, BsonDocument, BsonValue } from "../../bson/types.ts";
import type { AccessPath } from "../../models/documents/plan/access-path.ts";
import type { ChosenQueryPlan } from "../../models/documents/plan/choose-plan.ts";
import { sourceOfAccessPath } from "../../models/documents/plan/find-sources.ts";
import { isInSortOrder } from "../../models/documents/plan/source.ts";
import type { CandidateSource } from "../../models/documents/plan/source.ts";
import { isTextKeyPattern } from "../../models/documents/text-definition.ts";
import type { VectorQuery } from "../../mql/pipeline/pipeline.ts";
import type { PausableIterable } from "../../mql/steps.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";
import { compileAggregate, isCountOnlyPipeline } from "./aggregate-documents.ts";
import type { ExplainRequest, ExplainResult, MaybePromise } from "./documents-api.ts";
import { findVectorSearchIndex, runVectorSearchStage } from "./find-vectors.ts";
import type { VectorStageContext, VectorSearchDependencies } from "./find-vectors.ts";
import { compileFindQuery } from "./read-documents.ts";
import type { DocumentReadDependencies } from "./read-documents.ts";
import { DocumentQueryExecutor } from "./document-query-executor.ts";
import { TimeSlicedReader } from "./time-sliced-reader.ts";

export function explainDocumentQuery(
  deps: DocumentReadDependencies,
  context: SessionCallContext,
  request: ExplainRequest,
): MaybePromise<ExplainResult> {
  const memory = deps.use?.memoryOfCursor(request.allowDiskUse) ?? deps.memory;
  // Omit the shared usage tracker (`use`), so that this query counts its examined keys and
  // documents separately from other queries.
  const query = queryOf({ ...deps, memory, use: undefined }, context, request);
  const { selection, isCount } = query;
  const { distinctPath } = request;
  const { vectors } = query;
  const chosen =
    (distinctPath === undefined ? undefined : distinctPlans(query, distinctPath)) ??
    (isCount ? countPlans : findPlans)(query, context.view());
  const plans = vectors === undefined ? chosen : vectorPlans(vectors, chosen);
  if (request.isRun !== true) return plans;
  const { clock } = deps;
  const began = clock.monotonic();
  const countsBefore = { ...selection.counts };
  let documentsReturned = 0;
  const open = (view: ReadView): PausableIterable<unknown> => {
    if (vectors !== undefined) return runVectorSearchStage(view, vectors.query, vectors);
    if (distinctPath !== undefined) return selection.withDistinct(view, distinctPath);
    return isCount ? selection.matches(view) : selection.documents(view);
  };
  const reader = new TimeSlicedReader<Buffer>({ ...deps, context, open });
  const reading = reader.read({
    take: () => {
      documentsReturned++;
      return "more";
    },
    // A long read that began on writes that were not yet durable starts again in a snapshot.
    clear: () => {
      documentsReturned = 0;
      Object.assign(selection.counts, countsBefore);
    },
  });
  const result = (): ExplainResult => ({
    ...plans,
    keysExamined: selection.counts.keys,
    documentsExamined: selection.counts.documents,
    documentsReturned,
    durationMs: clock.monotonic() - began,
  });
  return reading === undefined ? result() : reading.then(result);
}

interface Query {
  readonly selection: DocumentQueryExecutor;
  readonly asked: {
    readonly sort?: BsonDocument | undefined;
    readonly skip?: number | undefined;
    readonly limit?: number | undefined;
  };
  readonly isCount: boolean;
  /** The $vectorSearch stage, if any. `selection` then holds the stage's filter. */
  readonly vectors?: VectorStageContext & { readonly query: VectorQuery };
}

function queryOf(
  deps: VectorSearchDependencies,
  context: SessionCallContext,
  request: ExplainRequest,
): Query {
  if (!("pipeline" in request)) {
    const { selection } = compileFindQuery(deps, context, request);
    return { selection, asked: request, isCount: request.isCount === true };
  }
  const { bucket, environment, pipeline } = compileAggregate(deps, context, request);
  if (pipeline.start.kind === "vectors") {
    const { query } = pipeline.start;
    const selection = new DocumentQueryExecutor(bucket, { filter: query.filter }, environment);
    const current = { images: deps.images, context };
    const vectors = {
      query,
      bucket,
      environment: { ...environment, examined: selection.counts },
      current,
    };
    return { selection, asked: {}, isCount: false, vectors };
  }
  const start = pipeline.start.kind === "documents" ? pipeline.start : {};
  const selection = new DocumentQueryExecutor(
    bucket,
    { ...start, hint: request.hint },
    environment,
  );
  return { selection, asked: start, isCount: isCountOnlyPipeline(pipeline) };
}

function findPlans({ selection, asked }: Query, view: ReadView): ExplainResult {
  const { winner, rejectedPlans, isSorted } = readStages(selection, selection.plan(), view);
  let winningPlan = winner;
  if (asked.sort !== undefined && selection.order !== undefined && !isSorted) {
    winningPlan = stage("SORT", { sortPattern: asked.sort, inputStage: winningPlan });
  }
  if (asked.skip) winningPlan = stage("SKIP", { skipAmount: asked.skip, inputStage: winningPlan });
  if (asked.limit) {
    winningPlan = stage("LIMIT", { limitAmount: asked.limit, inputStage: winningPlan });
  }
  return { winningPlan, rejectedPlans };
}

function vectorPlans(
  { query, bucket }: NonNullable<Query["vectors"]>,
  filterPlans: ExplainResult,
): ExplainResult {
  const { index: indexName, field: path, count: limit, filter } = query;
  const isThere = bucket !== undefined && findVectorSearchIndex(bucket, query) !== undefined;
  const input = filter === undefined ? {} : { filter, inputStage: filterPlans.winningPlan };
  const search = stage("VECTOR_SEARCH", { indexName, path, limit, exact: true, ...input });
  return { winningPlan: isThere ? search : stage("EOF"), rejectedPlans: [] };
}

function countPlans({ selection }: Query, view: ReadView): ExplainResult {
  const count = selection.countPlan();
  if (count.kind === "figures") {
    return { winningPlan: stage("RECORD_STORE_FAST_COUNT"), rejectedPlans: [] };
  }
  const { winner, rejectedPlans } = readStages(selection, count.plan, view);
  const inputStage =
    count.kind === "index" && count.source.kind === "path"
      ? stage("COUNT_SCAN", indexFields(count.source.path))
      : winner;
  return { winningPlan: stage("COUNT", { inputStage }), rejectedPlans };
}

function distinctPlans({ selection }: Query, path: string): ExplainResult | undefined {
  const plan = selection.distinctPlan(path);
  if (plan === undefined) return undefined;
  const inputStage = stage("DISTINCT_SCAN", indexFields(plan.path));
  return { winningPlan: stage("FETCH", { inputStage }), rejectedPlans: [] };
}

interface ReadStages {
  readonly winner: BsonDocument;
  readonly rejectedPlans: BsonArray;
  readonly isSorted: boolean;
}

function readStages(
  selection: DocumentQueryExecutor,
  plan: ChosenQueryPlan | undefined,
  view: ReadView,
): ReadStages {
  const only = (winner: BsonDocument): ReadStages => {
    return { winner, rejectedPlans: [], isSorted: plan?.isSorted ?? true };
  };
  if (plan === undefined) return only(stage("EOF"));
  const { read } = plan;
  if (read.kind === "document") return only(stage("IDHACK", { indexName: "_id_" }));
  if (read.kind === "near") {
    const { key: keyPattern, name: indexName } = read.rules.index;
    const name = `GEO_NEAR_${read.search.field.kind.toUpperCase()}`;
    const winner = stage("FETCH", { inputStage: stage(name, { keyPattern, indexName }) });
    return { ...only(winner), rejectedPlans: read.others.map(sourceStages) };
  }
  if (read.kind !== "race") return only(sourceStages(read));
  // The planner chooses among these sources while the query runs, so report the likely winner.
  const { sources, inOrder } = read;
  const all = [...sources, ...inOrder.map(sourceOfAccessPath)];
  const best = selection.shortestSource(plan, view) ?? all.find(isInSortOrder) ?? onlyOf(all);
  if (best === undefined) {
    const inputStages = sources.map(sourceStages).map((each) => each.get("inputStage") ?? each);
    const winner = stage("FETCH", { inputStage: stage("AND_HASH", { inputStages }) });
    return { winner, rejectedPlans: [], isSorted: false };
  }
  const rejectedPlans = all.filter((each) => each !== best).map(sourceStages);
  return { winner: sourceStages(best), rejectedPlans, isSorted: isInSortOrder(best) };
}

function onlyOf<T>(items: readonly T[]): T | undefined {
  return items.length === 1 ? items[0] : undefined;
}

function sourceStages(source: CandidateSource): BsonDocument {
  if (source.kind === "path") return pathStages(source.path);
  if (source.kind === "merge") {
    return stage("SORT_MERGE", { inputStages: source.paths.map(pathStages) });
  }
  const inputStages = source.parts.map(sourceStages);
  const [first = stage("EOF")] = inputStages;
  return source.kind === "union" && inputStages.length > 0 ? stage("OR", { inputStages }) : first;
}

function stage(name: string, fields: Readonly<Record<string, BsonValue>> = {}): BsonDocument {
  return new Map<string, BsonValue>([["stage", name], ...Object.entries(fields)]);
}

function pathStages(path: AccessPath): BsonDocument {
  const direction = path.order === "reverse" ? "backward" : "forward";
  const isById = path.boundFields > 0 || path.sortParts !== undefined || path.isHinted === true;
  if (path.rules === undefined && !isById) return stage("COLLSCAN", { direction });
  const inputStage = stage("IXSCAN", { ...indexFields(path), direction });
  const fetch = stage("FETCH", { inputStage });
  const index = path.rules?.index;
  if (index === undefined || !isTextKeyPattern(index.key)) return fetch;
  return stage("TEXT_MATCH", { indexName: index.name, inputStage: fetch });
}

function indexFields({ rules, hasDoubles }: AccessPath): Readonly<Record<string, BsonValue>> {
  if (rules === undefined) {
    return { keyPattern: new Map([["_id", 1]]), indexName: "_id_", isMultiKey: false };
  }
  const { key: keyPattern, name: indexName, isUnique, isSparse, partialFilter } = rules.index;
  const isPartial = partialFilter !== undefined;
  return { keyPattern, indexName, isMultiKey: hasDoubles, isUnique, isSparse, isPartial };
}
