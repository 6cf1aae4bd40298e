/** Selects the few buckets that DocumentService.start() must look at, so that its step stays short. */
import type { Bucket, Index } from "../../models/documents/bucket.ts";

/** Returns false only if the bucket has no collation, unfinished index or unfinished $out. */
export function needsStartupWork({ settings, indexes }: Bucket): boolean {
  if (settings.collation !== undefined || settings.others?.get("temp") === true) return true;
  return indexes.some((index) => index.collation !== undefined || isUnfinished(index));
}

function isUnfinished({ state, error, isRebuilding, hasStaleEntries }: Index): boolean {
  if (isRebuilding === true || hasStaleEntries === true) return true;
  return state !== "ready" || error !== undefined;
}
