/**
 * The base tree on LMDB. Reads are synchronous, see the newest commit and verify every value.
 *
 * write() commits in slices. A slice is built on the event loop (about 1.5 µs per row), and lmdb-js
 * applies and syncs it in another thread. Only one slice exists at a time, which bounds memory and
 * leaves the event loop and the disk free in between. The last slice also commits the applied
 * index.
 *
 * Point reads outside of snapshots go through a cache (row-cache.ts), which each commit updates.
 *
 * Snapshots share one reference-counted LMDB read transaction per commit. While a commit is pinned,
 * LMDB cannot reuse pages that were freed after it, so the file grows. A snapshot reports that
 * growth as `pinnedBytes`.
 *
 * compact() builds a new file (compacted-copy.ts) and renames it over the old one. Snapshots keep
 * reading the old file, which is closed with the last of them.
 *
 * After a failed commit, LMDB may reject every call or never complete another write. So the
 * environment is reopened before the next write:
 *
 *   healthy ── a commit fails ──> failed, reads the last commit ── next write() ──> reopened
 *
 * Snapshots do not survive the reopening. Reading them afterwards throws UNAVAILABLE.
 */
import { renameSync, rmSync } from "node:fs";
import { open as openFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { assert } from "../../base/assert.ts";
import { CronosError, toCronosError } from "../../base/errors.ts";
import { logIndex } from "../../base/ids.ts";
import type { LogIndex } from "../../base/ids.ts";
import type { Key } from "../../base/key.ts";
import { SerialQueue } from "../../base/serial-queue.ts";
import { withRealTimers } from "../../ports/machine-time.ts";
import { machineClock } from "../../ports/real-clock.ts";
import { nextUpkeepSlice } from "../../ports/scheduler.ts";
import { keyBytesMax } from "../base-tree.ts";
import type {
  BaseTree,
  BaseTreeStats,
  CompactionPause,
  Mutation,
  FlushBatchSizer,
  RangeScanOptions,
  Row,
  TreeSnapshot,
} from "../base-tree.ts";
import type { RowKeyRange } from "../range-tombstones.ts";
import { CompactedCopy, removeCompactedCopy } from "./compacted-copy.ts";
import {
  openLmdbEnvironment,
  pinnedCommitsMax,
  putMetadataNumber,
  readMetadataNumber,
} from "./lmdb-environment.ts";
import type { LmdbEnvironmentOptions, LmdbEnvironment } from "./lmdb-environment.ts";
import { commitFailureCause, diskFreeBytes, lmdbError } from "./lmdb-errors.ts";
import { syncDirectory, syncLastCommit } from "./lmdb-file.ts";
import { readMemoryMapUsage, readLmdbTreeStats } from "./lmdb-stats.ts";
import { LmdbRowIterator, noRows } from "./lmdb-rows.ts";
import { checkMemoryMapCanGrow } from "./map-size.ts";
import { PinnedCommit } from "./pinned-commit.ts";
import { ReplacedPageCounter } from "./replaced-pages.ts";
import type { PinnedPages } from "./replaced-pages.ts";
import { RetiredFiles } from "./retired-files.ts";
import { RowCache } from "./row-cache.ts";
import type { RowChange } from "./row-cache.ts";
import { FlushSliceWriter } from "./slice-writer.ts";

/**
 * The bounds on the rows per slice (one commit of a flush). The minimum blocks the event loop for
 * about 2 ms. Slices grow only to keep up with new writes.
 */
const sliceRowsMin = 1000;
const sliceRowsMax = 8000;
const sliceRowsOnFullDisk = 50;
/**
 * The free disk space that a flush needs for each row that it commits at once.
 * Each row may make LMDB copy one 4 KiB page, and these copies may use a sixteenth of the free
 * space.
 */
const freeBytesPerRow = 16 * 4096;
const cacheBytesMax = 128 * 1024 * 1024;

/**
 * Opens the tree in `directory`, which must exist and be locked by the caller. With `readOnly`, it
 * throws NOT_FOUND instead of creating a missing tree.
 */
export function openLmdbTree(
  directory: string,
  options: LmdbEnvironmentOptions & {
    readonly pinsMax?: number;
    readonly cacheBytes?: number | undefined;
  } = {},
): LmdbTree {
  if (options.readOnly !== true) removeCompactedCopy(join(directory, "base.mdb"));
  const { pinsMax, cacheBytes } = options;
  return new LmdbTree(() => openLmdbEnvironment(directory, options), pinsMax, cacheBytes);
}

export class LmdbTree implements BaseTree {
  readonly #open: () => LmdbEnvironment;
  readonly #pinsMax: number;
  readonly #cache: RowCache;
  #environment: LmdbEnvironment;
  #appliedIndex: LogIndex;
  /** The newest record of which a commit has stored only some rows. */
  #partialIndex: number;
  #writing: Promise<void> | undefined = undefined;
  #writer: FlushSliceWriter | undefined = undefined;
  /** The shared read transaction of the newest commit, while anything uses it. */
  #newestPin: PinnedCommit | undefined = undefined;
  readonly #pins = new Set<PinnedCommit>();
  readonly #replaced: ReplacedPageCounter;
  /** The last successful commit, which serves reads after a commit has failed. */
  #lastCommit: PinnedCommit | undefined = undefined;
  /**
   * The error that reads throw while the environment is being reopened, or after reopening has
   * failed.
   */
  #unavailable: CronosError | undefined = undefined;
  #stats: BaseTreeStats;
  #isClosed = false;
  #copy: CompactedCopy | undefined = undefined;
  /** Orders the commits of flushes and the steps of a compaction. */
  readonly #steps = new SerialQueue();
  readonly #retired = new RetiredFiles();
  /** Whether the file has been replaced, and that may not survive a power cut yet. */
  #isRenameUnsynced = false;

  constructor(open: () => LmdbEnvironment, max = pinnedCommitsMax, cacheBytes = cacheBytesMax) {
    this.#cache = new RowCache(cacheBytes);
    this.#open = open;
    this.#pinsMax = max;
    this.#environment = open();
    this.#appliedIndex = logIndex(readMetadataNumber(this.#environment, "applied") ?? 0);
    this.#partialIndex = readMetadataNumber(this.#environment, "partial") ?? 0;
    this.#stats = readLmdbTreeStats(this.#environment);
    this.#replaced = new ReplacedPageCounter(this.#environment);
  }

  get appliedIndex(): LogIndex {
    return this.#appliedIndex;
  }

  get wholeFrom(): LogIndex {
    return logIndex(Math.max(this.#appliedIndex, this.#partialIndex));
  }

  get cacheBytes(): number {
    return this.#cache.bytes;
  }

  get(key: Key): Uint8Array | undefined {
    this.#checkReadable();
    const cached = this.#cache.get(key);
    if (cached !== undefined) return cached ?? undefined;
    const value = this.#get(key);
    if (this.#writer?.mayChange(key) !== true) this.#cache.add(key, value ?? null);
    return value;
  }

  range(start: Key, end: Key | undefined, options: RangeScanOptions = {}): Iterable<Row> {
    return this.#range({ start, end }, options);
  }

  async write(
    mutations: Iterable<Mutation>,
    appliedIndex: LogIndex,
    pace?: FlushBatchSizer,
  ): Promise<void> {
    assert(!this.#isClosed, "Tree must not be written after close()");
    assert(this.#writing === undefined, "Only one write may run at a time");
    this.#writing = this.#write(mutations, appliedIndex, pace);
    try {
      await this.#writing;
    } finally {
      this.#writing = undefined;
      this.#writer = undefined;
    }
    this.#appliedIndex = appliedIndex;
  }

  forgetInterruptedWrite(): Promise<void> {
    return this.#steps.run(async () => {
      if (this.#partialIndex === 0) return;
      if (!this.#isHealthy) await this.#reopen();
      await this.#commit(() => putMetadataNumber(this.#environment, "partial", 0));
      this.#partialIndex = 0;
    });
  }

  async compact(pause: CompactionPause): Promise<void> {
    assert(this.#copy === undefined, "Only one compaction may run at a time");
    const copy = await this.#steps.run(async () => {
      if (!this.#isHealthy) throw failedWriteError(this.#environment.file);
      return (this.#copy = new CompactedCopy(this.#environment));
    });
    try {
      do {
        await pause(copy.rowsCopied);
        await this.#steps.run(() => copy.copySlice());
      } while (!copy.isComplete);
      await pause(copy.rowsCopied);
      // A flush stays with the file that it has begun to write.
      while (this.#writing !== undefined) await this.#writing.catch(() => undefined);
      await this.#steps.run(() => this.#replaceWith(copy));
    } finally {
      this.#copy = undefined;
      await this.#steps.run(() => copy.remove());
    }
  }

  snapshot(): TreeSnapshot {
    assert(!this.#isClosed, "Tree must not be read after close()");
    if (this.#newestPin === undefined && this.#pins.size >= this.#pinsMax) {
      const state = `${this.#pins.size} states of the store are held by queries and transactions`;
      throw new CronosError("OVERLOADED", `Snapshot cannot be taken: ${state}`);
    }
    return new LmdbSnapshot(this.#hold(), this.#replaced.hold(), {
      get: (key, pin) => this.#get(key, pin),
      range: (span, options, pin) => this.#range(span, options, pin),
      release: (pin) => this.#unpin(pin),
    });
  }

  stats(): BaseTreeStats {
    if (this.#isHealthy) this.#stats = readLmdbTreeStats(this.#environment);
    const reusable = Math.max(0, this.#stats.bytesReusable - this.#replaced.pinnedBytes);
    return { ...this.#stats, bytesReusable: reusable };
  }

  /** Closes the tree. Reading a snapshot that is still open then throws CLOSED. */
  async close(): Promise<void> {
    if (this.#isClosed) return;
    await this.#writing?.catch(() => undefined);
    this.#isClosed = true;
    const error = new CronosError("CLOSED", "Database is closed");
    for (const pin of this.#pins) pin.invalidate(error);
    this.#pins.clear();
    await this.#retired.closeUnused(this.#pins);
    if (this.#unavailable === undefined) await this.#environment.root.close();
  }

  get #isHealthy(): boolean {
    return this.#lastCommit === undefined && this.#unavailable === undefined;
  }

  async #replaceWith(copy: CompactedCopy): Promise<void> {
    await copy.finish(this.#appliedIndex, this.#partialIndex);
    const old = this.#environment;
    // The last close of a removed file frees its blocks, which must not happen on this thread.
    const handle = await openFile(old.file, "r");
    try {
      renameSync(copy.file, old.file);
      this.#isRenameUnsynced = true;
      this.#continueInNewFile();
    } catch (error) {
      await handle.close();
      throw lmdbError(error, "replace", old.file);
    }
    this.#retired.add(old, handle);
    await this.#retired.closeUnused(this.#pins);
    this.#syncRename();
  }

  #continueInNewFile(): void {
    try {
      // The lock file lists the readers of the old file.
      rmSync(`${this.#environment.file}-lock`, { force: true });
      this.#environment = this.#open();
      this.#newestPin = undefined;
    } catch (error) {
      // The old file must not be written any more. The next write opens the new one.
      this.#lastCommit = this.#hold();
      throw error;
    }
  }

  #syncRename(): void {
    if (this.#isRenameUnsynced) syncDirectory(dirname(this.#environment.file));
    this.#isRenameUnsynced = false;
  }

  #get(key: Key, pin = this.#lastCommit): Uint8Array | undefined {
    this.#checkReadable();
    if (key.length === 0 || key.length > keyBytesMax) return undefined;
    const transaction = pin?.transaction;
    const { rows, codec, file } = pin?.environment ?? this.#environment;
    let size: Buffer | number | undefined;
    try {
      size = transaction === undefined ? rows.get(key) : rows.get(key, { transaction });
    } catch (error) {
      throw lmdbError(error, "read a row of", file);
    }
    return typeof size === "number" ? codec.take(key, size) : undefined;
  }

  #range(span: RowKeyRange, options: RangeScanOptions, pin = this.#lastCommit): Iterable<Row> {
    this.#checkReadable();
    if (span.end !== undefined && span.end <= span.start) return noRows;
    return new LmdbRowIterator(
      pin?.environment ?? this.#environment,
      span,
      pin === undefined ? options : { ...options, pin },
    );
  }

  #checkReadable(): void {
    assert(!this.#isClosed, "Tree must not be read after close()");
    if (this.#unavailable !== undefined) throw this.#unavailable;
  }

  async #write(
    mutations: Iterable<Mutation>,
    appliedIndex: LogIndex,
    pace?: FlushBatchSizer,
  ): Promise<void> {
    await this.#steps.run(async () => {
      if (!this.#isHealthy) await this.#reopen();
      this.#syncRename();
    });
    // Clear stale reader slots, such as those of a killed backup, which would prevent the reuse of
    // pages.
    this.#environment.root.readerCheck();
    const { file } = this.#environment;
    const writer = new FlushSliceWriter(this.#environment, this.#cache, mutations);
    this.#writer = writer;
    do {
      await nextUpkeepSlice(machineClock, "flushing rows");
      await this.#steps.run(async () => {
        const rows = sliceRows(file, pace?.() ?? 0, this.stats().bytesReusable);
        const copy = this.#copy;
        const written: RowChange[] = [];
        await this.#commit(() => {
          writer.putSlice(rows, copy && written);
          if (writer.isDone) putMetadataNumber(this.#environment, "applied", appliedIndex);
          else if (appliedIndex > this.#partialIndex)
            putMetadataNumber(this.#environment, "partial", appliedIndex);
        }, writer.oversizedBytes);
        if (!writer.isDone) this.#partialIndex = Math.max(this.#partialIndex, appliedIndex);
        await copy?.repeat(written);
      });
    } while (!writer.isDone);
    await syncLastCommit(file).catch((error: unknown) => {
      throw lmdbError(error, "sync", file);
    });
  }

  async #reopen(): Promise<void> {
    const { file, root } = this.#environment;
    const state = "a write failed, and it was reopened; retry the read";
    const lost = new CronosError("UNAVAILABLE", `Cannot continue reading ${file}: ${state}`);
    for (const pin of this.#pins) pin.invalidate(lost);
    this.#pins.clear();
    // Clear the row cache, because the failed commit may still have reached the file.
    this.#cache.clear();
    this.#lastCommit = undefined;
    this.#newestPin = undefined;
    if (this.#unavailable === undefined) {
      this.#unavailable = new CronosError(
        "UNAVAILABLE",
        `Cannot read ${file}: it is being reopened`,
      );
      await this.#retired.closeUnused(this.#pins);
      await root.close();
    }
    try {
      this.#environment = this.#open();
    } catch (error) {
      this.#unavailable = toCronosError(error);
      throw error;
    }
    this.#unavailable = undefined;
  }

  async #commit(batch: () => void, oversizedBytes = 0): Promise<void> {
    const { rows, file } = this.#environment;
    const { mapBytes, usedBytes } = readMemoryMapUsage(this.#environment);
    checkMemoryMapCanGrow(file, { mapBytes, usedBytes: usedBytes + oversizedBytes });
    // Open a read transaction before writing, because after a failed commit only an existing read
    // transaction can serve reads.
    const before = this.#hold();
    try {
      await withRealTimers(() => rows.batch(batch));
    } catch (error) {
      this.#cache.clear();
      this.#lastCommit = before;
      this.#newestPin = before;
      this.#copy?.fail(failedWriteError(file));
      throw lmdbError(await commitFailureCause(error), "write to", file);
    }
    // Without a reset, reads in the rest of this tick would still see the previous commit.
    rows.resetReadTxn();
    this.#newestPin = undefined;
    this.#unpin(before);
    this.#replaced.count(this.#environment);
  }

  #hold(): PinnedCommit {
    this.#newestPin ??= this.#pinNewest();
    this.#newestPin.holders++;
    return this.#newestPin;
  }

  #pinNewest(): PinnedCommit {
    this.#checkReadable();
    this.#environment.rows.resetReadTxn();
    const pin = new PinnedCommit(this.#environment);
    this.#pins.add(pin);
    return pin;
  }

  #unpin(pin: PinnedCommit): void {
    pin.holders--;
    if (pin.holders > 0 || !this.#pins.delete(pin)) return;
    if (this.#newestPin === pin) this.#newestPin = undefined;
    pin.transaction.done();
    if (pin.environment !== this.#environment) void this.#retired.closeUnused(this.#pins);
  }
}

function failedWriteError(file: string): CronosError {
  return new CronosError("UNAVAILABLE", `Cannot compact ${file}: a write to it has failed`);
}

function sliceRows(file: string, wanted: number, bytesReusable: number): number {
  const freeBytes = diskFreeBytes(file);
  const least = Math.floor((freeBytes + bytesReusable) / freeBytesPerRow);
  if (least < sliceRowsMin) return Math.max(sliceRowsOnFullDisk, least);
  return Math.max(sliceRowsMin, Math.min(wanted, freeBytes / freeBytesPerRow, sliceRowsMax));
}

/** The functions through which a snapshot uses its tree. */
interface SnapshotReader {
  get(key: Key, pin: PinnedCommit): Uint8Array | undefined;
  range(span: RowKeyRange, options: RangeScanOptions, pin: PinnedCommit): Iterable<Row>;
  release(pin: PinnedCommit): void;
}

class LmdbSnapshot implements TreeSnapshot {
  #pin: PinnedCommit | undefined;
  readonly #pages: PinnedPages;
  readonly #reader: SnapshotReader;

  constructor(pin: PinnedCommit, pages: PinnedPages, reader: SnapshotReader) {
    this.#pin = pin;
    this.#pages = pages;
    this.#reader = reader;
  }

  get pinnedBytes(): number {
    return this.#pages.pinnedBytes;
  }

  get(key: Key): Uint8Array | undefined {
    return this.#reader.get(key, this.#held());
  }

  range(start: Key, end: Key | undefined, options: RangeScanOptions = {}): Iterable<Row> {
    return this.#reader.range({ start, end }, options, this.#held());
  }

  release(): void {
    const pin = this.#pin;
    this.#pin = undefined;
    if (pin === undefined) return;
    this.#pages.release();
    this.#reader.release(pin);
  }

  #held(): PinnedCommit {
    assert(this.#pin !== undefined, "Snapshot must not be read after its release");
    this.#pin.check();
    return this.#pin;
  }
}
