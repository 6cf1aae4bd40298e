/**
 * An index is rebuilt if its entries were written with another version of the collation keys
 * (stored-collation.ts) or of its other keys (entriesVersionOf() in bucket.ts). It passes through
 * the states below. Queries do not read its entries until it is ready.
 *
 *   stale ──▶ rebuilding ──▶ ready
 *                        └─▶ ready, with duplicates: `error` names one. New ones are rejected.
 *
 * The index on collated ids starts as "rebuilding" in a bucket that an earlier release created.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import { must } from "../../base/assert.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { withIndex } from "./bucket.ts";
import type { Bucket, Index } from "./bucket.ts";
import { dropIndexEntries } from "./catalog.ts";
import type { BucketCatalog } from "./catalog.ts";
import { collatedIdIndex } from "./collated-id-index.ts";
import { indexBuildPositionKey, UNIQUE_CHECK_POSITION_PREFIX } from "./rows.ts";

/** Deletes the stale entries of a bucket's indexes, whose builds then start from the beginning. */
export function dropStaleIndexEntries(
  tx: Transaction,
  catalog: BucketCatalog,
  bucket: Bucket,
): void {
  let now = bucket;
  for (const index of bucket.indexes) {
    if (index.hasStaleEntries !== true) continue;
    dropIndexEntries(tx, index.id);
    now = withIndex(now, { ...index, hasStaleEntries: false, error: undefined });
  }
  if (now !== bucket) catalog.save(tx, now);
}

/** Defines the index on collated ids for a bucket that lacks it. The caller must build it. */
export function addCollatedIdIndex(tx: Transaction, catalog: BucketCatalog, bucket: Bucket): Index {
  const ready = collatedIdIndex(catalog.allocateId(tx), must(bucket.settings.collation));
  const index: Index = { ...ready, state: "building", isRebuilding: true };
  catalog.save(tx, withIndex(bucket, index));
  return index;
}

/** Whether an index must refuse duplicates, but does not have the entries of all documents yet. */
export function isIncompleteUniqueIndex(view: Pick<ReadView, "get">, index: Index): boolean {
  if (index.isRebuilding !== true || index.fields.length === 0) return false;
  if (!index.isUnique && !index.preparesUnique) return false;
  return (
    index.hasStaleEntries === true ||
    readIndexBuildPosition(view, index)?.startsWith(UNIQUE_CHECK_POSITION_PREFIX) !== true
  );
}

/** Whether a rebuild has found that a unique index has documents with the same key. */
export function rebuildFoundDuplicateKeys({ state, isUnique, error }: Index): boolean {
  return state === "ready" && isUnique && error !== undefined;
}

/** Returns the stored position of an index build, or undefined if it has made no progress. */
export function readIndexBuildPosition(
  view: Pick<ReadView, "get">,
  { id }: Pick<Index, "id">,
): string | undefined {
  const stored = view.get(indexBuildPositionKey(id));
  return stored && asBuffer(stored).toString("latin1");
}
