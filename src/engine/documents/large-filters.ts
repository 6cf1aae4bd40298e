/**
 * Prepares the large filters of a request in time slices, before the request reads or writes
 * anything. Compiling and planning cannot pause, but then find their slow parts in caches.
 */
import { isCronosError } from "../../base/errors.ts";
import { isDocument } from "../../bson/types.ts";
import type { BsonDocument } from "../../bson/types.ts";
import { compiledRulesOfBucket } from "../../models/documents/bucket-rules.ts";
import { prepareAccessPaths } from "../../models/documents/plan/access-path.ts";
import { collectFilterConditions } from "../../models/documents/plan/conditions.ts";
import { isLargeFilter, prepareFilter } from "../../mql/filter/prepare-filter.ts";
import type { Pausable } from "../../mql/steps.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";
import { collationOf } from "./document-query-executor.ts";
import type { AggregateRequest, FindRequest, MaybePromise } from "./documents-api.ts";
import type { DocumentWriteDependencies } from "./insert-documents.ts";
import { andThen } from "./maybe-promise.ts";
import { runSyncOrInTimeSlices } from "./slow-values.ts";

type FilteredRequest = FindRequest & Partial<Pick<AggregateRequest, "pipeline">>;
type Call<Request, T> = (context: SessionCallContext, request: Request) => MaybePromise<T>;

/** Wraps a call so that its large filters are prepared first. */
export function withFilterPreparation<Request extends FilteredRequest, T>(
  deps: DocumentWriteDependencies,
  access: "read" | "write",
  call: Call<Request, T>,
): Call<Request, T> {
  return (context, request) => {
    if (!filtersOf(request).some(isLargeFilter) || context.isAtomic) return call(context, request);
    const isOrdered = access === "write" && context.isAutocommit;
    if (access === "write" && !request.pausesIfLarge) return call(context, request);
    // The function of an exclusive transaction may be waiting for a call behind the gate.
    if (isOrdered && deps.shard.retryPriorities.hasExclusive) return call(context, request);
    const deadline = deps.buckets.locks.deadlineOf(request.maxTimeMs);
    const steps = prepareRequest(deps, context, request);
    const prepared = runSyncOrInTimeSlices(steps, deps, { context, deadline });
    if (prepared === undefined) return call(context, request);
    const run = () => {
      if (deadline === undefined) return call(context, request);
      // A limit of 0 would mean no limit.
      const maxTimeMs = Math.max(1, Math.ceil(deadline - deps.clock.monotonic()));
      return call(context, { ...request, maxTimeMs });
    };
    const gate = request.pausesIfLarge;
    if (isOrdered) return writeWhenPrepared(deps, context, { prepared, gate, write: run });
    // A read has no view yet, so the client's later writes must wait too.
    return typeof gate === "object" ? gate.after(prepared, async () => run()) : prepared.then(run);
  };
}

interface PausedWrite<T> {
  readonly prepared: Promise<void>;
  readonly gate: FilteredRequest["pausesIfLarge"];
  readonly write: () => MaybePromise<T>;
}

/** Keeps the client's later calls, and the closing of the database, behind a write that has paused. */
function writeWhenPrepared<T>(
  { shard }: DocumentWriteDependencies,
  context: SessionCallContext,
  { prepared, gate, write }: PausedWrite<T>,
): Promise<T> {
  const ready = prepared.then(() =>
    shard.retryPriorities.exclusive === undefined ? context.room() : undefined,
  );
  const start = async (): Promise<T> =>
    shard.retryPriorities.exclusive === undefined ? write() : andThen(context.room(), write);
  // Nothing waits for it if the database is already closing.
  ready.catch(() => {});
  return shard.longWrites.run(() =>
    typeof gate === "object" ? gate.after(ready, start) : ready.then(start),
  );
}

function filtersOf({ filter, pipeline }: FilteredRequest): readonly BsonDocument[] {
  if (pipeline === undefined) return filter === undefined ? [] : [filter];
  return pipeline
    .map((stage) => (isDocument(stage) ? stage.get("$match") : undefined))
    .filter(isDocument);
}

function* prepareRequest(
  { buckets }: DocumentWriteDependencies,
  context: SessionCallContext,
  request: FilteredRequest,
): Pausable<void> {
  try {
    const namespace = buckets.namespaceOf(context);
    const bucket = namespace && buckets.findAny(context.view(), namespace, request.bucket);
    const spec = request.collation ?? bucket?.settings.collation;
    const collation = spec && collationOf(spec);
    for (const filter of filtersOf(request).filter(isLargeFilter)) {
      const node = yield* prepareFilter(
        filter,
        bucket !== undefined || request.pipeline !== undefined,
      );
      if (bucket === undefined) continue;
      const conditions = collectFilterConditions(node);
      yield* prepareAccessPaths(compiledRulesOfBucket(bucket).indexes, { conditions, collation });
    }
  } catch (error) {
    // The call reports an invalid request itself, so that it chooses among several errors as usual.
    if (!isCronosError(error) || error.kind === "internal") throw error;
  }
}
