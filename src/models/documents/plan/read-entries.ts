/** Reads the entries on an access path. */
import type { Key } from "../../../base/key.ts";
import { partitionPoint } from "../../../base/partition-point.ts";
import { invertedKey } from "../../../bson/ordered-key.ts";
import { endOfKey } from "../../../bson/split-key.ts";
import type { RangeOptions, ReadView, Row } from "../../../store/base-tree.ts";
import { documentsHead, entriesHead, HEAD_BYTES, idKeyAt } from "../rows.ts";
import type { RowRange } from "../rows.ts";
import type { AccessPath, EntryCheck } from "./access-path.ts";
import { after } from "./key-ranges.ts";

/** Starting a new cursor costs about as much as reading so many rows. */
const SEEK_ROWS = 8;

/** What was read, for explain. */
export interface ReadCounts {
  keys: number;
  documents: number;
}

export interface Reading {
  readonly view: ReadView;
  readonly bucketId: number;
  readonly counts: ReadCounts;
}

export interface Entry {
  readonly idKey: Key;
  /** Keys are in the order of the sort; undefined: the entry lacks some of its fields. */
  readonly sortKey: Key | undefined;
}

/**
 * Each item stands for about one row that was read: undefined for one that leads to no document.
 * The reader decides when others have a turn.
 */
export type Entries = Iterable<Entry | undefined>;

/** `hasSortKeys`: the entries will be merged or sorted. */
export function* entriesOn(path: AccessPath, reading: Reading, hasSortKeys = false): Entries {
  const { rules, ranges, order, checks } = path;
  const head = rules === undefined ? documentsHead(reading.bucketId) : entriesHead(rules.index.id);
  for (const { start, end } of order === "reverse" ? ranges.toReversed() : ranges) {
    const span = { start: head + start, end: head + end };
    const rows = checks.length > 0 ? checkedRows(path, span, reading) : rowsIn(path, span, reading);
    let isEmpty = true;
    for (const row of rows) {
      isEmpty = false;
      if (checks.length === 0) reading.counts.keys++;
      if (row === undefined) {
        yield undefined;
        continue;
      }
      const [key] = row;
      const idKey = key.slice(rules === undefined ? HEAD_BYTES : idKeyAt(key, row[1]));
      yield { idKey, sortKey: hasSortKeys ? sortKeyOf(key, path) : undefined };
    }
    if (isEmpty && ranges.length > 1) yield undefined;
  }
}

/** The rows in one range of a path, unchecked. */
export function rowsIn(
  path: AccessPath,
  span: RowRange & Pick<RangeOptions, "where">,
  { view }: Reading,
): Iterable<Row> {
  if (path.rules !== undefined || path.pointFields === 0) {
    const { start, end, where } = span;
    return view.range(start, end, { reverse: path.order === "reverse", where });
  }
  const value = view.get(span.start);
  return value === undefined ? [] : [[span.start, value]];
}

/**
 * The rows that pass the checks. It seeks past long stretches of rows that cannot, and to the bound
 * that is passed to next().
 */
export function* checkedRows(
  path: AccessPath,
  span: RowRange,
  reading: Reading,
): Generator<Row | undefined, void, Key | undefined> {
  const isReversed = path.order === "reverse";
  let { start, end } = span;
  seeking: while (start < end) {
    let skipped = 0;
    for (const row of rowsIn(path, { start, end }, reading)) {
      reading.counts.keys++;
      if (row[0] < start || row[0] >= end) {
        if (++skipped === SEEK_ROWS) continue seeking;
        continue;
      }
      skipped = 0;
      const outcome = check(row[0], path);
      const bound = (yield outcome === true ? row : undefined) ?? outcome;
      if (bound === true) continue;
      if (isReversed) end = bound;
      else start = bound;
      if (start >= end) return;
    }
    return;
  }
}

/** Whether an entry passes; or, if it does not, the bound of the rows that may come next. */
function check(row: Key, { fields, checks, order }: AccessPath): true | Key {
  let from = HEAD_BYTES;
  let at = 0;
  for (const each of checks) {
    for (; at < each.at; at++) from = endOfKey(row, from, fields[at]?.isDescending === true);
    const isDescending = fields[at]?.isDescending === true;
    const key = row.slice(from, endOfKey(row, from, isDescending));
    const next = nextRange(key, each, order === "reverse");
    if (next === true) {
      if (each.test?.(isDescending ? invertedKey(key) : key) !== false) continue;
      // All entries with this value fail the test.
      const rejected = row.slice(0, from + key.length);
      return order === "reverse" ? rejected : after(rejected);
    }
    const before = row.slice(0, from);
    if (order === "reverse") return before + (next?.end ?? "");
    return next === undefined ? after(before) : before + next.start;
  }
  return true;
}

/** True: the key is in a range. Otherwise the next range in the direction of reading, if any. */
function nextRange(
  key: Key,
  { ranges }: EntryCheck,
  isReversed: boolean,
): true | RowRange | undefined {
  if (ranges === undefined) return true;
  const at = partitionPoint(ranges, ({ end }) => end <= key);
  const range = ranges[at];
  if (range !== undefined && range.start <= key) return true;
  return isReversed ? ranges[at - 1] : range;
}

/** Where each field of an entry begins, and where the last one ends. */
export function fieldStarts(row: Key, { fields }: AccessPath): readonly number[] {
  const starts = [HEAD_BYTES];
  for (const [at, { isDescending }] of fields.entries()) {
    starts.push(endOfKey(row, starts[at] as number, isDescending));
  }
  return starts;
}

function sortKeyOf(row: Key, path: AccessPath): Key | undefined {
  const { sortParts } = path;
  if (sortParts === undefined) return undefined;
  const starts = fieldStarts(row, path);
  let sortKey = "";
  for (const { at, isOpposite } of sortParts) {
    const key = row.slice(starts[at], starts[at + 1]);
    sortKey += isOpposite ? invertedKey(key) : key;
  }
  return sortKey;
}
