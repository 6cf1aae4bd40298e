/**
 * Buffers a transaction's writes and overlays them on the view that it reads.
 *
 * Most operations never read their own writes, so writes are simply appended to three parallel
 * arrays. While there are few writes or few reads, a read scans the arrays. Beyond that, a read
 * first adds the new writes to an ordered index. A put has a value, a delete has the value
 * undefined, and a range deletion also has its end in `ends`.
 */
import { keyAfterPrefix } from "../base/key.ts";
import type { Key } from "../base/key.ts";
import { StepMeter } from "../base/steps.ts";
import type { Steps } from "../base/steps.ts";
import type { ValueOrTombstone, ReadView } from "../store/base-tree.ts";
import type { LayerSnapshot } from "../store/layer-snapshot.ts";
import { LayeredView } from "../store/layered-view.ts";
import type { MemtableLayer } from "../store/layered-view.ts";
import type { RowKeyRange } from "../store/range-tombstones.ts";
import { BufferedWriteIndex } from "./write-index.ts";

/** Takes the place of a range's end key for a write that affects a single key. */
const single = Symbol("single key");
type End = Key | undefined | typeof single;

/** Up to this many writes are always searched by a linear scan. */
const scannedWritesMax = 32;

/**
 * The number of reads that may scan a longer list of writes before it is indexed. Building the
 * index costs as much as dozens of scans.
 */
const longScansMax = 8;

/** Arrays longer than this are freed instead of being reused for the next transaction. */
const keptWritesMax = 1024;

const INDEX_STEP_WRITES = 256;
const MEASURED_STEP_KEYS = 16_384;

const noLayers: readonly MemtableLayer[] = [];

/** Receives the writes in order. */
export interface WriteSink {
  put(key: Key, value: Uint8Array): void;
  delete(key: Key): void;
  deleteRange(start: Key, end: Key | undefined): void;
}

/** A row's key, or a range of rows. */
export type WantedRows = Key | RowKeyRange;

/** A sink that examines the writes of an operation. It must tolerate repeats and any order. */
export interface WriteObserver extends WriteSink {
  /**
   * Returns all rows that matter to the observer. Of a large commit, it may then get only the last
   * write of each such row, and the range deletions if one of them reaches such a row.
   */
  wantedRows(): Iterable<WantedRows>;
}

export function observerOf(
  sink: WriteSink,
  wantedRows: WriteObserver["wantedRows"],
): WriteObserver {
  return {
    wantedRows,
    put: (key, value) => sink.put(key, value),
    delete: (key) => sink.delete(key),
    deleteRange: (start, end) => sink.deleteRange(start, end),
  };
}

export function rowsWithPrefix(prefix: Key): RowKeyRange {
  return { start: prefix, end: keyAfterPrefix(prefix) };
}

export class WriteOverlay {
  readonly #isBelowFixed: boolean;
  #keys: Key[] = [];
  #values: (Uint8Array | undefined)[] = [];
  #ends: End[] = [];
  /** An ordered lookup structure over the first `#indexedCount` writes. */
  #index: BufferedWriteIndex | undefined;
  #indexedCount = 0;
  #longScans = 0;
  /** Whether a savepoint is set, so that writes may have to be undone individually. */
  #isMarked = false;
  /** The index entry that each write has replaced since the first savepoint, newest last. */
  #replaced: (ValueOrTombstone | undefined)[] = [];

  /** Set `isBelowFixed` if the underlying rows never change between calls of clear(). */
  constructor({ isBelowFixed = false } = {}) {
    this.#isBelowFixed = isBelowFixed;
  }

  /** The number of writes. */
  get size(): number {
    return this.#keys.length;
  }

  clear(): void {
    if (this.#keys.length > keptWritesMax) {
      this.#keys = [];
      this.#values = [];
      this.#ends = [];
    } else {
      // Empty the arrays with pop(). Setting their length to 0 would make a slow runtime call and
      // free their memory.
      while (this.#keys.pop() !== undefined) {
        this.#values.pop();
        this.#ends.pop();
      }
    }
    this.#forgetIndex();
    this.#isMarked = false;
    this.#longScans = 0;
  }

  /** Returns a savepoint for truncate(). A savepoint before the first write costs nothing. */
  mark(): number {
    const { size } = this;
    if (size > 0) this.#isMarked = true;
    return size;
  }

  /** Discards the writes made since mark() returned `size`. */
  truncate(size: number): void {
    if (size === 0) return this.clear();
    while (this.#indexedCount > size) this.#takeFromIndex();
    this.#keys.length = size;
    this.#values.length = size;
    this.#ends.length = size;
  }

  /** The value is kept, not copied. */
  put(key: Key, value: Uint8Array): void {
    this.#push(key, value, single);
  }

  delete(key: Key): void {
    this.#push(key, undefined, single);
  }

  deleteRange(start: Key, end: Key | undefined): void {
    this.#push(start, undefined, end);
  }

  /** Sends every write to `sink`, in order. */
  replayInto(sink: WriteSink): void {
    for (let at = 0; at < this.#keys.length; at++) this.#replay(at, sink);
  }

  replayNewestFirst(sink: WriteSink): void {
    for (let at = this.#keys.length - 1; at >= 0; at--) this.#replay(at, sink);
  }

  *replayInSteps(sink: WriteSink): Steps<void> {
    const meter = new StepMeter();
    for (let at = 0; at < this.#keys.length; at++) {
      this.#replay(at, sink);
      if (meter.add(this.#values[at]?.length ?? 0)) yield;
    }
  }

  *meanKeyBytes(): Steps<number> {
    let bytes = 0;
    for (let at = 0; at < this.#keys.length; at++) {
      bytes += (this.#keys[at] as Key).length;
      if ((at + 1) % MEASURED_STEP_KEYS === 0) yield;
    }
    return Math.ceil(bytes / Math.max(1, this.size));
  }

  /** Returns an ordered snapshot of all writes. */
  *indexInSteps(): Steps<LayerSnapshot> {
    while (this.#indexedCount + INDEX_STEP_WRITES < this.size) {
      this.#indexed(this.#indexedCount + INDEX_STEP_WRITES);
      yield;
    }
    return this.image();
  }

  image(): LayerSnapshot {
    return this.#indexed().image();
  }

  /** Returns the written value, null if the key was deleted, or undefined if it was not written. */
  lookup(key: Key): ValueOrTombstone | undefined {
    const count = this.#keys.length;
    // A counter that is written after each batch of rows is read again without building the index.
    const isLast = count > 0 && this.#keys[count - 1] === key && this.#ends[count - 1] === single;
    if (!isLast && !this.#shouldScan()) return this.#indexed().lookup(key);
    for (let at = count - 1; at >= 0; at--) {
      const written = this.#keys[at] as Key;
      const end = this.#ends[at] as End;
      if (end === single) {
        if (written === key) return this.#values[at] ?? null;
      } else if (key >= written && (end === undefined || key < end)) {
        return null;
      }
    }
    return undefined;
  }

  /** Returns a view of `below` with the writes so far applied. */
  over(below: ReadView): ReadView {
    if (this.#keys.length === 0) return below;
    return new LayeredView(this.#indexed().image(), noLayers, below);
  }

  /**
   * Works like over() for one key range, but avoids building the index if no write is in the range.
   */
  overRange(below: ReadView, start: Key, end: Key | undefined): ReadView {
    if (this.#keys.length === 0) return below;
    const isAffected = (key: Key, at: number): boolean => {
      const to = this.#ends[at] as End;
      const reachesStart = to === single ? key >= start : to === undefined || to > start;
      return reachesStart && (end === undefined || key < end);
    };
    return this.#shouldScan() && !this.#keys.some(isAffected) ? below : this.over(below);
  }

  /** Returns whether the next read should scan the writes instead of using the index. */
  #shouldScan(): boolean {
    if (this.#indexedCount > 0) return false;
    return this.#keys.length <= scannedWritesMax || ++this.#longScans <= longScansMax;
  }

  #push(key: Key, value: Uint8Array | undefined, end: End): void {
    this.#keys.push(key);
    this.#values.push(value);
    this.#ends.push(end);
  }

  #replay(at: number, sink: WriteSink): void {
    const key = this.#keys[at] as Key;
    const value = this.#values[at];
    const end = this.#ends[at] as End;
    if (value !== undefined) sink.put(key, value);
    else if (end === single) sink.delete(key);
    else sink.deleteRange(key, end);
  }

  #indexed(count = this.#keys.length): BufferedWriteIndex {
    const index = (this.#index ??= new BufferedWriteIndex(this.#isBelowFixed));
    for (; this.#indexedCount < count; this.#indexedCount++) {
      const key = this.#keys[this.#indexedCount] as Key;
      const end = this.#ends[this.#indexedCount] as End;
      let replaced: ValueOrTombstone | undefined;
      if (end === single) replaced = index.set(key, this.#values[this.#indexedCount] ?? null);
      else index.deleteRange(key, end);
      if (this.#isMarked) this.#replaced.push(replaced);
    }
    return index;
  }

  /**
   * Removes the newest write from the index, so that repeated rollbacks late in a long transaction
   * do not rebuild it each time. A range deletion cannot be reversed, so it discards the whole
   * index.
   */
  #takeFromIndex(): void {
    const at = this.#indexedCount - 1;
    if (this.#ends[at] !== single) return this.#forgetIndex();
    this.#index?.unset(this.#keys[at] as Key, this.#replaced.pop());
    this.#indexedCount = at;
  }

  #forgetIndex(): void {
    if (this.#index === undefined) return;
    this.#index = undefined;
    this.#indexedCount = 0;
    if (this.#isMarked) this.#replaced = [];
  }
}
