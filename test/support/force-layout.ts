/** Patches all databases in this process to use the bucket layout selected in test-layout.ts. */
import { must } from "../../src/base/assert.ts";
import { DocumentService } from "../../src/engine/documents/document-service.ts";
import { andThen } from "../../src/engine/documents/maybe-promise.ts";
import { bucketsInPipeline } from "../../src/engine/operations/pipeline-resources.ts";
import type { SessionCallContext } from "../../src/engine/sessions/call-context.ts";
import { BucketCatalog } from "../../src/models/documents/catalog.ts";
import { hashedKeyPattern } from "../../src/models/documents/placement.ts";
import { ShardedDocumentService } from "../../src/sharding/documents/sharded-documents.ts";
import { LAYOUT_SHARDS, testLayout } from "./test-layout.ts";

const divided = { shards: [...Array(LAYOUT_SHARDS).keys()], key: hashedKeyPattern(["_id"]) };
const { createIndexesWithin, beginIndexes, changeIndex, aggregate } = DocumentService.prototype;
const { save } = BucketCatalog.prototype;
let created = 0;

export function forceLayout(): void {
  ShardedDocumentService.prototype.newLayout = () => {
    return testLayout === "divided" ? divided : { shards: [1 + (created++ % 2)] };
  };
  if (testLayout === "divided") keepUniqueWhole();
}

/** Keeps a bucket on one shard if it has a unique index or is the target of $out. */
function keepUniqueWhole(): void {
  BucketCatalog.prototype.save = function (tx, bucket) {
    const isWhole = bucket.placement === divided && hasUnique(bucket.indexes);
    save.call(this, tx, isWhole ? { ...bucket, placement: { shards: [1] } } : bucket);
  };
  DocumentService.prototype.createIndexesWithin = function (context, request) {
    const moved = gather(this, context, hasUnique(request.indexes) ? request.bucket : "");
    return andThen(moved, () => createIndexesWithin.call(this, context, request));
  };
  DocumentService.prototype.beginIndexes = function (context, bucket, indexes) {
    const moved = gather(this, context, hasUnique(indexes) ? bucket : "");
    return andThen(moved, () => beginIndexes.call(this, context, bucket, indexes));
  };
  DocumentService.prototype.changeIndex = function (context, bucket, change) {
    const moved = gather(this, context, change.preparesUnique === true ? bucket : "");
    return andThen(moved, () => changeIndex.call(this, context, bucket, change));
  };
  DocumentService.prototype.aggregate = function (context, request) {
    const last = request.pipeline.filter((stage) => stage instanceof Map && stage.has("$out"));
    const moved = gather(this, context, bucketsInPipeline(last)[0]?.bucket ?? "");
    return andThen(moved, () => aggregate.call(this, context, request));
  };
}

function hasUnique(indexes: readonly { readonly isUnique?: boolean | undefined }[]): boolean {
  return indexes.some(({ isUnique }) => isUnique);
}

function gather(
  documents: DocumentService,
  context: SessionCallContext,
  name: string,
): Promise<void> | undefined {
  if (name === "" || !documents.findBucket(context, name)?.layout.key) return undefined;
  const { placer } = must(documents.shardParts.parts.buckets.router) as ShardedDocumentService;
  return placer?.place({ namespaceId: context.namespace.id, name }, 1);
}
