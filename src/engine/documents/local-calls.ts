/** Implements `RoutableDocumentOperations` for the documents that are stored on this shard. */
import { readBucketTotals } from "../../models/documents/bucket-totals.ts";
import { indexEntryPrefix, rowRangeOfPrefix } from "../../models/documents/rows.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";
import { runAggregation, distinctValuesOfPipeline, scanDocuments } from "./aggregate-documents.ts";
import { bucketNotFoundError } from "./bucket-manager.ts";
import type { RoutableDocumentOperations } from "./document-calls.ts";
import type {
  BucketStats,
  FindRequest,
  MaybePromise,
  UpdateOrDeleteRequest,
} from "./documents-api.ts";
import { explainDocumentQuery } from "./explain.ts";
import { findNearestDocuments } from "./find-vectors.ts";
import type { VectorSearchDependencies } from "./find-vectors.ts";
import { IndexOptionUpdater } from "./index-changes.ts";
import { backfillIndexesOnShard } from "./index-definitions.ts";
import type { IndexRebuildScheduler } from "./index-rebuild-scheduler.ts";
import { insertDocuments } from "./insert-documents.ts";
import { withFilterPreparation } from "./large-filters.ts";
import {
  checkBucketConsistency,
  countDocuments,
  distinctValues,
  findDocuments,
} from "./read-documents.ts";
import { SlowExpressionCache } from "./slow-values.ts";
import { deleteDocuments, findAndModify, updateDocuments } from "./update-documents.ts";
import type { UpdateDependencies } from "./update-documents.ts";
import { explicitIndexesOf } from "../../models/documents/collated-id-index.ts";

/** The number of entries that are sampled to estimate the size of an index. */
const SAMPLE_ENTRIES = 100;

type LocalCallDependencies = VectorSearchDependencies & UpdateDependencies;

export function createLocalDocumentOperations(
  deps: LocalCallDependencies,
  rebuilds: IndexRebuildScheduler,
): RoutableDocumentOperations {
  const indexChanges = new IndexOptionUpdater(deps);
  const update = withFilterPreparation(
    deps,
    "write",
    withSlowExpressionRetry(deps, updateDocuments),
  );
  const modify = withFilterPreparation(deps, "write", withSlowExpressionRetry(deps, findAndModify));
  return {
    stats: (context, { bucket }) => statsOf(deps, context, bucket),
    check: (context, { bucket, maxTimeMs }) => {
      return checkBucketConsistency(deps, context, { bucket, maxTimeMs });
    },
    insert: (context, request) => {
      const write = { bucket: request.bucket, isWhole: request.isAtomic === true };
      return rebuilds.guard(context, write, () => insertDocuments(deps, context, request));
    },
    find: withFilterPreparation(deps, "read", withSlowExpressionRetry(deps, findDocuments)),
    scan: withFilterPreparation(deps, "read", (context, request) =>
      scanDocuments(deps, context, request),
    ),
    aggregate: withFilterPreparation(deps, "read", withSlowExpressionRetry(deps, runAggregation)),
    count: withFilterPreparation(deps, "read", (context, request) =>
      countDocuments(deps, context, request),
    ),
    distinct: withFilterPreparation(deps, "read", (context, request) =>
      distinctValues(deps, context, request),
    ),
    distinctResults: withFilterPreparation(
      deps,
      "read",
      withSlowExpressionRetry(deps, distinctValuesOfPipeline),
    ),
    update: (context, request) => {
      const { bucket, maxTimeMs, isMulti } = request;
      const write = { bucket, maxTimeMs, isWhole: !isMulti };
      return rebuilds.guard(context, write, () => update(context, request));
    },
    delete: withFilterPreparation(deps, "write", withSlowExpressionRetry(deps, deleteDocuments)),
    findAndModify: (context, request) => {
      const { bucket, maxTimeMs } = request;
      const single = { ...request, isMulti: false };
      const write = { bucket, maxTimeMs, isWhole: true };
      return rebuilds.guard(context, write, () => modify(context, single));
    },
    explain: withFilterPreparation(deps, "read", (context, request) =>
      explainDocumentQuery(deps, context, request),
    ),
    searchVectors: withFilterPreparation(deps, "read", (context, request) =>
      findNearestDocuments(deps, context, request),
    ),
    fillIndexes: (context, request) => backfillIndexesOnShard(deps, context, request),
    changeIndex: (context, request) => indexChanges.change(context, request.bucket, request),
  };
}

type Pausable = FindRequest & Partial<Pick<UpdateOrDeleteRequest, "isUpsert" | "isMulti">>;

/**
 * Wraps a call so that a slow expression aborts it. The expression is then computed in time slices,
 * and the call restarts. See slow-values.ts.
 */
function withSlowExpressionRetry<Request extends Pausable, T>(
  deps: LocalCallDependencies,
  run: (
    deps: LocalCallDependencies,
    context: SessionCallContext,
    request: Request,
  ) => MaybePromise<T>,
): (context: SessionCallContext, request: Request) => MaybePromise<T> {
  // V8 clones an object at once, but a spread with a further field copies the fields one by one.
  const template = { ...deps, slowValues: deps.slowValues };
  return (context, request) => {
    const { isUpsert = false, isMulti, projection } = request;
    const isProjectedWrite = isMulti !== undefined && projection !== undefined;
    const hasAny = request.let !== undefined || isUpsert || isProjectedWrite;
    if (!hasAny || context.isAtomic) return run(deps, context, request);
    const own = { ...template };
    own.slowValues = new SlowExpressionCache(deps);
    const deadline = deps.buckets.locks.deadlineOf(request.maxTimeMs);
    return own.slowValues.run(context, () => run(own, context, request), deadline);
  };
}

function statsOf(
  { buckets }: LocalCallDependencies,
  context: SessionCallContext,
  name: string,
): BucketStats {
  const view = context.view();
  const namespace = buckets.namespaceOf(context);
  const bucket = namespace && buckets.findAny(view, namespace, name);
  if (bucket === undefined) throw bucketNotFoundError(`${context.namespaceName}.${name}`);
  const { documents, bytes } = readBucketTotals(view, bucket.id);
  const indexes = explicitIndexesOf(bucket).map((index) => ({
    name: index.name,
    bytes: Math.round(documents * averageEntry(view, index.id)),
  }));
  return { documents, bytes, indexes };
}

/** Returns the average size in bytes of a sample of the index's entries. */
function averageEntry(view: ReadView, indexId: number): number {
  const { start, end } = rowRangeOfPrefix(indexEntryPrefix(indexId));
  let count = 0;
  let bytes = 0;
  for (const [row, value] of view.range(start, end, { limit: SAMPLE_ENTRIES })) {
    count++;
    bytes += row.length + value.length;
  }
  return count === 0 ? 0 : bytes / count;
}
