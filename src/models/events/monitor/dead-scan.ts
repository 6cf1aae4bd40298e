/**
 * Searches the dead letters of several groups in order of their time of death, a slice at a time.
 */
import { globMatches } from "../../../base/glob.ts";
import { Heap } from "../../../base/heap.ts";
import { encodeKeyU48, KEY_U48_MAX } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { SCAN_TOMBSTONES_MAX } from "../../../store/tombstone-limited-scan.ts";
import type { EventMatcher } from "../changes/select.ts";
import type { DeadLetterIndexEntry } from "../groups/dead-counts.ts";
import {
  deadLetterIndexEntryKey,
  decodeDeadLetterIndexEntry,
  deletedDeadLetterIndexEntry,
} from "../groups/dead-index.ts";
import type { LocatedDeadLetter } from "../groups/dead-index.ts";
import { normalizeErrorMessage } from "../groups/normalize-error-message.ts";
import type { Group } from "../groups/group.ts";
import { decodeFailedEvent } from "../groups/retry.ts";
import { deadLetterKey, deadLetterIndexPrefix, prefixUpperBound } from "../topics/rows.ts";

/**
 * The work budget of one scanDeadLetterSlice() call, and the cost of reading a dead letter. Reading
 * one index row costs 1.
 */
const SLICE_WORK = 2048;
const LETTER_WORK = 4;
const LETTER_BYTES_PER_WORK = 1024;

export interface DeadLetterScanQuery {
  readonly groups: readonly Group[];
  /** The range of times of death to search. */
  readonly from: number;
  readonly to: number;
  /** A glob pattern for the whole error. */
  readonly error: string | undefined;
  /** An exact error pattern, as returned by normalizeErrorMessage(). */
  readonly pattern: string | undefined;
  readonly matches: EventMatcher | undefined;
  readonly reverse: boolean;
}

/** The position of the last dead letter that was examined. Group ids are unique across topics. */
export type DeadLetterCursor = readonly [
  deadAt: number,
  groupId: number,
  partition: number,
  offset: number,
];

export interface DeadLetterMatch extends LocatedDeadLetter {
  readonly group: Group;
}

export interface DeadLetterScanProgress {
  readonly scanned: number;
  readonly isOver: boolean;
  readonly next: DeadLetterCursor | undefined;
}

interface IndexRow {
  readonly group: Group;
  readonly entry: DeadLetterIndexEntry;
  /** The group's scan has stopped at this deleted row, so its further rows are not known. */
  readonly isStop: boolean;
}

interface Head {
  readonly rows: Iterator<IndexRow>;
  readonly row: IndexRow;
}

/**
 * Scans a bounded number of dead letters and passes each match to `take`. If `take` returns false,
 * the call ends, and the next call begins with that dead letter.
 */
export function scanDeadLetterSlice(
  tip: ReadView,
  scan: DeadLetterScanQuery,
  {
    cursor,
    take,
  }: { cursor: DeadLetterCursor | undefined; take: (letter: DeadLetterMatch) => boolean },
): DeadLetterScanProgress {
  let next = cursor;
  let scanned = 0;
  let work = 0;
  for (const { group, entry, isStop } of entries(tip, scan, cursor)) {
    if (work++ >= SLICE_WORK) return { scanned, isOver: false, next };
    const { deadAt, partition, offset } = entry;
    if (isStop) return { scanned, isOver: false, next: [deadAt, group.id, partition, offset] };
    const value = hasPattern(group, entry, scan)
      ? tip.get(deadLetterKey(group.topic.id, group.id, entry))
      : undefined;
    if (value !== undefined) {
      work += LETTER_WORK + value.length / LETTER_BYTES_PER_WORK;
      const letter = { group, partition, offset, failed: decodeFailedEvent(value) };
      if (isWanted(letter, scan) && !take(letter)) return { scanned, isOver: false, next };
    }
    next = [deadAt, group.id, partition, offset];
    scanned++;
  }
  return { scanned, isOver: true, next };
}

function hasPattern(
  { deadTally }: Group,
  { error }: DeadLetterIndexEntry,
  { pattern }: DeadLetterScanQuery,
): boolean {
  if (pattern === undefined) return true;
  return pattern === (deadTally?.sums.patternOf(error) ?? normalizeErrorMessage(error));
}

function isWanted({ failed }: DeadLetterMatch, { error, matches }: DeadLetterScanQuery): boolean {
  if (error !== undefined && !globMatches(error, failed.error)) return false;
  const { buffer, byteOffset, length } = failed.event;
  return matches?.(Buffer.from(buffer, byteOffset, length), 0, length) ?? true;
}

function* entries(
  tip: ReadView,
  scan: DeadLetterScanQuery,
  cursor: DeadLetterCursor | undefined,
): Generator<IndexRow> {
  const heads = new Heap<Head>(({ row: a }, { row: b }) => {
    const difference = a.entry.deadAt - b.entry.deadAt || a.group.id - b.group.id;
    return scan.reverse ? difference > 0 : difference < 0;
  });
  const opened: Iterator<IndexRow>[] = [];
  const budget = { tombstones: SCAN_TOMBSTONES_MAX };
  try {
    for (const group of scan.groups) {
      if (group.deadLetters === 0) continue;
      const rows = rowsOf(tip, group, { scan, cursor, budget });
      opened.push(rows);
      const first = rows.next();
      if (first.done !== true) heads.push({ rows, row: first.value });
    }
    for (let head = heads.peek(); head !== undefined; head = heads.peek()) {
      yield head.row;
      const row = head.rows.next();
      if (row.done === true) heads.pop();
      else heads.replace({ rows: head.rows, row: row.value });
    }
  } finally {
    for (const rows of opened) rows.return?.();
  }
}

function* rowsOf(
  tip: ReadView,
  group: Group,
  {
    scan: { from, to, reverse },
    cursor,
    budget,
  }: {
    scan: DeadLetterScanQuery;
    cursor: DeadLetterCursor | undefined;
    budget: { tombstones: number };
  },
): Generator<IndexRow> {
  const prefix = deadLetterIndexPrefix(group.topic.id, group.id);
  const keyAt = (time: number) =>
    time > KEY_U48_MAX ? prefixUpperBound(prefix) : prefix + encodeKeyU48(time);
  let start = keyAt(from);
  let end = keyAt(to);
  if (cursor !== undefined) {
    const [deadAt, groupId, partition, offset] = cursor;
    const own =
      deadLetterIndexEntryKey(group, { deadAt, partition, offset }) + (reverse ? "" : "\0");
    const edge = group.id === groupId ? own : keyAt(deadAt + (group.id < groupId ? 1 : 0));
    if (reverse) end = edge < end ? edge : end;
    else start = edge > start ? edge : start;
  }
  if (start >= end) return;
  let stop: Key | undefined;
  const stopsAtTombstone = (key: Key): boolean => {
    if (--budget.tombstones <= 0) stop = key;
    return stop !== undefined;
  };
  for (const row of tip.range(start, end, { reverse, stopsAtTombstone }))
    yield { group, entry: decodeDeadLetterIndexEntry(row), isStop: false };
  if (stop !== undefined) yield { group, entry: deletedDeadLetterIndexEntry(stop), isStop: true };
}
