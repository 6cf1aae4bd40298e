/** Finds documents that have the same key in an index. */
import type { Key } from "../../base/key.ts";
import { readField } from "../../bson/read.ts";
import type { BsonValue } from "../../bson/types.ts";
import type { PausableIterable } from "../../mql/steps.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { readDocumentByIdKey } from "./bucket-writer.ts";
import { indexEntryPrefix, idKeyOffsetInIndexEntry, rowRangeOfPrefix } from "./rows.ts";

/** The number of entries that the scan reads before it yields to other work. */
const STEP_ROWS = 128;

export interface DuplicateKeyDocument {
  readonly id: BsonValue;
  /** Whether this document starts a group. Documents with the same key are consecutive. */
  readonly isFirst: boolean;
}

export function* findDuplicates(
  view: ReadView,
  { bucketId, indexId }: { readonly bucketId: number; readonly indexId: number },
): PausableIterable<DuplicateKeyDocument> {
  const duplicate = (idKey: Key, isFirst: boolean): DuplicateKeyDocument => {
    const document = readDocumentByIdKey(view, bucketId, idKey);
    return { id: (document && readField(document, "_id")) ?? null, isFirst };
  };
  const { start, end } = rowRangeOfPrefix(indexEntryPrefix(indexId));
  let lastKey = "";
  let rows = 0;
  /** The id key of the previous document, as long as no other document shares its index key. */
  let alone: Key | undefined;
  for (const [row, value] of view.range(start, end)) {
    if (++rows % STEP_ROWS === 0) yield undefined;
    const at = idKeyOffsetInIndexEntry(row, value);
    const key = row.slice(0, at);
    const idKey = row.slice(at);
    if (key !== lastKey) {
      lastKey = key;
      alone = idKey;
      continue;
    }
    if (alone !== undefined) yield duplicate(alone, true);
    alone = undefined;
    yield duplicate(idKey, false);
  }
}
