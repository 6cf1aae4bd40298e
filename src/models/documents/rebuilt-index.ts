/**
 * The states of an index that is built again, because its entries have another folding
 * (stored-collation.ts) or version (search/entries-version.ts). In the first two states queries do
 * not read its entries.
 *
 *   stale ──▶ rebuilding ──▶ ready
 *                        └─▶ ready, with duplicates: `error` names one. New ones are refused.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { withIndex } from "./bucket.ts";
import type { Bucket, Index } from "./bucket.ts";
import { dropEntries } from "./catalog.ts";
import type { BucketCatalog } from "./catalog.ts";
import { buildKey, CHECKING } from "./rows.ts";

/** Deletes the stale entries of a bucket's indexes, whose builds then start from the beginning. */
export function dropStaleEntries(tx: Transaction, catalog: BucketCatalog, bucket: Bucket): void {
  let now = bucket;
  for (const index of bucket.indexes) {
    if (index.hasStaleEntries !== true) continue;
    dropEntries(tx, index.id);
    now = withIndex(now, { ...index, hasStaleEntries: false, error: undefined });
  }
  if (now !== bucket) catalog.save(tx, now);
}

/** Whether an index must refuse duplicates, but does not have the entries of all documents yet. */
export function lacksUniqueEntries(view: Pick<ReadView, "get">, index: Index): boolean {
  if (index.isRebuilding !== true || index.fields.length === 0) return false;
  if (!index.isUnique && !index.preparesUnique) return false;
  return index.hasStaleEntries === true || reachedBy(view, index)?.startsWith(CHECKING) !== true;
}

/** Whether a rebuild has found that a unique index has documents with the same key. */
export function hasDuplicates({ state, isUnique, error }: Index): boolean {
  return state === "ready" && isUnique && error !== undefined;
}

/** Where the build of an index is; undefined: at its beginning. */
export function reachedBy(
  view: Pick<ReadView, "get">,
  { id }: Pick<Index, "id">,
): string | undefined {
  const stored = view.get(buildKey(id));
  return stored && asBuffer(stored).toString("latin1");
}
