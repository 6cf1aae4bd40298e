/**
 * Scans ranges of an ordered map in both directions, and resolves key selectors.
 *
 * Ranges are half-open here: begin <= key < end. The successor of a key is that key plus a zero
 * byte.
 */
import type { Key } from "../../base/key.ts";
import { StepMeter } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { rangeWithStops } from "../../store/tombstone-limited-scan.ts";
import { rowKeyWithoutHash, hasHashedRowKey, decodeZMapEntry } from "./rows.ts";
import type { DecodedZMapEntry, ZMapKeyspace } from "./rows.ts";

/** The keys with begin <= key < end. An undefined bound leaves that side open. */
export interface ZMapKeyRange {
  readonly begin?: Key | undefined;
  readonly end?: Key | undefined;
}

export const keySelectors = [
  "first_greater_than",
  "first_greater_or_equal",
  "last_less_than",
  "last_less_or_equal",
] as const;

/** Selects a key by its position relative to a reference key. */
export type KeySelector = (typeof keySelectors)[number];

/**
 * Lazily yields the entries of a range, in ascending or descending key order. Among many deleted
 * rows it yields undefined, so that the caller can pause.
 */
export function* scanZMap(
  view: ReadView,
  space: ZMapKeyspace,
  options: ZMapKeyRange & { readonly reverse?: boolean },
): Iterable<DecodedZMapEntry | undefined> {
  const { begin = "", end, reverse = false } = options;
  if (end !== undefined && begin >= end) return;
  const until = end === undefined ? space.end : space.until(end);
  let group: DecodedZMapEntry[] = [];
  let groupKey: Key | undefined;
  for (const found of rangeWithStops(view, { start: space.from(begin), end: until }, { reverse })) {
    if (found === undefined) {
      yield undefined;
      continue;
    }
    const [row, bytes] = found;
    const long = hasHashedRowKey(row);
    if (groupKey !== undefined && (!long || rowKeyWithoutHash(row) !== groupKey)) {
      yield* sorted(group, reverse);
      group = [];
      groupKey = undefined;
    }
    const entry = decodeZMapEntry(row, bytes);
    // Check the bounds again: long keys are truncated in row keys, so the scan can return some just
    // outside the range.
    if (entry.key < begin || (end !== undefined && entry.key >= end)) continue;
    if (long) {
      groupKey = rowKeyWithoutHash(row);
      group.push(entry);
    } else {
      yield entry;
    }
  }
  yield* sorted(group, reverse);
}

/** Returns the first key that scanZMap() would yield. */
export function* firstZMapKey(...scan: Parameters<typeof scanZMap>): Steps<Key | undefined> {
  const meter = new StepMeter();
  for (const entry of scanZMap(...scan)) {
    if (entry !== undefined) return entry.key;
    if (meter.add(0)) yield;
  }
  return undefined;
}

export interface KeySelectorQuery {
  readonly key: Key;
  readonly selector: KeySelector;
  /** The range of keys that the caller may see, which contains `key`. Default: the whole map. */
  readonly within?: ZMapKeyRange | undefined;
}

/** Resolves a selector to a key. Returns undefined if no key matches. */
export function resolveKeySelector(
  view: ReadView,
  space: ZMapKeyspace,
  selected: KeySelectorQuery,
): Steps<Key | undefined> {
  return firstZMapKey(view, space, scanRangeForSelector(selected));
}

/** Returns the range and direction of a scan whose first result is the selected key. */
export function scanRangeForSelector({
  key,
  selector,
  within = {},
}: KeySelectorQuery): ZMapKeyRange & { readonly reverse: boolean } {
  const successorKey = `${key}\0`;
  switch (selector) {
    case "first_greater_or_equal":
      return { ...within, begin: key, reverse: false };
    case "first_greater_than":
      return { ...within, begin: successorKey, reverse: false };
    case "last_less_than":
      return { ...within, end: key, reverse: true };
    case "last_less_or_equal":
      return { ...within, end: successorKey, reverse: true };
  }
}

/** A range whose ends are given by selectors. */
export interface RangeWithSelectors extends ZMapKeyRange {
  /**
   * The selector for `begin`. The default, first_greater_or_equal, includes `begin` in the range.
   */
  readonly beginSelector?: KeySelector | undefined;
  /** The selector for `end`. The default, first_greater_than, includes `end` in the range. */
  readonly endSelector?: KeySelector | undefined;
  /** The range in which selectors search for keys. Default: the whole map. */
  readonly within?: ZMapKeyRange | undefined;
}

/**
 * Resolves both selectors to a half-open range. Returns undefined if the end selector finds no key.
 */
export function* resolveRangeSelectors(
  view: ReadView,
  space: ZMapKeyspace,
  range: RangeWithSelectors,
): Steps<ZMapKeyRange | undefined> {
  const { beginSelector = "first_greater_or_equal", endSelector = "first_greater_than" } = range;
  const { begin, end, within } = range;
  const first = within?.begin ?? "";
  const from =
    begin === undefined
      ? first
      : ((yield* boundOf(view, space, { key: begin, selector: beginSelector, within })) ?? first);
  if (end === undefined) return { begin: from };
  const until = yield* boundOf(view, space, { key: end, selector: endSelector, within });
  // If the end selector finds no key, it points before the start of the map, so the range is empty.
  return until === undefined ? undefined : { begin: from, end: until };
}

/** Converts a selector to a range bound. Only the last_… selectors need to read the map. */
function* boundOf(
  view: ReadView,
  space: ZMapKeyspace,
  selected: KeySelectorQuery,
): Steps<Key | undefined> {
  if (selected.selector === "first_greater_or_equal") return selected.key;
  if (selected.selector === "first_greater_than") return `${selected.key}\0`;
  return yield* resolveKeySelector(view, space, selected);
}

function sorted(group: DecodedZMapEntry[], reverse: boolean): DecodedZMapEntry[] {
  group.sort((a, b) => (a.key < b.key ? -1 : 1));
  return reverse ? group.toReversed() : group;
}
