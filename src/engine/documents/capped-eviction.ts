/** Evicts the documents that an insert into a capped bucket has left, because they would take long. */
import type { Bucket } from "../../models/documents/bucket.ts";
import type { UpkeepBacklog } from "../../ports/upkeep-backlog.ts";
import type { IndexBuilderDependencies } from "./index-builder.ts";

/** Evicts one batch. Returns the number of documents, which is 0 once the bucket is within its limits. */
export function evictExcess(
  { shard, buckets, namespaceName }: IndexBuilderDependencies,
  { namespaceId: id, name: bucketName }: Pick<Bucket, "namespaceId" | "name">,
  backlog: UpkeepBacklog,
): Promise<number> {
  return shard.executeUpkeep(backlog, (tx) => {
    const bucket = buckets.catalog.find(tx, id, bucketName);
    const name = namespaceName(id);
    if (bucket === undefined || bucket.isRemoved || name === undefined) return 0;
    tx.useReserve();
    return buckets.write(tx, { namespace: { id, name }, bucket }, (writer) => {
      writer.evictExcess();
      return writer.counts.deleted;
    });
  });
}
