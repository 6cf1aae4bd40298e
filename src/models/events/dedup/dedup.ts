/**
 * The dedup index finds the events that may have a given id. It maps the two hashes of (topic, id)
 * to *candidates*: locations at which an event with that id may be stored. The caller checks each
 * candidate's stored id and age, so deduplication is exact. A wrong entry (from a lost publish, a
 * cancelled or expired event, or a hash collision) is skipped, so nothing ever has to be undone. A
 * missing entry would give a wrong result, so no entry is ever lost:
 *
 *   active table   receives new entries (dedup-table.ts)
 *   frozen tables  are full; step() writes them as segments in slices, oldest first
 *   segments       are sorted rows with filters in memory (dedup-segment.ts); step() merges them
 *   written tables have a segment that is not durable yet, and are kept in case of a rollback
 *
 * Invariants: every added entry is in the active table, a frozen table, or a segment in the tip
 * (the newest state). `#segments` lists the segments whose meta rows are in the tip.
 *
 * The tables are lost in a restart, so the caller stores the *coverage*: for each partition, the
 * offset below which all ids are in segments. `onFreeze` is called when a table is frozen, and
 * returns a function that stores the coverage as of that moment. That function runs in the
 * operation that completes the table's segment. After a restart, the caller reads the ids that are
 * not covered from the blocks and adds them again.
 */
import { deleteUnlessEmpty } from "../../../shard/delete-unless-empty.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { primaryHashOfRepeatedId } from "./dedup-hash.ts";
import { DedupMergeSource, dedupSegmentsToMerge } from "./dedup-merge.ts";
import type { DedupEntrySource } from "./dedup-segment-writer.ts";
import { DedupSegmentWriter } from "./dedup-segment-writer.ts";
import type { DedupSegment } from "./dedup-segment.ts";
import { deleteDedupSegment, loadDedupSegments } from "./dedup-segment.ts";
import type { DedupCandidateVisitor } from "./dedup-table.ts";
import { DedupTable } from "./dedup-table.ts";
import { dedupPagesPrefix, prefixUpperBound } from "../topics/rows.ts";

/** Stores, for each partition, the offset below which all ids are in segments. */
export type DedupCheckpointWriter = (tx: Transaction) => void;

/** Runs an operation and returns its result. Throws if the operation was undone. */
export type DedupOperationRunner = <T>(operation: (tx: Transaction) => T) => T;

const SEGMENT_ID_MAX = 0xffffffff;
/**
 * The maximum number of additional events that are indexed for a repeated id. Without a limit, an
 * id shared by all events would fill the index. A search that finds this many must scan the events
 * for the rest.
 */
export const INDEXED_REPEATS_PER_ID_MAX = 64;
/**
 * The approximate maximum number of entries that an in-memory table keeps for one id whose finished
 * events were replaced by newer ones. It is limited because every lookup of the id visits them, and
 * an id may be replaced indefinitely.
 */
export const REPLACED_ENTRIES_PER_ID_MAX = 16;

interface FrozenTable {
  readonly table: DedupTable;
  /**
   * The callback that, when this table is written to disk, stores each partition's offset up to
   * which ids are indexed. A rollback clears it, because new events may then reuse those offsets.
   */
  coverage: DedupCheckpointWriter | undefined;
}

interface MergeJob {
  readonly source: DedupMergeSource;
  readonly writer: DedupSegmentWriter;
}

export class DedupIndex {
  readonly #onFreeze: () => DedupCheckpointWriter;
  #active = new DedupTable();
  /** The tables that wait to be written as segments, oldest first. */
  #frozen: FrozenTable[] = [];
  #written: FrozenTable[] = [];
  #tablesWritten = 0;
  /** An empty table kept for reuse, because a new table costs a page fault for every 4 KiB. */
  #spare: DedupTable | undefined;
  #segments: readonly DedupSegment[] = [];
  #mergeable: readonly DedupSegment[] = [];
  /** The writer that is turning the oldest frozen table into a segment. */
  #flush: DedupSegmentWriter | undefined;
  #merge: MergeJob | undefined;
  /** Whether the store may contain pages of abandoned, incomplete segments. */
  #hasStrayPages = false;

  /**
   * `onFreeze` is called when a table of ids becomes read-only, and returns a function that stores
   * the offsets up to which ids are indexed. add() can trigger it in the middle of an operation, so
   * it must include only offsets whose ids have already been added.
   */
  constructor(onFreeze: () => DedupCheckpointWriter) {
    this.#onFreeze = onFreeze;
  }

  /**
   * The number of read-only (frozen) id tables that step() has not written to disk yet. Each takes
   * 4 MiB, so a caller that adds many ids must call step() often.
   */
  get backlog(): number {
    return this.#frozen.length;
  }

  /**
   * The number of in-memory id tables that step() has written to disk, excluding writes that were
   * rolled back.
   */
  get tablesWritten(): number {
    return this.#tablesWritten;
  }

  /** Whether step() has something to do. */
  get hasWork(): boolean {
    return this.#frozen.length > 0 || this.#mergeable.length > 0 || this.#hasStrayPages;
  }

  /** The total number of entries, including stale entries. */
  get entries(): number {
    const tables = this.#active.count + sum(this.#frozen, ({ table }) => table.count);
    return tables + sum(this.#segments, (segment) => segment.entries);
  }

  get segments(): number {
    return this.#segments.length;
  }

  /** The memory used by the tables and the segment summaries. */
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

  /** Loads the stored segments. The caller must then add the ids that they do not cover. */
  load(view: ReadView): void {
    this.#flush = undefined;
    this.#merge = undefined;
    this.#setSegments(loadDedupSegments(view, this.#segments));
    this.#hasStrayPages = true;
  }

  /**
   * Recovers from a rollback to `view`. Id tables whose write was not durable are queued again. No
   * queued table stores the offsets up to which ids are indexed, since new events may reuse them;
   * the next table to be queued does.
   */
  reload(view: ReadView): void {
    this.#tablesWritten -= this.#written.length;
    this.#frozen = [...this.#written, ...this.#frozen];
    this.#written = [];
    for (const frozen of this.#frozen) frozen.coverage = undefined;
    this.load(view);
  }

  /**
   * Visits the locations at which an event with these hashes may be stored. Stops and returns true
   * as soon as `visit` returns true. `view` must be the shard's newest state. The visitor must not
   * call the index.
   */
  // oxlint-disable-next-line max-params -- called for every event: an object would be garbage
  candidates(hash1: number, hash2: number, view: ReadView, visit: DedupCandidateVisitor): boolean {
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

  /**
   * Visits the locations that addRepeat() added for these hashes. See INDEXED_REPEATS_PER_ID_MAX.
   */
  repeats(
    [hash1, hash2]: readonly [number, number],
    view: ReadView,
    visit: DedupCandidateVisitor,
  ): boolean {
    return this.candidates(primaryHashOfRepeatedId(hash1), hash2, view, visit);
  }

  /**
   * Indexes a further event with an id that is already indexed. Only repeats() visits it, not
   * candidates().
   */
  addRepeat(
    hashes: readonly [number, number],
    view: ReadView,
    location: { readonly partition: number; readonly offset: number },
  ): void {
    let count = 0;
    // An operation that was undone may have added the same entry.
    const isNeedless: DedupCandidateVisitor = (partition, offset) =>
      (partition === location.partition && offset === location.offset) ||
      ++count >= INDEXED_REPEATS_PER_ID_MAX;
    if (this.repeats(hashes, view, isNeedless)) return;
    this.add(primaryHashOfRepeatedId(hashes[0]), hashes[1], location.partition, location.offset);
  }

  /**
   * Removes an obsolete entry if it is in the active table, and returns whether it was. This keeps
   * lookups fast for ids that are reused often, because every lookup visits all entries of its id.
   */
  // oxlint-disable-next-line max-params -- the same four as add()
  remove(hash1: number, hash2: number, partition: number, offset: number): boolean {
    const table = this.#active;
    for (const first of [hash1, primaryHashOfRepeatedId(hash1)]) {
      for (let entry = table.find(first, hash2); entry >= 0; entry = table.next(entry)) {
        if (table.partition(entry) !== partition || table.offset(entry) !== offset) continue;
        table.remove(entry);
        return true;
      }
    }
    return false;
  }

  /**
   * Queues the active table to be written as a segment, even if it is not full, so that its ids
   * need not be reloaded at startup. Returns false if the table is empty.
   */
  freeze(): boolean {
    if (this.#active.count === 0) return false;
    this.#frozen.push({ table: this.#active, coverage: this.#onFreeze() });
    this.#active = this.#spare ?? new DedupTable(this.#active.slots);
    this.#spare = undefined;
    return true;
  }

  /** Forgets the oldest frozen tables of a follower, whose ids the leader has written to segments. */
  dropFrozen(count: number): void {
    this.#frozen.splice(0, count);
  }

  /**
   * Does the next slice of background work (at most 64 KiB of rows) in one operation, and returns
   * whether work remains. If the operation fails, this rethrows, and later calls write the segment
   * again from its start.
   */
  step(run: DedupOperationRunner): boolean {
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

  /** Returns whether expire(before) would drop a segment. */
  hasOlder(before: number): boolean {
    return this.#segments.some((segment) => segment.newest < before);
  }

  /**
   * Indexes an existing event again, unless it has an entry that survives `expire(before)`. If its
   * id already has INDEXED_REPEATS_PER_ID_MAX entries, the event is added as a repeat.
   */
  renew(
    [hash1, hash2]: readonly [number, number],
    view: ReadView,
    event: { readonly partition: number; readonly offset: number; readonly before: number },
  ): void {
    const { partition, offset, before } = event;
    let others = 0;
    const isOwn: DedupCandidateVisitor = (number, at) => {
      if (number === partition && at === offset) return true;
      others++;
      return false;
    };
    if (this.#visit([primaryHashOfRepeatedId(hash1), hash2], { view, since: before }, isOwn))
      return;
    others = 0;
    if (this.#visit([hash1, hash2], { view, since: before }, isOwn)) return;
    if (others < INDEXED_REPEATS_PER_ID_MAX) this.add(hash1, hash2, partition, offset);
    else this.addRepeat([hash1, hash2], view, event);
  }

  /** Works like candidates(), but skips the segments that are older than `since`. */
  #visit(
    hashes: readonly [number, number],
    { view, since }: { readonly view: ReadView; readonly since: number },
    visit: DedupCandidateVisitor,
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

  /** Returns a segment id higher than that of any segment, complete or still being written. */
  #nextId(): number {
    return Math.max(0, ...this.#ids()) + 1;
  }

  /** Returns the ids of all segments in ascending order, including those being written. */
  #ids(): number[] {
    const jobs = [this.#flush, this.#merge?.writer].filter((writer) => writer !== undefined);
    return [...this.#segments, ...jobs].map(({ id }) => id).sort((a, b) => a - b);
  }

  /** Deletes the pages of incomplete segments that a crash or a failed write left behind. */
  #deleteStrayPages(tx: Transaction): void {
    let start = dedupPagesPrefix(0);
    for (const id of this.#ids()) {
      deleteUnlessEmpty(tx, { start, end: dedupPagesPrefix(id) });
      start = prefixUpperBound(dedupPagesPrefix(id));
    }
    deleteUnlessEmpty(tx, { start, end: prefixUpperBound(dedupPagesPrefix(SEGMENT_ID_MAX)) });
    tx.onApplied(() => {
      this.#hasStrayPages = false;
    });
  }

  #flushSlice(tx: Transaction): void {
    const frozen = this.#frozen[0] as FrozenTable;
    this.#flush ??= new DedupSegmentWriter(this.#nextId(), tableSource(frozen.table));
    if (!this.#flush.writeSlice(tx)) return;
    // `tx.now` is an upper bound of the events' creation times, because the shard's clock does not
    // go back.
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

  /**
   * Releases an in-memory table once its copy on disk is durable, and keeps it for reuse if
   * possible.
   */
  #retire(frozen: FrozenTable): void {
    // Keep the table if a rollback has queued it for writing again. Its ids then end up in two
    // segments, which is harmless.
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

function tableSource(table: DedupTable): DedupEntrySource {
  let position = 0;
  return {
    entries: table.count,
    read: (into) => {
      position = table.read(position, into);
    },
  };
}

function sum<T>(items: readonly T[], of: (item: T) => number): number {
  return items.reduce((total, item) => total + of(item), 0);
}
