/**
 * Searches the dead letters of several groups in order of their time of death, a slice at a time.
 */
import { globMatches } from "../../../base/glob.ts";
import { Heap } from "../../../base/heap.ts";
import { encodeKeyU48, KEY_U48_MAX } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { finishSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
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
/** The cost of starting to read the index of a group. */
const OPEN_WORK = 8;
const PREPARED_GROUPS_PER_STEP = 64;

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

/** A group's place in the merge. */
interface Head {
  readonly group: Group;
  /** The group has no further dead letter before this time, in the order of the scan. */
  deadAt: number;
  /** Its rows and the next one, once the current slice has read them. */
  open: { readonly rows: Iterator<IndexRow>; readonly row: IndexRow } | undefined;
}

type Take = (letter: DeadLetterMatch) => boolean;

/** Reads one slice of a scan of a few groups. See DeadLetterScan.readSlice(). */
export function scanDeadLetterSlice(
  tip: ReadView,
  query: DeadLetterScanQuery,
  { cursor, take }: { cursor: DeadLetterCursor | undefined; take: Take },
): DeadLetterScanProgress {
  const scan = new DeadLetterScan(query, { cursor, startedAt: Infinity });
  finishSteps(scan.prepare(() => tip));
  return scan.readSlice(tip, take);
}

/**
 * Merges the dead letters of any number of groups. It remembers the time of each group's next dead
 * letter, so a slice reads only the groups whose turn has come.
 */
export class DeadLetterScan {
  /**
   * Whether the scan has reached dead letters that are newer than its start. It does not know which
   * other groups have such letters, so a new scan must continue.
   */
  isOutdated = false;
  readonly #query: DeadLetterScanQuery;
  readonly #heads: Heap<Head>;
  readonly #startedAt: number;
  #cursor: DeadLetterCursor | undefined;
  #hasAdvanced = false;

  /** `startedAt` is the shard's time before the query's groups were selected. */
  constructor(
    query: DeadLetterScanQuery,
    { cursor, startedAt }: { cursor: DeadLetterCursor | undefined; startedAt: number },
  ) {
    this.#query = query;
    this.#cursor = cursor;
    this.#startedAt = startedAt;
    this.#heads = new Heap((a, b) => {
      const difference = a.deadAt - b.deadAt || a.group.id - b.group.id;
      return query.reverse ? difference > 0 : difference < 0;
    });
  }

  /** Finds the first dead letter of each group. It must end before the first slice. */
  *prepare(tip: () => ReadView): Steps<void> {
    const scan = this.#query;
    let budget = { tombstones: SCAN_TOMBSTONES_MAX };
    let work = 0;
    for (const group of scan.groups) {
      const [first] = rowsOf(tip(), group, { scan, cursor: this.#cursor, budget });
      if (first !== undefined)
        this.#heads.push({ group, deadAt: first.entry.deadAt, open: undefined });
      if (++work % PREPARED_GROUPS_PER_STEP !== 0) continue;
      yield;
      budget = { tombstones: SCAN_TOMBSTONES_MAX };
    }
  }

  /**
   * Scans a bounded number of dead letters and passes each match to `take`. If `take` returns
   * false, the call ends, and the next call begins with that dead letter.
   */
  readSlice(tip: ReadView, take: Take): DeadLetterScanProgress {
    const scan = this.#query;
    let scanned = 0;
    const budget = { tombstones: SCAN_TOMBSTONES_MAX, work: SLICE_WORK };
    for (const { group, entry, isStop } of this.#entries(tip, budget)) {
      const { deadAt, partition, offset } = entry;
      this.isOutdated = !scan.reverse && this.#hasAdvanced && deadAt > this.#startedAt;
      if (this.isOutdated) break;
      const value =
        !isStop && hasPattern(group, entry, scan)
          ? tip.get(deadLetterKey(group.topic.id, group.id, entry))
          : undefined;
      if (value !== undefined) {
        budget.work -= LETTER_WORK + value.length / LETTER_BYTES_PER_WORK;
        const letter = { group, partition, offset, failed: decodeFailedEvent(value) };
        if (isWanted(letter, scan) && !take(letter)) break;
      }
      this.#cursor = [deadAt, group.id, partition, offset];
      this.#hasAdvanced = true;
      if (isStop) break;
      scanned++;
    }
    return { scanned, isOver: this.#heads.size === 0, next: this.#cursor };
  }

  /** Yields index rows until the budget is used up. A row leaves the merge when the next is read. */
  *#entries(tip: ReadView, budget: { tombstones: number; work: number }): Generator<IndexRow> {
    const heads = this.#heads;
    const opened: [Head, Iterator<IndexRow>][] = [];
    let hasYielded = false;
    try {
      for (let head = heads.peek(); head !== undefined; head = heads.peek()) {
        // Every slice must advance the cursor, from which the next page continues.
        if (budget.work <= 0 && hasYielded) return;
        hasYielded ||= head.open !== undefined;
        let rows = head.open?.rows;
        if (head.open !== undefined) yield head.open.row;
        if (rows === undefined) {
          rows = rowsOf(tip, head.group, { scan: this.#query, cursor: this.#cursor, budget });
          opened.push([head, rows]);
          budget.work -= OPEN_WORK;
        }
        budget.work--;
        const next = rows.next();
        if (next.done === true) heads.pop();
        else {
          head.deadAt = next.value.entry.deadAt;
          head.open = { rows, row: next.value };
          heads.replace(head);
        }
      }
    } finally {
      for (const [head, rows] of opened) {
        head.open = undefined;
        rows.return?.();
      }
    }
  }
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
  if (group.deadLetters === 0) return;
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
