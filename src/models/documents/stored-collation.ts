/**
 * The collation of an index as its definition stores it: with `folding`, which names the code that
 * made its entries. Entries of another folding cannot be looked up, so the index must be rebuilt.
 *
 * The field is inside the collation because earlier versions refuse unknown fields there. So they
 * return errors for the bucket, instead of reading or writing entries that they fold differently.
 */
import type { BsonDocument } from "../../bson/types.ts";
import { FOLD_VERSION } from "../../mql/collation-fold.ts";
import { unicodeRuntime } from "../../ports/unicode-runtime.ts";

const FIELD = "folding";
const currentFolding = `${FOLD_VERSION}, ${unicodeRuntime}`;
/** Of entries that may be mixed: no process takes them for its own. */
const NO_FOLDING = "";

export interface StoredCollation {
  readonly collation: BsonDocument;
  /** The entries were not made by the folding of this process. */
  readonly isStale: boolean;
}

export function encodeCollation({ collation, isStale }: StoredCollation): BsonDocument {
  return new Map([...collation, [FIELD, isStale ? NO_FOLDING : currentFolding]]);
}

export function decodeCollation(stored: BsonDocument): StoredCollation {
  const collation = new Map([...stored].filter(([name]) => name !== FIELD));
  return { collation, isStale: stored.get(FIELD) !== currentFolding };
}
