/** The common interface through which the document model uses text and geo indexes. */
import type { Key } from "../../../base/key.ts";
import type { Index } from "../bucket.ts";
import type { RowRange } from "../rows.ts";
import { isTextKey } from "../text-definition.ts";
import { entriesVersionOf } from "./entries-version.ts";
import type { SearchConditions } from "./entry-groups.ts";
import { GeoKeys } from "./geo-keys.ts";
import { TextKeys } from "./text-keys.ts";

export interface SearchKeys {
  /**
   * Returns the document's keys. It never throws, as documents older than the index may be invalid.
   */
  keysOf(document: Buffer): readonly Key[];
  /** Throws if the index rejects the document. `before` is the document's stored version. */
  check(document: Buffer, before?: Buffer): void;
  /** Whether the fields that the keys come from are the same in both documents. */
  hasSameSource(a: Buffer, b: Buffer): boolean;
  /**
   * Returns sorted key ranges in which every matching document has at least one entry, or undefined
   * if the index cannot help.
   */
  rangesFor(conditions: SearchConditions): readonly RowRange[] | undefined;
}

/** Returns the key extractor for a text or geo index, or undefined for other indexes. */
export function searchKeysOf(index: Index): SearchKeys | undefined {
  if (entriesVersionOf(index.key) === undefined) return undefined;
  return isTextKey(index.key) ? new TextKeys(index) : new GeoKeys(index);
}
