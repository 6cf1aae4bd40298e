/**
 * Continuously applies the leader's log records to a replica, so that this node can take over at
 * once. Mutations set absolute values, so no models or derived state are needed. Memtables are
 * flushed to the base tree as in a shard, but a follower never trims the log.
 *
 * A follower also forwards the connections of workers, so it applies large records in slices.
 * Readers see the state before such a record until it is complete.
 */
import { assert } from "../base/assert.ts";
import { CronosError } from "../base/errors.ts";
import { logIndex } from "../base/ids.ts";
import type { LogIndex } from "../base/ids.ts";
import type { Key } from "../base/key.ts";
import type { LogRecord } from "../log/log.ts";
import { decodeMutations, decodeMutationsInSteps } from "../log/mutation-codec.ts";
import type { MutationVisitor } from "../log/mutation-codec.ts";
import type { Clock } from "../ports/clock.ts";
import type { MemoryPressure } from "../ports/memory-gauge.ts";
import { runSlice } from "../ports/run-slice.ts";
import { nextUpkeepSlice, TIME_SLICE_MS } from "../ports/scheduler.ts";
import type { ReadView, Snapshot } from "../store/base-tree.ts";
import { StoreCompactor } from "../store/store-compactor.ts";
import type { Store } from "../store/store.ts";
import { countCompactionRequests } from "./compaction-requests.ts";
import { hasDiskSpaceForRows } from "./disk-reserve.ts";
import type { DiskSpaceProbe } from "./disk-reserve.ts";
import { MemtableFlusher } from "./flusher.ts";
import type { Replica } from "./replica.ts";
import type { WriteListener } from "./shard-options.ts";
import { SnapshotTracker } from "./snapshot-tracker.ts";

/** Records are not applied while this many frozen memtables are waiting to be flushed. */
const FROZEN_MAX = 2;
/** The polling interval while memory is full and flushes are failing. */
const CAPACITY_POLL_MS = 250;
/** A smaller record is applied within a few milliseconds. */
const SLICED_RECORD_BYTES = 64 * 1024;

export interface FollowerLogApplierOptions {
  readonly replica: Replica;
  readonly clock: Clock;
  /** While the pressure is high, memtables are flushed early. */
  readonly pressure?: MemoryPressure | undefined;
  readonly disk?: DiskSpaceProbe | undefined;
  /**
   * Saves how far this node has applied the log, with the log's checksum at that position. It is
   * called before each flush.
   */
  readonly history?: { save(): Promise<void> } | undefined;
  readonly onFlushError?: ((cause: CronosError) => void) | undefined;
}

export class FollowerLogApplier {
  readonly #options: FollowerLogApplierOptions;
  readonly #flusher: MemtableFlusher;
  readonly #compactor: StoreCompactor;
  readonly #snapshots: SnapshotTracker;
  readonly #costListeners = new Set<(grownBytes: number) => void>();
  readonly #writeListeners = new Set<WriteListener>();
  readonly #sink: MutationVisitor = {
    put: (key, value) => this.#storeFor(key, key).put(key, value),
    delete: (key) => this.#storeFor(key, key).delete(key),
    deleteRange: (start, end) => this.#storeFor(start, end).deleteRange(start, end),
  };
  #compactionRequests: number;
  #time = 0;
  /** Settles when that record is complete. */
  #applying: Promise<void> | undefined;
  /** The time spent on records since the last pause. */
  #busyMs = 0;
  #isClosed = false;

  constructor(options: FollowerLogApplierOptions) {
    this.#options = options;
    const { replica, history } = options;
    this.#snapshots = new SnapshotTracker({ clock: options.clock });
    this.#flusher = new MemtableFlusher({
      ...options,
      store: replica.store,
      log: { sync: async () => history?.save(), trim: async () => {}, stats: throwNoLog },
      durableIndex: () => replica.index,
      hasRoom: (rowBytes) => hasDiskSpaceForRows({ ...options, base: replica.base }, rowBytes),
      heldBytesMax: () => undefined,
      onProgress: () => {
        const grownBytes = this.#snapshots.takeGrowth();
        for (const listener of this.#costListeners) listener(grownBytes);
      },
    });
    this.#compactor = new StoreCompactor({
      base: replica.base,
      clock: options.clock,
      flush: () => this.flush(),
    });
    this.#compactionRequests = countCompactionRequests(replica.store.tip);
    // A leader whose disk was full leaves frozen memtables. Nothing else would flush them, because
    // backpressure() then admits no record.
    this.#flusher.start();
  }

  /** The newest record that was applied. */
  get index(): LogIndex {
    return this.#options.replica.index;
  }

  /** The timestamp of the newest applied log record, or 0 if this follower has applied none. */
  get time(): number {
    return this.#time;
  }

  /**
   * The state after the newest applied record. It is only stable within one tick of the event loop.
   */
  get view(): ReadView {
    const { store, beforeRecord } = this.#options.replica;
    return beforeRecord === undefined ? store.tip : store.view(beforeRecord);
  }

  /** Returns a snapshot of `view`, which the caller must release. */
  snapshot(): Snapshot {
    const { store, beforeRecord } = this.#options.replica;
    return this.#snapshots.hold(store.snapshot(beforeRecord ?? store.mark()));
  }

  /** Works like Shard.onSnapshotCost(), and returns a function that removes the listener. */
  onSnapshotCost(listener: (grownBytes: number) => void): () => void {
    this.#costListeners.add(listener);
    return () => void this.#costListeners.delete(listener);
  }

  /** Reports every write after the current `view`, and returns a function that ends that. */
  onWrite(listener: WriteListener): () => void {
    // The first writes of an incomplete record are no longer known.
    if (this.#applying !== undefined) listener("", undefined, logIndex(this.index + 1));
    this.#writeListeners.add(listener);
    return () => void this.#writeListeners.delete(listener);
  }

  /** Applies the next record in one step. The caller must wait for backpressure() first. */
  apply(record: LogRecord): void {
    decodeMutations(this.#bodyOf(record), this.#sink);
    this.#applied(record);
  }

  /** Works like apply(), but returns a promise if the record needs more than one slice. */
  applyInSlices(record: LogRecord): Promise<void> | undefined {
    const { clock, replica } = this.#options;
    if (record.body.length < SLICED_RECORD_BYTES) return void this.#timed(() => this.apply(record));
    const steps = decodeMutationsInSteps(this.#bodyOf(record), this.#sink);
    const before = replica.store.mark();
    const applySlice = (): boolean => this.#timed(() => runSlice(steps, clock)).done === true;
    // A pause before each record would limit replication to one record for each slice of upkeep.
    if (applySlice()) return void this.#applied(record);
    replica.beforeRecord = before;
    return (this.#applying = this.#finish(record, applySlice));
  }

  async #finish(record: LogRecord, applySlice: () => boolean): Promise<void> {
    try {
      do await this.#pause();
      while (!applySlice());
    } finally {
      this.#options.replica.beforeRecord = this.#applying = undefined;
    }
    this.#applied(record);
  }

  #timed<T>(work: () => T): T {
    const { clock } = this.#options;
    const since = clock.monotonic();
    const result = work();
    this.#busyMs += clock.monotonic() - since;
    return result;
  }

  #pause(): Promise<void> {
    this.#busyMs = 0;
    return nextUpkeepSlice(this.#options.clock, "applying the leader's log");
  }

  /** Returns a copy, because the rows point into it, and the record's buffer is reused. */
  #bodyOf({ index, body }: LogRecord): Buffer {
    assert(!this.#isClosed, "A closed follower must not be given records");
    assert(this.#applying === undefined, "The previous record must be complete");
    assert(index === this.index + 1, () => `Record ${index} must be the one after ${this.index}`);
    return Buffer.from(body);
  }

  /** Reports a write to the listeners, and returns the store that receives it. */
  #storeFor(start: Key, end: Key | undefined): Store {
    const { store, index } = this.#options.replica;
    for (const listener of this.#writeListeners) listener(start, end, logIndex(index + 1));
    return store;
  }

  #applied(record: LogRecord): void {
    const { replica } = this.#options;
    const { store, freezeRule } = replica;
    replica.index = record.index;
    this.#time = record.time;
    this.#compactIfRequested();
    if (!freezeRule.isDue(store, record.body.length, this.#options.pressure)) return;
    store.freeze(record.index);
    this.#flusher.start();
  }

  /**
   * Returns a promise to await before the next record if flushing cannot keep up, or if the
   * previous records have used up a time slice.
   */
  backpressure(): Promise<void> | undefined {
    if (!this.#hasCapacity) return this.#waitForCapacity();
    return this.#busyMs >= TIME_SLICE_MS ? this.#pause() : undefined;
  }

  /** Writes all rows to the base tree. Throws if that fails, in which case no rows are lost. */
  async flush(): Promise<void> {
    const { replica } = this.#options;
    // A memtable may be frozen only between two records.
    while (this.#applying !== undefined) await this.#applying;
    replica.store.freeze(logIndex(replica.index));
    replica.freezeRule.restart();
    await this.#flusher.flush();
  }

  /** Resolves when the running flush, if any, has succeeded or failed. */
  idle(): Promise<void> {
    return this.#flusher.idle();
  }

  /**
   * Stops accepting records and waits for a running flush. The replica stays open, so that the node
   * can keep using it, for example as the leader.
   */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#compactor.close();
    await this.#flusher.close();
  }

  /** A request that arrives during a compaction is followed at the first record after its end. */
  #compactIfRequested(): void {
    const requests = countCompactionRequests(this.view);
    if (requests === this.#compactionRequests || this.#compactor.isRunning) return;
    this.#compactionRequests = requests;
    this.#compactor.start();
    void this.#compactor.ended.then(() => {
      const error = this.#compactor.run?.outcome?.error;
      if (error !== undefined && !this.#isClosed) this.#options.onFlushError?.(error);
    });
  }

  get #hasCapacity(): boolean {
    return this.#isClosed || this.#options.replica.store.frozenCount < FROZEN_MAX;
  }

  async #waitForCapacity(): Promise<void> {
    const { clock } = this.#options;
    for (;;) {
      await this.#flusher.idle();
      if (this.#hasCapacity) return;
      await new Promise<void>((resolve) => void clock.after(CAPACITY_POLL_MS, resolve));
    }
  }
}

/**
 * A stub for the log statistics. The flusher reads them only when it retains flushed records, which
 * it never does on a follower.
 */
function throwNoLog(): never {
  throw new CronosError("INTERNAL", "A follower has no log of its own");
}
