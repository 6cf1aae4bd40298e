/**
 * The deleted ranges of a memtable. They are [start, end) ranges that neither overlap nor touch,
 * and they hide the rows of all lower layers. A model may delete tens of thousands of small ranges
 * between two flushes, so the ranges are kept in an ordered tree that maps start to end. An end of
 * null means that there is no upper bound.
 *
 * Scans look up the visible range at or next to a key, and seek to it (layered-view.ts).
 */
import type { Key } from "../base/key.ts";
import { TreeCursor, treeCeiling, treeFloor } from "./ordered-tree.ts";
import type { OrderedTree, TreeNode } from "./ordered-tree.ts";

/** An immutable set of deleted ranges. */
export type DeletedRanges = TreeNode<Key | null>;

/** The keys with start <= key < end. An undefined `end` means that there is no upper bound. */
export interface RowKeyRange {
  readonly start: Key;
  readonly end: Key | undefined;
}

/**
 * Returns whether `key` is in a deleted range, given the end of the last range that starts at or
 * before it.
 */
export function isKeyInDeletedRange(floorEnd: Key | null | undefined, key: Key): boolean {
  return floorEnd === null || (floorEnd !== undefined && key < floorEnd);
}

/** Adds a range, merging it with those that it overlaps or touches. */
export function addDeletedRange(
  ranges: OrderedTree<Key | null>,
  start: Key,
  end: Key | undefined,
): void {
  // Most ranges touch no other, which two lookups show without a cursor.
  const next = treeCeiling(ranges.current, start);
  const endsBeforeNext = next === undefined || (end !== undefined && end < next);
  if (endsBeforeNext && !reaches(ranges.floor(start), start))
    return void ranges.set(start, end ?? null);
  const cursor = new TreeCursor(ranges.current);
  let isMerged = false;
  let from = start;
  let to: Key | null = end ?? null;
  cursor.seekBefore(start);
  if (cursor.key !== undefined && reaches(cursor.value, start)) from = cursor.key;
  for (cursor.seek(from); cursor.key !== undefined; cursor.next()) {
    if (to !== null && cursor.key > to) break;
    to = later(to, cursor.value ?? null);
    isMerged = true;
  }
  // Appending "\0" makes the bound inclusive, because a range that starts exactly at `to` was
  // merged too.
  if (isMerged) ranges.deleteRange(from, to === null ? undefined : to + "\0", ignore);
  ranges.set(from, to);
}

function reaches(end: Key | null | undefined, key: Key): boolean {
  return end === null || (end !== undefined && end >= key);
}

function later(a: Key | null, b: Key | null): Key | null {
  if (a === null || b === null) return null;
  return a > b ? a : b;
}

function ignore(): void {}

/** Returns the first part of the key range `span` that no deleted range in `sets` covers. */
export function firstUndeletedRange(
  sets: readonly DeletedRanges[],
  span: RowKeyRange,
): RowKeyRange | undefined {
  let start = span.start;
  for (let moved = true; moved;) {
    moved = false;
    for (const ranges of sets) {
      const end = treeFloor(ranges, start);
      if (end === null) return undefined;
      if (end === undefined || start >= end) continue;
      start = end;
      moved = true;
    }
  }
  if (span.end !== undefined && start >= span.end) return undefined;
  let end = span.end;
  for (const ranges of sets) {
    const cursor = new TreeCursor(ranges);
    cursor.seek(start);
    if (cursor.key !== undefined && (end === undefined || cursor.key < end)) end = cursor.key;
  }
  return { start, end };
}

/** Returns the last part of the key range `span` that no deleted range in `sets` covers. */
export function lastUndeletedRange(
  sets: readonly DeletedRanges[],
  span: RowKeyRange,
): RowKeyRange | undefined {
  let end = span.end;
  for (let moved = true; moved;) {
    moved = false;
    for (const ranges of sets) {
      const cursor = new TreeCursor(ranges);
      cursor.seekBefore(end);
      if (cursor.key === undefined) continue;
      const covers = cursor.value === null || (end !== undefined && reaches(cursor.value, end));
      if (!covers) continue;
      end = cursor.key;
      moved = true;
    }
  }
  if (end !== undefined && end <= span.start) return undefined;
  let start = span.start;
  for (const ranges of sets) {
    const cursor = new TreeCursor(ranges);
    cursor.seekBefore(end);
    if (cursor.key !== undefined && cursor.value && cursor.value > start) start = cursor.value;
  }
  return { start, end };
}
