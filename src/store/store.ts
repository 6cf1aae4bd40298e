/**
 * The ordered key-value store of a shard. It is a stack of layers:
 *
 *   active memtable    receives every write; its current state is the tip (the newest state)
 *   frozen memtables   wait to be flushed, oldest first
 *   base tree          on disk
 *
 * A mark captures the tip at a record boundary, and the shard takes one per record. Readers use the
 * newest durable mark, and the tip is rolled back to that mark when an append fails.
 *
 *   put, delete, deleteRange ──► tip ──mark()──► mark ──view()────► reads, in the same tick
 *                                 │                  ──snapshot()─► reads, until release()
 *                                 │                  ──rollback()─► resets the tip to the mark
 *                             freeze(index) ──► frozen ──flush(durable)──► base tree
 *
 * Rules for callers:
 *
 *   - Call freeze(index) at a record boundary, when the active memtable has no writes of records
 *     after `index`. That record need not be durable yet: flush() skips the layer until it is.
 *   - Read a view only in the tick of the event loop that called view(). For later reads use
 *     snapshot(), which pins the base tree.
 *   - A flush puts newer rows underneath older marks. So a mark that is older than a layer whose
 *     flush has begun cannot be viewed or rolled back to. The newest durable mark is always usable.
 *   - A mark keeps its memtable in memory. Freeze first, so that a long-lived mark does not
 *     retain flushed rows.
 *
 * Each write gets the next version number. Marks and frozen layers carry the version of their
 * newest write, which defines "older" above. Equal versions mean that the layer was frozen at the
 * mark.
 *
 * Invariant: layers contain only writes of records after appliedIndex. Otherwise a crash during a
 * flush could apply an old record's range deletion without the rows written after it, and replay,
 * which starts after appliedIndex, would not restore them.
 */
import { assert } from "../base/assert.ts";
import { CronosError } from "../base/errors.ts";
import type { LogIndex } from "../base/ids.ts";
import type { Key } from "../base/key.ts";
import { keyBytesMax } from "./base-tree.ts";
import type {
  BaseTree,
  FlushBatchSizer,
  RangeScanOptions,
  ReadView,
  Row,
  TreeSnapshot,
} from "./base-tree.ts";
import { getFromLowerLayers, MemtableLayer, LayeredView } from "./layered-view.ts";
import { Memtable } from "./memtable.ts";
import type { MemtableSnapshot } from "./memtable.ts";
import { iterateSnapshotMutations } from "./memtable/snapshot-mutation-iterator.ts";

/** Only a range with so short a start, such as a namespace or a bucket, is worth measuring. */
const WIDE_PREFIX_BYTES_MAX = 8;
const LARGE_RANGE = { rows: 4_096, bytes: 4 * 1024 * 1024 };

/** An opaque handle on the store's state at one moment. Read it through view() or snapshot(). */
export interface StoreSavepoint {
  readonly version: number;
}

export interface StoreStats {
  /** Estimated memory of the memtables, in bytes. */
  readonly activeBytes: number;
  readonly frozenBytes: number;
  readonly frozenCount: number;
  readonly snapshotCount: number;
  readonly appliedIndex: LogIndex;
}

class Mark extends LayeredView<MemtableSnapshot> implements StoreSavepoint {
  readonly version: number;

  constructor(version: number, layers: LayeredView<MemtableSnapshot>) {
    super(layers.top, layers.layers, layers.base);
    this.version = version;
  }
}

class FrozenLayer extends MemtableLayer {
  readonly index: LogIndex;
  readonly version: number;
  /** Whether stack() has frozen the memtable before it was full. */
  isEarly = false;

  constructor(image: MemtableSnapshot, boundary: { index: LogIndex; version: number }) {
    super(image);
    this.index = boundary.index;
    this.version = boundary.version;
  }
}

class StoreSnapshot implements TreeSnapshot {
  #view: LayeredView | undefined;
  readonly #base: TreeSnapshot;
  readonly #onRelease: () => void;

  constructor(view: LayeredView, base: TreeSnapshot, onRelease: () => void) {
    this.#view = view;
    this.#base = base;
    this.#onRelease = onRelease;
  }

  get pinnedBytes(): number {
    return this.#base.pinnedBytes;
  }

  get(key: Key): Uint8Array | undefined {
    return this.#held().get(key);
  }

  range(start: Key, end: Key | undefined, options?: RangeScanOptions): Iterable<Row> {
    return this.#held().range(start, end, options);
  }

  release(): void {
    if (this.#view === undefined) return;
    this.#view = undefined;
    this.#onRelease();
  }

  #held(): LayeredView {
    assert(this.#view !== undefined, "Snapshot must not be read after its release");
    return this.#view;
  }
}

export class Store {
  readonly tip: ReadView;
  readonly #base: BaseTree;
  #active = new Memtable();
  /**
   * The read-only memtables that wait to be flushed, newest first. States captured by mark() share
   * this array, so it is replaced instead of modified.
   */
  #frozen: readonly FrozenLayer[] = [];
  #version = 0;
  /** The sequence number of the last write in the newest memtable whose flush has begun. */
  #flushedVersion = 0;
  #flushing: Promise<void> | undefined = undefined;
  #snapshotCount = 0;
  #hasLargeDeletion = false;

  /** Takes ownership of the base tree, so close() closes it. */
  constructor(base: BaseTree) {
    this.#base = base;
    this.tip = {
      get: (key) => this.#tipGet(key),
      range: (start, end, options) => this.#tipLayers().range(start, end, options),
    };
  }

  /** Index of the last record that is completely in the base tree. */
  get appliedIndex(): LogIndex {
    return this.#base.appliedIndex;
  }

  /** The estimated memory use of the active memtable, in bytes. */
  get activeBytes(): number {
    return this.#active.bytes;
  }

  get activeKeys(): number {
    return this.#active.rows.keys.count;
  }

  /**
   * The number of keys in the active memtable that were not inserted near the previous key. It is
   * low if keys are written in sorted order.
   */
  get activeJumps(): number {
    return this.#active.rows.order.jumps;
  }

  /** Whether the active memtable hides many rows, which take disk space until it is flushed. */
  get hasLargeDeletion(): boolean {
    return this.#hasLargeDeletion;
  }

  /** Estimated memory of the memtables that wait for their flush, in bytes. */
  get frozenBytes(): number {
    let bytes = 0;
    for (const layer of this.#frozen) bytes += layer.image.bytes;
    return bytes;
  }

  /** Estimated size of what a flush of the active memtable would write. */
  get activeRowBytes(): number {
    return this.#active.rowBytes;
  }

  /** Estimated size of what a flush of the frozen memtables would write. */
  get frozenRowBytes(): number {
    return this.#frozen.reduce((bytes, layer) => bytes + layer.image.rowBytes, 0);
  }

  /** How many memtables wait for their flush. */
  get frozenCount(): number {
    return this.#frozen.length;
  }

  /** Whether stack() may be called. Only one memtable that it has frozen may wait for its flush. */
  get canStack(): boolean {
    return !this.#frozen.some((layer) => layer.isEarly);
  }

  stats(): StoreStats {
    return {
      activeBytes: this.#active.bytes,
      frozenBytes: this.frozenBytes,
      frozenCount: this.frozenCount,
      snapshotCount: this.#snapshotCount,
      appliedIndex: this.#base.appliedIndex,
    };
  }

  /** Writes a row to the active memtable. The value may be kept, so it must not change any more. */
  put(key: Key, value: Uint8Array): void {
    checkRowKey(key);
    this.#version++;
    this.#active.set(key, value);
  }

  /** Deletes a row in the active memtable. The row does not have to exist. */
  delete(key: Key): void {
    if (!isRowKey(key)) return;
    this.#version++;
    this.#active.set(key, null);
  }

  /**
   * Deletes the rows with start <= key < end. An undefined `end` means that there is no upper
   * bound.
   */
  deleteRange(start: Key, end: Key | undefined): void {
    if (start.length <= WIDE_PREFIX_BYTES_MAX && !this.#hasLargeDeletion)
      this.#hasLargeDeletion = isLargeRange(this.tip, start, end);
    this.#version++;
    this.#active.deleteRange(start, end);
  }

  /** Captures the current state, at the cost of one small object. */
  mark(): StoreSavepoint {
    return new Mark(this.#version, this.#tipLayers());
  }

  /**
   * Returns a view of a state captured by mark(). It is valid only in the current tick of the event
   * loop.
   */
  view(mark: StoreSavepoint): ReadView {
    return this.#checked(mark);
  }

  /**
   * Returns a view of a state captured by mark(), valid until release(). Until then, the base tree
   * cannot reuse freed pages.
   */
  snapshot(mark: StoreSavepoint): TreeSnapshot {
    const { top, layers } = this.#checked(mark);
    const base = this.#base.snapshot();
    // Give the snapshot its own references to the frozen memtables. A flush empties the shared
    // layer objects, and the snapshot's older view of the base tree would not have the flushed
    // rows.
    const held = layers.map((layer) => new MemtableLayer(layer.image));
    this.#snapshotCount++;
    return new StoreSnapshot(new LayeredView(top, held, base), base, () => {
      this.#snapshotCount--;
      base.release();
    });
  }

  /** Undoes all writes since `mark` was captured. States captured after it become invalid. */
  rollback(mark: StoreSavepoint): void {
    const { top, layers, version } = this.#checked(mark);
    if (version === this.#flushedVersion) {
      // Start with an empty memtable: all rows of the restored state are in the base tree, or in
      // the layer that is being flushed.
      this.#active = new Memtable();
      this.#frozen = this.#frozen.filter((layer) => layer.version <= version);
    } else {
      this.#active = new Memtable(top);
      this.#frozen = this.#frozen.filter((layer) => layers.includes(layer));
    }
    this.#version = version;
  }

  /**
   * Freezes the active memtable for flush() and starts a new one, unless it is empty. Call this at
   * a record boundary, when the store contains exactly the records up to `index`.
   */
  freeze(index: LogIndex): void {
    const newest = this.#frozen[0] ?? { index: this.#base.appliedIndex, version: 0 };
    assert(index >= newest.index, "Index of a frozen layer must not be less than the one below");
    this.#hasLargeDeletion = false;
    if (this.#version === Math.max(newest.version, this.#flushedVersion)) return;
    const layer = new FrozenLayer(this.#active.image(), { index, version: this.#version });
    this.#frozen = [layer, ...this.#frozen];
    this.#active = new Memtable();
  }

  /**
   * Freezes like freeze(), and continues with a memtable that already has the first writes of the
   * next record. The cost does not depend on their number.
   */
  stack(memtable: Memtable, index: LogIndex): void {
    const [before] = this.#frozen;
    this.freeze(index);
    const [frozen] = this.#frozen;
    if (frozen !== undefined && frozen !== before) frozen.isEarly = true;
    this.#active = memtable;
    this.#version++;
  }

  /**
   * Writes the oldest frozen memtable to the base tree if its records are durable, and frees it.
   * Returns the base tree's applied index. A failed flush keeps the memtable and can be retried.
   * Calls must not overlap.
   *
   * `onRow` is called for each row. If `isUrgent` returns true, the flush uses larger slices, which
   * finish sooner but block the event loop for longer.
   */
  async flush(durable: LogIndex, onRow?: () => void, isUrgent?: () => boolean): Promise<LogIndex> {
    assert(this.#flushing === undefined, "Only one flush may run at a time");
    const layer = this.#frozen.at(-1);
    if (layer === undefined || layer.index > durable) return this.#base.appliedIndex;
    this.#flushedVersion = layer.version;
    const mutations = iterateSnapshotMutations(layer.image, onRow);
    this.#flushing = this.#base.write(mutations, layer.index, this.#pace(isUrgent));
    try {
      await this.#flushing;
    } finally {
      this.#flushing = undefined;
    }
    layer.drop();
    this.#frozen = this.#frozen.filter((other) => other !== layer);
    return this.#base.appliedIndex;
  }

  /** Waits for a running flush and closes the base tree. Unflushed rows remain in the log. */
  async close(): Promise<void> {
    await this.#flushing?.catch(() => undefined);
    await this.#base.close();
  }

  /**
   * Paces a flush at twice the rate of new writes, so that it ends before the next memtable is
   * full.
   */
  #pace(isUrgent: (() => boolean) | undefined): FlushBatchSizer {
    let before = this.#version;
    return () => {
      const writes = this.#version - before;
      before = this.#version;
      return isUrgent?.() === true ? Number.POSITIVE_INFINITY : 2 * writes;
    };
  }

  #tipGet(key: Key): Uint8Array | undefined {
    const entry = this.#active.lookup(key);
    if (entry !== undefined) return entry ?? undefined;
    return getFromLowerLayers(this.#frozen, this.#base, key);
  }

  #tipLayers(): LayeredView<MemtableSnapshot> {
    return new LayeredView(this.#active.image(), this.#frozen, this.#base);
  }

  #checked(mark: StoreSavepoint): Mark {
    assert(mark instanceof Mark, "Mark must be one of this store's");
    assert(
      mark.version >= this.#flushedVersion,
      "Mark must not be older than a layer whose flush has begun",
    );
    return mark;
  }
}

function isLargeRange(view: ReadView, start: Key, end: Key | undefined): boolean {
  let [rows, bytes] = [0, 0];
  // Deleted rows count too: they take as long to read, and keep their disk space until a flush.
  const stopsAtTombstone = (): boolean => ++rows >= LARGE_RANGE.rows;
  try {
    for (const [, value] of view.range(start, end, { stopsAtTombstone }))
      if (++rows >= LARGE_RANGE.rows || (bytes += value.length) >= LARGE_RANGE.bytes) return true;
  } catch {
    // A deletion must work even if its rows cannot be read.
  }
  return rows >= LARGE_RANGE.rows;
}

/** Whether a row can have this key. */
export function isRowKey(key: Key): boolean {
  return key.length > 0 && key.length <= keyBytesMax;
}

/** Throws TOO_LARGE if the key is too long for a row. */
export function checkRowKey(key: Key): void {
  assert(key.length > 0, "Key of a row must not be empty");
  if (key.length <= keyBytesMax) return;
  throw new CronosError(
    "TOO_LARGE",
    `Cannot write a key of ${key.length} bytes: the limit is ${keyBytesMax}`,
    { details: { keyBytes: key.length, keyBytesMax } },
  );
}
