/** Finds and reports duplicate _ids in a database whose shards are all open in this process. */
import { CronosError } from "../../base/errors.ts";
import { getOrCreate, pushToMapList } from "../../base/maps.ts";
import { preparedTransactionPrefix, rowsWithPrefix } from "../../engine/layout/rows.ts";
import { findDuplicateIds } from "../../models/documents/duplicate-ids.ts";
import type { DuplicateId } from "../../models/documents/duplicate-ids.ts";
import { documentRowPrefix } from "../../models/documents/rows.ts";
import { KeyRangeSet } from "../../shard/retry-priorities.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { readPreparedTransactionHeader } from "../transactions/prepared-writes.ts";

/** The maximum number of ids per bucket in the error message. The error's details list all ids. */
const LISTED_MAX = 1_000;

/**
 * Returns the duplicate _ids, except for documents that a prepared transaction writes. A shard key
 * change that was interrupted after its commit decision leaves the document on both shards until
 * the old shard finishes it.
 */
export function findConfirmedDuplicateIds(viewOf: (shard: number) => ReadView): DuplicateId[] {
  const prepared = new Map<number, KeyRangeSet[]>();
  const preparedOn = (shard: number): KeyRangeSet[] => {
    return getOrCreate(prepared, shard, () => {
      const rows = rowsWithPrefix(viewOf(shard), preparedTransactionPrefix);
      return Array.from(
        rows,
        ([, row]) => new KeyRangeSet(readPreparedTransactionHeader(row).held?.writes),
      );
    });
  };
  return findDuplicateIds(viewOf).filter(({ bucket, idKey, shards }) => {
    const row = new KeyRangeSet({ keys: [documentRowPrefix(bucket.id) + idKey], ranges: [] });
    return !shards.some((shard) => preparedOn(shard).some((writes) => writes.overlaps(row)));
  });
}

export function duplicateIdsError(
  duplicates: readonly Pick<DuplicateId, "namespace" | "bucket" | "id">[],
  advice: string,
): CronosError {
  const byBucket = new Map<string, string[]>();
  for (const { namespace, bucket, id } of duplicates) {
    pushToMapList(byBucket, `${namespace}.${bucket.name}`, id);
  }
  const lists = Array.from(byBucket, ([name, ids]) => {
    const rest = ids.length > LISTED_MAX ? ` and ${ids.length - LISTED_MAX} more` : "";
    return `'${name}' with _id ${ids.slice(0, LISTED_MAX).join(", ")}${rest}`;
  });
  const text = `Several shards have a document of ${lists.join("; and of ")}. ${advice}`;
  const details = { duplicateIds: Object.fromEntries(byBucket) };
  return new CronosError("ALREADY_EXISTS", text, { details });
}
