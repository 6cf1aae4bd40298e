/**
 * The dedup index: which events may have a given id. Exact deduplication is built on it: it maps
 * the two hashes of (topic, id) to *candidates*, places where an event with that id may be stored;
 * the caller compares the candidate's stored id and age. An entry that turns out to be wrong (a
 * lost publish, an event that was cancelled or is too old, equal hashes) is passed over, so nothing
 * ever has to be undone; an entry that is missing would be a wrong answer, so none is ever lost:
 *
 *   active table   takes new entries (dedup-table.ts)
 *   frozen tables  full ones, written as segments in slices by step(), oldest first
 *   segments       sorted rows in the store, filters in memory (dedup-segment.ts); step() merges
 *   written tables their segment is in the tip but not durable yet: kept in case the tip rolls back
 *
 * Invariants. Every entry added is in the active table, a frozen one, or a segment of the tip.
 * `#segments` are the segments whose meta rows are in the tip.
 *
 * After a restart the tables are gone. The caller's rows record which ids are in segments:
 * `onFreeze` is called when a table is frozen, and returns a function that writes how far the ids
 * are now covered (for each partition: every id of a smaller offset has been added); it is run in
 * the operation that makes the table's segment count. The ids after that are then read from the
 * blocks and added again.
 */
import type { Key } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { repeatedHash1 } from "./dedup-hash.ts";
import { DedupMergeSource, dedupSegmentsToMerge } from "./dedup-merge.ts";
import type { EntrySource } from "./dedup-segment-writer.ts";
import { DedupSegmentWriter } from "./dedup-segment-writer.ts";
import type { DedupSegment } from "./dedup-segment.ts";
import { deleteDedupSegment, loadDedupSegments } from "./dedup-segment.ts";
import type { CandidateVisitor } from "./dedup-table.ts";
import { DedupTable } from "./dedup-table.ts";
import { dedupPagesPrefix, prefixEnd } from "../topics/rows.ts";

/** Writes down how far ids are covered by segments. */
export type CoverageWriter = (tx: Transaction) => void;

/** Runs an operation and returns its result; throws when it was undone. */
export type RunOperation = <T>(operation: (tx: Transaction) => T) => T;

const SEGMENT_ID_MAX = 0xffffffff;
/**
 * Of an id that is stored again and again so many further events are kept. A search that finds as
 * many must look for the others in the events: an id that all events have would fill the index.
 */
export const REPEATS_MAX = 64;
/**
 * Finished events that were replaced keep about so many entries of their id in a table. Every
 * operation on the id visits them, and an id may be replaced without end.
 */
export const REPLACED_MAX = 16;

interface FrozenTable {
  readonly table: DedupTable;
  /** Undefined after the tip rolled back: offsets it counts may have been given anew. */
  coverage: CoverageWriter | undefined;
}

interface MergeJob {
  readonly source: DedupMergeSource;
  readonly writer: DedupSegmentWriter;
}

export class DedupIndex {
  readonly #onFreeze: () => CoverageWriter;
  #active = new DedupTable();
  /** Oldest first. */
  #frozen: FrozenTable[] = [];
  #written: FrozenTable[] = [];
  #tablesWritten = 0;
  /** A table to use again: a fresh one costs a page fault for every 4 KiB. */
  #spare: DedupTable | undefined;
  #segments: readonly DedupSegment[] = [];
  #mergeable: readonly DedupSegment[] = [];
  /** Writes the oldest frozen table. */
  #flush: DedupSegmentWriter | undefined;
  #merge: MergeJob | undefined;
  /** Pages of unfinished segments may be in the store. */
  #hasStrayPages = false;

  /**
   * `onFreeze` must not count ids that are not added yet, such as those of the running operation
   * after the one whose add() froze the table.
   */
  constructor(onFreeze: () => CoverageWriter) {
    this.#onFreeze = onFreeze;
  }

  /**
   * Frozen tables that step() has not written yet, 4 MiB each: a caller that adds much must call
   * step() often.
   */
  get backlog(): number {
    return this.#frozen.length;
  }

  /** How many frozen tables step() has written; one that was undone does not count. */
  get tablesWritten(): number {
    return this.#tablesWritten;
  }

  /** Whether step() has something to do. */
  get hasWork(): boolean {
    return this.#frozen.length > 0 || this.#mergeable.length > 0 || this.#hasStrayPages;
  }

  /** Entries, stale ones included. */
  get entries(): number {
    const tables = this.#active.count + sum(this.#frozen, ({ table }) => table.count);
    return tables + sum(this.#segments, (segment) => segment.entries);
  }

  get segments(): number {
    return this.#segments.length;
  }

  /** Bytes of tables, filters and page starts. */
  get memoryBytes(): number {
    return (
      this.#active.memoryBytes +
      (this.#spare?.memoryBytes ?? 0) +
      sum(this.#frozen, ({ table }) => table.memoryBytes) +
      sum(this.#written, ({ table }) => table.memoryBytes) +
      sum(this.#segments, (segment) => segment.memoryBytes) +
      (this.#flush?.memoryBytes ?? 0) +
      (this.#merge?.writer.memoryBytes ?? 0)
    );
  }

  /** Starts with the segments that are in the store. The caller then adds the ids after them. */
  load(view: ReadView): void {
    this.#flush = undefined;
    this.#merge = undefined;
    this.#setSegments(loadDedupSegments(view));
    this.#hasStrayPages = true;
  }

  /**
   * The tip rolled back to `view`. Tables whose segment is not durable are written again; none of
   * them says how far ids are covered, the next table to be frozen does.
   */
  reload(view: ReadView): void {
    this.#tablesWritten -= this.#written.length;
    this.#frozen = [...this.#written, ...this.#frozen];
    this.#written = [];
    for (const frozen of this.#frozen) frozen.coverage = undefined;
    this.load(view);
  }

  /**
   * Visits the places where an event with these hashes may be stored, until `visit` returns true:
   * then it returns true. `view` is the tip. The visitor must not call the index.
   */
  // oxlint-disable-next-line max-params -- called for every event: an object would be garbage
  candidates(hash1: number, hash2: number, view: ReadView, visit: CandidateVisitor): boolean {
    if (this.#active.candidates(hash1, hash2, visit)) return true;
    for (let i = this.#frozen.length - 1; i >= 0; i--) {
      const { table } = this.#frozen[i] as FrozenTable;
      if (table.candidates(hash1, hash2, visit)) return true;
    }
    const segments = this.#segments;
    for (let i = segments.length - 1; i >= 0; i--) {
      const segment = segments[i] as DedupSegment;
      if (!segment.mayHold(hash1, hash2)) continue;
      if (segment.candidates([hash1, hash2], view, visit)) return true;
    }
    return false;
  }

  /** Adds an entry. hash1 is at least 1 (see dedup-hash.ts). */
  // oxlint-disable-next-line max-params -- called for every event: an object would be garbage
  add(hash1: number, hash2: number, partition: number, offset: number): void {
    if (this.#active.add(hash1, hash2, partition, offset)) return;
    this.freeze();
    this.#active.add(hash1, hash2, partition, offset);
  }

  /** Visits places of further events with the id of these hashes; see REPEATS_MAX. */
  repeats(
    [hash1, hash2]: readonly [number, number],
    view: ReadView,
    visit: CandidateVisitor,
  ): boolean {
    return this.candidates(repeatedHash1(hash1), hash2, view, visit);
  }

  /** Adds an event whose id has an entry already; candidates() does not visit it. */
  addRepeat(
    hashes: readonly [number, number],
    view: ReadView,
    place: { readonly partition: number; readonly offset: number },
  ): void {
    let count = 0;
    if (this.repeats(hashes, view, () => ++count >= REPEATS_MAX)) return;
    this.add(repeatedHash1(hashes[0]), hashes[1], place.partition, place.offset);
  }

  /**
   * Removes an entry that can never be right again, if it is in the active table: for ids that
   * are used over and over, whose dead entries would all be visited by every look-up. Returns
   * whether it was there.
   */
  // oxlint-disable-next-line max-params -- the same four as add()
  remove(hash1: number, hash2: number, partition: number, offset: number): boolean {
    const table = this.#active;
    for (const first of [hash1, repeatedHash1(hash1)]) {
      for (let entry = table.find(first, hash2); entry >= 0; entry = table.next(entry)) {
        if (table.partition(entry) !== partition || table.offset(entry) !== offset) continue;
        table.remove(entry);
        return true;
      }
    }
    return false;
  }

  /**
   * Has the active table written as a segment, full or not: what is in a segment is not read at
   * start. False when it is empty.
   */
  freeze(): boolean {
    if (this.#active.count === 0) return false;
    this.#frozen.push({ table: this.#active, coverage: this.#onFreeze() });
    this.#active = this.#spare ?? new DedupTable(this.#active.slots);
    this.#spare = undefined;
    return true;
  }

  /**
   * Does the next piece of background work, at most 64 KiB of rows, in one operation; returns
   * whether there is more. If the operation fails the piece's work starts again, and it throws.
   */
  step(run: RunOperation): boolean {
    try {
      if (this.#hasStrayPages) run((tx) => this.#deleteStrayPages(tx));
      else if (this.#frozen.length > 0) run((tx) => this.#flushSlice(tx));
      else if (this.#mergeable.length > 0) run((tx) => this.#mergeSlice(tx));
    } catch (error) {
      this.#flush = undefined;
      this.#merge = undefined;
      this.#hasStrayPages = true;
      throw error;
    }
    return this.hasWork;
  }

  /** Whether expire() would drop something. */
  hasOlder(before: number): boolean {
    return this.#segments.some((segment) => segment.newest < before);
  }

  /**
   * Adds the entry of an event that exists already, unless it has one that outlives
   * `expire(before)`. One of very many with an id becomes a repeat.
   */
  renew(
    [hash1, hash2]: readonly [number, number],
    view: ReadView,
    event: { readonly partition: number; readonly offset: number; readonly before: number },
  ): void {
    const { partition, offset, before } = event;
    let others = 0;
    const isOwn: CandidateVisitor = (number, at) => {
      if (number === partition && at === offset) return true;
      others++;
      return false;
    };
    if (this.#visit([repeatedHash1(hash1), hash2], { view, since: before }, isOwn)) return;
    others = 0;
    if (this.#visit([hash1, hash2], { view, since: before }, isOwn)) return;
    if (others < REPEATS_MAX) this.add(hash1, hash2, partition, offset);
    else this.addRepeat([hash1, hash2], view, event);
  }

  /** candidates() without what is in segments that are older than `since`. */
  #visit(
    hashes: readonly [number, number],
    { view, since }: { readonly view: ReadView; readonly since: number },
    visit: CandidateVisitor,
  ): boolean {
    const [hash1, hash2] = hashes;
    return (
      this.#active.candidates(hash1, hash2, visit) ||
      this.#frozen.some(({ table }) => table.candidates(hash1, hash2, visit)) ||
      this.#segments.some((segment) => {
        return (
          segment.newest >= since &&
          segment.mayHold(hash1, hash2) &&
          segment.candidates(hashes, view, visit)
        );
      })
    );
  }

  /** Drops the segments in which every event was created before `before`, Unix ms. */
  expire(tx: Transaction, before: number): void {
    const expired = this.#segments.filter((segment) => segment.newest < before);
    if (expired.length === 0) return;
    for (const segment of expired) deleteDedupSegment(tx, segment.id);
    tx.onApplied(() => {
      if (this.#merge?.source.segments.some((segment) => expired.includes(segment))) {
        this.#merge = undefined;
        this.#hasStrayPages = true;
      }
      this.#setSegments(this.#segments.filter((segment) => !expired.includes(segment)));
    });
  }

  #setSegments(segments: readonly DedupSegment[]): void {
    this.#segments = segments;
    this.#mergeable = this.#merge?.source.segments ?? dedupSegmentsToMerge(segments);
  }

  /** Larger than the id of every segment and of every page there is, finished or not. */
  #nextId(): number {
    return Math.max(0, ...this.#ids()) + 1;
  }

  /** The ids of segments and jobs, ascending. */
  #ids(): number[] {
    const jobs = [this.#flush, this.#merge?.writer].filter((writer) => writer !== undefined);
    return [...this.#segments, ...jobs].map(({ id }) => id).sort((a, b) => a - b);
  }

  /** Deletes pages that belong to no segment and to no job: a crash or a failure left them. */
  #deleteStrayPages(tx: Transaction): void {
    let start = dedupPagesPrefix(0);
    for (const id of this.#ids()) {
      deleteIfAny(tx, start, dedupPagesPrefix(id));
      start = prefixEnd(dedupPagesPrefix(id));
    }
    deleteIfAny(tx, start, prefixEnd(dedupPagesPrefix(SEGMENT_ID_MAX)));
    tx.onApplied(() => {
      this.#hasStrayPages = false;
    });
  }

  #flushSlice(tx: Transaction): void {
    const frozen = this.#frozen[0] as FrozenTable;
    this.#flush ??= new DedupSegmentWriter(this.#nextId(), tableSource(frozen.table));
    if (!this.#flush.writeSlice(tx)) return;
    // The shard's clock does not go back: no event of the table was created after now.
    const segment = this.#flush.finish(tx, tx.now);
    frozen.coverage?.(tx);
    tx.onApplied(() => {
      this.#flush = undefined;
      this.#frozen.shift();
      this.#written.push(frozen);
      this.#tablesWritten++;
      this.#setSegments([...this.#segments, segment]);
    });
    tx.onDurable(() => this.#retire(frozen));
  }

  /** The table's segment is durable: the table is no longer needed. */
  #retire(frozen: FrozenTable): void {
    // After a roll-back it may be in the backlog again: then it becomes a second segment, no harm.
    if (!this.#written.includes(frozen)) return;
    this.#written = this.#written.filter((other) => other !== frozen);
    if (this.#spare !== undefined || frozen.table.slots !== this.#active.slots) return;
    frozen.table.clear();
    this.#spare = frozen.table;
  }

  #mergeSlice(tx: Transaction): void {
    this.#merge ??= this.#startMerge(tx);
    const { source, writer } = this.#merge;
    if (!writer.writeSlice(tx)) return;
    const merged = writer.finish(tx, Math.max(...source.segments.map((segment) => segment.newest)));
    for (const segment of source.segments) deleteDedupSegment(tx, segment.id);
    tx.onApplied(() => {
      this.#merge = undefined;
      this.#setSegments([
        merged,
        ...this.#segments.filter((segment) => !source.segments.includes(segment)),
      ]);
    });
  }

  #startMerge(tx: Transaction): MergeJob {
    const source = new DedupMergeSource(tx, this.#mergeable);
    return { source, writer: new DedupSegmentWriter(this.#nextId(), source) };
  }
}

function tableSource(table: DedupTable): EntrySource {
  let position = 0;
  return {
    entries: table.count,
    read: (into) => {
      position = table.read(position, into);
    },
  };
}

function deleteIfAny(tx: Transaction, start: Key, end: Key): void {
  const isEmpty = [...tx.range(start, end, { limit: 1 })].length === 0;
  if (!isEmpty) tx.deleteRange(start, end);
}

function sum<T>(items: readonly T[], of: (item: T) => number): number {
  return items.reduce((total, item) => total + of(item), 0);
}
