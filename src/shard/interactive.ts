/**
 * An interactive transaction makes many calls, may wait between them, and then commits once.
 *
 * Reads see the transaction's own writes on top of a snapshot of the tip (the newest state). Writes
 * are buffered in memory. commit() checks the read set against everything applied since the
 * snapshot, and applies the writes as one operation. This is serializable, and the first committer
 * wins. The loser gets a CONFLICT error that names the key. Many writes are first prepared in time
 * slices (staged-writes.ts).
 *
 * The snapshot is not of the durable state, which is one fsync old: under heavy writing, a
 * transaction would conflict with writes from before it began. Reads may therefore return data that
 * is not durable yet. commit() waits until that data is durable, and the transaction fails if the
 * data is lost.
 *
 * A read-only transaction never conflicts, because it is serialized at its snapshot.
 * transaction-rows.ts explains which reads are checked otherwise.
 *
 * A transaction ends by commit or rollback. The idle timeout, the memory limit and closing the
 * shard also roll it back. Ending releases all resources, and later calls throw the reason for the
 * end.
 */
import { isCronosError, toCronosError } from "../base/errors.ts";
import type { CronosError } from "../base/errors.ts";
import type { LogIndex, ShardTimeMs } from "../base/ids.ts";
import type { Key } from "../base/key.ts";
import { finishSteps } from "../base/steps.ts";
import type { Steps } from "../base/steps.ts";
import type { RangeScanOptions, ReadView, Row } from "../store/base-tree.ts";
import type { PendingWrites } from "./batch.ts";
import type { KeyRange } from "./commit-history.ts";
import type { CommitPreparation } from "./commit-preparation.ts";
import { schedulerOf } from "../ports/scheduler.ts";
import { IdleTimer } from "./idle-timer.ts";
import { transactionEndedErrors, idleTimeoutError } from "./interactive-errors.ts";
import type {
  CommitPosition,
  CommitRunner,
  InteractiveTransactionServices,
  InteractiveTransactionOptions,
} from "./interactive-host.ts";
import { isInternalError } from "./operation.ts";
import { RemovalAllowance } from "./removal-allowance.ts";
import { STAGED_WRITES_MIN } from "./staged-commits.ts";
import type { StagedWrites } from "./staged-writes.ts";
import { TransactionHooks } from "./transaction-hooks.ts";
import type { TransactionHook } from "./transaction-hooks.ts";
import { readOfLostWritesError, TransactionReadTracker } from "./transaction-reads.ts";
import { TransactionRowView } from "./transaction-rows.ts";
import { TransactionSizeTracker, WRITE_OVERHEAD_BYTES } from "./transaction-size.ts";
import type {
  RowPrecondition,
  RowMergeFunction,
  TrackedQuery,
  Transaction,
} from "./transaction.ts";
import { KeyRangeSet, RETRY_PRIORITY_WAITS_MAX } from "./retry-priorities.ts";
import type { ReadWriteSet, RetryPriority } from "./retry-priorities.ts";
import { UncheckedReads } from "./unchecked-reads.ts";
import type { WriteSink } from "./write-overlay.ts";

/** The default memory limit for the buffered writes and the read set together, in bytes. */
const TRANSACTION_BYTES_MAX = 64 * 1024 * 1024;
/** Enough for a transaction that reads and writes as many small rows as one operation can. */
const OPERATION_MEMORY_MAX = 512 * 1024 * 1024;
/** The default idle time after which a transaction is rolled back. */
const IDLE_TIMEOUT_MS = 60_000;
/** The assumed size of an atCommit() write if the caller gives none. */
const SMALL_ROW_BYTES = 64;

const allRows = { keys: [], ranges: [{ start: "", end: undefined }] };

export interface MultiStepSavepoint {
  /** Runs one step of the statement. */
  write<T>(run: () => T): T;
  /** Undoes all steps. If that is impossible, it rolls the transaction back with this error. */
  undo(cause: unknown): void;
  /** Starts a savepoint for a part of the statement, which can also be undone alone. */
  nested(): MultiStepSavepoint;
}

export class InteractiveTransaction implements Transaction {
  /** The shard time at which the transaction began. */
  readonly now: ShardTimeMs;
  /** While this is true, reads are not checked for conflicts at commit. */
  snapshotReads = false;
  /**
   * Provides the commit stamp (the 10-byte position of the commit) in advance, so that the
   * transaction can read its own values that contain the stamp. It is only set if no other commit
   * can come before this one.
   */
  earlyStamp: (() => Uint8Array) | undefined;
  /** Whether the commit failed because of a row that the transaction read but did not write. */
  hasReadConflict = false;
  /** Whether its priority cannot expire in a pause (protected-pauses.ts). */
  hasProtectedPauses = false;
  /** Set for the commit of an embedded attempt that must not conflict, whoever has written meanwhile. */
  hasProtectedCommit = false;
  /** Set while the transaction must not conflict, and nothing would delay other writers in a pause. */
  avoidsPauses = false;
  /** Whether the commit goes ahead of retries that have no snapshot yet, and so will see it. */
  overtakesStartingRetries = false;
  /** Completes a write that has paused. It is called before any other use of the transaction. */
  completePausedWrite: (() => void) | undefined;
  /**
   * Called at each pause of a long call, and at each use while the transaction is exclusive, so that
   * other shards keep it alive.
   */
  onProgress: (() => void) | undefined;
  /** The namespaces that its calls have used, through any session. A retry may reserve them. */
  readonly namespaceIds = new Set<number>();
  readonly #stagedWritesMin: number;
  /** Who has begun the transaction, for the report of a long commit. */
  requestOrigin: string | undefined;
  readonly #host: InteractiveTransactionServices;
  readonly #isRemote: boolean;
  readonly #reads: TransactionReadTracker;
  readonly #size: TransactionSizeTracker;
  readonly #priority: RetryPriority | undefined;
  readonly #rows: TransactionRowView;
  readonly #hooks = new TransactionHooks();
  readonly #begunAt: number;
  readonly #idle: IdleTimer;
  #ended: CronosError | undefined;
  #failed: ReadWriteSet | undefined;
  #conditions: Set<Key> | undefined;
  #consumed: { bytes: number } | undefined;

  constructor(host: InteractiveTransactionServices, options: InteractiveTransactionOptions = {}) {
    this.#host = host;
    this.#isRemote = options.isRemote === true;
    if (this.#isRemote) host.turns.noteRemoteCall();
    this.now = host.now;
    this.requestOrigin = schedulerOf(host.clock).requestOrigin;
    this.#reads = new TransactionReadTracker(host, {
      onEnd: (why) => this.end(why),
      stepRows: options.stepRows,
    });
    const { replacesOperation = false } = options;
    this.#size = new TransactionSizeTracker({
      bytesMax:
        options.bytesMax ?? (replacesOperation ? OPERATION_MEMORY_MAX : TRANSACTION_BYTES_MAX),
      replacesOperation,
      writtenBytesMax: host.writtenBytesMax,
      allowance: new RemovalAllowance(options.countsRemovals ? undefined : host.removals),
      isMemoryExhausted: host.isMemoryExhausted,
      onTooLarge: (error) => this.end(error),
    });
    this.#rows = new TransactionRowView({
      reads: this.#reads,
      size: this.#size,
      settings: this,
      use: () => this.#use(),
    });
    this.#priority = options.turn;
    this.#stagedWritesMin = options.stagedWritesMin ?? STAGED_WRITES_MIN;
    this.#begunAt = host.clock.monotonic();
    const idleTimeoutMs = options.idleTimeoutMs ?? IDLE_TIMEOUT_MS;
    this.#idle = new IdleTimer(host.clock, idleTimeoutMs, () => {
      this.end(idleTimeoutError(idleTimeoutMs));
      options.onTimeout?.(idleTimeoutMs);
    });
  }

  /** The keys whose modify() functions use the commit stamp. */
  get stampedRows(): Set<Key> | undefined {
    return this.#rows.stampedRows;
  }

  /** The time since the transaction began. */
  get ageMs(): number {
    return Math.floor(this.#host.clock.monotonic() - this.#begunAt);
  }

  get priority(): RetryPriority | undefined {
    return this.#priority;
  }

  /** Whether the transaction is exclusive, which blocks all other writes. */
  get holdsWrites(): boolean {
    return this.#priority !== undefined && this.#host.turns.exclusive === this.#priority;
  }

  /** Waits between two time slices of a long call, which counts toward none of the time limits. */
  pause(nextSlice: () => Promise<void>): Promise<void> {
    this.#idle.reset();
    this.onProgress?.();
    if (!this.mayPause) return Promise.resolve();
    return this.#priority === undefined ? nextSlice() : this.#host.turns.nextSlice(this.#priority);
  }

  /** Without reads, nothing that others write in a pause can cause a conflict. */
  get mayPause(): boolean {
    return !this.avoidsPauses || !this.hasReads;
  }

  get hasReads(): boolean {
    return !this.#reads.isUnused;
  }

  /**
   * Whether a pause in the commit must not let others write: the transaction is a retry or an embedded
   * last try, or has read rows while nobody wrote.
   */
  get mustNotConflict(): boolean {
    if (this.#priority !== undefined || this.hasProtectedCommit) return true;
    return this.hasReads && this.#reads.snapshot.conflict(allRows) === undefined;
  }

  /** Resolves when a commit that has paused may run again. */
  async resumeCommit(): Promise<void> {
    await this.#awaitTurn();
    for (const preparation of this.#hooks.preparations) {
      const refreshed = preparation.refresh?.();
      if (refreshed !== undefined) await refreshed.then(() => this.#awaitTurn());
    }
  }

  async #awaitTurn(): Promise<void> {
    const { turns } = this.#host;
    if (this.#reads.isTooOld) await this.#reads.catchUp();
    while (turns.exclusive !== undefined && !this.holdsWrites) await turns.exclusive.ended;
  }

  /** Resets the idle timeouts. Unlike a call, it lets a paused write continue in slices. */
  keepAlive(): void {
    this.#idle.reset();
    this.keepPriority();
    if (this.#isRemote) this.#host.turns.noteRemoteCall();
  }

  /** Keeps the retry priority from expiring as idle. */
  keepPriority(): void {
    if (this.#priority !== undefined) this.#host.turns.markUsed(this.#priority);
  }

  /** The size of the buffered writes and the read set in bytes, as counted against the limit. */
  get approximateSize(): number {
    return this.#size.bytes;
  }

  get writtenBytes(): number {
    return this.#size.writtenBytes;
  }

  /**
   * The newest record that the snapshot fully includes. Reading this property keeps the transaction
   * from moving to a newer snapshot.
   */
  get readVersion(): LogIndex {
    this.#reads.pin();
    return this.#reads.snapshot.version;
  }

  /**
   * The writes in the snapshot that were not durable when it was taken. commit() waits for them.
   */
  get pending(): PendingWrites | undefined {
    return this.#reads.snapshot.pending;
  }

  get snapshot(): Pick<TransactionReadTracker, "renew" | "extend" | "pin"> {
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
  get failed(): ReadWriteSet | undefined {
    return this.#failed;
  }

  /**
   * The priority of a retried transaction that reads rows which this one writes. This commit must
   * wait until that priority ends. It is undefined if there is none, or if the commit would fail
   * anyway.
   */
  get blockingRetry(): RetryPriority | undefined {
    const turn = this.#host.turns.findBlocking(
      () => this.#written(),
      this.#priority,
      this.overtakesStartingRetries,
    );
    return turn === undefined || this.#reads.hasConflict ? undefined : turn;
  }

  /** Whether commit() would write something. */
  get hasWrites(): boolean {
    this.completePausedWrite?.();
    return this.#rows.hasWrites || this.#hooks.atCommit.length > 0;
  }

  /**
   * Sends the read set to `reads`, and the writes to `writes`. Writes of atCommit() are not
   * included. The report is incomplete if the transaction is used between two steps.
   */
  *reportRows(reads: WriteSink, writes: WriteSink): Steps<void> {
    this.#use();
    yield* this.#reads.reportTo(reads);
    yield* this.#rows.reportWrites(writes);
  }

  /** Returns whether the row is absent from the snapshot, without recording a read. */
  lacks(key: Key): boolean {
    this.#use();
    return this.#reads.snapshot.view.get(key) === undefined;
  }

  get(key: Key): Uint8Array | undefined {
    return this.#rows.get(key);
  }

  assume(key: Key, assumption: RowPrecondition): void {
    this.#rows.assume(key, assumption);
  }

  readonly forQuery = (query: TrackedQuery): ReadView => this.#rows.forQuery(query);

  forRanges(ranges: readonly KeyRange[]): ReadView {
    return this.#rows.forRanges(ranges);
  }

  /** A long write calls this after each step, so that the next read need not index all its rows. */
  indexWrites(): void {
    this.#rows.indexWrites();
  }

  /** Returns whether another transaction has written the row since this transaction's snapshot. */
  isOutdated(key: Key): boolean {
    return typeof this.#reads.snapshot.conflict({ keys: [key], ranges: [] }) === "object";
  }

  /** Throws CONFLICT if another transaction has written something that this one has read. */
  checkReads(): void {
    this.#use();
    this.#reads.check();
  }

  /** Starts recording the reads that `snapshotReads` exempts from the check at commit. */
  recordUncheckedReads(): void {
    this.#reads.unchecked ??= new UncheckedReads();
  }

  get haveUncheckedReadsChanged(): boolean {
    return this.#reads.unchecked?.haveChanged(this.#reads.snapshot, this.#host.tip) === true;
  }

  reportUncheckedReads(sink: WriteSink): void {
    this.#reads.unchecked?.reportTo(sink);
  }

  checkRow(key: Key): void {
    this.#rows.read(key, true);
  }

  /** With `isChecked` false, the reads of `run` are not checked, because a lock protects them. */
  checked<T>(run: () => T, isChecked = true): T {
    const { snapshotReads } = this;
    this.snapshotReads = !isChecked;
    try {
      return run();
    } finally {
      this.snapshotReads = snapshotReads;
    }
  }

  /**
   * Returns the rows of the range as they are when the iteration starts. If a limit or the caller
   * stops the scan early, only the part up to the last returned row counts as read.
   */
  range(start: Key, end: Key | undefined, options: RangeScanOptions = {}): Iterable<Row> {
    return this.#rows.range({ start, end }, options);
  }

  put(key: Key, value: Uint8Array): void {
    this.reserve(key, value.length).set(value);
  }

  /**
   * Writes a row of `length` bytes and returns its buffer, which the caller must fill before its
   * next call on the transaction.
   */
  reserve(key: Key, length: number): Buffer {
    return this.#rows.reserve(key, length);
  }

  delete(key: Key): void {
    this.#rows.delete(key);
  }

  deleteRange(start: Key, end: Key | undefined): void {
    this.#rows.deleteRange(start, end);
  }

  modify(key: Key, merge: RowMergeFunction, heldBytes = 0): void {
    this.#rows.modify(key, merge, heldBytes);
  }

  /**
   * Defers `run` to the commit, so reads before commit() do not see its writes. See
   * Transaction.atCommit().
   */
  atCommit(run: (tx: Transaction) => void, heldBytes = SMALL_ROW_BYTES): void {
    this.#use();
    this.#size.addDeferredWrite(heldBytes);
    this.#hooks.atCommit.push(run);
  }

  /**
   * Names a row that an atCommit() callback tests, and of which only some changes are conflicts. A
   * retry reserves it against those changes: see Shard.whenConditionsFree().
   */
  addCondition(key: Key): void {
    (this.#conditions ??= new Set()).add(key);
  }

  /** The newest callback of atCommit() that has not been undone. */
  get lastAtCommit(): object | undefined {
    return this.#hooks.atCommit.at(-1);
  }

  /** Lets an atCommit() callback do its work in advance, unless the commit must not pause. */
  prepareCommit(preparation: CommitPreparation): void {
    this.#use();
    this.#hooks.preparations.push(preparation);
  }

  useReserve(bytes = Number.POSITIVE_INFINITY): void {
    this.atCommit((tx) => tx.useReserve(bytes), 0);
  }

  exempt(bytes: number): void {
    this.#size.exempt(bytes);
  }

  consume(bytes: number): void {
    // One callback serves all calls, because a script may pop many thousands of elements.
    if (this.#consumed === undefined) {
      const consumed = { bytes: 0 };
      this.atCommit((tx) => tx.consume(consumed.bytes), 0);
      this.onUndone(() => (this.#consumed = undefined));
      this.#consumed = consumed;
    }
    this.#consumed.bytes += bytes;
  }

  /**
   * Calls `run` and undoes its writes if it throws (see Transaction.savepoint()). Its reads are
   * still checked at commit, because the caller may act on the error. An internal error ends the
   * whole transaction.
   */
  savepoint<T>(run: () => T): T {
    this.#use();
    const outer = this.#rows.undoLog;
    const undoLog = (this.#rows.undoLog ??= []);
    const rollBack = this.#mark(undoLog);
    try {
      return run();
    } catch (error) {
      if (isInternalError(error)) this.end(toCronosError(error));
      if (this.#ended === undefined) rollBack();
      throw error;
    } finally {
      this.#rows.undoLog = outer;
    }
  }

  /** Starts a savepoint for a statement that yields to the event loop between its writes. */
  longSavepoint(): MultiStepSavepoint {
    return this.#longSavepoint([], (run) => run());
  }

  #longSavepoint(
    undoLog: TransactionHook[],
    inOuter: MultiStepSavepoint["write"],
  ): MultiStepSavepoint {
    this.#use();
    const rollBack = this.#mark(undoLog);
    let writtenBytes = this.#size.writtenBytes;
    let isAlone = true;
    let isWriting = false;
    const write: MultiStepSavepoint["write"] = (run) => {
      if (isWriting) return run();
      this.completePausedWrite?.();
      isAlone &&= writtenBytes === this.#size.writtenBytes;
      const outerLog = this.#rows.undoLog;
      this.#rows.undoLog = undoLog;
      isWriting = true;
      try {
        return inOuter(run);
      } finally {
        isWriting = false;
        this.#rows.undoLog = outerLog;
        writtenBytes = this.#size.writtenBytes;
      }
    };
    return {
      write,
      undo: (cause) =>
        inOuter(() => {
          // End the whole transaction if another statement wrote in between, because a partial
          // rollback would silently undo its writes too.
          if (!isAlone || writtenBytes !== this.#size.writtenBytes) this.end(toCronosError(cause));
          if (this.#ended === undefined) rollBack();
        }),
      nested: () => this.#longSavepoint(undoLog, write),
    };
  }

  /** Returns a function that undoes everything that is written from now on. */
  #mark(undoLog: TransactionHook[]): () => void {
    const undoRows = this.#rows.mark(undoLog);
    const undoSize = this.#size.mark();
    const undoHooks = this.#hooks.mark();
    return () => {
      undoRows();
      undoSize();
      undoHooks();
    };
  }

  /**
   * Registers a check that runs at commit, before the writes are applied. If the check throws, the
   * commit fails. A read-only commit skips the check.
   */
  checkAtCommit(check: (view: ReadView) => void): void {
    this.#use();
    this.#size.add(WRITE_OVERHEAD_BYTES);
    this.#hooks.checks.push(check);
  }

  onApplied(run: TransactionHook): void {
    this.#use();
    this.#hooks.applied.push(run);
  }

  onUndone(run: TransactionHook): void {
    this.#use();
    this.#hooks.undone.push(run);
  }

  onDurable(run: TransactionHook): void {
    this.#use();
    this.#hooks.durable.push(run);
  }

  /**
   * Applies the writes atomically and ends the transaction, whatever the outcome. Resolves with the
   * commit's position once it is durable, or with undefined if there were no writes. Throws
   * CONFLICT, naming a key, if another transaction has since written something that this one read.
   *
   * If `through` is given, it runs the commit. The reads are then checked even without writes, and
   * the commit does not wait for retries with priority.
   */
  async commit(through?: CommitRunner): Promise<CommitPosition | undefined> {
    this.#use();
    this.#ended = transactionEndedErrors.committed;
    this.#idle.cancel();
    this.#reads.pin();
    if (!this.hasWrites && through === undefined) {
      const { pending } = this;
      this.#release();
      if (pending !== undefined && pending.state !== "durable") await this.#awaitDurable(pending);
      for (const run of [...this.#hooks.applied, ...this.#hooks.durable]) run();
      return undefined;
    }
    let isApplied = false;
    const finish = async (staged?: StagedWrites): Promise<CommitPosition> => {
      if (this.#reads.isTooOld) await this.#reads.catchUp();
      for (let left = through === undefined ? RETRY_PRIORITY_WAITS_MAX : 0; left > 0; left--) {
        const blockingRetry = this.blockingRetry;
        if (blockingRetry === undefined) break;
        await this.#host.turns.whenPassed(blockingRetry);
      }
      return (through ?? this.#host.execute)((tx) => {
        tx.onApplied(() => {
          isApplied = true;
          this.#priority?.end();
        });
        this.#apply(tx, staged);
        return this.#host.commitPosition();
      });
    };
    const stage = () => (this.#isStaged() ? this.#stage(finish) : finish());
    try {
      if (!this.mayPause) return await finish();
      const prepared = this.#hooks.prepare(through !== undefined, this.holdsWrites);
      return await (prepared === undefined ? stage() : this.#host.stager.after(prepared, stage));
    } catch (error) {
      if (isCronosError(error, "CONFLICT")) {
        const reads = this.#reads.toKeySet();
        const dependencies = this.#reads.withAssumedKeys(reads);
        this.#failed = {
          reads,
          dependencies,
          conditions: this.#conditions,
          writes: this.#written(),
        };
        const { key } = error.details;
        this.hasReadConflict = typeof key === "string" && !this.#rows.isWritten(key);
      }
      throw error;
    } finally {
      this.#release();
      for (const preparation of this.#hooks.preparations) preparation.release();
      if (!isApplied) this.#hooks.runUndone();
      this.#hooks.clear();
    }
  }

  /**
   * Moves to a snapshot of the newest state if the current snapshot is at least `leastAgeMs` old
   * and nothing that was read has changed. The transaction stays usable in the meantime.
   */
  advanceSnapshot(leastAgeMs: number): Promise<void> {
    return this.#reads.advanceSnapshot(leastAgeMs);
  }

  /** Discards the writes. Does nothing if the transaction has already ended. */
  rollback(): void {
    this.end(transactionEndedErrors.rolledBack);
  }

  /**
   * Rolls the transaction back, and makes later calls throw `why`. Does nothing if it has already
   * ended.
   */
  end(why: CronosError): void {
    if (this.#ended !== undefined) return;
    this.#ended = why;
    this.#release();
    this.#hooks.runUndone();
    // The client's session may keep an ended transaction for long, and the hooks refer to its data.
    this.#hooks.clear();
    // So do the functions in an error's stack trace, until it has been formatted.
    void why.stack;
  }

  async #awaitDurable(pending: PendingWrites): Promise<void> {
    try {
      await pending.settled;
    } catch (cause) {
      this.#hooks.runUndone();
      throw readOfLostWritesError(cause);
    }
  }

  #isStaged(): boolean {
    return this.#rows.writeCount >= this.#stagedWritesMin;
  }

  /** Staging waits only for time slices and flushes, so the priority is kept until it has ended. */
  #stage<T>(finish: (staged: StagedWrites) => Promise<T>): Promise<T> {
    const { stager, turns, clock } = this.#host;
    const since = clock.monotonic();
    const resume = turns.suspend(this.#priority);
    const apply = (staged: StagedWrites): Promise<T> => {
      resume?.(clock.monotonic() - since);
      return finish(staged);
    };
    return stager.run(this.#rows.stage(), apply, this);
  }

  #apply(tx: Transaction, staged: StagedWrites | undefined): void {
    schedulerOf(this.#host.clock).nameIfUnnamed("commit", this.requestOrigin);
    const correct = this.#reads.check();
    for (const check of this.#hooks.checks) check(tx);
    correct(tx);
    this.#rows.applyTo(tx, staged);
    this.#hooks.applyTo(tx);
    // The history need not record these writes for this transaction. A dry run records nothing.
    const resume = tx.atFinish === undefined ? this.#reads.snapshot.suspend?.() : undefined;
    if (resume !== undefined) tx.onUndone(resume);
  }

  #written(): KeyRangeSet {
    const writes = new KeyRangeSet();
    finishSteps(this.#rows.reportWrites(writes));
    return writes;
  }

  #use(): void {
    this.completePausedWrite?.();
    if (this.#ended !== undefined) throw this.#ended;
    this.keepAlive();
    if (this.#priority !== undefined && this.holdsWrites) this.onProgress?.();
  }

  #release(): void {
    this.#idle.cancel();
    this.#rows.clear();
    this.#reads.release();
    this.#priority?.end();
    this.#host.ended();
  }
}
