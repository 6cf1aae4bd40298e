/** Implements the document calls by routing each to the shards that have its bucket. */
import { META_SHARD } from "../../cluster/slot-map.ts";
import { allSettledOrThrow } from "../../engine/common/all-settled-or-throw.ts";
import { compileAggregate } from "../../engine/documents/aggregate-documents.ts";
import type { RoutableDocumentOperations } from "../../engine/documents/document-calls.ts";
import type { MaybePromise } from "../../engine/documents/documents-api.ts";
import { withStatementTime } from "../../engine/documents/document-query-executor.ts";
import { collectDistinctValues } from "../../engine/documents/read-documents.ts";
import { andThen } from "../../engine/documents/maybe-promise.ts";
import type { SessionCallContext } from "../../engine/sessions/call-context.ts";
import { bucketMovedError, isOnlyOnShard } from "../../models/documents/placement.ts";
import type { BucketCallRouter, RoutedBucketContext } from "./bucket-call-router.ts";
import { insertIntoDividedBucket } from "./divided-insert.ts";
import { DividedBucketReader } from "./divided-bucket-reader.ts";
import { DividedBucketWriter } from "./divided-bucket-writer.ts";
import type {
  DocumentCallName,
  DocumentRequestOf,
  DocumentResultOf,
} from "./document-shard-dependencies.ts";
import { ShardPipelineInputs } from "./shard-inputs.ts";
import { routePipeline, pipelineUsesOtherShards } from "./cross-shard-pipeline.ts";

/**
 * Creates the document calls that route to a bucket's shards. `beforeInsert` runs before each
 * insert or upsert, and can create a missing bucket on another shard.
 */
export function createRoutedDocumentCalls(
  routes: BucketCallRouter,
  beforeInsert: (context: SessionCallContext, bucket: string) => void,
): RoutableDocumentOperations {
  const reads = new DividedBucketReader(routes);
  const writes = new DividedBucketWriter(routes, reads);
  const routed = <Name extends DocumentCallName>(
    name: Name,
    divided: (
      target: RoutedBucketContext,
      request: DocumentRequestOf<Name>,
    ) => MaybePromise<DocumentResultOf<Name>>,
  ) => {
    return (context: SessionCallContext, request: DocumentRequestOf<Name>) => {
      if (name === "insert" || ("isUpsert" in request && request.isUpsert === true)) {
        beforeInsert(context, request.bucket);
      }
      return routes.route(context, { name, request }, (target) =>
        divided(target, withStatementTime(request, routes.host.clock)),
      );
    };
  };
  const calls: RoutableDocumentOperations = {
    stats: routed("stats", reads.stats.bind(reads)),
    check: routed("check", reads.check.bind(reads)),
    find: routed("find", reads.find.bind(reads)),
    scan: routed("scan", reads.scan.bind(reads)),
    count: routed("count", reads.count.bind(reads)),
    distinct: routed("distinct", reads.distinct.bind(reads)),
    explain: routed("explain", reads.explain.bind(reads)),
    searchVectors: routed("searchVectors", reads.searchVectors.bind(reads)),
    insert: routed("insert", (target, request) => insertIntoDividedBucket(routes, target, request)),
    update: routed("update", writes.update.bind(writes)),
    delete: routed("delete", writes.delete.bind(writes)),
    findAndModify: routed("findAndModify", (target, request) => {
      return writes.writeOne(target, { name: "findAndModify", request });
    }),
    fillIndexes: routed("fillIndexes", async (target, request) => {
      await routes.writeToParts(target, () => reads.scatter(target, "fillIndexes", request));
    }),
    aggregate: (context, request) => routePipeline({ routes, reads, calls }, context, request),
    distinctResults: (context, request) => {
      const { host } = routes;
      const { path, maxTimeMs } = request;
      if (!pipelineUsesOtherShards(host, context, request)) {
        return host.calls.distinctResults(context, request);
      }
      if (context.isAtomic) throw bucketMovedError(request.bucket);
      const { collation } = compileAggregate(host.parts, context, request).environment;
      const parts = { ...host.parts, context, maxTimeMs, inputs: new ShardPipelineInputs() };
      const open = () => parts.inputs.lazily(() => calls.aggregate(context, request));
      return collectDistinctValues(parts, open, { path, collation });
    },
    changeIndex: (context, request) => {
      const checked = routes.retrying(context, request.bucket, () => {
        const target = request.isUnique === true ? routes.find(context, request.bucket) : undefined;
        if (target === undefined || isOnlyOnShard(target.bucket, META_SHARD)) return undefined;
        return allSettledOrThrow(
          reads.scatter(target, "changeIndex", { ...request, isDryRun: true }),
        );
      });
      return andThen(checked, () => routes.host.calls.changeIndex(context, request));
    },
  };
  return calls;
}
