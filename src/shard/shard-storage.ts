/**
 * Manages the memory and the disk space of a shard's store. It tracks the durable state, freezes
 * memtables, and connects the flusher with the disk reserve and the open snapshots.
 *
 * Memory use consists of the memtables, at most MEMORY_FACTOR_MAX times memtableBytesMax, and the
 * record buffers that hold their values (freeze-policy.ts). Interactive transactions and the commit
 * history have their own limits. A caller that awaits Shard.backpressure() before writing is slowed
 * down before it would be rejected.
 */
import type { LogIndex } from "../base/ids.ts";
import type { MemoryPressure } from "../ports/memory-gauge.ts";
import type { ReadView, Snapshot } from "../store/base-tree.ts";
import { rowOverheadBytes } from "../store/memtable/versioned-rows.ts";
import type { Store, StoreSavepoint } from "../store/store.ts";
import { DiskReserve } from "./disk-reserve.ts";
import { MemtableFlusher } from "./flusher.ts";
import { SnapshotTracker } from "./snapshot-tracker.ts";
import type { Replica } from "./replica.ts";
import { memoryFullError } from "./shard-errors.ts";
import type { ShardOptions } from "./shard-options.ts";

/** Memory for rows, as a multiple of memtableBytesMax, above which writes are refused. */
const MEMORY_FACTOR_MAX = 8;
/** Writers wait while this many frozen memtables wait for their flush. Under pressure, it is one. */
const FROZEN_MAX = 2;
/** The parts of a memtable that requests and due work may still fill while bulk writers wait. */
const REQUEST_HEADROOM = 1 / 16;
const DUE_HEADROOM = 1 / 2;

/**
 * Writers stop in this order when the log or the flush falls behind: large requests and the slices of
 * long writes, other requests, and schedules and workflows that are due.
 */
export type WriterKind = "bulk" | "request" | "due";

const BULK_REQUEST_BYTES = 64 * 1024;

export function writerKindOfRequest(bytes: number): WriterKind {
  return bytes >= BULK_REQUEST_BYTES ? "bulk" : "request";
}

export interface ShardStorageCallbacks {
  /** Sends the pending writes to the log, and writes all memtables to the base tree. */
  readonly flush: () => Promise<void>;
  /** Moves open transactions to newer snapshots where possible. */
  readonly advanceSnapshots: (leastAgeMs?: number) => Promise<void>;
  /** Called when a full disk or failing flushes start or stop blocking writes. */
  readonly onCauseChange: () => void;
}

export class ShardStorage {
  readonly snapshots: SnapshotTracker;
  /** See Shard.onSnapshotCost(). */
  readonly costListeners: ((grownBytes: number) => void)[] = [];
  readonly flusher: MemtableFlusher;
  readonly disk: DiskReserve | undefined;
  readonly #replica: Replica;
  readonly #store: Store;
  readonly #memtableBytesMax: number;
  readonly #memoryBytesMax: number;
  readonly #pressure: MemoryPressure | undefined;
  #durableIndex: LogIndex;
  #durableMark: StoreSavepoint;
  #durableView: ReadView;

  constructor(options: ShardOptions, replica: Replica, host: ShardStorageCallbacks) {
    const { store } = replica;
    this.#replica = replica;
    this.#store = store;
    this.#memtableBytesMax = options.memtableBytesMax;
    this.#memoryBytesMax =
      (options.nominalMemtableBytes ?? options.memtableBytesMax) * MEMORY_FACTOR_MAX;
    this.#pressure = options.pressure;
    this.#durableIndex = options.log.head;
    this.#durableMark = store.mark();
    this.#durableView = store.view(this.#durableMark);
    const snapshots = new SnapshotTracker({ ...options, onEnded: options.onSnapshotEnded });
    this.snapshots = snapshots;
    const { disk, base, clock } = options;
    this.disk =
      disk &&
      new DiskReserve({
        disk,
        base,
        clock,
        snapshots,
        memoryBytes: () => store.activeRowBytes + store.frozenRowBytes,
        flush: host.flush,
        moveOn: () => host.advanceSnapshots(0),
        onChange: () => {
          host.onCauseChange();
          this.#reportSnapshotCost();
        },
      });
    this.flusher = new MemtableFlusher({
      ...options,
      store,
      durableIndex: () => this.#durableIndex,
      hasRoom: async (rowBytes) => (await this.disk?.hasSpace(rowBytes)) ?? true,
      heldBytesMax: () => this.disk?.logHeldBytesMax,
      onProgress: () => {
        this.#reportSnapshotCost();
        snapshots.abortTooLarge();
        this.disk?.keepReserve();
      },
      onFlush: (durationMs) => {
        options.onFlush?.(durationMs);
        void host.advanceSnapshots();
      },
      onCause: host.onCauseChange,
    });
    if (options.othersNeedFrom !== undefined) this.flusher.hold(options.othersNeedFrom);
  }

  #reportSnapshotCost(): void {
    const grownBytes = this.snapshots.takeGrowth();
    for (const listener of this.costListeners) listener(grownBytes);
  }

  /** Freezes the active memtable before the freeze policy asks for it. */
  freeze(index: LogIndex): void {
    this.#store.freeze(index);
    this.#replica.freezeRule.restart();
  }

  get durableIndex(): LogIndex {
    return this.#durableIndex;
  }

  get durableView(): ReadView {
    return this.#durableView;
  }

  get isDiskFull(): boolean {
    return this.disk?.cause !== undefined;
  }

  /** Stacking freezes the active memtable, which a full disk must then have space for. */
  get canStack(): boolean {
    return this.#store.canStack && (!this.isDiskFull || this.disk?.fitsRowsInMemory === true);
  }

  get memtableBytes(): number {
    return this.#store.activeBytes + this.#store.frozenBytes;
  }

  mustWaitForFlush(writer: WriterKind): boolean {
    const { frozenCount, activeBytes } = this.#store;
    if (frozenCount === 0) return false;
    // One slice can exceed the limit of small memtables by itself, and the next would be refused.
    if (writer === "bulk" && this.#isOverLimit) return true;
    // A memtable that a large commit has frozen early does not count, or jobs would wait for it.
    const counted = this.#store.canStack ? frozenCount : frozenCount - 1;
    const isPressed = this.#pressure?.isHigh === true;
    const frozenMax = isPressed ? 1 : FROZEN_MAX;
    if (counted < frozenMax) return false;
    if (writer === "due")
      return this.memtableBytes >= (frozenMax + DUE_HEADROOM) * this.#memtableBytesMax;
    if (writer === "bulk" || isPressed || counted > frozenMax) return true;
    return activeBytes >= REQUEST_HEADROOM * this.#memtableBytesMax;
  }

  /** Throws OVERLOADED if the memtables exceed their limit. */
  checkMemory(): void {
    if (this.#isOverLimit) throw memoryFullError(this.memtableBytes, this.#memoryBytesMax);
  }

  fitsMemtables(bytes: number, writes: number): boolean {
    return this.memtableBytes + bytes + writes * rowOverheadBytes <= this.#memoryBytesMax;
  }

  get #isOverLimit(): boolean {
    // Waive the limit on a full disk. Memtables cannot be flushed then, so only a deletion can free
    // memory, and it must not be rejected.
    return this.memtableBytes > this.#memoryBytesMax && !this.isDiskFull;
  }

  /** Returns a snapshot of the durable state. */
  snapshot(): Snapshot {
    return this.snapshots.hold(this.#store.snapshot(this.#durableMark));
  }

  /**
   * Called after the last write of log record `index`. Freezes the memtable for flushing if that is
   * due, and returns a savepoint of the store's resulting state.
   */
  endRecord(index: LogIndex, recordBytes: number): StoreSavepoint {
    const isDue = this.#replica.freezeRule.isDue(this.#store, recordBytes, this.#pressure);
    // Do not freeze on a full disk, where the DiskReserve decides when to flush. The memtable may
    // not fit, and deletions can shrink it only until it is frozen.
    if (isDue && !this.isDiskFull) this.#store.freeze(index);
    this.disk?.wrote(recordBytes);
    return this.#store.mark();
  }

  setDurable(index: LogIndex, mark: StoreSavepoint): void {
    this.#durableIndex = index;
    this.#durableMark = mark;
    this.#durableView = this.#store.view(mark);
  }

  /** Discards all writes that are not durable. */
  rollBack(): void {
    this.#store.rollback(this.#durableMark);
    this.#durableView = this.#store.view(this.#durableMark);
  }

  /**
   * Stops disk checks and flushes, and stores the durable log index in the replica, so that the
   * node can continue from there in its next role.
   */
  async close(): Promise<void> {
    await this.disk?.close();
    await this.flusher.close();
    this.#replica.index = this.#durableIndex;
  }
}
