/** The common interface through which the document model uses text and geo indexes. */
import type { Key } from "../../../base/key.ts";
import type { Pausable } from "../../../mql/steps.ts";
import type { Index } from "../bucket.ts";
import type { RowRange } from "../rows.ts";
import { isTextKeyPattern } from "../text-definition.ts";
import { searchIndexFormatVersion } from "./index-format-version.ts";
import type { SearchConditions } from "./entry-groups.ts";
import { GeoKeyExtractor } from "./geo-keys.ts";
import { TextKeyExtractor } from "./text-keys.ts";

export interface SearchKeyExtractor {
  /**
   * Returns the document's keys. It never throws, as documents older than the index may be invalid.
   */
  keysOf(document: Buffer): readonly Key[];
  /** Works like keysOf(), but can pause. */
  keysInSteps(document: Buffer): Pausable<readonly Key[]>;
  /** Throws if the index rejects the document. `before` is the document's stored version. */
  check(document: Buffer, before?: Buffer): void;
  /** Does the slow part of check() for this Buffer object in advance. */
  prepareCheck?(document: Buffer): Pausable<void>;
  /** Whether the fields that the keys come from are the same in both documents. */
  hasSameSource(a: Buffer, b: Buffer): boolean;
  /**
   * Returns sorted key ranges in which every matching document has at least one entry, or undefined
   * if the index cannot help.
   */
  rangesFor(conditions: SearchConditions): readonly RowRange[] | undefined;
}

/** Returns the key extractor for a text or geo index, or undefined for other indexes. */
export function createSearchKeyExtractor(index: Index): SearchKeyExtractor | undefined {
  if (searchIndexFormatVersion(index.key) === undefined) return undefined;
  return isTextKeyPattern(index.key) ? new TextKeyExtractor(index) : new GeoKeyExtractor(index);
}
