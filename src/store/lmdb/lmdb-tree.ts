/**
 * The base tree on LMDB. Reads are synchronous and read the newest commit; every value is checked.
 *
 * write() commits in slices: a slice is made on the event loop (about 0.7 µs a row), then applied
 * and synced by lmdb-js in another thread. One slice at a time, so the loop and the disk are free
 * in between, and memory holds one slice. `applied` is in the last slice's commit.
 *
 * A deleted range is walked by key and its rows removed one by one, in slices too: LMDB has nothing
 * better. Rows read for that are those of the commit before, which is right because write() gets
 * all deleted ranges first.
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
  RangeOptions,
  Row,
  TreeSnapshot,
} from "../base-tree.ts";
import { openEnvironment, pinsMax, putMeta, readMeta } from "./lmdb-environment.ts";
import type { EnvironmentOptions, LmdbEnvironment } from "./lmdb-environment.ts";
import { commitFailure, lmdbError } from "./lmdb-errors.ts";
import { syncLastCommit } from "./lmdb-file.ts";
import { readMapUse, readStats } from "./lmdb-stats.ts";
import { LmdbRows, noRows } from "./lmdb-rows.ts";
import { checkMapRoom } from "./map-size.ts";
import { Pin } from "./pin.ts";
import { ReplacedPages } from "./replaced-pages.ts";
import type { HeldPages } from "./replaced-pages.ts";

/** A slice's limits: 1 to 2 ms of event loop, whichever is reached first. */
const sliceRowsMax = 1000;
const sliceBytesMax = 1024 * 1024;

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

/** What is left of a deleted range that a slice did not finish. */
interface RangeLeft {
  readonly start: Key;
  readonly end: Key | undefined;
}

export class LmdbTree implements BaseTree {
  readonly #open: () => LmdbEnvironment;
  readonly #pinsMax: number;
  #environment: LmdbEnvironment;
  #appliedIndex: LogIndex;
  #writing: Promise<void> | undefined = undefined;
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
    return this.#get(key);
  }

  range(start: Key, end: Key | undefined, options: RangeOptions = {}): Iterable<Row> {
    return this.#range({ start, end }, options);
  }

  async write(mutations: Iterable<Mutation>, appliedIndex: LogIndex): Promise<void> {
    assert(!this.#isClosed, "Tree must not be written after close()");
    assert(this.#writing === undefined, "Only one write may run at a time");
    this.#writing = this.#write(mutations, appliedIndex);
    try {
      await this.#writing;
    } finally {
      this.#writing = undefined;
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

  #range(span: RangeLeft, options: RangeOptions, pin = this.#lastCommit): Iterable<Row> {
    this.#checkReadable();
    if (span.end !== undefined && span.end <= span.start) return noRows;
    return new LmdbRows(this.#environment, span, pin === undefined ? options : { ...options, pin });
  }

  #checkReadable(): void {
    assert(!this.#isClosed, "Tree must not be read after close()");
    if (this.#away !== undefined) throw this.#away;
  }

  async #write(mutations: Iterable<Mutation>, appliedIndex: LogIndex): Promise<void> {
    if (this.#lastCommit !== undefined || this.#away !== undefined) await this.#openAnew();
    // A backup that was killed would keep freed pages from being used again.
    this.#environment.root.readerCheck();
    await this.#writeSlices(mutations, appliedIndex);
    const { file } = this.#environment;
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

  async #writeSlices(mutations: Iterable<Mutation>, appliedIndex: LogIndex): Promise<void> {
    const { rows, file } = this.#environment;
    const writer = new SliceWriter(this.#environment, mutations);
    while (!writer.isDone) {
      checkMapRoom(file, readMapUse(this.#environment));
      // If this commit fails, only a transaction that was begun before can be read.
      const before = this.#hold();
      try {
        const slice = (): void => {
          writer.putSlice();
          if (writer.isDone) putMeta(this.#environment, "applied", appliedIndex);
        };
        await withTrueTimers(() => rows.batch(slice));
      } catch (error) {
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

/** Puts mutations into batches, a slice at a time. */
class SliceWriter {
  readonly #environment: LmdbEnvironment;
  readonly #mutations: Iterator<Mutation>;
  #next: IteratorResult<Mutation, unknown>;
  #rangeLeft: RangeLeft | undefined = undefined;
  #rowsLeft = 0;
  #bytesLeft = 0;

  constructor(environment: LmdbEnvironment, mutations: Iterable<Mutation>) {
    this.#environment = environment;
    this.#mutations = mutations[Symbol.iterator]();
    this.#next = this.#mutations.next();
  }

  /** Nothing is left; true after the last slice, which may be the first. */
  get isDone(): boolean {
    return this.#next.done === true && this.#rangeLeft === undefined && this.#rowsLeft > 0;
  }

  /** To be called inside a batch. */
  putSlice(): void {
    this.#rowsLeft = sliceRowsMax;
    this.#bytesLeft = sliceBytesMax;
    while (this.#rowsLeft > 0 && this.#bytesLeft > 0) {
      if (this.#rangeLeft !== undefined) {
        this.#removeRange(this.#rangeLeft);
      } else if (this.#next.done === true) {
        return;
      } else {
        this.#apply(this.#next.value);
        this.#next = this.#mutations.next();
      }
    }
  }

  #apply(mutation: Mutation): void {
    this.#rowsLeft--;
    if (mutation.kind === "put") this.#put(mutation.key, mutation.value);
    else if (mutation.kind === "delete") this.#remove(mutation.key);
    else this.#rangeLeft = { start: mutation.start, end: mutation.end };
  }

  #put(key: Key, value: Uint8Array): void {
    assert(key.length >= 1 && key.length <= keyBytesMax, "Key must have 1 to keyBytesMax bytes");
    const { rows, codec } = this.#environment;
    this.#bytesLeft -= key.length + value.length;
    void rows.put(key, codec.store(key, value));
  }

  #remove(key: Key): void {
    if (key.length >= 1 && key.length <= keyBytesMax) void this.#environment.rows.remove(key);
  }

  #removeRange(range: RangeLeft): void {
    this.#rangeLeft = undefined;
    if (range.end !== undefined && range.end <= range.start) return;
    const keys = LmdbRows.keys(this.#environment, range);
    for (const key of keys) {
      if (this.#rowsLeft <= 0) {
        this.#rangeLeft = { start: key, end: range.end };
        return;
      }
      this.#rowsLeft--;
      this.#remove(key);
    }
  }
}

/** What a snapshot asks of its tree. */
interface SnapshotReader {
  get(key: Key, pin: Pin): Uint8Array | undefined;
  range(span: RangeLeft, options: RangeOptions, pin: Pin): Iterable<Row>;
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
