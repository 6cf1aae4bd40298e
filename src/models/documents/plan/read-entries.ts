/** Scans the index entries of an access path, seeking past entries that cannot match. */
import type { Key } from "../../../base/key.ts";
import { partitionPoint } from "../../../base/partition-point.ts";
import { toDescendingKey } from "../../../bson/ordered-key.ts";
import { endOfOrderedKey } from "../../../bson/split-key.ts";
import type { RangeScanOptions, ReadView, Row } from "../../../store/base-tree.ts";
import { rangeWithStops } from "../../../store/tombstone-limited-scan.ts";
import {
  documentRowPrefix,
  indexEntryPrefix,
  ROW_PREFIX_BYTES,
  idKeyOffsetInIndexEntry,
} from "../rows.ts";
import type { RowRange } from "../rows.ts";
import type { AccessPath, IndexEntryFieldCheck } from "./access-path.ts";
import { prefixEnd } from "./key-ranges.ts";

/** The number of rows that take about as long to read as seeking with a new cursor. */
const SEEK_ROWS = 8;
/** After this many empty ranges in a row, a scan looks up the next entry of the index. */
const EMPTY_RANGES_MAX = 8;

/** The numbers of index keys and documents examined, which explain reports. */
export interface ExaminedCounts {
  keys: number;
  documents: number;
}

export interface BucketReadContext {
  readonly view: ReadView;
  readonly bucketId: number;
  readonly counts: ExaminedCounts;
  /** Whether a transaction records the keys that are read, in order to detect conflicts. */
  readonly tracksReads?: boolean | undefined;
}

export interface CandidateEntry {
  readonly idKey: Key;
  /**
   * A key that compares in sort order. It is undefined if not requested or a sort field is missing.
   */
  readonly sortKey: Key | undefined;
}

/**
 * A stream of index entries with about one item per row read. An item is undefined if its row
 * yields no candidate, which lets the consumer count the work and decide when to yield to the event
 * loop.
 */
export type CandidateEntries = Iterable<CandidateEntry | undefined>;

/** Yields the entries of an access path. Set `hasSortKeys` if they will be merged or sorted. */
export function* scanAccessPath(
  path: AccessPath,
  reading: BucketReadContext,
  hasSortKeys = false,
): CandidateEntries {
  const { rules, ranges, order, checks } = path;
  const head =
    rules === undefined ? documentRowPrefix(reading.bucketId) : indexEntryPrefix(rules.index.id);
  const ordered = order === "reverse" ? ranges.toReversed() : ranges;
  // Reading between the ranges could cause conflicts that the filter cannot rule out.
  const maySkip = rules !== undefined && reading.tracksReads !== true;
  let emptyCount = 0;
  for (let at = 0; at < ordered.length; at++) {
    const { start, end } = ordered[at] as RowRange;
    const span = { start: head + start, end: head + end };
    const rows =
      checks.length > 0
        ? rowsPassingEntryChecks(path, span, reading)
        : rowsInRange(path, span, reading);
    let isEmpty = true;
    for (const row of rows) {
      isEmpty = false;
      if (checks.length === 0 && row !== undefined) reading.counts.keys++;
      if (row === undefined) {
        yield undefined;
        continue;
      }
      const [key] = row;
      const idKey = key.slice(
        rules === undefined ? ROW_PREFIX_BYTES : idKeyOffsetInIndexEntry(key, row[1]),
      );
      yield { idKey, sortKey: hasSortKeys ? sortKeyOf(key, path) : undefined };
    }
    if (!isEmpty || ranges.length === 1) {
      if (emptyCount < EMPTY_RANGES_MAX) emptyCount = 0;
      continue;
    }
    yield undefined;
    if (!maySkip || ++emptyCount < EMPTY_RANGES_MAX || at + 2 >= ordered.length) continue;
    const next = firstRangeWithRows(path, { head, from: at + 1 }, reading.view);
    // As long as a lookup saves more than it costs, one empty range is enough for the next.
    if (next <= at + 2) emptyCount = 0;
    at = next - 1;
  }
}

/**
 * Returns the position, in scan order, of the first range that does not end before the next entry
 * of the index. The search starts at the range `from`.
 */
function firstRangeWithRows(
  { ranges, order }: AccessPath,
  { head, from }: { readonly head: Key; readonly from: number },
  view: ReadView,
): number {
  const reverse = order === "reverse";
  const first = ranges[reverse ? 0 : from] as RowRange;
  const last = ranges[ranges.length - 1 - (reverse ? from : 0)] as RowRange;
  // A deleted row counts as an entry, because stepping over many of them would take long.
  let deleted: Key | undefined;
  const stopsAtTombstone = (key: Key): boolean => {
    deleted = key;
    return true;
  };
  const options = { limit: 1, reverse, stopsAtTombstone };
  const [row] = view.range(head + first.start, head + last.end, options);
  const key = (row?.[0] ?? deleted)?.slice(head.length);
  if (key === undefined) return ranges.length;
  return reverse
    ? ranges.length - partitionPoint(ranges, ({ start }) => start <= key)
    : partitionPoint(ranges, ({ end }) => end <= key);
}

/**
 * Returns the rows in one range of an access path, without applying its entry checks. Among many
 * deleted rows, it also returns undefined, so that the query can pause.
 */
export function rowsInRange(
  path: AccessPath,
  span: RowRange & Pick<RangeScanOptions, "where">,
  { view }: BucketReadContext,
): Iterable<Row | undefined> {
  if (path.rules !== undefined || path.pointFields === 0) {
    return rangeWithStops(view, span, { reverse: path.order === "reverse", where: span.where });
  }
  const value = view.get(span.start);
  return value === undefined ? [] : [[span.start, value]];
}

/**
 * Yields the rows that pass the entry checks, and seeks past long runs of rows that cannot pass.
 * The consumer can also seek by passing a key to next().
 */
export function* rowsPassingEntryChecks(
  path: AccessPath,
  span: RowRange,
  reading: BucketReadContext,
): Generator<Row | undefined, void, Key | undefined> {
  const isReversed = path.order === "reverse";
  let { start, end } = span;
  seeking: while (start < end) {
    let skipped = 0;
    for (const row of rowsInRange(path, { start, end }, reading)) {
      if (row === undefined) {
        yield undefined;
        continue;
      }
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

/** Returns true if the entry passes the checks, and otherwise the key to continue the scan from. */
function check(row: Key, { fields, checks, order }: AccessPath): true | Key {
  let from = ROW_PREFIX_BYTES;
  let at = 0;
  for (const each of checks) {
    for (; at < each.at; at++) from = endOfOrderedKey(row, from, fields[at]?.isDescending === true);
    const isDescending = fields[at]?.isDescending === true;
    const key = row.slice(from, endOfOrderedKey(row, from, isDescending));
    const next = nextRange(key, each, order === "reverse");
    if (next === true) {
      if (each.test?.(isDescending ? toDescendingKey(key) : key) !== false) continue;
      // Seek past all entries with this field value, because they all fail the same test.
      const rejected = row.slice(0, from + key.length);
      return order === "reverse" ? rejected : prefixEnd(rejected);
    }
    const before = row.slice(0, from);
    if (order === "reverse") return before + (next?.end ?? "");
    return next === undefined ? prefixEnd(before) : before + next.start;
  }
  return true;
}

/**
 * Returns true if the key is in a range, and otherwise the next range in scan direction, if any.
 */
function nextRange(
  key: Key,
  { ranges }: IndexEntryFieldCheck,
  isReversed: boolean,
): true | RowRange | undefined {
  if (ranges === undefined) return true;
  const at = partitionPoint(ranges, ({ end }) => end <= key);
  const range = ranges[at];
  if (range !== undefined && range.start <= key) return true;
  return isReversed ? ranges[at - 1] : range;
}

/** Returns the start offset of each field of an entry, followed by the end of the last field. */
export function entryFieldOffsets(row: Key, { fields }: AccessPath): readonly number[] {
  const starts = [ROW_PREFIX_BYTES];
  for (const [at, { isDescending }] of fields.entries()) {
    starts.push(endOfOrderedKey(row, starts[at] as number, isDescending));
  }
  return starts;
}

function sortKeyOf(row: Key, path: AccessPath): Key | undefined {
  const { sortParts } = path;
  if (sortParts === undefined) return undefined;
  const starts = entryFieldOffsets(row, path);
  let sortKey = "";
  for (const { at, isOpposite } of sortParts) {
    const key = row.slice(starts[at], starts[at + 1]);
    sortKey += isOpposite ? toDescendingKey(key) : key;
  }
  return sortKey;
}
