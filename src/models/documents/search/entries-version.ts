/**
 * The definition of a text or geo index names the code that made its entries. If that differs from
 * this process, or is missing as in releases that stored no entries, the index is rebuilt.
 */
import type { BsonDocument } from "../../../bson/types.ts";
import { CELLS_VERSION } from "../../../mql/filter/geo/cell-space.ts";
import { WORDS_VERSION } from "../../../mql/filter/text/words.ts";
import { unicodeVersion } from "../../../ports/unicode-runtime.ts";

/** Undefined: the key is that of another kind of index. */
export function entriesVersionOf(key: BsonDocument): string | undefined {
  const kinds = [...key.values()];
  if (kinds.includes("text")) return `words ${WORDS_VERSION}, unicode ${unicodeVersion}`;
  return kinds.includes("2dsphere") || kinds.includes("2d") ? `cells ${CELLS_VERSION}` : undefined;
}
