/**
 * Tracks the keys that were written since the oldest interactive transaction began, so that
 * commit() can check its read set against them. The history is kept only while interactive
 * transactions are open, so it costs nothing otherwise.
 *
 * The version of a write is the sequence number of its operation. Numbers count from the start of
 * the process and are never reused, even if the operation is lost. A reader has seen every
 * operation up to the version of its snapshot, and has a conflict if a key that it read has a
 * higher version.
 *
 * Two generations bound the memory. When the newer one reaches HISTORY_BYTES_MAX / 2, it replaces
 * the older one, which is discarded. A reader that has not seen all discarded writes gets the
 * result "too-old".
 *
 *   discarded │ older generation │ newer generation ──▶ writes
 *             └ floor: a reader must have seen the operations up to here
 */
import { assert } from "../base/assert.ts";
import type { Key } from "../base/key.ts";
import { OrderedTree, TreeCursor } from "../store/ordered-tree.ts";
import { StagedHistoryPart } from "./staged-history-part.ts";
import type { StagedWrites } from "./staged-writes.ts";
import type { WriteSink } from "./write-overlay.ts";

/** The memory limit of the commit history, for its older and newer generation together. */
const HISTORY_BYTES_MAX = 64 * 1024 * 1024;
/** The memory overhead of an entry, excluding its key. */
const ENTRY_BYTES = 48;
const GROUP_RANGES = 256;

/** The keys with start <= key < end. An undefined `end` means that there is no upper bound. */
export interface KeyRange {
  readonly start: Key;
  readonly end: Key | undefined;
}

/** The single keys and the key ranges that a transaction has read. */
export interface ReadSet {
  readonly keys: Iterable<Key>;
  readonly ranges: readonly KeyRange[];
  /** A range that contains all of them. If nothing in it was written, they are not visited. */
  readonly bounds?: KeyRange;
}

/**
 * A key that was written after it was read, or "too-old" if the history no longer goes back far
 * enough.
 */
export type ReadConflict = { readonly key: Key } | "too-old";

/** Decides whether a write to `key` is a conflict. A range deletion is always a conflict. */
export type ConflictFilter = (key: Key) => boolean;

const always: ConflictFilter = () => true;

/** A transaction's handle on the history. It must be closed exactly once. */
export interface CommitHistoryReader {
  /** Returns a conflict if anything in the read set was written since the reader's snapshot. */
  conflict(reads: ReadSet, isConflict?: ConflictFilter): ReadConflict | undefined;
  /**
   * Stops recording writes for this reader, whose own commit is running. It must not check anything
   * until the returned function is called, which only the undoing of that commit may do.
   */
  suspend(): () => void;
  close(): void;
}

export class CommitHistory implements WriteSink {
  readonly #bytesMax: number;
  #readers = 0;
  readonly #suspended = new Set<CommitHistoryReader>();
  #older = new Generation();
  #newer = new Generation();
  #version = 0;
  /**
   * The sequence number of the newest operation whose writes may have been dropped from the history
   * to save memory.
   */
  #floor = 0;

  constructor(bytesMax = HISTORY_BYTES_MAX) {
    this.#bytesMax = bytesMax;
  }

  /** Whether any reader needs the next writes to be recorded. */
  get active(): boolean {
    return this.#readers > this.#suspended.size;
  }

  /**
   * Opens a reader that detects writes made after the operation with the sequence number `seen`,
   * which must be the latest operation.
   */
  open(seen: number): CommitHistoryReader {
    this.#readers++;
    let closed = false;
    const reader: CommitHistoryReader = {
      conflict: (reads, isConflict = always) => this.#conflict(reads, seen, isConflict),
      suspend: () => {
        if (!closed) this.#suspended.add(reader);
        return () => void this.#suspended.delete(reader);
      },
      close: () => {
        assert(!closed, "A reader of the history must be closed once");
        closed = true;
        this.#suspended.delete(reader);
        if (--this.#readers === 0) this.#forget();
      },
    };
    return reader;
  }

  /**
   * Records the staged writes of operation `version`, and returns a sink for its other writes. It
   * is valid until the next call.
   */
  sinkFor(version: number, staged?: StagedWrites): WriteSink {
    if (this.#newer.bytes > this.#bytesMax / 2) {
      this.#floor = this.#older.newestVersion;
      this.#older = this.#newer;
      this.#newer = new Generation();
    }
    this.#version = version;
    if (staged !== undefined) this.#newer.addStaged(staged, version);
    return this;
  }

  put(key: Key): void {
    this.#newer.write(key, this.#version);
  }

  delete(key: Key): void {
    this.#newer.write(key, this.#version);
  }

  deleteRange(start: Key, end: Key | undefined): void {
    this.#newer.deleteRange(start, end, this.#version);
  }

  #forget(): void {
    this.#older = new Generation();
    this.#newer = new Generation();
    this.#floor = 0;
  }

  #conflict(reads: ReadSet, seen: number, isConflict: ConflictFilter): ReadConflict | undefined {
    if (seen < this.#floor) return "too-old";
    for (const generation of [this.#older, this.#newer]) {
      for (const part of generation.partsAfter(seen)) {
        if (reads.bounds !== undefined && !part.mayBeWrittenIn(reads.bounds, seen)) continue;
        for (const key of doubtfulKeys(reads.keys, part, seen))
          if (part.isWritten(key, seen) && isConflict(key)) return { key };
        for (const range of mergeRanges(doubtfulRanges(reads.ranges, part, seen))) {
          const key = part.writtenIn(range, seen, isConflict);
          if (key !== undefined) return { key };
        }
      }
    }
    return undefined;
  }
}

/** Some of the recorded writes. */
export interface HistoryPart {
  /** Whether the key was written after operation `seen`. */
  isWritten(key: Key, seen: number): boolean;
  /** Returns a key in the range that was written after operation `seen`, if there is one. */
  writtenIn(range: KeyRange, seen: number, isConflict: ConflictFilter): Key | undefined;
  /** A quick test, which may return true wrongly. */
  mayBeWrittenIn(range: KeyRange, seen: number): boolean;
}

/** Rules out many keys in groups. Finding a group's bounds costs less than looking up its keys. */
function doubtfulKeys(keys: Iterable<Key>, part: HistoryPart, seen: number): readonly Key[] {
  const doubtful: Key[] = [];
  let count = 0;
  let first = "";
  let last = "";
  for (const key of keys) {
    if (count === 0) first = last = key;
    else if (key > last) last = key;
    else if (key < first) first = key;
    doubtful.push(key);
    if (++count < GROUP_RANGES) continue;
    if (!part.mayBeWrittenIn({ start: first, end: `${last}\0` }, seen)) doubtful.length -= count;
    count = 0;
  }
  return doubtful;
}

/** Rules out many ranges in groups, because ranges that are read in a row tend to be close. */
function doubtfulRanges(
  ranges: readonly KeyRange[],
  part: HistoryPart,
  seen: number,
): readonly KeyRange[] {
  if (ranges.length <= GROUP_RANGES) return ranges;
  const doubtful: KeyRange[] = [];
  for (let at = 0; at < ranges.length; at += GROUP_RANGES) {
    const group = ranges.slice(at, at + GROUP_RANGES);
    let { start, end } = group[0] as KeyRange;
    for (const range of group) {
      if (range.start < start) start = range.start;
      if (end !== undefined && (range.end === undefined || range.end > end)) end = range.end;
    }
    if (part.mayBeWrittenIn({ start, end }, seen)) doubtful.push(...group);
  }
  return doubtful;
}

/** The writes of a consecutive sequence of operations. */
class Generation implements HistoryPart {
  newestVersion = 0;
  readonly #staged: StagedHistoryPart[] = [];
  readonly #written = new OrderedTree<number>();
  /**
   * The version of the newest range deletion that covers each key, as a step function: an entry
   * applies from its key up to the next entry's key. Overlapping deletions therefore do not
   * accumulate.
   */
  readonly #deleted = new OrderedTree<number>();
  #bytes = 0;

  get bytes(): number {
    return this.#bytes;
  }

  write(key: Key, version: number): void {
    this.newestVersion = version;
    if (this.#written.set(key, version) === undefined) this.#bytes += key.length + ENTRY_BYTES;
  }

  deleteRange(start: Key, end: Key | undefined, version: number): void {
    if (end !== undefined && end <= start) return;
    this.newestVersion = version;
    const behind = end === undefined ? undefined : (this.#deleted.floor(end) ?? 0);
    this.#deleted.deleteRange(start, end, this.#forgetStep);
    this.#setStep(start, version);
    if (end !== undefined && behind !== undefined) this.#setStep(end, behind);
  }

  addStaged({ index, arena }: StagedWrites, version: number): void {
    this.newestVersion = version;
    this.#staged.push(new StagedHistoryPart(index, version));
    this.#bytes += arena.byteLength + index.entryCount * ENTRY_BYTES;
  }

  partsAfter(seen: number): readonly HistoryPart[] {
    if (this.newestVersion <= seen) return [];
    return [this, ...this.#staged.filter(({ version }) => version > seen)];
  }

  isWritten(key: Key, seen: number): boolean {
    return Math.max(this.#written.get(key) ?? 0, this.#deleted.floor(key) ?? 0) > seen;
  }

  mayBeWrittenIn(range: KeyRange, seen: number): boolean {
    if ((this.#deleted.floor(range.start) ?? 0) > seen) return true;
    return [this.#written, this.#deleted].some((tree) => {
      const cursor = new TreeCursor(tree.capture());
      let left = GROUP_RANGES;
      for (cursor.seek(range.start); cursor.key !== undefined; cursor.next()) {
        if (range.end !== undefined && cursor.key >= range.end) return false;
        if ((cursor.value ?? 0) > seen || left-- === 0) return true;
      }
      return false;
    });
  }

  writtenIn(range: KeyRange, seen: number, isConflict: ConflictFilter): Key | undefined {
    if ((this.#deleted.floor(range.start) ?? 0) > seen) return range.start;
    for (const key of newerIn(this.#written, range, seen)) if (isConflict(key)) return key;
    const [deleted] = newerIn(this.#deleted, range, seen);
    return deleted;
  }

  #setStep(key: Key, version: number): void {
    if (this.#deleted.set(key, version) === undefined) this.#bytes += key.length + ENTRY_BYTES;
  }

  readonly #forgetStep = (key: Key): void => {
    this.#bytes -= key.length + ENTRY_BYTES;
  };
}

function* newerIn(tree: OrderedTree<number>, range: KeyRange, seen: number): Iterable<Key> {
  const { start, end } = range;
  const cursor = new TreeCursor(tree.capture());
  for (cursor.seek(start); cursor.key !== undefined; cursor.next()) {
    if (end !== undefined && cursor.key >= end) return;
    if ((cursor.value ?? 0) > seen) yield cursor.key;
  }
}

/** Merges overlapping ranges, so that each part of the history is scanned only once. */
function mergeRanges(ranges: readonly KeyRange[]): KeyRange[] {
  const sorted = ranges
    .filter(({ start, end }) => end === undefined || start < end)
    .sort((a, b) => (a.start < b.start ? -1 : 1));
  const result: KeyRange[] = [];
  for (const range of sorted) {
    const last = result.at(-1);
    if (last === undefined || (last.end !== undefined && last.end < range.start)) {
      result.push(range);
    } else if (last.end !== undefined && (range.end === undefined || range.end > last.end)) {
      result[result.length - 1] = { start: last.start, end: range.end };
    }
  }
  return result;
}
