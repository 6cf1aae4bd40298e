/**
 * Stores an index's collation with an extra field, `folding`, which identifies the version of the
 * code that converted strings to index keys. Entries from another version cannot be looked up, so
 * the index must then be rebuilt.
 *
 * The field is inside the collation because earlier versions reject unknown fields there. They
 * therefore return errors for the bucket instead of reading or writing incompatible entries.
 */
import type { BsonDocument } from "../../bson/types.ts";
import { FOLD_ALGORITHM_VERSION } from "../../mql/collation-fold.ts";
import { collationRuntimeVersion } from "../../ports/unicode-runtime.ts";

const FIELD = "folding";
const currentFolding = `${FOLD_ALGORITHM_VERSION}, ${collationRuntimeVersion}`;
/** Marks an index whose entries may come from several versions. It matches no version. */
const NO_FOLDING = "";

export interface StoredCollation {
  readonly collation: BsonDocument;
  /** Whether the entries were written with a different folding version than this process uses. */
  readonly isStale: boolean;
}

export function encodeCollation({ collation, isStale }: StoredCollation): BsonDocument {
  return new Map([...collation, [FIELD, isStale ? NO_FOLDING : currentFolding]]);
}

export function decodeCollation(stored: BsonDocument): StoredCollation {
  const collation = new Map([...stored].filter(([name]) => name !== FIELD));
  return { collation, isStale: stored.get(FIELD) !== currentFolding };
}
