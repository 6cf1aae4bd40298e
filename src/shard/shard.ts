/**
 * A shard: one log, one store, one writer.
 *
 * Operations run at once against the tip and join the open batch, which becomes one record
 * (group-commit.ts). When the record is durable, observers, hooks and promises hear of it.
 *
 *   run(op) ─▶ tip ─▶ open batch ─seal─▶ log.append ─▶ durable mark ─▶ hooks, promises, observers
 *
 * States:
 *   open       operations run
 *              (on a full disk only those that free space: disk-reserve.ts; none while the base
 *              tree fails for long: flusher.ts)
 *   read-only  an append failed: everything not durable was undone, the models were rebuilt, writes
 *              are refused with the cause while recovery is tried every RECOVERY_INTERVAL_MS
 *   closing    operations are refused, what is in flight settles
 *   closed
 *
 * Invariants: records become durable in order; `durable` shows exactly the records up to
 * `durableIndex`; the tip is `durable` plus the sealed batches plus the open batch; shard time
 * never goes back, across restarts too.
 *
 * Memory: the rows of the memtables, at most MEMORY_FACTOR_MAX times memtableBytesMax, and the
 * record buffers they lie in (freeze-rule.ts); with interactive transactions their own bound each
 * and the commit history's. A caller that waits for room() before it writes is slowed down before
 * it is refused.
 *
 * Not here: what rows mean (models/), files (log/, store/), conflict checks (interactive.ts).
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
/** Frozen memtables waiting for the base tree before execute() makes callers wait. */
const FROZEN_MAX = 2;
/** Memory for rows, as a multiple of memtableBytesMax, above which writes are refused. */
const MEMORY_FACTOR_MAX = 8;

const alreadyDurable: Promise<void> = Promise.resolve();

type State = "open" | "read-only" | "closing" | "closed";

const mustWrite = { mayRead: false };

export class Shard {
  /** Who goes first among transactions that conflict. */
  readonly turns: Turns;
  readonly longWrites: LongWrites;
  readonly stamps: Stamps;
  readonly watched = new WatchedRows();
  /** Sees each operation last, before it joins the tip, and may throw to undo it. */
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
  /** What onStateChange was told last. */
  #isToldReadOnly = false;
  #recovery: Timer | undefined;
  /** A rebuild failed: the derived state is not that of the rows. */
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
   * Opens the shard: replays the records behind the base tree's applied index.
   * Throws CORRUPTION when the log does not reach back that far or a record is bad.
   */
  static async open(options: ShardOptions): Promise<Shard> {
    const replica = options.replica ?? openReplica(options.base, options.memtableBytesMax);
    await replay(options.log, replica, (rowBytes) => hasRoomForRows(options, rowBytes));
    const shard = new Shard(options, replica);
    await shard.#disk?.look();
    return shard;
  }

  /** Everything up to the newest durable record. Read it within one turn of the event loop. */
  get durable(): ReadView {
    return this.#durableView;
  }

  /** The same for an answer. Throws UNAVAILABLE when another node may lead by now, or CLOSED. */
  get current(): ReadView {
    if (!this.isCurrent) throw notLeading();
    if (this.#state === "closed") this.#refuse();
    return this.#durableView;
  }

  /** Whether what is here is the newest there is, as far as it is durable. */
  get isCurrent(): boolean {
    return this.#leadership === undefined || this.#leadership.isHeld;
  }

  get durableIndex(): LogIndex {
    return this.#durableIndex;
  }

  /** Index of the record that what an operation writes now will be in. */
  get nextIndex(): LogIndex {
    return this.#commits.nextIndex;
  }

  /** Index of the record that the last operation wrote to, durable or not. */
  get lastIndex(): LogIndex {
    return this.#commits.lastIndex;
  }

  /** How many operations have written something: tells whether one did since. */
  get written(): number {
    return this.#commits.written;
  }

  /** Everything, durable or not. Who shows it to anybody must wait for tipDurable() first. */
  get tip(): ReadView {
    return this.#store.tip;
  }

  /** Shard time now. */
  get now(): ShardTimeMs {
    this.#lastTime = Math.max(this.#lastTime, this.#clock.now());
    return shardTimeMs(this.#lastTime);
  }

  notBefore(time: number): void {
    this.#lastTime = Math.max(this.#lastTime, time);
  }

  /** Why nothing can be written now, or nothing but what frees space, if so. */
  get cause(): CronosError | undefined {
    return this.#disk?.cause ?? this.#cause ?? this.#flusher.cause;
  }

  /** Registers derived state that must follow when the tip rolls back. */
  attach(derived: DerivedState): void {
    this.#derived.push(derived);
  }

  /**
   * Runs an operation against the tip, at once. Its writes join the open batch; onDurable hooks and
   * tipDurable() tell when they are durable. A throw undoes it; hooks must not throw.
   * Throws READ_ONLY (or DISK_FULL) while the log cannot be appended to, OVERLOADED when the log or
   * the base tree is too far behind, CLOSED after close().
   */
  run<T>(operation: (tx: Transaction) => T, { mayRead } = mustWrite): T {
    const tx = this.#operation;
    assert(!tx.running, "An operation must not start inside another one");
    if (!this.isCurrent) throw notLeading({ wasRun: false });
    const isReadOnly = this.#state !== "open" || this.#flusher.cause !== undefined;
    const isClosed = this.#state === "closing" || this.#state === "closed";
    if (isReadOnly && (!mayRead || isClosed || this.#derivedIsStale)) this.#refuse();
    // On a full disk memory does not get less before something is deleted.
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
   * Like run(), resolving with the result once it and everything it saw is durable. Waits for
   * room() first. While the shard is read-only, an operation that writes nothing still succeeds.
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
   * What to wait for before the next run(): an exclusive transaction, or the log or the base tree,
   * when they cannot keep up.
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
   * The running operation, which cannot wait, has asked for another one and will not hear of it:
   * it fails. The promise never settles, since its rejection would be nobody's and end the process.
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
    // Once: while the base tree fails, writing goes on until memory is used up.
    await this.#flusher.layerDone();
    await this.#commits.room();
  }

  /**
   * Resolves when everything that ran until now is durable; rejects when some of it was lost.
   * To be called in the turn of the event loop in which it ran: what was lost before is not known.
   */
  tipDurable(): Promise<void> {
    return this.#commits.newest?.settled ?? alreadyDurable;
  }

  /** Shows the wait for tipDurable() below the span. run() does that for the active one. */
  showWait(span: WaitingSpan | undefined): void {
    if (span !== undefined) this.#commits.showWait(span);
  }

  /**
   * What must become durable before the tip may be shown to anybody; undefined when all of it is.
   * Costs nothing: who works through many operations asks after each and waits once.
   */
  get pending(): Pending | undefined {
    return this.#commits.newest;
  }

  /**
   * The durable state, kept as it is until it is released, or until it costs too much: see
   * held-snapshots.ts. Throws CLOSED after close(), and UNAVAILABLE as `current` does unless it
   * may be old.
   */
  snapshot(mayBeOld = false): Snapshot {
    if (this.#state === "closed") this.#refuse();
    if (!this.isCurrent && !mayBeOld) throw notLeading();
    return this.#snapshots.hold(this.#store.snapshot(this.#durableMark));
  }

  /** Starts an interactive transaction on the tip of now. */
  begin(options: InteractiveOptions = {}): InteractiveTransaction {
    assert(!this.#operation.running, "A transaction must not begin inside an operation");
    if (!this.isCurrent) throw notLeading();
    return this.#transactions.begin(options);
  }

  /**
   * Durable records from `from` on, without end, in order. Throws OUT_OF_RANGE when they were
   * trimmed. End it by leaving the loop, or by return() from outside; it ends by itself when the
   * shard closes.
   */
  observe(from: LogIndex): AsyncIterableIterator<LogRecord> {
    return this.#feed.observe(from);
  }

  /**
   * Keeps the log from the record on that `from` tells each time, for somebody who will read it
   * from there; the result ends that. Above LOG_HELD_BYTES_MAX of log the oldest goes all the same.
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
   * Writes everything in memory to the base tree and trims the log behind it. Throws what the base
   * tree or the log threw; nothing is lost then.
   */
  async flush(): Promise<void> {
    assert(!this.#operation.running, "A shard must not be flushed inside an operation");
    this.#commits.seal();
    this.#store.freeze(this.#commits.tipIndex);
    // Marked again: the mark of before would keep the rows in memory until the next record.
    const mark = this.#store.mark();
    const { newest } = this.#commits;
    if (newest?.seal === undefined) this.#setDurable(this.#durableIndex, mark);
    else newest.seal = { ...newest.seal, mark };
    await this.tipDurable();
    await this.#flusher.flush();
  }

  /** Ends interactive transactions, which may be in the way, and waits for long writes. */
  finishWrites(): Promise<void> {
    this.#transactions.end(closedError());
    return this.longWrites.close();
  }

  /**
   * Ends interactive transactions and observers, waits for what is in flight. The log and the base
   * tree stay open; their owner closes them.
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

  /** Hooks of an operation that only read wait for what it saw. */
  #whenTipDurable(hooks: readonly (() => void)[]): void {
    if (hooks.length === 0) return;
    const { newest } = this.#commits;
    if (newest !== undefined) newest.addHooks(hooks);
    else for (const hook of hooks) hook();
  }

  /** Read-only is open: the newest state can be read. */
  #checkOpen(): void {
    if (this.#state === "closing" || this.#state === "closed") this.#refuse();
  }

  #seal(index: LogIndex, batch: Batch): Seal {
    const isDue = this.#freezeRule.isDue(this.#store, batch.arena.byteLength);
    // On a full disk #disk decides: there may be no room for it, and deletions still make it small.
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
      // A row could not be read: recovery tries it again, and nobody can write until it is done.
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
