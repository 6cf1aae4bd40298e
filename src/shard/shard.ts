/**
 * A shard is one log, one store and one writer.
 *
 * Operations run synchronously against the tip (the newest state) and join the open batch, which
 * becomes one record (group-commit.ts). When the record is durable, hooks run, promises resolve and
 * observers are notified.
 *
 *   run(op) ─▶ tip ─▶ open batch ─seal─▶ log.append ─▶ durable mark ─▶ hooks, promises, observers
 *
 * Invariants: records become durable in order. `durable` contains exactly the records up to
 * `durableIndex`. The tip is `durable` plus the sealed batches plus the open batch. Shard time
 * never goes back, even across restarts.
 *
 * shard-state-machine.ts decides when writes are rejected, shard-storage.ts manages memory and disk
 * space, and interactive.ts checks conflicts. The meaning of rows is defined in models/.
 */
import { assert } from "../base/assert.ts";
import { CronosError } from "../base/errors.ts";
import { shardTimeMs } from "../base/ids.ts";
import type { Key } from "../base/key.ts";
import type { LogIndex, ShardTimeMs } from "../base/ids.ts";
import type { LogRecord } from "../log/log.ts";
import type { MutationVisitor } from "../log/mutation-codec.ts";
import type { Clock } from "../ports/clock.ts";
import { activeRecordingSpan } from "../ports/tracing.ts";
import type { UpkeepBacklog } from "../ports/upkeep-backlog.ts";
import type { ReadView, Snapshot } from "../store/base-tree.ts";
import type { Memtable } from "../store/memtable.ts";
import type { Store } from "../store/store.ts";
import type { RequestTraceSpan } from "./batch-spans.ts";
import type { PendingWrites, SealedBatchPosition } from "./batch.ts";
import { DelayedWriters } from "./delayed-writers.ts";
import { hasDiskSpaceForRows } from "./disk-reserve.ts";
import { refusalOfDiskParts } from "./frees-space.ts";
import { GroupCommit } from "./group-commit.ts";
import { LARGE_COMMIT_BYTES, LargeCommitGate } from "./large-commit-gate.ts";
import type { InteractiveTransactionOptions } from "./interactive-host.ts";
import type { InteractiveTransaction } from "./interactive.ts";
import { LongWriteTracker } from "./long-writes.ts";
import { DurableRecordFeed, visitRecord } from "./durable-record-feed.ts";
import { TransactionRegistry } from "./transaction-registry.ts";
import { OperationTransaction, RecordNotEmptyError } from "./operation.ts";
import { ProtectedPauses } from "./protected-pauses.ts";
import { RemovalAllowance } from "./removal-allowance.ts";
import type { RemovalAllowanceDependencies } from "./removal-allowance.ts";
import { replayLogIntoReplica } from "./replay.ts";
import { openReplica } from "./replica.ts";
import type { Replica } from "./replica.ts";
import { nestedCallError, closedError, notLeaderError } from "./shard-errors.ts";
import type { DerivedState, Leadership, ShardOptions, ShardStats } from "./shard-options.ts";
import { ShardStateMachine } from "./shard-state-machine.ts";
import { ShardStorage } from "./shard-storage.ts";
import type { WriterKind } from "./shard-storage.ts";
import { RowsLockedError } from "./cross-shard-hooks.ts";
import type { CrossShardHooks } from "./cross-shard-hooks.ts";
import { SlicedOperationRunner } from "./sliced-operations.ts";
import { CommitStager } from "./staged-commits.ts";
import { CommitStampGenerator } from "./stamps.ts";
import type { Transaction } from "./transaction.ts";
import { RetryPriorityRegistry } from "./retry-priorities.ts";
import { RowIdIndexRegistry } from "./row-id-index-registry.ts";
import { RowReservations } from "./row-reservations.ts";
import { RowWatchRegistry } from "./row-watch-registry.ts";
import { DraftRegistry } from "./write-draft.ts";
import type { DiskPart, PreparedWrite, UsageByShard, WriteOutcomeListener } from "./write-usage.ts";

/** The tasks of a cleanup share a commit up to this size. More would delay the jobs behind it. */
const SHARED_UPKEEP_BYTES_MAX = 256 * 1024;

const alreadyDurable: Promise<void> = Promise.resolve();

const mustWrite = { mayRead: false };

/**
 * A guard may throw to undo the operation. If the writes are applied only later or never, the caller
 * reports that to the returned function.
 */
type WriteGuard = (
  operation: OperationTransaction,
  prepared?: PreparedWrite,
) => WriteOutcomeListener | void;

/** Delays writers while the eviction of a cache is behind. */
export interface CacheWriters {
  /** Implements Shard.room(). */
  admit(namespace: string | undefined): Promise<void> | undefined;
  isCache(namespace: string): boolean;
  readonly delaysWriters: boolean;
}

export class Shard {
  /** Decides which of several conflicting transactions goes first. */
  readonly retryPriorities: RetryPriorityRegistry;
  readonly reservations: RowReservations;
  readonly pauses: ProtectedPauses;
  readonly longWrites: LongWriteTracker;
  readonly stager: CommitStager;
  readonly drafts: DraftRegistry;
  readonly sliced: SlicedOperationRunner;
  readonly stamps: CommitStampGenerator;
  readonly idIndexes: RowIdIndexRegistry;
  readonly watched = new RowWatchRegistry();
  /** The cleanups that writers of keys and documents must not outrun. See room(). */
  readonly backlogs: UpkeepBacklog[] = [];
  cacheWriters: CacheWriters | undefined;
  /** A final check of each operation before its writes are applied. */
  guard: WriteGuard | undefined;
  /** Replaces `guard` for writes that have already passed it, possibly on another shard. */
  admittedGuard: WriteGuard | undefined;
  crossShard: CrossShardHooks | undefined;
  readonly #leadership: Leadership | undefined;
  readonly #clock: Clock;
  readonly #store: Store;
  readonly #commits: GroupCommit;
  readonly #largeCommits = new LargeCommitGate(() => this.tipDurable());
  readonly #delayedWriters: DelayedWriters;
  readonly #operation: OperationTransaction;
  readonly #transactions: TransactionRegistry;
  readonly #feed: DurableRecordFeed;
  readonly #storage: ShardStorage;
  readonly #status: ShardStateMachine;
  #lastTime: number;
  #storageWaits = 0;
  #held: Promise<void> | undefined;
  #closing: Promise<void> | undefined;

  protected constructor(options: ShardOptions, replica: Replica) {
    const { log, clock } = options;
    const { store } = replica;
    this.#leadership = options.leadership;
    this.#clock = clock;
    this.retryPriorities = new RetryPriorityRegistry(clock, (it) => this.#delayPriority(it));
    this.idIndexes = new RowIdIndexRegistry(this, clock);
    this.#delayedWriters = this.#delayWriters();
    this.pauses = this.#protectPauses();
    this.reservations = new RowReservations(clock);
    this.longWrites = new LongWriteTracker(clock);
    this.stager = new CommitStager({
      clock,
      store,
      longWrites: this.longWrites,
      idIndexes: this.idIndexes,
      layerFlushed: () => this.#layerFlushed(),
    });
    this.#store = store;
    this.#lastTime = log.headTime;
    this.#storage = new ShardStorage(options, replica, {
      flush: () => this.flush(),
      advanceSnapshots: (leastAgeMs) => this.#transactions.advanceSnapshots(leastAgeMs),
      onCauseChange: () => this.#status.report(),
    });
    this.#status = new ShardStateMachine(options, this.#storage);
    this.#commits = new GroupCommit(options, {
      seal: (index, batch) => {
        const mark = this.#storage.endRecord(index, batch.arena.byteLength);
        return { index, time: this.#lastTime, mark };
      },
      durable: (seal) => this.#becameDurable(seal),
      lost: (cause, mutations) => this.#lost(cause, mutations),
    });
    this.stamps = new CommitStampGenerator(this, this.#commits);
    this.#operation = new OperationTransaction(
      store.tip,
      this.#commits.operationBytesMax,
      this.stamps.next,
    );
    const removals = {
      bytesMax: this.#commits.exemptBytesMax,
      capabilities: options.capabilities,
      pressure: options.pressure,
      disk: this.#storage.disk,
      fitsMemtables: (bytes: number, writes: number) => this.#storage.fitsMemtables(bytes, writes),
    };
    this.#operation.allowance = new RemovalAllowance(removals);
    const { stager, longWrites, operationBytesMax: bytesMax } = this;
    const drafting = { clock, tip: store.tip, bytesMax, stager, longWrites };
    this.drafts = new DraftRegistry({ ...drafting, removals });
    this.sliced = new SlicedOperationRunner({ ...drafting, shard: this });
    this.#feed = new DurableRecordFeed(log, () => this.#storage.durableIndex);
    this.#transactions = this.#openTransactions(removals);
  }

  /**
   * An exclusive transaction could discard each further attempt of a sliced commit. With several
   * shards it must not wait, because its priority on the other shards would expire meanwhile.
   */
  #delayPriority(isExclusive: boolean): Promise<void> | undefined {
    const mayWait = isExclusive && this.crossShard === undefined;
    return this.pauses.turn() ?? (mayWait ? this.sliced.repetitionEnded : undefined);
  }

  #delayWriters(): DelayedWriters {
    return new DelayedWriters(this.#clock, {
      transaction: (writer) =>
        this.retryPriorities.exclusive?.ended ??
        (writer === "due" ? undefined : this.sliced.writersResume),
      storage: (writer) => this.#storageBackpressure(writer),
    });
  }

  #protectPauses(): ProtectedPauses {
    const priorities = this.retryPriorities;
    const hasAdmittedWriters = (): boolean => {
      if (this.#storageWaits > 0) return true;
      // The others check for an exclusive transaction themselves.
      if (priorities.exclusive !== undefined) return false;
      if (this.#delayedWriters.isPacing) return true;
      return this.longWrites.mayCauseConflicts || this.cacheWriters?.delaysWriters === true;
    };
    return new ProtectedPauses({
      clock: this.#clock,
      priorities,
      hasAdmittedWriters,
      slicedDelay: () => this.sliced.writersResume,
      storageRoom: () => this.#storageBackpressure(),
      tipDurable: () => this.tipDurable(),
    });
  }

  #openTransactions(removals: RemovalAllowanceDependencies): TransactionRegistry {
    return new TransactionRegistry({
      store: this.#store,
      commits: this.#commits,
      stamp: this.stamps.next,
      snapshots: this.#storage.snapshots,
      clock: this.#clock,
      turns: this.retryPriorities,
      stager: this.stager,
      pressure: removals.pressure,
      removals,
      now: () => this.now,
      checkOpen: () => this.#status.checkOpen(),
      execute: (operation, priority, bytes) => {
        const isExclusive = priority !== undefined && priority === this.retryPriorities.exclusive;
        if (isExclusive) return this.#executeAfter(this.#storageBackpressure(), operation);
        if (bytes < LARGE_COMMIT_BYTES) return this.#executeAfter(this.room(), operation);
        const execute = () => this.#executeAfter(undefined, operation);
        return this.#largeCommits.run({ bytes, room: () => this.room(), execute });
      },
    });
  }

  /**
   * Opens the shard and replays the records after the base tree's applied index. Throws CORRUPTION
   * if the log does not go back that far, or if a record is damaged.
   */
  static async open(options: ShardOptions): Promise<Shard> {
    const replica = options.replica ?? openReplica(options.base, options.memtableBytesMax);
    await replayLogIntoReplica(options.log, replica, {
      clock: options.clock,
      hasDiskSpace: (rowBytes) => hasDiskSpaceForRows(options, rowBytes),
    });
    const shard = new Shard(options, replica);
    await shard.#storage.disk?.check();
    return shard;
  }

  /** The state as of the newest durable record. Use the view within one tick of the event loop. */
  get durable(): ReadView {
    return this.#storage.durableView;
  }

  /**
   * The durable state, for replying to a client. Throws UNAVAILABLE if another node may be the
   * leader by now, and CLOSED after close().
   */
  get current(): ReadView {
    if (!this.isCurrent) throw notLeaderError();
    if (this.#status.isClosed) this.#status.refuse();
    return this.#storage.durableView;
  }

  /** Whether this node is certainly still the leader, so that its durable state is not stale. */
  get isCurrent(): boolean {
    return this.#leadership === undefined || this.#leadership.isHeld;
  }

  get durableIndex(): LogIndex {
    return this.#storage.durableIndex;
  }

  /** The maximum number of encoded bytes that one operation may write. */
  get operationBytesMax(): number {
    return this.#commits.operationBytesMax;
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
    return this.#status.cause;
  }

  /**
   * Registers a data model's in-memory state, to be rebuilt when a failed log append rolls writes
   * back.
   */
  attach(derived: DerivedState): void {
    this.#status.attach(derived);
  }

  /**
   * Runs an operation synchronously against the newest state. Its writes join the batch for the
   * next log record, and onDurable hooks and tipDurable() signal when they are durable. If the
   * operation throws, it is undone. Hooks must not throw.
   *
   * Throws READ_ONLY or DISK_FULL while the log cannot be appended to, OVERLOADED if the log or the
   * base tree is too far behind, and CLOSED after close().
   */
  run<T>(operation: (tx: Transaction) => T, { mayRead } = mustWrite): T {
    const tx = this.#operation;
    assert(!tx.running, "An operation must not start inside another one");
    this.#delayedWriters.noteOperation();
    if (!this.isCurrent) throw notLeaderError({ wasRun: false });
    const { isReadOnly } = this.#status;
    if (isReadOnly && !(mayRead && this.#status.canRunReads)) this.#status.refuse();
    const isFull = this.#storage.isDiskFull;
    this.#storage.checkMemory();
    this.#commits.ensureCapacity();
    tx.begin(this.#commits.open.arena, this.now);
    let result: T;
    try {
      result = operation(tx);
      tx.checkEnd();
      if (isReadOnly && tx.hasWrites) this.#status.refuse();
      if (tx.preparedUsage !== undefined) this.#checkDisks(tx, tx.preparedUsage);
      else if (isFull && !isReadOnly && !this.fitsFullDisk(tx)) this.#status.refuse();
      this.crossShard?.check(tx);
      this.guard?.(tx);
    } catch (error) {
      tx.undo();
      if (!(error instanceof RecordNotEmptyError)) throw error;
      this.#commits.seal();
      return this.run(operation, { mayRead });
    }
    const { history } = this.#transactions;
    if (history.active) tx.peekUnstaged(history.sinkFor(this.written + 1, tx.staged));
    if (this.watched.active) tx.showTo(this.watched);
    this.drafts.observe(tx);
    this.sliced.observe(tx);
    const copy = this.crossShard?.copying(tx);
    if (copy !== undefined) (this.#commits.open.copies ??= new Set()).add(copy);
    const mayStack = tx.staged !== undefined && this.#storage.canStack;
    const updateIndexes = this.idIndexes.prepareUpdate(tx);
    const wrote = tx.finish(this.#store, mayStack ? this.#stack : undefined);
    updateIndexes?.();
    const applied = tx.takeAppliedHooks();
    const durable = tx.takeDurableHooks();
    if (wrote) {
      // Most operations have no hooks, and even a loop over none allocates an iterator.
      if (durable.length > 0) this.#commits.open.addHooks(durable);
      this.#commits.wrote();
      this.pauses.noteWrite();
    }
    this.traceWait(activeRecordingSpan());
    if (applied.length > 0) for (const hook of applied) hook();
    if (!wrote) this.#whenTipDurable(durable);
    return result;
  }

  /**
   * Throws RowsLockedError if the running operation has written reserved rows. An operation calls
   * this at its end if its caller can wait.
   */
  respectReservations(): void {
    if (!this.reservations.isEmpty) this.reservations.check(this.#operation);
  }

  /** Returns a promise if the running operation has changed a row that is a reserved condition. */
  whenConditionsFree(isChanged: (row: Key) => boolean): Promise<void> | undefined {
    return this.reservations.whenConditionsFree(this.#operation, isChanged);
  }

  /** Throws DISK_FULL if the disk is full, and would refuse what `tx` has written so far. */
  checkDiskSpace(tx: Transaction): void {
    const cause = this.#storage.disk?.cause;
    if (cause && tx instanceof OperationTransaction && !this.fitsFullDisk(tx)) throw cause;
  }

  /** Whether a full disk accepts the operation's writes. */
  fitsFullDisk(operation: OperationTransaction): boolean {
    return operation.freesSpace(this.#storage.disk?.consumerRoomBytes ?? 0);
  }

  /**
   * Works like `tx.useReserve(bytes)` while half of the reserve is left, for writes that clients can
   * repeat without limit. After that, it only lets the operation replace rows with ones of equal size.
   */
  useSpareReserve(tx: Transaction, bytes = Number.POSITIVE_INFINITY): void {
    tx.useReserve(Math.min(bytes, 1 + (this.#storage.disk?.consumerRoomBytes ?? 0)));
  }

  /** It is undefined unless the disk is full. */
  get diskFullError(): CronosError | undefined {
    return this.#storage.disk?.cause;
  }

  /**
   * Describes this shard's part of a cross-shard transaction, whose other parts may free space.
   * Throws DISK_FULL if the part does not fit even then.
   */
  diskPartOf(operation: OperationTransaction): DiskPart | undefined {
    const { disk } = this.#storage;
    const { consumedBytes } = operation;
    if (disk?.cause === undefined)
      return consumedBytes === undefined ? undefined : { addedBytes: 0, consumedBytes };
    const addedBytes = operation.netAddedBytes;
    if (this.fitsFullDisk(operation)) return { addedBytes, consumedBytes };
    if (addedBytes >= disk.consumerRoomBytes) this.#status.refuse();
    return { addedBytes, consumedBytes, refusal: disk.cause.message };
  }

  #checkDisks(operation: OperationTransaction, prepared: UsageByShard): void {
    const parts = [this.diskPartOf(operation), ...prepared.map(([, { disk }]) => disk)];
    const refusal = refusalOfDiskParts(parts.filter((part) => part !== undefined));
    if (refusal !== undefined) this.#status.refuse(new CronosError("DISK_FULL", refusal));
  }

  readonly #stack = (memtable: Memtable): void => {
    this.#store.stack(memtable, this.#commits.tipIndex);
  };

  async #layerFlushed(): Promise<void> {
    // A flush starts when a record has become durable.
    await this.tipDurable().catch(() => {});
    await this.#storage.flusher.layerDone();
  }

  /**
   * Waits for backpressure(), runs the operation like run(), and resolves with its result once
   * everything that it read and wrote is durable. An operation without writes succeeds even if the
   * shard is read-only.
   */
  execute<T>(operation: (tx: Transaction) => T, writer?: WriterKind): Promise<T> {
    const run = writer === "due" ? this.sliced.yielding(operation) : operation;
    return this.#executeAfter(this.backpressure(writer), run);
  }

  /** Works like execute() for a client's write of keys or documents, which waits for room(). */
  executeWhenRoom<T>(operation: (tx: Transaction) => T): Promise<T> {
    return this.#executeAfter(this.room(), operation);
  }

  /** Works like execute() for a caller that has just waited for room(). */
  executeNow<T>(operation: (tx: Transaction) => T): Promise<T> {
    return this.#executeAfter(undefined, operation);
  }

  /** Works like execute() for a step of a cleanup. One that is behind does not wait for the disk. */
  executeUpkeep<T>(backlog: UpkeepBacklog, operation: (tx: Transaction) => T): Promise<T> {
    return this.#executeAfter(this.backpressure(), operation, backlog);
  }

  async #executeAfter<T>(
    backpressure: Promise<void> | undefined,
    operation: (tx: Transaction) => T,
    backlog?: UpkeepBacklog,
  ): Promise<T> {
    if (backpressure !== undefined) await backpressure;
    let result: T;
    try {
      result = this.run(operation, { mayRead: true });
    } catch (error) {
      if (!(error instanceof RowsLockedError)) throw error;
      return error.rerun(() => this.#executeAfter(undefined, operation));
    }
    if (this.#commits.newest === undefined || backlog?.isBehind === true) return result;
    if (backlog === undefined || this.#commits.pendingBytes >= SHARED_UPKEEP_BYTES_MAX)
      await this.operationDone();
    else await backlog.waitForDisk(this.operationDone());
    return result;
  }

  /**
   * Returns a promise to await before the next run() if a transaction delays all writers, or if the
   * log or the base tree cannot keep up.
   */
  backpressure(writer: WriterKind = "request"): Promise<void> | undefined {
    if (this.#operation.running) return this.#failNestedWait();
    const held = writer === "due" ? undefined : this.pauses.writersResume();
    if (held !== undefined) return held.then(() => this.backpressure(writer));
    return this.#delayedWriters.wait(writer);
  }

  /** See DelayedWriters.lastStorageWait. */
  get lastStorageWait(): Promise<void> | undefined {
    return this.#delayedWriters.lastStorageWait;
  }

  /** Whether a transaction or storage delays the writes of all clients. */
  get areWritersDelayed(): boolean {
    return this.#delayedWriters.isWaiting("request") || this.#isTransactionDelaying;
  }

  get #isTransactionDelaying(): boolean {
    const { pauses, retryPriorities, sliced } = this;
    return (pauses.holdEnded ?? retryPriorities.exclusive ?? sliced.writersResume) !== undefined;
  }

  /** Returns a promise to await before a further slice of a long write, in addition to room(). */
  roomForBulk(): Promise<void> | undefined {
    return this.#storageBackpressure("bulk");
  }

  /**
   * Works like backpressure(), and also waits for cleanups that are behind. Firing, delivering and
   * acknowledging events do not use it, so that they stay on time.
   *
   * A writer of keys passes their `namespace`, and then also waits for its eviction. Writers of
   * other namespaces can overtake it, so it must delay the later calls of its own client.
   */
  room(namespace?: string): Promise<void> | undefined {
    if (this.#operation.running) return this.#failNestedWait();
    const held = this.pauses.writersResume(true);
    if (held !== undefined) return held.then(() => this.room(namespace));
    if (this.cacheWriters === undefined) return this.roomWithoutCaches();
    const wait = this.cacheWriters.admit(namespace);
    if (wait !== undefined && this.cacheWriters.delaysWriters && !this.#isTransactionDelaying)
      this.#delayedWriters.lastStorageWait = wait;
    return wait;
  }

  roomWithoutCaches(): Promise<void> | undefined {
    // All writers wait for the same promise, which keeps them in order.
    if (this.#held === undefined && this.backlogs.some((backlog) => backlog.room())) {
      const all = Promise.all(this.backlogs.map((backlog) => backlog.room()));
      this.#held = all.then(() => void (this.#held = undefined));
    }
    return this.#held?.then(() => this.backpressure()) ?? this.backpressure();
  }

  #storageBackpressure(writer: WriterKind = "request"): Promise<void> | undefined {
    const wait = this.#storage.mustWaitForFlush(writer)
      ? this.#waitForFlush(writer)
      : (this.#storage.disk?.backpressure() ?? this.#commits.backpressure(writer));
    if (wait === undefined) return undefined;
    this.#storageWaits++;
    wait.then(this.#endStorageWait, this.#endStorageWait);
    return wait;
  }

  readonly #endStorageWait = (): void => void this.#storageWaits--;

  /**
   * Fails the running operation because it tried to start another one, which it cannot await. The
   * returned promise never settles, because an unhandled rejection would end the process.
   */
  #failNestedWait(): Promise<void> {
    this.failNestedCall();
    return new Promise(() => {});
  }

  /** Makes the running operation fail, because it called the database; returns the error. */
  failNestedCall(): CronosError {
    const error = nestedCallError();
    this.#operation.fail(error);
    return error;
  }

  async #waitForFlush(writer: WriterKind): Promise<void> {
    // Wait for one flush attempt only. If flushes are failing, writes continue until memory is
    // full.
    await this.#storage.flusher.layerDone();
    await this.#commits.backpressure(writer);
  }

  /**
   * Resolves when all operations so far are durable, and rejects if any of them is lost. Call it in
   * the same tick as the operation, because earlier losses are not remembered.
   */
  tipDurable(): Promise<void> {
    return this.#commits.newest?.settled ?? alreadyDurable;
  }

  /** Works like tipDurable() directly after run(), for an operation that may change a catalog. */
  operationDone(): Promise<void> {
    const confirmed = this.crossShard?.takeConfirmation?.();
    return confirmed === undefined ? this.tipDurable() : this.tipDurable().then(() => confirmed);
  }

  /**
   * Adds the wait for pending writes to become durable to the trace, as a child of `span`. run()
   * does this for the active trace span.
   */
  traceWait(span: RequestTraceSpan | undefined): void {
    if (span !== undefined) this.#commits.traceWait(span);
  }

  /**
   * The writes that must become durable before data from the newest state may be returned to a
   * client, if there are any. This is cheap, so a caller can read it after each of many operations
   * and wait only once.
   */
  get pending(): PendingWrites | undefined {
    return this.#commits.newest;
  }

  /**
   * Returns a snapshot of the durable state. It is valid until it is released, or aborted for
   * pinning too much (snapshot-tracker.ts). Throws CLOSED after close(). Unless `mayBeOld` allows
   * stale data, throws UNAVAILABLE if another node may be the leader.
   */
  snapshot(mayBeOld = false): Snapshot {
    if (this.#status.isClosed) this.#status.refuse();
    if (!this.isCurrent && !mayBeOld) throw notLeaderError();
    return this.#storage.snapshot();
  }

  /**
   * Calls `listener` during flushes, and when the disk fills up, with the additional disk space that
   * snapshots keep from being reused. The listener may release snapshots, but must not read them.
   */
  onSnapshotCost(listener: (grownBytes: number) => void): void {
    this.#storage.costListeners.push(listener);
  }

  get isClosed(): boolean {
    return this.#status.isClosed;
  }

  /** Whether `current` and snapshot() succeed. */
  get isReadable(): boolean {
    return this.isCurrent && !this.#status.isClosed;
  }

  /** Like snapshot(), but of the tip. Its data may be returned only once `pending` is durable. */
  tipSnapshot(): Snapshot {
    if (this.#status.isClosed) this.#status.refuse();
    return this.#storage.snapshots.hold(this.#store.snapshot(this.#store.mark()));
  }

  /**
   * Starts an interactive transaction on a snapshot of the newest state, including writes that are
   * not durable yet.
   */
  begin(options: InteractiveTransactionOptions = {}): InteractiveTransaction {
    assert(!this.#operation.running, "A transaction must not begin inside an operation");
    if (!this.isCurrent) throw notLeaderError();
    return this.#transactions.begin(options);
  }

  /** Resolves when a transaction that was rolled back for lack of memory may begin again. */
  memoryRetryTurn(): Promise<void> {
    return this.#transactions.memoryRetries.turn();
  }

  /**
   * Yields the durable records in order, starting at `from`, and waits for new ones. Throws
   * OUT_OF_RANGE if they were trimmed. The iteration ends on `break`, on return(), or when the
   * shard closes.
   */
  observe(from: LogIndex): AsyncIterableIterator<LogRecord> {
    return this.#feed.observe(from);
  }

  /** Decodes a record of observe(). Returns a promise if it is large, and is decoded in slices. */
  visitRecord(record: LogRecord, visitor: MutationVisitor): Promise<void> | undefined {
    return visitRecord(record, visitor, this.#clock);
  }

  /**
   * Keeps the log records from index `from()` onwards from being trimmed; `from` is called before
   * each trim. Returns a function that lifts this protection. A log larger than
   * LOG_RETAINED_BYTES_MAX is trimmed regardless.
   */
  holdLog(from: () => LogIndex): () => void {
    return this.#storage.flusher.hold(from);
  }

  get stats(): ShardStats {
    const { ageMs, pinnedBytes } = this.#storage.snapshots.stats;
    return {
      memtableBytes: this.#storage.memtableBytes,
      inFlight: this.#commits.sealedCount,
      transactions: this.#transactions.count,
      transactionAgeMsMax: this.#transactions.ageMsMax,
      snapshotAgeMsMax: ageMs,
      snapshotPinnedBytes: pinnedBytes,
    };
  }

  /**
   * Writes all memtables to the base tree and trims the log. Errors are rethrown, except those of
   * the trim, and no data is lost.
   */
  async flush(): Promise<void> {
    assert(!this.#operation.running, "A shard must not be flushed inside an operation");
    this.#commits.seal();
    this.#storage.freeze(this.#commits.tipIndex);
    // Take a new handle to the store's state after the freeze. The old handle would keep the
    // flushed rows in memory until the next record.
    const mark = this.#store.mark();
    const { newest } = this.#commits;
    if (newest?.seal === undefined) this.#storage.setDurable(this.#storage.durableIndex, mark);
    else newest.seal = { ...newest.seal, mark };
    await this.tipDurable();
    await this.#storage.flusher.flush();
  }

  /** Works like flush(), but also fails if the log could not be trimmed. */
  async compactLog(): Promise<void> {
    await this.flush();
    const { trimFailure } = this.#storage.flusher;
    if (trimFailure !== undefined) throw trimFailure;
  }

  /**
   * Rolls back interactive transactions, which could block other writes, and waits for running
   * writes that span several operations (long-writes.ts).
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
    this.#status.beginClosing();
    await this.finishWrites();
    this.#commits.seal();
    await this.#commits.settled();
    await this.#storage.close();
    this.#feed.close();
    this.#status.finishClosing();
  }

  /** Runs the hooks of a read-only operation once the data that it read is durable. */
  #whenTipDurable(hooks: readonly (() => void)[]): void {
    if (hooks.length === 0) return;
    const { newest } = this.#commits;
    if (newest !== undefined) newest.addHooks(hooks);
    else for (const hook of hooks) hook();
  }

  #becameDurable(seal: SealedBatchPosition): void {
    this.#storage.setDurable(seal.index, seal.mark);
    this.#feed.wake();
    this.#storage.flusher.start();
  }

  #lost(cause: CronosError, mutations: readonly Uint8Array[]): void {
    this.#storage.rollBack();
    this.watched.deleteRange("", undefined);
    this.drafts.invalidateAll();
    this.sliced.invalidate();
    this.#transactions.lost(cause);
    this.#status.appendFailed(cause, mutations);
  }
}
