/**
 * An interactive transaction: many calls, with waiting between them, then one commit.
 *
 * Reads see a snapshot of the tip at begin plus own writes. Writes are kept in memory. commit()
 * checks the read set against everything applied since and applies the writes as one operation:
 * serializable, first committer wins. A conflict is a CONFLICT error that names the key.
 * The tip and not the durable state: that is as old as an fsync takes, and whoever reads it beside
 * busy writers conflicts with what was written before it began. So what is read may not be durable
 * yet: commit() resolves when it is, and if it is lost the transaction ends with the cause.
 * What only rests on a part of a row (assume) conflicts only when that part has changed, and what a
 * query has read (forQuery) only when its result may have.
 * Blind writes never conflict, nor do changes by atCommit() and modify(): the latter are kept as
 * they are, over the own writes, and made at commit; a read of their key makes them own writes. A
 * transaction without writes never conflicts either (it is serialized where it began).
 *
 * States: open → ended: committed, or rolled back (also by idle time-out, by the memory bound, and
 * by closing the shard). The end gives everything back; a call after it throws why it ended.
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

/** Default bound of own writes and read set together in memory, in bytes. */
const TRANSACTION_BYTES_MAX = 64 * 1024 * 1024;
/** Default time without a call after which a transaction is rolled back. */
const IDLE_TIMEOUT_MS = 60_000;
/** What is written at commit is taken to be so many bytes if nobody says more. */
const SMALL_ROW_BYTES = 64;

/** Changes of a row that are made at commit. */
interface Changes {
  readonly merges: Merge[];
  /** What they make of the value that the transaction sees, and the state in which it sees that. */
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
  /** Shard time at begin. */
  readonly now: ShardTimeMs;
  /** While it is set, what is read is not checked at commit. */
  snapshotReads = false;
  /** Set if nobody can come between it and its commit: then what it has stamped can be read. */
  earlyStamp: (() => Uint8Array) | undefined;
  /** Those whose changes have asked for the stamp. */
  stampedRows: Set<Key> | undefined;
  /** Its commit has failed because of a row that it has read, but not written. */
  hasReadConflict = false;
  readonly #host: InteractiveHost;
  readonly #reads: TransactionReads;
  readonly #size: TransactionSize;
  readonly #idleTimeoutMs: number;
  readonly #onTimeout: InteractiveOptions["onTimeout"];
  readonly #turn: Turn | undefined;
  readonly #overlay = new WriteOverlay();
  /** Changes to be made at commit, after the writes of the overlay. */
  readonly #changes = new Map<Key, Changes>();
  /** The key that the last get() added to the read set. */
  #keyAdded: Key | undefined;
  readonly #atCommit: ((tx: Transaction) => void)[] = [];
  readonly #checks: ((view: ReadView) => void)[] = [];
  readonly #applied: Hook[] = [];
  readonly #durable: Hook[] = [];
  readonly #undone: Hook[] = [];
  /** In a savepoint: takes back what was done to maps, oldest first. */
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

  /** How long ago it began. */
  get ageMs(): number {
    return Math.floor(this.#host.clock.monotonic() - this.#begunAt);
  }

  /** Whether all other writes wait for it now. */
  get holdsWrites(): boolean {
    return this.#turn !== undefined && this.#host.turns.exclusive === this.#turn;
  }

  /** Bytes of own writes and read set, as counted against the bound. */
  get approximateSize(): number {
    return this.#size.bytes;
  }

  /** The newest record that it sees as a whole: from now on no newer ones. */
  get readVersion(): LogIndex {
    this.#reads.stay();
    return this.#reads.seen.version;
  }

  /** What it reads but was not durable when it began: commit() waits for that. */
  get pending(): Pending | undefined {
    return this.#reads.seen.pending;
  }

  get snapshot(): Pick<TransactionReads, "renew" | "extend" | "stay"> {
    return this.#reads;
  }

  /** Why it has ended; undefined while it is open. */
  get endedBy(): CronosError | undefined {
    return this.#ended;
  }

  /** After a conflict: what it read and wrote, for the turn of the one that does it again. */
  get failed(): Footprint | undefined {
    return this.#failed;
  }

  /** Another transaction that goes first, unless this one fails anyway. */
  get turnInTheWay(): Turn | undefined {
    const turn = this.#host.turns.inTheWay(() => this.#written(), this.#turn);
    return turn === undefined || this.#reads.hasConflict ? undefined : turn;
  }

  /** Whether commit() would write something. */
  get hasWrites(): boolean {
    return this.#overlay.size + this.#changes.size + this.#atCommit.length > 0;
  }

  /** Shows the rows that it rests on, and those that it writes other than by atCommit(). */
  showRows(reads: WriteSink, writes: WriteSink): void {
    this.#use();
    this.#reads.show(reads);
    this.#overlay.replayInto(writes);
    for (const key of this.#changes.keys()) writes.delete(key);
  }

  /** Whether the row was not there in the state that it reads. */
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

  /** See CheckedView. What was read before counts as it was; own writes need no check. */
  assume(key: Key, assumption: Assumption): void {
    this.#use();
    if (this.#overlay.lookup(key) !== undefined) return;
    if (this.#keyAdded === key) this.#reads.keys.delete(key);
    if (this.snapshotReads && assumption.mend === undefined) return;
    this.#size.add(key.length + READ_OVERHEAD_BYTES);
    const leave = this.#reads.assume(key, assumption);
    // That it was read stays so, but there is nothing to make up for.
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

  /** Whether another transaction has written the row since the state that this one reads. */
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

  /** What a read would show, without being one. */
  #see(key: Key): Uint8Array | undefined {
    const own = this.#overlay.lookup(key);
    return own === undefined ? this.#reads.seen.view.get(key) : (own ?? undefined);
  }

  #read(key: Key, isChecked = !this.snapshotReads, rows?: QueryRows): Uint8Array | undefined {
    const own = this.#overlay.lookup(key);
    // What it wrote itself it did not read: nobody else's write can change the answer.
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
   * Rows of the range as they are when the loop begins. What counts as read is the part that was
   * iterated: with a limit, or when the loop is left, up to the last row, in either direction.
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

  /** The bytes may be filled until the next call. */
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

  /** Tries changes out again if the transaction has moved on since: see moveOn(). */
  #seeAnew(key: Key, changes: Changes): void {
    const { view } = this.#reads.seen;
    if (changes.seenIn === view) return;
    let value = this.#see(key);
    for (const merge of changes.merges) value = this.#tryOut(key, merge, value);
    changes.value = value;
    changes.seenIn = view;
  }

  /** See Transaction. What it writes is not seen by reads before commit(). */
  atCommit(run: (tx: Transaction) => void, heldBytes = SMALL_ROW_BYTES): void {
    this.#use();
    this.#size.addWrite(heldBytes);
    this.#atCommit.push(run);
  }

  useReserve(bytes = Number.POSITIVE_INFINITY): void {
    this.atCommit((tx) => tx.useReserve(bytes), 0);
  }

  /**
   * See Transaction. What was read stays in the read set, since the caller goes by the error. After
   * a bug it is the end.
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
        // The writes of another statement in between would be undone silently.
        if (!isAlone || writtenBytes !== this.#size.writtenBytes) this.end(toCronosError(cause));
        if (this.#ended === undefined) takeBack();
      },
    };
  }

  /** What takes back everything that is written from now on. */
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

  /** Runs at commit, if anything is written, before that; a throw makes the commit fail. */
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
   * Applies the writes, all or none, and resolves when they are durable: with their place, or with
   * undefined if there were none. It is the end in any case.
   * Throws CONFLICT, naming a key, when something it read was written by another since it began.
   * With `through` its reads are checked in any case, and it waits for no turns.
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
   * Sees the newest state from now on if the one that it sees is so old, and nothing that it has
   * read has changed since. It can be used meanwhile.
   */
  moveOn(leastAgeMs: number): Promise<void> {
    return this.#reads.moveOn(leastAgeMs);
  }

  /** Forgets everything. Harmless after the end. */
  rollback(): void {
    this.end(endings.rolledBack);
  }

  /** Rolls it back for another's reason, which later calls throw. Harmless after the end. */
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

  /** Makes the changes of a key own writes, because it is read. */
  #settle(key: Key): void {
    const changes = this.#changes.get(key);
    if (changes === undefined) return;
    // What is written then depends on it, so that it must not have changed.
    const before = this.#read(key, true);
    let value = before;
    for (const merge of changes.merges) value = merge(value, this.earlyStamp ?? unknownStamp);
    this.#forgetChanges(key);
    if (value === before) return;
    if (value === undefined) this.delete(key);
    else this.put(key, value);
  }

  /** What a change would make of the value, so that what is wrong shows now and not at commit. */
  #tryOut(key: Key, merge: Merge, value: Uint8Array | undefined): Uint8Array | undefined {
    try {
      return merge(value, () => {
        (this.stampedRows ??= new Set()).add(key);
        return anyStamp();
      });
    } catch (error) {
      // The caller learns by the error what is there.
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
