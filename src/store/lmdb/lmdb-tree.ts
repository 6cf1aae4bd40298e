/**
 * The base tree on LMDB. Reads are synchronous and read the newest commit; every value is checked.
 *
 * write() commits in slices: a slice is made on the event loop (about 1.5 µs a row), then applied
 * and synced by lmdb-js in another thread. One slice at a time, so the loop and the disk are free
 * in between, and memory holds one slice. `applied` is in the last slice's commit.
 *
 * Reads by key outside of snapshots go through a cache (row-cache.ts), which follows each commit.
 *
 * Snapshots are LMDB read transactions, one per commit that is in use, counted. A pinned commit
 * keeps LMDB from using the pages again that were freed after it: the file grows while one is held
 * long. A snapshot tells by how much (pinnedBytes).
 *
 * After a failed commit LMDB may refuse everything, and never answer a write at all. So the
 * environment is not written to again:
 *
 *   good ── a commit fails ──> spent, reads the last commit ── next write() ──> good: a new one
 *
 * Snapshots cannot follow into the new one; reading them throws UNAVAILABLE then.
 */
import { assert } from "../../base/assert.ts";
import { CronosError, toCronosError } from "../../base/errors.ts";
import { logIndex } from "../../base/ids.ts";
import type { LogIndex } from "../../base/ids.ts";
import type { Key } from "../../base/key.ts";
import { withTrueTimers } from "../../ports/machine-time.ts";
import { keyBytesMax } from "../base-tree.ts";
import type {
  BaseTree,
  BaseTreeStats,
  Mutation,
  Pace,
  RangeOptions,
  Row,
  TreeSnapshot,
} from "../base-tree.ts";
import type { Span } from "../range-tombstones.ts";
import { openEnvironment, pinsMax, putMeta, readMeta } from "./lmdb-environment.ts";
import type { EnvironmentOptions, LmdbEnvironment } from "./lmdb-environment.ts";
import { commitFailure, freeBytesBeside, lmdbError } from "./lmdb-errors.ts";
import { syncLastCommit } from "./lmdb-file.ts";
import { readMapUse, readStats } from "./lmdb-stats.ts";
import { LmdbRows, noRows } from "./lmdb-rows.ts";
import { checkMapRoom } from "./map-size.ts";
import { Pin } from "./pin.ts";
import { ReplacedPages } from "./replaced-pages.ts";
import type { HeldPages } from "./replaced-pages.ts";
import { RowCache } from "./row-cache.ts";
import { SliceWriter } from "./slice-writer.ts";

/** Rows of a slice: about 2 ms of the event loop, and more only under as many new writes. */
const sliceRowsMin = 1000;
const sliceRowsMax = 8000;
/** Each row of a slice may need a copy of a page. They may take a sixteenth of the free disk. */
const freeBytesPerRow = 16 * 4096;
const cacheBytesMax = 128 * 1024 * 1024;

/**
 * Opens the tree in `directory`, which must exist and be locked by the caller. With `readOnly` it
 * must be there (NOT_FOUND), and is not written to.
 */
export function openLmdbTree(
  directory: string,
  options: EnvironmentOptions & { readonly pinsMax?: number } = {},
): LmdbTree {
  return new LmdbTree(() => openEnvironment(directory, options), options.pinsMax);
}

export class LmdbTree implements BaseTree {
  readonly #open: () => LmdbEnvironment;
  readonly #pinsMax: number;
  readonly #cache = new RowCache(cacheBytesMax);
  #environment: LmdbEnvironment;
  #appliedIndex: LogIndex;
  #writing: Promise<void> | undefined = undefined;
  #writer: SliceWriter | undefined = undefined;
  /** The pin of the newest commit, while it has holders. */
  #newestPin: Pin | undefined = undefined;
  readonly #pins = new Set<Pin>();
  readonly #replaced: ReplacedPages;
  /** The last commit of an environment that is spent. */
  #lastCommit: Pin | undefined = undefined;
  /** Why there is no environment: it could not be opened anew, or is just being. */
  #away: CronosError | undefined = undefined;
  #stats: BaseTreeStats;
  #isClosed = false;

  constructor(open: () => LmdbEnvironment, max = pinsMax) {
    this.#open = open;
    this.#pinsMax = max;
    this.#environment = open();
    this.#appliedIndex = logIndex(readMeta(this.#environment, "applied") ?? 0);
    this.#stats = readStats(this.#environment);
    this.#replaced = new ReplacedPages(this.#environment);
  }

  get appliedIndex(): LogIndex {
    return this.#appliedIndex;
  }

  get(key: Key): Uint8Array | undefined {
    this.#checkReadable();
    const cached = this.#cache.get(key);
    if (cached !== undefined) return cached ?? undefined;
    const value = this.#get(key);
    if (this.#writer?.mayChange(key) !== true) this.#cache.add(key, value ?? null);
    return value;
  }

  range(start: Key, end: Key | undefined, options: RangeOptions = {}): Iterable<Row> {
    return this.#range({ start, end }, options);
  }

  async write(mutations: Iterable<Mutation>, appliedIndex: LogIndex, pace?: Pace): Promise<void> {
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
    const isGood = this.#lastCommit === undefined && this.#away === undefined;
    if (isGood) this.#stats = readStats(this.#environment);
    const reusable = Math.max(0, this.#stats.bytesReusable - this.#replaced.pinnedBytes);
    return { ...this.#stats, bytesReusable: reusable };
  }

  /** Snapshots that are still held must not be read any more. */
  async close(): Promise<void> {
    if (this.#isClosed) return;
    await this.#writing?.catch(() => undefined);
    this.#isClosed = true;
    const error = new CronosError("CLOSED", "Database is closed");
    for (const pin of this.#pins) pin.lose(error);
    this.#pins.clear();
    if (this.#away === undefined) await this.#environment.root.close();
  }

  #get(key: Key, pin = this.#lastCommit): Uint8Array | undefined {
    this.#checkReadable();
    if (key.length === 0 || key.length > keyBytesMax) return undefined;
    const transaction = pin?.transaction;
    const { rows, codec, file } = this.#environment;
    let size: Buffer | number | undefined;
    try {
      size = transaction === undefined ? rows.get(key) : rows.get(key, { transaction });
    } catch (error) {
      throw lmdbError(error, "read a row of", file);
    }
    return typeof size === "number" ? codec.take(key, size) : undefined;
  }

  #range(span: Span, options: RangeOptions, pin = this.#lastCommit): Iterable<Row> {
    this.#checkReadable();
    if (span.end !== undefined && span.end <= span.start) return noRows;
    return new LmdbRows(this.#environment, span, pin === undefined ? options : { ...options, pin });
  }

  #checkReadable(): void {
    assert(!this.#isClosed, "Tree must not be read after close()");
    if (this.#away !== undefined) throw this.#away;
  }

  async #write(mutations: Iterable<Mutation>, appliedIndex: LogIndex, pace?: Pace): Promise<void> {
    if (this.#lastCommit !== undefined || this.#away !== undefined) await this.#openAnew();
    // A backup that was killed would keep freed pages from being used again.
    this.#environment.root.readerCheck();
    const { file } = this.#environment;
    const writer = new SliceWriter(this.#environment, this.#cache, mutations);
    this.#writer = writer;
    do {
      const rows = sliceRows(file, pace?.() ?? 0);
      await this.#commit(() => {
        writer.putSlice(rows);
        if (writer.isDone) putMeta(this.#environment, "applied", appliedIndex);
      });
    } while (!writer.isDone);
    await syncLastCommit(file).catch((error: unknown) => {
      throw lmdbError(error, "sync", file);
    });
  }

  async #openAnew(): Promise<void> {
    const { file, root } = this.#environment;
    const state = "a write failed, and it was reopened; retry the read";
    const lost = new CronosError("UNAVAILABLE", `Cannot continue reading ${file}: ${state}`);
    for (const pin of this.#pins) pin.lose(lost);
    this.#pins.clear();
    // The failed commit may have reached the file.
    this.#cache.clear();
    this.#lastCommit = undefined;
    this.#newestPin = undefined;
    if (this.#away === undefined) {
      this.#away = new CronosError("UNAVAILABLE", `Cannot read ${file}: it is being reopened`);
      await root.close();
    }
    try {
      this.#environment = this.#open();
    } catch (error) {
      this.#away = toCronosError(error);
      throw error;
    }
    this.#away = undefined;
  }

  async #commit(batch: () => void): Promise<void> {
    const { rows, file } = this.#environment;
    checkMapRoom(file, readMapUse(this.#environment));
    // If this commit fails, only a transaction that was begun before can be read.
    const before = this.#hold();
    try {
      await withTrueTimers(() => rows.batch(batch));
    } catch (error) {
      this.#cache.clear();
      this.#lastCommit = before;
      this.#newestPin = before;
      throw lmdbError(await commitFailure(error), "write to", file);
    }
    // Otherwise the rest of this turn would go on reading the commit before.
    rows.resetReadTxn();
    this.#newestPin = undefined;
    this.#unpin(before);
    this.#replaced.count(this.#environment);
  }

  #hold(): Pin {
    this.#newestPin ??= this.#pinNewest();
    this.#newestPin.holders++;
    return this.#newestPin;
  }

  #pinNewest(): Pin {
    this.#checkReadable();
    const { rows } = this.#environment;
    rows.resetReadTxn();
    const pin = new Pin(rows.useReadTransaction());
    this.#pins.add(pin);
    return pin;
  }

  #unpin(pin: Pin): void {
    pin.holders--;
    if (pin.holders > 0 || !this.#pins.delete(pin)) return;
    if (this.#newestPin === pin) this.#newestPin = undefined;
    pin.transaction.done();
  }
}

function sliceRows(file: string, wanted: number): number {
  if (wanted <= sliceRowsMin) return sliceRowsMin;
  const fitting = freeBytesBeside(file) / freeBytesPerRow;
  return Math.max(sliceRowsMin, Math.min(wanted, fitting, sliceRowsMax));
}

/** What a snapshot asks of its tree. */
interface SnapshotReader {
  get(key: Key, pin: Pin): Uint8Array | undefined;
  range(span: Span, options: RangeOptions, pin: Pin): Iterable<Row>;
  release(pin: Pin): void;
}

class LmdbSnapshot implements TreeSnapshot {
  #pin: Pin | undefined;
  readonly #pages: HeldPages;
  readonly #reader: SnapshotReader;

  constructor(pin: Pin, pages: HeldPages, reader: SnapshotReader) {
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

  range(start: Key, end: Key | undefined, options: RangeOptions = {}): Iterable<Row> {
    return this.#reader.range({ start, end }, options, this.#held());
  }

  release(): void {
    const pin = this.#pin;
    this.#pin = undefined;
    if (pin === undefined) return;
    this.#pages.release();
    this.#reader.release(pin);
  }

  #held(): Pin {
    assert(this.#pin !== undefined, "Snapshot must not be read after its release");
    this.#pin.check();
    return this.#pin;
  }
}
