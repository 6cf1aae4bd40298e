/**
 * An interactive transaction makes many calls, may wait between them, and then commits once.
 *
 * Reads see the transaction's own writes on top of a snapshot of the tip (the newest state). Writes
 * are buffered in memory. commit() checks the read set against everything applied since the
 * snapshot, and applies the writes as one operation. This is serializable, and the first committer
 * wins. The loser gets a CONFLICT error that names the key.
 *
 * The snapshot is not of the durable state, which is one fsync old: under heavy writing, a
 * transaction would conflict with writes from before it began. Reads may therefore return data that
 * is not durable yet. commit() waits until that data is durable, and the transaction fails if the
 * data is lost.
 *
 * A read that is narrowed by assume() conflicts only if the assumption no longer holds. A read
 * through forQuery() conflicts only if the query's result may have changed. Blind writes,
 * atCommit() and modify() never conflict. The merges of modify() are deferred to the commit, unless
 * their key is read first, which turns them into ordinary writes. A read-only transaction never
 * conflicts either, because it is serialized at its snapshot.
 *
 * A transaction ends by commit or rollback. The idle timeout, the memory limit and closing the
 * shard also roll it back. Ending releases all resources, and later calls throw the reason for the
 * end.
 */
import { isCronosError, toCronosError } from "../base/errors.ts";
import type { CronosError } from "../base/errors.ts";
import type { LogIndex, ShardTimeMs } from "../base/ids.ts";
import type { Key } from "../base/key.ts";
import type { Timer } from "../ports/clock.ts";
import type { RangeOptions, ReadView, Row } from "../store/base-tree.ts";
import { checkRowKey } from "../store/store.ts";
import type { Pending } from "./batch.ts";
import { anyStamp, endings, idleError, unknownStamp } from "./interactive-errors.ts";
import { isBug } from "./operation.ts";
import type {
  CommitPlace,
  CommitRunner,
  InteractiveHost,
  InteractiveOptions,
} from "./interactive-host.ts";
import type { QueryRows } from "./query-reads.ts";
import { lostReads, TransactionReads } from "./transaction-reads.ts";
import type { ReadRange } from "./transaction-reads.ts";
import {
  QUERY_OVERHEAD_BYTES,
  READ_OVERHEAD_BYTES,
  TransactionSize,
  WRITE_OVERHEAD_BYTES,
} from "./transaction-size.ts";
import type { Assumption, Merge, Query, Transaction } from "./transaction.ts";
import { Area, TURNS_AWAITED_MAX } from "./turns.ts";
import type { Footprint, Turn } from "./turns.ts";
import { WriteOverlay } from "./write-overlay.ts";
import type { WriteSink } from "./write-overlay.ts";

/** The default memory limit for the buffered writes and the read set together, in bytes. */
const TRANSACTION_BYTES_MAX = 64 * 1024 * 1024;
/** The default idle time after which a transaction is rolled back. */
const IDLE_TIMEOUT_MS = 60_000;
/** The assumed size of an atCommit() write if the caller gives none. */
const SMALL_ROW_BYTES = 64;

/** The merges that are applied to one row at commit. */
interface Changes {
  readonly merges: Merge[];
  /** The result of applying the merges to the row as it is in the snapshot `seenIn`. */
  value: Uint8Array | undefined;
  seenIn: ReadView;
}

export interface LongSavepoint {
  /** Runs one step of the statement. */
  write<T>(run: () => T): T;
  /** Undoes all steps. If that is impossible, it rolls the transaction back with this error. */
  undo(cause: unknown): void;
}

type Hook = () => void;

export class InteractiveTransaction implements Transaction {
  /** The shard time at which the transaction began. */
  readonly now: ShardTimeMs;
  /** While this is true, reads are not checked for conflicts at commit. */
  snapshotReads = false;
  /**
   * Provides the commit stamp in advance, which makes stamped values readable. It is only set if no
   * other commit can come before this one.
   */
  earlyStamp: (() => Uint8Array) | undefined;
  /** The keys whose merges use the commit stamp. */
  stampedRows: Set<Key> | undefined;
  /** Whether the commit failed because of a row that the transaction read but did not write. */
  hasReadConflict = false;
  readonly #host: InteractiveHost;
  readonly #reads: TransactionReads;
  readonly #size: TransactionSize;
  readonly #idleTimeoutMs: number;
  readonly #onTimeout: InteractiveOptions["onTimeout"];
  readonly #turn: Turn | undefined;
  readonly #overlay = new WriteOverlay();
  /** The merges that are applied at commit, after the overlay's writes. */
  readonly #changes = new Map<Key, Changes>();
  /** The key that the last get() added to the read set. */
  #keyAdded: Key | undefined;
  readonly #atCommit: ((tx: Transaction) => void)[] = [];
  readonly #checks: ((view: ReadView) => void)[] = [];
  readonly #applied: Hook[] = [];
  readonly #durable: Hook[] = [];
  readonly #undone: Hook[] = [];
  /** The undo log of the current savepoint for merges and assumptions, oldest entry first. */
  #steps: Hook[] | undefined;
  readonly #begunAt: number;
  #lastUse: number;
  #timer: Timer;
  #ended: CronosError | undefined;
  #failed: Footprint | undefined;

  constructor(host: InteractiveHost, options: InteractiveOptions = {}) {
    this.#host = host;
    this.now = host.now;
    this.#reads = new TransactionReads(host, {
      onEnd: (why) => this.end(why),
      stepRows: options.stepRows,
    });
    this.#size = new TransactionSize({
      bytesMax: options.bytesMax ?? TRANSACTION_BYTES_MAX,
      writtenBytesMax: host.writtenBytesMax,
      onTooLarge: (error) => this.end(error),
    });
    this.#idleTimeoutMs = options.idleTimeoutMs ?? IDLE_TIMEOUT_MS;
    this.#onTimeout = options.onTimeout;
    this.#turn = options.turn;
    this.#begunAt = host.clock.monotonic();
    this.#lastUse = this.#begunAt;
    this.#timer = this.#armIdleTimer(this.#idleTimeoutMs);
  }

  /** The time since the transaction began. */
  get ageMs(): number {
    return Math.floor(this.#host.clock.monotonic() - this.#begunAt);
  }

  /** Whether the transaction is exclusive, which blocks all other writes. */
  get holdsWrites(): boolean {
    return this.#turn !== undefined && this.#host.turns.exclusive === this.#turn;
  }

  /** The size of the buffered writes and the read set in bytes, as counted against the limit. */
  get approximateSize(): number {
    return this.#size.bytes;
  }

  /**
   * The newest record that the snapshot fully includes. Reading this property pins the snapshot.
   */
  get readVersion(): LogIndex {
    this.#reads.stay();
    return this.#reads.seen.version;
  }

  /**
   * The writes in the snapshot that were not durable when it was taken. commit() waits for them.
   */
  get pending(): Pending | undefined {
    return this.#reads.seen.pending;
  }

  get snapshot(): Pick<TransactionReads, "renew" | "extend" | "stay"> {
    return this.#reads;
  }

  /** The reason why the transaction ended, or undefined while it is open. */
  get endedBy(): CronosError | undefined {
    return this.#ended;
  }

  /**
   * The keys that the transaction read and wrote, if it had a conflict. Its retry gets priority on
   * them.
   */
  get failed(): Footprint | undefined {
    return this.#failed;
  }

  /** The retry that this commit must wait for. It is undefined if the commit would fail anyway. */
  get turnInTheWay(): Turn | undefined {
    const turn = this.#host.turns.inTheWay(() => this.#written(), this.#turn);
    return turn === undefined || this.#reads.hasConflict ? undefined : turn;
  }

  /** Whether commit() would write something. */
  get hasWrites(): boolean {
    return this.#overlay.size + this.#changes.size + this.#atCommit.length > 0;
  }

  /**
   * Sends the read set to `reads`, and the writes to `writes`. Writes of atCommit() are not
   * included.
   */
  showRows(reads: WriteSink, writes: WriteSink): void {
    this.#use();
    this.#reads.show(reads);
    this.#overlay.replayInto(writes);
    for (const key of this.#changes.keys()) writes.delete(key);
  }

  /** Returns whether the row is absent from the snapshot, without recording a read. */
  lacks(key: Key): boolean {
    this.#use();
    return this.#reads.seen.view.get(key) === undefined;
  }

  get(key: Key): Uint8Array | undefined {
    this.#use();
    this.#keyAdded = undefined;
    if (this.#changes.size > 0) this.#settle(key);
    return this.#read(key);
  }

  /**
   * See CheckedView. An earlier read of the key still counts in full, and the transaction's own
   * writes need no check.
   */
  assume(key: Key, assumption: Assumption): void {
    this.#use();
    if (this.#overlay.lookup(key) !== undefined) return;
    if (this.#keyAdded === key) this.#reads.keys.delete(key);
    if (this.snapshotReads && assumption.mend === undefined) return;
    this.#size.add(key.length + READ_OVERHEAD_BYTES);
    const leave = this.#reads.assume(key, assumption);
    // After a rollback to a savepoint the read still counts, but there is no write left to correct.
    const holds = this.snapshotReads ? undefined : assumption.holds;
    this.#steps?.push(() => leave(holds));
  }

  readonly forQuery = (query: Query): ReadView => {
    this.#use();
    const { queries } = this.#reads;
    if (!this.snapshotReads && !queries.has(query)) this.#size.add(QUERY_OVERHEAD_BYTES);
    const rows = this.snapshotReads ? undefined : queries.of(query);
    return {
      get: (key) => {
        this.#use();
        const value = this.#read(key, rows !== undefined, rows);
        const changes = this.#changes.get(key);
        if (changes !== undefined) this.#seeAnew(key, changes);
        return changes === undefined ? value : changes.value;
      },
      range: (start, end, options = {}) => this.#range({ start, end }, options, rows),
    };
  };

  /** Returns whether another transaction has written the row since this transaction's snapshot. */
  isOutdated(key: Key): boolean {
    return typeof this.#reads.seen.conflict({ keys: [key], ranges: [] }) === "object";
  }

  checkRow(key: Key): void {
    this.#read(key, true);
  }

  checked<T>(run: () => T): T {
    const { snapshotReads } = this;
    this.snapshotReads = false;
    try {
      return run();
    } finally {
      this.snapshotReads = snapshotReads;
    }
  }

  /** Returns the row's value without adding the key to the read set. */
  #see(key: Key): Uint8Array | undefined {
    const own = this.#overlay.lookup(key);
    return own === undefined ? this.#reads.seen.view.get(key) : (own ?? undefined);
  }

  #read(key: Key, isChecked = !this.snapshotReads, rows?: QueryRows): Uint8Array | undefined {
    const own = this.#overlay.lookup(key);
    // Reading its own write cannot make a transaction conflict, so the key stays out of the read
    // set.
    if (own !== undefined) return own ?? undefined;
    if (isChecked && !(rows ?? this.#reads).keys.has(key)) {
      this.#size.add(key.length + READ_OVERHEAD_BYTES);
      this.#reads.add(key, rows);
      if (rows === undefined) this.#keyAdded = key;
    }
    if (!isChecked) this.#reads.stay();
    return this.#reads.seen.view.get(key);
  }

  /**
   * Returns the rows of the range as they are when the iteration starts. If a limit or the caller
   * stops the scan early, only the part up to the last returned row counts as read.
   */
  range(start: Key, end: Key | undefined, options: RangeOptions = {}): Iterable<Row> {
    return this.#range({ start, end }, options, undefined);
  }

  *#range({ start, end }: ReadRange, options: RangeOptions, rows?: QueryRows): Iterable<Row> {
    this.#use();
    const { reverse = false, limit = Number.POSITIVE_INFINITY } = options;
    if (limit <= 0) return;
    for (const key of this.#changedIn(start, end)) this.#settle(key);
    let read: ReadRange | undefined;
    let left = limit;
    const view = this.#overlay.over(this.#reads.seen.view);
    this.#reads.scans++;
    try {
      for (const row of view.range(start, end, options)) {
        const [key] = row;
        read ??= this.#noteRange(reverse ? { start: key, end } : { start, end: key }, rows);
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
    read ??= this.#noteRange({ start, end }, rows);
    read.start = start;
    read.end = end;
  }

  put(key: Key, value: Uint8Array): void {
    this.reserve(key, value.length).set(value);
  }

  /** The caller must fill the returned buffer before its next call on the transaction. */
  reserve(key: Key, length: number): Buffer {
    this.#use();
    checkRowKey(key);
    this.#size.addWrite(key.length + length);
    const bytes = Buffer.alloc(length);
    this.#forgetChanges(key);
    this.#overlay.put(key, bytes);
    return bytes;
  }

  delete(key: Key): void {
    this.#use();
    this.#size.addWrite(key.length);
    this.#forgetChanges(key);
    this.#overlay.delete(key);
  }

  deleteRange(start: Key, end: Key | undefined): void {
    this.#use();
    this.#size.addWrite(start.length + (end?.length ?? 0));
    for (const key of this.#changedIn(start, end)) this.#forgetChanges(key);
    this.#overlay.deleteRange(start, end);
  }

  modify(key: Key, merge: Merge, heldBytes = 0): void {
    this.#use();
    checkRowKey(key);
    const known = this.#changes.get(key);
    const changes = known ?? { merges: [], value: this.#see(key), seenIn: this.#reads.seen.view };
    this.#seeAnew(key, changes);
    const before = changes.value;
    const value = this.#tryOut(key, merge, before);
    const written = known === undefined ? 0 : key.length + (before?.length ?? 0);
    this.#size.addWrite(Math.max(0, key.length + (value?.length ?? 0) - written), heldBytes);
    this.#steps?.push(() => {
      changes.merges.pop();
      changes.value = before;
      if (known === undefined) this.#changes.delete(key);
    });
    changes.merges.push(merge);
    changes.value = value;
    this.#changes.set(key, changes);
  }

  /**
   * Recomputes the merged value if the transaction has moved to a newer snapshot (see moveOn()).
   */
  #seeAnew(key: Key, changes: Changes): void {
    const { view } = this.#reads.seen;
    if (changes.seenIn === view) return;
    let value = this.#see(key);
    for (const merge of changes.merges) value = this.#tryOut(key, merge, value);
    changes.value = value;
    changes.seenIn = view;
  }

  /** See Transaction. The writes of `run` are not visible to reads before commit(). */
  atCommit(run: (tx: Transaction) => void, heldBytes = SMALL_ROW_BYTES): void {
    this.#use();
    this.#size.addWrite(heldBytes);
    this.#atCommit.push(run);
  }

  useReserve(bytes = Number.POSITIVE_INFINITY): void {
    this.atCommit((tx) => tx.useReserve(bytes), 0);
  }

  /**
   * See Transaction. Reads stay in the read set after a rollback, because the caller may act on the
   * error. An internal error ends the whole transaction.
   */
  savepoint<T>(run: () => T): T {
    this.#use();
    const outer = this.#steps;
    const steps = (this.#steps ??= []);
    const takeBack = this.#mark(steps);
    try {
      return run();
    } catch (error) {
      if (isBug(error)) this.end(toCronosError(error));
      if (this.#ended === undefined) takeBack();
      throw error;
    } finally {
      this.#steps = outer;
    }
  }

  /** Starts a savepoint for a statement that pauses between its writes. */
  longSavepoint(): LongSavepoint {
    this.#use();
    const steps: Hook[] = [];
    const takeBack = this.#mark(steps);
    let writtenBytes = this.#size.writtenBytes;
    let isAlone = true;
    return {
      write: (run) => {
        isAlone &&= writtenBytes === this.#size.writtenBytes;
        this.#steps = steps;
        try {
          return run();
        } finally {
          this.#steps = undefined;
          writtenBytes = this.#size.writtenBytes;
        }
      },
      undo: (cause) => {
        // If another statement wrote in between, a partial rollback would silently undo its writes
        // too.
        if (!isAlone || writtenBytes !== this.#size.writtenBytes) this.end(toCronosError(cause));
        if (this.#ended === undefined) takeBack();
      },
    };
  }

  /** Returns a function that undoes everything that is written from now on. */
  #mark(steps: Hook[]): () => void {
    const size = this.#overlay.mark();
    const forgetWrites = this.#size.mark();
    const stepCount = steps.length;
    const undoneCount = this.#undone.length;
    const later = [this.#atCommit, this.#applied, this.#durable];
    const counts = later.map(({ length }) => length);
    return () => {
      this.#overlay.truncate(size);
      forgetWrites();
      for (const [at, list] of later.entries()) list.length = counts[at] as number;
      for (const step of steps.splice(stepCount).toReversed()) step();
      for (const run of this.#undone.splice(undoneCount).toReversed()) run();
    };
  }

  /**
   * Registers a check that runs at commit, before the writes are applied. If the check throws, the
   * commit fails. A read-only commit skips the check.
   */
  checkAtCommit(check: (view: ReadView) => void): void {
    this.#use();
    this.#size.add(WRITE_OVERHEAD_BYTES);
    this.#checks.push(check);
  }

  onApplied(run: Hook): void {
    this.#use();
    this.#applied.push(run);
  }

  onUndone(run: Hook): void {
    this.#use();
    this.#undone.push(run);
  }

  onDurable(run: Hook): void {
    this.#use();
    this.#durable.push(run);
  }

  /**
   * Applies the writes atomically and ends the transaction, whatever the outcome. Resolves with the
   * commit's position once it is durable, or with undefined if there were no writes. Throws
   * CONFLICT, naming a key, if another transaction has since written something that this one read.
   *
   * If `through` is given, it runs the commit. The reads are then checked even without writes, and
   * the commit does not wait for retries with priority.
   */
  async commit(through?: CommitRunner): Promise<CommitPlace | undefined> {
    this.#use();
    this.#ended = endings.committed;
    this.#reads.stay();
    if (!this.hasWrites && through === undefined) {
      const { pending } = this;
      this.#release();
      if (pending !== undefined && pending.state !== "durable") await this.#becomesDurable(pending);
      for (const run of [...this.#applied, ...this.#durable]) run();
      return undefined;
    }
    let isApplied = false;
    try {
      if (this.#reads.isTooOld) await this.#reads.catchUp();
      for (let left = through === undefined ? TURNS_AWAITED_MAX : 0; left > 0; left--) {
        const turn = this.turnInTheWay;
        if (turn === undefined) break;
        await turn.ended;
      }
      return await (through ?? this.#host.execute)((tx) => {
        tx.onApplied(() => {
          isApplied = true;
          this.#turn?.end();
        });
        this.#apply(tx);
        return this.#host.place();
      });
    } catch (error) {
      if (isCronosError(error, "CONFLICT")) {
        this.#failed = { reads: this.#reads.area(), writes: this.#written() };
        const { key } = error.details;
        this.hasReadConflict = typeof key === "string" && this.#overlay.lookup(key) === undefined;
      }
      throw error;
    } finally {
      this.#release();
      if (!isApplied) this.#runUndone();
    }
  }

  /**
   * Moves to a snapshot of the newest state if the current snapshot is at least `leastAgeMs` old
   * and nothing that was read has changed. The transaction stays usable in the meantime.
   */
  moveOn(leastAgeMs: number): Promise<void> {
    return this.#reads.moveOn(leastAgeMs);
  }

  /** Discards the writes. Does nothing if the transaction has already ended. */
  rollback(): void {
    this.end(endings.rolledBack);
  }

  /**
   * Rolls the transaction back, and makes later calls throw `why`. Does nothing if it has already
   * ended.
   */
  end(why: CronosError): void {
    if (this.#ended !== undefined) return;
    this.#ended = why;
    this.#release();
    this.#runUndone();
  }

  async #becomesDurable(pending: Pending): Promise<void> {
    try {
      await pending.settled;
    } catch (cause) {
      this.#runUndone();
      throw lostReads(cause);
    }
  }

  #apply(tx: Transaction): void {
    this.#reads.check();
    for (const check of this.#checks) check(tx);
    this.#reads.mend(tx);
    this.#overlay.replayInto(tx);
    for (const [key, changes] of this.#changes) {
      tx.modify(key, (before, stamp) => {
        return changes.merges.reduce((value, merge) => merge(value, stamp), before);
      });
    }
    for (const run of this.#atCommit) run(tx);
    for (const run of this.#applied) tx.onApplied(run);
    for (const run of this.#durable) tx.onDurable(run);
  }

  #written(): Area {
    const writes = new Area();
    this.#overlay.replayInto(writes);
    for (const key of this.#changes.keys()) writes.put(key);
    return writes;
  }

  #changedIn(start: Key, end: Key | undefined): Key[] {
    if (this.#changes.size === 0) return [];
    return [...this.#changes.keys()].filter((key) => {
      return key >= start && (end === undefined || key < end);
    });
  }

  /** Turns the deferred merges of a key into an ordinary write, because the key is being read. */
  #settle(key: Key): void {
    const changes = this.#changes.get(key);
    if (changes === undefined) return;
    // The written value depends on the old value, so this read is always checked for conflicts.
    const before = this.#read(key, true);
    let value = before;
    for (const merge of changes.merges) value = merge(value, this.earlyStamp ?? unknownStamp);
    this.#forgetChanges(key);
    if (value === before) return;
    if (value === undefined) this.delete(key);
    else this.put(key, value);
  }

  /** Runs a merge provisionally, so that its errors are thrown now rather than at commit. */
  #tryOut(key: Key, merge: Merge, value: Uint8Array | undefined): Uint8Array | undefined {
    try {
      return merge(value, () => {
        (this.stampedRows ??= new Set()).add(key);
        return anyStamp();
      });
    } catch (error) {
      // The error reveals something about the row's value, so it counts as a read.
      this.#read(key, true);
      throw error;
    }
  }

  #forgetChanges(key: Key): void {
    const changes = this.#changes.get(key);
    if (changes === undefined) return;
    this.#steps?.push(() => this.#changes.set(key, changes));
    this.#changes.delete(key);
  }

  #runUndone(): void {
    for (const run of this.#undone.toReversed()) run();
  }

  #noteRange(range: ReadRange, rows: QueryRows | undefined): ReadRange {
    if (this.snapshotReads) {
      this.#reads.stay();
      return range;
    }
    this.#size.add(range.start.length + (range.end?.length ?? 0) + READ_OVERHEAD_BYTES);
    this.#reads.addRange(range, rows);
    return range;
  }

  #use(): void {
    if (this.#ended !== undefined) throw this.#ended;
    this.#lastUse = this.#host.clock.monotonic();
    if (this.#turn !== undefined) this.#host.turns.used(this.#turn);
  }

  #armIdleTimer(delayMs: number): Timer {
    return this.#host.clock.after(delayMs, () => {
      const idle = this.#host.clock.monotonic() - this.#lastUse;
      if (idle < this.#idleTimeoutMs) {
        this.#timer = this.#armIdleTimer(this.#idleTimeoutMs - idle);
        return;
      }
      this.end(idleError(this.#idleTimeoutMs));
      this.#onTimeout?.(this.#idleTimeoutMs);
    });
  }

  #release(): void {
    this.#timer.cancel();
    this.#overlay.clear();
    this.#changes.clear();
    this.#reads.release();
    this.#turn?.end();
    this.#host.ended();
  }
}
