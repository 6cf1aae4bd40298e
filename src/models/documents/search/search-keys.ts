/** The keys of text and geo indexes: what the rest of the model knows of both kinds. */
import type { Key } from "../../../base/key.ts";
import type { Index } from "../bucket.ts";
import type { RowRange } from "../rows.ts";
import { isTextKey } from "../text-definition.ts";
import { entriesVersionOf } from "./entries-version.ts";
import type { SearchConditions } from "./entry-groups.ts";
import { GeoKeys } from "./geo-keys.ts";
import { TextKeys } from "./text-keys.ts";

export interface SearchKeys {
  /** Never throws: a document from before the index may have anything. */
  keysOf(document: Buffer): readonly Key[];
  /** Throws for a document that the index refuses. `before` is its stored version. */
  check(document: Buffer, before?: Buffer): void;
  /** Whether the fields that the keys come from are the same in both documents. */
  hasSameSource(a: Buffer, b: Buffer): boolean;
  /**
   * Ranges of keys, in order, in which every document that matches has an entry, and perhaps
   * several. Undefined: the index does not help.
   */
  rangesFor(conditions: SearchConditions): readonly RowRange[] | undefined;
}

/** Undefined: the index is of another kind. */
export function searchKeysOf(index: Index): SearchKeys | undefined {
  if (entriesVersionOf(index.key) === undefined) return undefined;
  return isTextKey(index.key) ? new TextKeys(index) : new GeoKeys(index);
}
