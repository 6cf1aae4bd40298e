/**
 * Determines whether and how index entries can satisfy a sort. The _id at the end of each entry
 * counts as the last field of the index.
 */
import type { Key } from "../../../base/key.ts";
import { toDescendingKey, missingValueKey, orderedKeyOfRaw } from "../../../bson/ordered-key.ts";
import { findElement } from "../../../bson/read.ts";
import { bsonTypes } from "../../../bson/types.ts";
import type { SortField } from "../../../mql/sort-order.ts";
import type { IndexField } from "../bucket.ts";
import type { IndexBounds } from "./field-bounds.ts";

export type ScanDirection = "forward" | "reverse";

/** The location of a sort field in an index entry. */
export interface SortFieldPosition {
  /** The position of the field in the index. */
  readonly at: number;
  /** Whether the index orders the field in the opposite direction to the sort. */
  readonly isOpposite: boolean;
}

/** Locates the sort fields in an entry. Returns undefined if entries do not determine the order. */
export function locateSortFields(
  fields: readonly IndexField[],
  bounds: IndexBounds,
  sort: readonly SortField[],
): readonly SortFieldPosition[] | undefined {
  const parts: SortFieldPosition[] = [];
  for (const { path, isDescending } of sort) {
    const at = fields.findIndex((field) => field.path === path);
    const field = fields[at];
    if (field === undefined || (field.isMultikey && !hasAllElements(fields, bounds, at))) {
      return undefined;
    }
    parts.push({ at, isOpposite: field.isDescending !== isDescending });
    // Stop at _id: it is unique, so later sort fields cannot affect the order.
    if (path === "_id") break;
  }
  return parts;
}

/**
 * Returns whether the scan sees every element of an array field. An array sorts by its first
 * element in sort order, which is the document's first entry only if no entry is skipped.
 */
function hasAllElements(fields: readonly IndexField[], bounds: IndexBounds, at: number): boolean {
  if (bounds[at] !== undefined || fields[at]?.path.includes(".") === true) return false;
  return fields.every(({ isMultikey }, other) => other === at || !isMultikey);
}

/**
 * Returns the scan direction that yields sort order, if any. `isFixed` returns whether the query
 * restricts a field to a single value.
 */
export function scanDirectionForSort(
  parts: readonly SortFieldPosition[],
  isFixed: (at: number) => boolean,
): ScanDirection | undefined {
  let isReversed: boolean | undefined;
  let next = 0;
  for (const { at, isOpposite } of parts) {
    if (isFixed(at)) continue;
    while (next < at && isFixed(next)) next++;
    isReversed ??= isOpposite;
    if (next++ !== at || isReversed !== isOpposite) return undefined;
  }
  return isReversed === true ? "reverse" : "forward";
}

/**
 * Computes the sort key that the document's index entry would have. Returns undefined if a sort
 * path contains an array.
 */
export function documentSortKey(document: Buffer, sort: readonly SortField[]): Key | undefined {
  let sortKey = "";
  for (const { path, isDescending } of sort) {
    const key = scalarKeyAt(document, path);
    if (key === undefined) return undefined;
    sortKey += isDescending ? toDescendingKey(key) : key;
    if (path === "_id") break;
  }
  return sortKey;
}

function scalarKeyAt(document: Buffer, path: string): Key | undefined {
  const names = path.split(".");
  for (let depth = 0, at = 0; ;) {
    const found = findElement(document, at, Buffer.from(names[depth++] as string));
    if (found?.type === bsonTypes.array) return undefined;
    if (found !== undefined && depth === names.length) return orderedKeyOfRaw(found);
    if (found?.type !== bsonTypes.document) return missingValueKey;
    ({ at } = found);
  }
}
