/** Computes the index keys of a write before its operation, and lists the entries that they change. */
import { must } from "../../base/assert.ts";
import { isCronosError } from "../../base/errors.ts";
import { compiledRulesOfBucket } from "../../models/documents/bucket-rules.ts";
import { documentIdKey } from "../../models/documents/bucket-writer.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import type { EntryChange, PreparedEntries } from "../../models/documents/prepared-entries.ts";
import type { Pausable } from "../../mql/steps.ts";

/** A draft causes a flush, so slices are used only where one step would exceed 60 ms. */
const SLICED_ENTRIES_MIN = 24_000;
const UNIQUE_ENTRY_WEIGHT = 3;

export interface DocumentWrite extends Pick<PreparedEntries, "before" | "after"> {
  readonly bucket: Bucket;
}

/** Counts only the entries whose keys are prepared. */
export function hasManyEntries(writes: readonly DocumentWrite[]): boolean {
  let count = 0;
  for (const { index, added, removed } of writes.flatMap(preparedChangesOf))
    count += (added.length + removed.length) * (index.isUnique ? UNIQUE_ENTRY_WEIGHT : 1);
  return count >= SLICED_ENTRIES_MIN;
}

export function preparedChangesOf({ bucket, before, after }: DocumentWrite): EntryChange[] {
  const idKey = documentIdKey(must(before ?? after));
  return compiledRulesOfBucket(bucket).withEntries.flatMap((rules) => {
    const { index } = rules;
    // The operation may have to complete such an index before it can look for duplicates.
    if (index.isRebuilding === true && (index.isUnique || index.preparesUnique)) return [];
    const change = rules.preparedChangeOf(before, after);
    return change ? [{ index, idKey, added: change.added, removed: change.removed }] : [];
  });
}

/** The keys belong to these Buffer objects, and to this version of the bucket's definition. */
export function* prepareKeys(
  { bucket, before, after }: DocumentWrite,
  earlier?: DocumentWrite,
): Pausable<void> {
  try {
    for (const rules of compiledRulesOfBucket(bucket).withEntries) {
      if (earlier !== undefined) rules.reuse(earlier, { before, after });
      yield* rules.prepare(before, after);
    }
  } catch (error) {
    // The operation reports that an index rejects the document.
    if (!isCronosError(error)) throw error;
  }
}
