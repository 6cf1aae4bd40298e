/**
 * The definition of a text or geo index records the version of the code that wrote its entries. The
 * index is rebuilt if that version differs from the running code or is missing, as in software
 * versions that stored no entries.
 */
import type { BsonDocument } from "../../../bson/types.ts";
import { CELL_MAPPING_VERSION } from "../../../mql/filter/geo/geo-cell-grid.ts";
import { TERM_EXTRACTION_VERSION } from "../../../mql/filter/text/words.ts";
import { unicodeVersion } from "../../../ports/unicode-runtime.ts";

/** Returns the current version for a text or geo key pattern, or undefined for other indexes. */
export function searchIndexFormatVersion(key: BsonDocument): string | undefined {
  const kinds = [...key.values()];
  if (kinds.includes("text")) return `words ${TERM_EXTRACTION_VERSION}, unicode ${unicodeVersion}`;
  return kinds.includes("2dsphere") || kinds.includes("2d")
    ? `cells ${CELL_MAPPING_VERSION}`
    : undefined;
}
