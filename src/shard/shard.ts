/**
 * A shard is one log, one store and one writer.
 *
 * Operations run synchronously against the tip (the newest state) and join the open batch, which
 * becomes one record (group-commit.ts). When the record is durable, hooks run, promises resolve and
 * observers are notified.
 *
 *   run(op) ─▶ tip ─▶ open batch ─seal─▶ log.append ─▶ durable mark ─▶ hooks, promises, observers
 *
 * States:
 *   open       Operations run. On a full disk, writes must free space (disk-reserve.ts). While
 *              flushes keep failing, all writes are rejected (flusher.ts).
 *   read-only  An append has failed. Writes that were not durable are undone, derived state is
 *              rebuilt, and new writes are rejected until the log has recovered.
 *   closing    New operations are rejected, and records in flight finish.
 *   closed
 *
 * Invariants: records become durable in order. `durable` contains exactly the records up to
 * `durableIndex`. The tip is `durable` plus the sealed batches plus the open batch. Shard time
 * never goes back, even across restarts.
 *
 * Memory use consists of the memtables, at most MEMORY_FACTOR_MAX times memtableBytesMax, and the
 * record buffers that hold their values (freeze-rule.ts). Interactive transactions and the commit
 * history have their own limits. A caller that awaits room() before writing is slowed down before
 * it would be rejected.
 *
 * The meaning of rows is defined in models/, files are handled in log/ and store/, and conflicts
 * are checked in interactive.ts.
 */
import { assert } from "../base/assert.ts";
import { toCronosError } from "../base/errors.ts";
import type { CronosError } from "../base/errors.ts";
import { shardTimeMs } from "../base/ids.ts";
import type { LogIndex, ShardTimeMs } from "../base/ids.ts";
import type { Log, LogRecord } from "../log/log.ts";
import type { Clock, Timer } from "../ports/clock.ts";
import { recordingSpan } from "../ports/tracing.ts";
import type { ReadView, Snapshot } from "../store/base-tree.ts";
import type { Store, TipMark } from "../store/store.ts";
import type { WaitingSpan } from "./batch-spans.ts";
import type { Batch, Pending, Seal } from "./batch.ts";
import { DiskReserve, hasRoomForRows } from "./disk-reserve.ts";
import { Flusher } from "./flusher.ts";
import type { FreezeRule } from "./freeze-rule.ts";
import { GroupCommit } from "./group-commit.ts";
import { HeldSnapshots } from "./held-snapshots.ts";
import type { InteractiveOptions } from "./interactive-host.ts";
import type { InteractiveTransaction } from "./interactive.ts";
import { ObserverFeed } from "./observer.ts";
import { LongWrites } from "./long-writes.ts";
import { OpenTransactions } from "./open-transactions.ts";
import { Operation } from "./operation.ts";
import { replay } from "./replay.ts";
import { openReplica } from "./replica.ts";
import type { Replica } from "./replica.ts";
import { calledInside, closedError, memoryFull, notLeading, notWritable } from "./shard-errors.ts";
import type { DerivedState, Leadership, ShardOptions, ShardStats } from "./shard-options.ts";
import { RowsLocked } from "./spread.ts";
import type { Spread } from "./spread.ts";
import { Stamps } from "./stamps.ts";
import type { Transaction } from "./transaction.ts";
import { Turns } from "./turns.ts";
import { WatchedRows } from "./watched-rows.ts";

/** How often a read-only shard tries to append again. */
const RECOVERY_INTERVAL_MS = 250;
/** Callers of execute() must wait while this many frozen memtables are waiting to be flushed. */
const FROZEN_MAX = 2;
/** Memory for rows, as a multiple of memtableBytesMax, above which writes are refused. */
const MEMORY_FACTOR_MAX = 8;

const alreadyDurable: Promise<void> = Promise.resolve();

type State = "open" | "read-only" | "closing" | "closed";

const mustWrite = { mayRead: false };

export class Shard {
  /** Decides which of several conflicting transactions goes first. */
  readonly turns: Turns;
  readonly longWrites: LongWrites;
  readonly stamps: Stamps;
  readonly watched = new WatchedRows();
  /**
   * A final check of each operation before its writes are applied. It may throw to undo the
   * operation.
   */
  guard: ((operation: Operation) => void) | undefined;
  spread: Spread | undefined;
  readonly #options: ShardOptions;
  readonly #log: Log;
  readonly #leadership: Leadership | undefined;
  readonly #clock: Clock;
  readonly #replica: Replica;
  readonly #store: Store;
  readonly #freezeRule: FreezeRule;
  readonly #commits: GroupCommit;
  readonly #flusher: Flusher;
  readonly #operation: Operation;
  readonly #snapshots: HeldSnapshots;
  readonly #transactions: OpenTransactions;
  readonly #feed: ObserverFeed;
  readonly #derived: DerivedState[] = [];
  readonly #memoryBytesMax: number;
  readonly #disk: DiskReserve | undefined;
  #state: State = "open";
  #cause: CronosError | undefined;
  /** Whether the last call of onStateChange reported the shard as read-only. */
  #isToldReadOnly = false;
  #recovery: Timer | undefined;
  /** Whether the derived state does not match the rows because rebuilding it has failed. */
  #derivedIsStale = false;
  #lastTime: number;
  #durableIndex: LogIndex;
  #durableMark: TipMark;
  #durableView: ReadView;
  #closing: Promise<void> | undefined;

  protected constructor(options: ShardOptions, replica: Replica) {
    const { log, clock } = options;
    const { store, freezeRule } = replica;
    this.#options = options;
    this.#log = log;
    this.#leadership = options.leadership;
    this.#clock = clock;
    this.turns = new Turns(clock);
    this.longWrites = new LongWrites(clock);
    this.#replica = replica;
    this.#store = store;
    this.#freezeRule = freezeRule;
    this.#memoryBytesMax = options.memtableBytesMax * MEMORY_FACTOR_MAX;
    this.#lastTime = log.headTime;
    this.#durableIndex = log.head;
    this.#durableMark = store.mark();
    this.#durableView = store.view(this.#durableMark);
    const durableIndex = () => this.#durableIndex;
    this.#commits = new GroupCommit(options, {
      seal: (index, batch) => this.#seal(index, batch),
      durable: (seal) => this.#becameDurable(seal),
      lost: (cause) => this.#lost(cause),
    });
    this.stamps = new Stamps(this, this.#commits);
    this.#operation = new Operation(store.tip, this.#commits.operationBytesMax, this.stamps.next);
    this.#feed = new ObserverFeed(log, durableIndex);
    const snapshots = new HeldSnapshots({ ...options, onEnded: options.onSnapshotEnded });
    this.#snapshots = snapshots;
    this.#transactions = this.#openTransactions();
    const { disk, base } = options;
    this.#disk =
      disk &&
      new DiskReserve({
        disk,
        base,
        clock,
        snapshots,
        memoryBytes: () => store.activeRowBytes + store.frozenRowBytes,
        flush: () => this.flush(),
        moveOn: () => this.#transactions.moveOn(0),
        onChange: () => this.#tellState(),
      });
    this.#flusher = new Flusher({
      ...options,
      store,
      durableIndex,
      hasRoom: async (rowBytes) => (await this.#disk?.hasRoom(rowBytes)) ?? true,
      heldBytesMax: () => this.#disk?.logHeldBytesMax,
      onProgress: () => {
        snapshots.endTooLarge();
        this.#disk?.keepReserve();
      },
      onFlush: (durationMs) => {
        options.onFlush?.(durationMs);
        void this.#transactions.moveOn();
      },
      onCause: () => this.#tellState(),
    });
    if (options.othersNeedFrom !== undefined) this.#flusher.hold(options.othersNeedFrom);
  }

  #openTransactions(): OpenTransactions {
    return new OpenTransactions({
      store: this.#store,
      commits: this.#commits,
      stamp: this.stamps.next,
      snapshots: this.#snapshots,
      clock: this.#clock,
      turns: this.turns,
      now: () => this.now,
      checkOpen: () => this.#checkOpen(),
      execute: (operation, turn) => {
        const isFirst = turn !== undefined && turn === this.turns.exclusive;
        return this.#executeAfter(isFirst ? this.#storageRoom() : this.room(), operation);
      },
    });
  }

  /**
   * Opens the shard and replays the records after the base tree's applied index. Throws CORRUPTION
   * if the log does not go back that far, or if a record is damaged.
   */
  static async open(options: ShardOptions): Promise<Shard> {
    const replica = options.replica ?? openReplica(options.base, options.memtableBytesMax);
    await replay(options.log, replica, (rowBytes) => hasRoomForRows(options, rowBytes));
    const shard = new Shard(options, replica);
    await shard.#disk?.look();
    return shard;
  }

  /** The state as of the newest durable record. Use the view within one tick of the event loop. */
  get durable(): ReadView {
    return this.#durableView;
  }

  /**
   * The durable state, for replying to a client. Throws UNAVAILABLE if another node may be the
   * leader by now, and CLOSED after close().
   */
  get current(): ReadView {
    if (!this.isCurrent) throw notLeading();
    if (this.#state === "closed") this.#refuse();
    return this.#durableView;
  }

  /** Whether this node is certainly still the leader, so that its durable state is not stale. */
  get isCurrent(): boolean {
    return this.#leadership === undefined || this.#leadership.isHeld;
  }

  get durableIndex(): LogIndex {
    return this.#durableIndex;
  }

  /** The index of the record that the next write will be part of. */
  get nextIndex(): LogIndex {
    return this.#commits.nextIndex;
  }

  /** Index of the record that the last operation wrote to, durable or not. */
  get lastIndex(): LogIndex {
    return this.#commits.lastIndex;
  }

  /** The number of operations that have written something. Callers compare it to detect writes. */
  get written(): number {
    return this.#commits.written;
  }

  /**
   * The newest state, including writes that are not durable yet. Await tipDurable() before
   * returning its data to a client.
   */
  get tip(): ReadView {
    return this.#store.tip;
  }

  /** The current shard time, which never goes back. */
  get now(): ShardTimeMs {
    this.#lastTime = Math.max(this.#lastTime, this.#clock.now());
    return shardTimeMs(this.#lastTime);
  }

  notBefore(time: number): void {
    this.#lastTime = Math.max(this.#lastTime, time);
  }

  /**
   * The reason why writes are being rejected, if they are. A full disk still accepts writes that
   * free space.
   */
  get cause(): CronosError | undefined {
    return this.#disk?.cause ?? this.#cause ?? this.#flusher.cause;
  }

  /** Registers derived state that must be rebuilt when the tip is rolled back. */
  attach(derived: DerivedState): void {
    this.#derived.push(derived);
  }

  /**
   * Runs an operation synchronously against the tip. Its writes join the open batch, and onDurable
   * hooks and tipDurable() signal when they are durable. If the operation throws, it is undone.
   * Hooks must not throw.
   *
   * Throws READ_ONLY or DISK_FULL while the log cannot be appended to, OVERLOADED if the log or the
   * base tree is too far behind, and CLOSED after close().
   */
  run<T>(operation: (tx: Transaction) => T, { mayRead } = mustWrite): T {
    const tx = this.#operation;
    assert(!tx.running, "An operation must not start inside another one");
    if (!this.isCurrent) throw notLeading({ wasRun: false });
    const isReadOnly = this.#state !== "open" || this.#flusher.cause !== undefined;
    const isClosed = this.#state === "closing" || this.#state === "closed";
    if (isReadOnly && (!mayRead || isClosed || this.#derivedIsStale)) this.#refuse();
    // The memory limit is waived on a full disk, where only a deletion can free memory.
    const isFull = this.#disk?.cause !== undefined;
    const bytes = this.#memtableBytes;
    if (bytes > this.#memoryBytesMax && !isFull) throw memoryFull(bytes, this.#memoryBytesMax);
    this.#commits.makeRoom();
    tx.begin(this.#commits.open.arena, this.now);
    let result: T;
    try {
      result = operation(tx);
      tx.checkEnd();
      if (isReadOnly ? tx.hasWrites : isFull && !tx.freesSpace) this.#refuse();
      this.spread?.check(tx);
      this.guard?.(tx);
    } catch (error) {
      tx.undo();
      throw error;
    }
    const { history } = this.#transactions;
    if (history.active) tx.peek(history.noting(this.written + 1));
    if (this.watched.active) tx.peek(this.watched);
    const copy = this.spread?.copying(tx);
    if (copy !== undefined) (this.#commits.open.copies ??= new Set()).add(copy);
    const wrote = tx.finish(this.#store);
    const applied = tx.takeAppliedHooks();
    const durable = tx.takeDurableHooks();
    if (wrote) {
      this.#commits.open.addHooks(durable);
      this.#commits.wrote();
    }
    this.showWait(recordingSpan());
    for (const hook of applied) hook();
    if (!wrote) this.#whenTipDurable(durable);
    return result;
  }

  /**
   * Waits for room(), runs the operation like run(), and resolves with its result once everything
   * that it read and wrote is durable. An operation without writes succeeds even if the shard is
   * read-only.
   */
  execute<T>(operation: (tx: Transaction) => T): Promise<T> {
    return this.#executeAfter(this.room(), operation);
  }

  async #executeAfter<T>(
    room: Promise<void> | undefined,
    operation: (tx: Transaction) => T,
  ): Promise<T> {
    if (room !== undefined) await room;
    let result: T;
    try {
      result = this.run(operation, { mayRead: true });
    } catch (error) {
      if (!(error instanceof RowsLocked)) throw error;
      return error.rerun(() => this.#executeAfter(undefined, operation));
    }
    const batch = this.#commits.newest;
    if (batch !== undefined) await batch.settled;
    return result;
  }

  /**
   * Returns a promise to await before the next run() if an exclusive transaction is open, or if the
   * log or the base tree cannot keep up.
   */
  room(): Promise<void> | undefined {
    if (this.#operation.running) return this.#neverInside();
    const { exclusive } = this.turns;
    if (exclusive !== undefined) return exclusive.ended.then(() => this.room());
    return this.#storageRoom();
  }

  #storageRoom(): Promise<void> | undefined {
    if (this.#store.frozenCount >= FROZEN_MAX) return this.#makesRoom();
    return this.#disk?.room() ?? this.#commits.room();
  }

  /**
   * Fails the running operation because it tried to start another one, which it cannot await. The
   * returned promise never settles, because an unhandled rejection would end the process.
   */
  #neverInside(): Promise<void> {
    this.refuseInside();
    return new Promise(() => {});
  }

  /** Makes the running operation fail, because it called the database; returns the error. */
  refuseInside(): CronosError {
    const error = calledInside();
    this.#operation.fail(error);
    return error;
  }

  async #makesRoom(): Promise<void> {
    // Wait for one attempt only. If flushes are failing, writes continue until memory is full.
    await this.#flusher.layerDone();
    await this.#commits.room();
  }

  /**
   * Resolves when all operations so far are durable, and rejects if any of them is lost. Call it in
   * the same tick as the operation, because earlier losses are not remembered.
   */
  tipDurable(): Promise<void> {
    return this.#commits.newest?.settled ?? alreadyDurable;
  }

  /** Traces the wait for tipDurable() as a child of `span`. run() does this for the active span. */
  showWait(span: WaitingSpan | undefined): void {
    if (span !== undefined) this.#commits.showWait(span);
  }

  /**
   * The writes that must become durable before data from the tip may be returned, if there are any.
   * This is cheap, so a caller can read it after each of many operations and wait only once.
   */
  get pending(): Pending | undefined {
    return this.#commits.newest;
  }

  /**
   * Returns a snapshot of the durable state. It is valid until it is released, or aborted for
   * pinning too much (held-snapshots.ts). Throws CLOSED after close(). Unless `mayBeOld` allows
   * stale data, throws UNAVAILABLE if another node may be the leader.
   */
  snapshot(mayBeOld = false): Snapshot {
    if (this.#state === "closed") this.#refuse();
    if (!this.isCurrent && !mayBeOld) throw notLeading();
    return this.#snapshots.hold(this.#store.snapshot(this.#durableMark));
  }

  /** Starts an interactive transaction on a snapshot of the tip. */
  begin(options: InteractiveOptions = {}): InteractiveTransaction {
    assert(!this.#operation.running, "A transaction must not begin inside an operation");
    if (!this.isCurrent) throw notLeading();
    return this.#transactions.begin(options);
  }

  /**
   * Yields the durable records in order, starting at `from`, and waits for new ones. Throws
   * OUT_OF_RANGE if they were trimmed. The iteration ends on `break`, on return(), or when the
   * shard closes.
   */
  observe(from: LogIndex): AsyncIterableIterator<LogRecord> {
    return this.#feed.observe(from);
  }

  /**
   * Retains the log from the index that `from` returns, which is called before each trim. Returns a
   * function that releases the hold. A log larger than LOG_HELD_BYTES_MAX is trimmed regardless.
   */
  holdLog(from: () => LogIndex): () => void {
    return this.#flusher.hold(from);
  }

  get stats(): ShardStats {
    const { ageMs, pinnedBytes } = this.#snapshots.stats;
    return {
      memtableBytes: this.#memtableBytes,
      inFlight: this.#commits.sealedCount,
      transactions: this.#transactions.count,
      transactionAgeMsMax: this.#transactions.ageMsMax,
      snapshotAgeMsMax: ageMs,
      snapshotPinnedBytes: pinnedBytes,
    };
  }

  /**
   * Writes all memtables to the base tree and trims the log. Errors of the base tree or the log are
   * rethrown, and no data is lost.
   */
  async flush(): Promise<void> {
    assert(!this.#operation.running, "A shard must not be flushed inside an operation");
    this.#commits.seal();
    this.#store.freeze(this.#commits.tipIndex);
    // Replace the old mark, which would keep the flushed rows in memory until the next record.
    const mark = this.#store.mark();
    const { newest } = this.#commits;
    if (newest?.seal === undefined) this.#setDurable(this.#durableIndex, mark);
    else newest.seal = { ...newest.seal, mark };
    await this.tipDurable();
    await this.#flusher.flush();
  }

  /**
   * Rolls back interactive transactions, which could block other writes, and waits for long writes.
   */
  finishWrites(): Promise<void> {
    this.#transactions.end(closedError());
    return this.longWrites.close();
  }

  /**
   * Ends interactive transactions and observers, and waits for records in flight. The log and the
   * base tree stay open, and must be closed by their owner.
   */
  close(): Promise<void> {
    return (this.#closing ??= this.#close());
  }

  async #close(): Promise<void> {
    this.#state = "closing";
    this.#recovery?.cancel();
    await this.finishWrites();
    this.#commits.seal();
    await this.#commits.settled();
    await this.#disk?.close();
    await this.#flusher.close();
    this.#feed.close();
    this.#replica.index = this.#durableIndex;
    this.#state = "closed";
  }

  get #memtableBytes(): number {
    return this.#store.activeBytes + this.#store.frozenBytes;
  }

  /** Runs the hooks of a read-only operation once the data that it read is durable. */
  #whenTipDurable(hooks: readonly (() => void)[]): void {
    if (hooks.length === 0) return;
    const { newest } = this.#commits;
    if (newest !== undefined) newest.addHooks(hooks);
    else for (const hook of hooks) hook();
  }

  /**
   * Throws CLOSED after close(). A read-only shard counts as open, because it can still be read.
   */
  #checkOpen(): void {
    if (this.#state === "closing" || this.#state === "closed") this.#refuse();
  }

  #seal(index: LogIndex, batch: Batch): Seal {
    const isDue = this.#freezeRule.isDue(this.#store, batch.arena.byteLength);
    // On a full disk the DiskReserve decides when to flush. The memtable may not fit, and deletions
    // can still shrink it while it is active.
    if (isDue && this.#disk?.cause === undefined) this.#store.freeze(index);
    this.#disk?.wrote(batch.arena.byteLength);
    return { index, time: this.#lastTime, mark: this.#store.mark() };
  }

  #setDurable(index: LogIndex, mark: TipMark): void {
    this.#durableIndex = index;
    this.#durableMark = mark;
    this.#durableView = this.#store.view(mark);
  }

  #becameDurable(seal: Seal): void {
    this.#setDurable(seal.index, seal.mark);
    this.#feed.wake();
    this.#flusher.start();
  }

  #lost(cause: CronosError): void {
    this.#store.rollback(this.#durableMark);
    this.#durableView = this.#store.view(this.#durableMark);
    this.watched.deleteRange("", undefined);
    this.#transactions.lost(cause);
    if (this.#state !== "open") return;
    this.#state = "read-only";
    this.#cause = cause;
    this.#derivedIsStale = true;
    try {
      this.#rebuildDerived();
    } catch (error) {
      // A row could not be read. Recovery retries the rebuild, and writes are rejected until it
      // succeeds.
      this.#cause = toCronosError(error);
    }
    if (cause.code === "DISK_FULL") this.#disk?.failed(cause);
    this.#tellState();
    this.#scheduleRecovery();
  }

  #tellState(): void {
    const { cause } = this;
    if ((cause !== undefined) === this.#isToldReadOnly) return;
    this.#isToldReadOnly = cause !== undefined;
    this.#options.onStateChange?.(cause);
  }

  #rebuildDerived(): void {
    if (!this.#derivedIsStale) return;
    for (const derived of this.#derived) derived.rebuild(this.#durableView);
    this.#derivedIsStale = false;
  }

  #scheduleRecovery(): void {
    if (this.#state !== "read-only") return;
    this.#recovery = this.#clock.after(RECOVERY_INTERVAL_MS, () => void this.#recover());
  }

  async #recover(): Promise<void> {
    try {
      await this.#log.recover();
      if (this.#state !== "read-only") return;
      assert(this.#log.head === this.#durableIndex, "A recovered log ends where it was durable");
      this.#rebuildDerived();
    } catch (error) {
      this.#cause = toCronosError(error);
      this.#scheduleRecovery();
      return;
    }
    this.#state = "open";
    this.#cause = undefined;
    this.#tellState();
  }

  #refuse(): never {
    const { cause } = this;
    if (cause === undefined || this.#state === "closing" || this.#state === "closed") {
      throw closedError();
    }
    this.#options.onRefused?.();
    throw notWritable(cause);
  }
}
