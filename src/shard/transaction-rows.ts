/**
 * The rows as an interactive transaction sees them: its buffered writes on top of its snapshot.
 * This file decides which reads join the read set, and can therefore cause a conflict.
 *
 * A read that is narrowed by assume() conflicts only if the row no longer meets the given
 * condition. A read through forQuery() conflicts only if the query's result may have changed. Blind
 * writes and modify() never conflict. The merges of modify() are deferred to the commit, unless
 * their key is read first, which turns them into ordinary writes.
 */
import type { Key } from "../base/key.ts";
import { StepMeter } from "../base/steps.ts";
import type { Steps } from "../base/steps.ts";
import type { RangeScanOptions, ReadView, Row } from "../store/base-tree.ts";
import { checkRowKey } from "../store/store.ts";
import { placeholderCommitStamp, throwCommitStampUnknown } from "./interactive-errors.ts";
import type { QueryReadSet } from "./query-reads.ts";
import { exemptBytesOfDeletion } from "./removal-allowance.ts";
import { stageWrites } from "./staged-writes.ts";
import type { StagedWrites } from "./staged-writes.ts";
import type { TransactionHook } from "./transaction-hooks.ts";
import type { TransactionReadTracker, ScannedKeyRange } from "./transaction-reads.ts";
import { QUERY_OVERHEAD_BYTES, READ_OVERHEAD_BYTES } from "./transaction-size.ts";
import type { TransactionSizeTracker } from "./transaction-size.ts";
import type {
  RowPrecondition,
  RowMergeFunction,
  TrackedQuery,
  Transaction,
} from "./transaction.ts";
import { ValueSlabs } from "./value-slabs.ts";
import { WriteOverlay } from "./write-overlay.ts";
import type { WriteSink } from "./write-overlay.ts";

/** A staged commit combines this many modify() functions of a row at a time. */
const COMBINED_MERGES_MAX = 1_024;
/** Combining a function takes about as long as copying this many bytes. */
const MERGE_BYTES = 32;

/** The modify() functions that are applied to one row at commit. */
interface DeferredMerges {
  merges: RowMergeFunction[];
  /** The result of applying the modify() functions to the row as it is in the snapshot `seenIn`. */
  value: Uint8Array | undefined;
  seenIn: ReadView;
}

export interface TransactionRowViewDependencies {
  readonly reads: TransactionReadTracker;
  readonly size: TransactionSizeTracker;
  /** The transaction's settings, which may change between calls. See InteractiveTransaction. */
  readonly settings: {
    readonly snapshotReads: boolean;
    readonly earlyStamp: (() => Uint8Array) | undefined;
  };
  /** Throws if the transaction has ended, and otherwise resets its idle time. */
  readonly use: () => void;
}

export class TransactionRowView {
  /** The keys whose modify() functions use the commit stamp. */
  stampedRows: Set<Key> | undefined;
  /**
   * The functions that undo the modify() and assume() calls of the current savepoint, oldest first.
   */
  undoLog: TransactionHook[] | undefined;
  readonly #overlay = new WriteOverlay();
  readonly #values = new ValueSlabs();
  /**
   * The pending modify() functions of each key. They run at commit, after the buffered puts and
   * deletes.
   */
  readonly #changes = new Map<Key, DeferredMerges>();
  /** The key that the last get() added to the read set. */
  #keyAdded: Key | undefined;
  readonly #reads: TransactionReadTracker;
  readonly #size: TransactionSizeTracker;
  readonly #settings: TransactionRowViewDependencies["settings"];
  readonly #use: () => void;

  constructor({ reads, size, settings, use }: TransactionRowViewDependencies) {
    this.#reads = reads;
    this.#size = size;
    this.#settings = settings;
    this.#use = use;
  }

  get hasWrites(): boolean {
    return this.#overlay.size + this.#changes.size > 0;
  }

  get writeCount(): number {
    return this.#overlay.size;
  }

  /** Returns whether the key was put or deleted. Pending modify() calls do not count. */
  isWritten(key: Key): boolean {
    return this.#overlay.lookup(key) !== undefined;
  }

  get(key: Key): Uint8Array | undefined {
    this.#use();
    this.#keyAdded = undefined;
    if (this.#changes.size > 0) this.#materialize(key);
    return this.read(key);
  }

  /**
   * Implements ConflictCheckedView.assume(). If the key was already read before the last get(), any
   * change to it still conflicts. A row that the transaction has written itself needs no check.
   */
  assume(key: Key, assumption: RowPrecondition): void {
    this.#use();
    this.#reads.unchecked?.rows.keys.delete(key);
    if (this.#keyAdded === key) this.#reads.keys.delete(key);
    else if (this.#overlay.lookup(key) !== undefined) return;
    if (this.#settings.snapshotReads && assumption.correct === undefined) return;
    this.#size.add(key.length + READ_OVERHEAD_BYTES);
    const index = this.#reads.assume(key, assumption);
    // On a rollback to a savepoint, still check the row's condition (`holds`) at commit, because
    // the read still counts. Drop the `correct` callback, because the write that it would correct
    // is undone.
    const isChecked = !this.#settings.snapshotReads;
    this.undoLog?.push(() => this.#reads.dropCorrection(index, isChecked));
  }

  forQuery(query: TrackedQuery): ReadView {
    this.#use();
    const { queries, unchecked } = this.#reads;
    const isChecked = !this.#settings.snapshotReads;
    if (isChecked && !queries.has(query)) this.#size.add(QUERY_OVERHEAD_BYTES);
    const rows = isChecked ? queries.of(query) : unchecked?.rowsOf(query);
    return {
      get: (key) => {
        this.#use();
        const value = this.read(key, isChecked, rows);
        const changes = this.#changes.get(key);
        if (changes !== undefined) this.#recompute(key, changes);
        return changes === undefined ? value : changes.value;
      },
      range: (start, end, options = {}) => {
        // The query's rows are either checked or unchecked, and the setting may have changed since.
        const isSameMode = isChecked !== this.#settings.snapshotReads;
        return this.range({ start, end }, options, isSameMode ? rows : undefined);
      },
    };
  }

  forRanges(ranges: readonly ScannedKeyRange[]): ReadView {
    this.#use();
    for (const range of ranges) this.#recordRange(range, undefined);
    return this.#overlay.over(this.#reads.snapshot.view);
  }

  indexWrites(): void {
    this.#overlay.image();
  }

  /**
   * Reads a row without applying its pending modify() calls. If `isChecked`, the key is checked for
   * conflicts at commit.
   */
  read(
    key: Key,
    isChecked = !this.#settings.snapshotReads,
    rows?: QueryReadSet,
  ): Uint8Array | undefined {
    const own = this.#overlay.lookup(key);
    // Reading its own write cannot make a transaction conflict, so the key stays out of the read
    // set.
    if (own !== undefined) return own ?? undefined;
    if (isChecked && !(rows ?? this.#reads).keys.has(key)) {
      this.#size.add(key.length + READ_OVERHEAD_BYTES);
      this.#reads.add(key, rows);
      if (rows === undefined) this.#keyAdded = key;
    }
    if (!isChecked) {
      this.#reads.pin();
      this.#reads.unchecked?.add(key, rows);
    }
    return this.#reads.snapshot.view.get(key);
  }

  *range(
    { start, end }: ScannedKeyRange,
    options: RangeScanOptions,
    rows?: QueryReadSet,
  ): Iterable<Row> {
    this.#use();
    const { reverse = false, limit = Number.POSITIVE_INFINITY } = options;
    if (limit <= 0) return;
    for (const key of this.#changedIn(start, end)) this.#materialize(key);
    let read: ScannedKeyRange | undefined;
    let left = limit;
    const view = this.#overlay.over(this.#reads.snapshot.view);
    // A scan that stops among deleted rows has not read the rest of its range.
    const reached = { start, end };
    const stopsAtTombstone = (key: Key): boolean => {
      if (options.stopsAtTombstone?.(key) !== true) return false;
      if (reverse) reached.start = key;
      else reached.end = `${key}\0`;
      return true;
    };
    this.#reads.scans++;
    try {
      const tracked = options.stopsAtTombstone ? { ...options, stopsAtTombstone } : options;
      for (const row of view.range(start, end, tracked)) {
        const [key] = row;
        read ??= this.#recordRange(reverse ? { start: key, end } : { start, end: key }, rows);
        if (reverse) read.start = key;
        else read.end = `${key}\0`;
        left--;
        yield row;
        this.#use();
      }
    } finally {
      this.#reads.scans--;
    }
    if (left <= 0) return;
    read ??= this.#recordRange(reached, rows);
    read.start = reached.start;
    read.end = reached.end;
  }

  reserve(key: Key, length: number): Buffer {
    this.#use();
    checkRowKey(key);
    this.#size.addWrite(key.length + length);
    const bytes = this.#values.allocate(length);
    this.#dropMerges(key);
    this.#overlay.put(key, bytes);
    return bytes;
  }

  delete(key: Key): void {
    this.#use();
    this.#size.exempt(exemptBytesOfDeletion(key));
    this.#size.addWrite(key.length);
    this.#dropMerges(key);
    this.#overlay.delete(key);
  }

  deleteRange(start: Key, end: Key | undefined): void {
    this.#use();
    this.#size.exempt(exemptBytesOfDeletion(start, end));
    this.#size.addWrite(start.length + (end?.length ?? 0));
    for (const key of this.#changedIn(start, end)) this.#dropMerges(key);
    this.#overlay.deleteRange(start, end);
  }

  modify(key: Key, merge: RowMergeFunction, heldBytes: number): void {
    this.#use();
    checkRowKey(key);
    const known = this.#changes.get(key);
    const changes = known ?? {
      merges: [],
      value: this.#peek(key),
      seenIn: this.#reads.snapshot.view,
    };
    this.#recompute(key, changes);
    const before = changes.value;
    const value = this.#preview(key, merge, before);
    const written = known === undefined ? 0 : key.length + (before?.length ?? 0);
    this.#size.addWrite(Math.max(0, key.length + (value?.length ?? 0) - written), heldBytes);
    this.undoLog?.push(() => {
      changes.merges.pop();
      changes.value = before;
      if (known === undefined) this.#changes.delete(key);
    });
    changes.merges.push(merge);
    changes.value = value;
    this.#changes.set(key, changes);
  }

  /** Returns a function that undoes later writes, and the later entries of `undoLog`. */
  mark(undoLog: TransactionHook[]): () => void {
    const size = this.#overlay.mark();
    const { length } = undoLog;
    return () => {
      this.#overlay.truncate(size);
      for (const undo of undoLog.splice(length).toReversed()) undo();
    };
  }

  /**
   * Sends the writes to `sink`. A key with pending modify() calls, whose final value is not known
   * yet, is reported as a deletion.
   */
  *reportWrites(sink: WriteSink): Steps<void> {
    yield* this.#overlay.replayInSteps(sink);
    const meter = new StepMeter();
    for (const key of this.#changes.keys()) {
      sink.delete(key);
      if (meter.add(key.length)) yield;
    }
  }

  /** Prepares applyTo(). The transaction must not write afterwards. */
  *stage(): Steps<StagedWrites> {
    const meter = new StepMeter();
    for (const changes of this.#changes.values()) {
      const merges: RowMergeFunction[] = [];
      for (let at = 0; at < changes.merges.length; at += COMBINED_MERGES_MAX) {
        const some = changes.merges.slice(at, at + COMBINED_MERGES_MAX);
        const combined = some[0]?.combine?.(some);
        if (combined === undefined) merges.push(...some);
        else merges.push(combined);
        if (meter.add(some.length * MERGE_BYTES)) yield;
      }
      changes.merges = merges;
    }
    yield* this.#reads.prepareCheck();
    return yield* stageWrites(this.#overlay);
  }

  /**
   * Applies the buffered writes, and then the pending modify() calls, to `tx`, the operation that
   * commits the transaction.
   */
  applyTo(tx: Transaction, staged: StagedWrites | undefined): void {
    tx.exempt(this.#size.exemptBytes);
    if (staged === undefined || tx.applyStaged === undefined) this.#overlay.replayInto(tx);
    else tx.applyStaged(staged);
    for (const [key, changes] of this.#changes) {
      tx.modify(key, (before, stamp) => {
        return changes.merges.reduce((value, merge) => merge(value, stamp), before);
      });
    }
  }

  clear(): void {
    this.#overlay.clear();
    this.#changes.clear();
    this.#values.clear();
  }

  /** Returns the row's value without adding the key to the read set. */
  #peek(key: Key): Uint8Array | undefined {
    const own = this.#overlay.lookup(key);
    return own === undefined ? this.#reads.snapshot.view.get(key) : (own ?? undefined);
  }

  /**
   * Recomputes the result of a key's pending modify() calls if the transaction has moved to a newer
   * snapshot.
   */
  #recompute(key: Key, changes: DeferredMerges): void {
    const { view } = this.#reads.snapshot;
    if (changes.seenIn === view) return;
    let value = this.#peek(key);
    for (const merge of changes.merges) value = this.#preview(key, merge, value);
    changes.value = value;
    changes.seenIn = view;
  }

  #changedIn(start: Key, end: Key | undefined): Key[] {
    if (this.#changes.size === 0) return [];
    return [...this.#changes.keys()].filter((key) => {
      return key >= start && (end === undefined || key < end);
    });
  }

  /**
   * Runs a key's pending modify() calls now and buffers the result as an ordinary write, because
   * the key is being read.
   */
  #materialize(key: Key): void {
    const changes = this.#changes.get(key);
    if (changes === undefined) return;
    // The written value depends on the old value, so this read is always checked for conflicts.
    const before = this.read(key, true);
    let value = before;
    for (const merge of changes.merges)
      value = merge(value, this.#settings.earlyStamp ?? throwCommitStampUnknown);
    this.#dropMerges(key);
    if (value === before) return;
    if (value === undefined) this.delete(key);
    else this.reserve(key, value.length).set(value);
  }

  /**
   * Returns the provisional result of a modify() function, so that its errors are thrown now rather
   * than at commit.
   */
  #preview(
    key: Key,
    merge: RowMergeFunction,
    value: Uint8Array | undefined,
  ): Uint8Array | undefined {
    try {
      return merge(value, () => {
        (this.stampedRows ??= new Set()).add(key);
        return placeholderCommitStamp();
      });
    } catch (error) {
      // The error reveals something about the row's value, so it counts as a read.
      this.read(key, true);
      throw error;
    }
  }

  #dropMerges(key: Key): void {
    const changes = this.#changes.get(key);
    if (changes === undefined) return;
    this.undoLog?.push(() => this.#changes.set(key, changes));
    this.#changes.delete(key);
  }

  #recordRange(range: ScannedKeyRange, rows: QueryReadSet | undefined): ScannedKeyRange {
    if (this.#settings.snapshotReads) {
      this.#reads.pin();
      this.#reads.unchecked?.addRange(range, rows);
      return range;
    }
    this.#size.add(range.start.length + (range.end?.length ?? 0) + READ_OVERHEAD_BYTES);
    this.#reads.addRange(range, rows);
    return range;
  }
}
