/**
 * The read-only shard that serves stale reads on a follower. It reads the node's rows as of one log
 * record. refresh() advances it to the newest applied record and rebuilds the models' in-memory
 * state. Reads call it, and so does the shard itself when its snapshot makes the data file grow.
 *
 *   Follower applies records ──> rows ──refresh()──> snapshot, used until the next refresh
 *
 * Large state is rebuilt in slices. New reads wait for the end of a refresh, and those in progress
 * always see rows that match the state in memory. See DerivedState.
 */
import { CronosError } from "../base/errors.ts";
import { epoch, logIndex } from "../base/ids.ts";
import type { LogIndex } from "../base/ids.ts";
import type { Steps } from "../base/steps.ts";
import { MutationArena } from "../log/mutation-arena.ts";
import { MemoryLog } from "../log/memory/memory-log.ts";
import type { LogStats } from "../log/log.ts";
import type { Clock } from "../ports/clock.ts";
import { runSlice } from "../ports/run-slice.ts";
import { nextUpkeepSlice } from "../ports/scheduler.ts";
import type { ReadView, Snapshot } from "../store/base-tree.ts";
import { MemoryTreeStorage, openMemoryTree } from "../store/memory/memory-tree.ts";
import { ChangedModelTracker } from "./changed-model-tracker.ts";
import { OperationTransaction } from "./operation.ts";
import { openReplica } from "./replica.ts";
import type { DerivedState, KeepOldRows, Rebuild, WriteListener } from "./shard-options.ts";
import { Shard } from "./shard.ts";
import { mixSnapshots, SharedSnapshot } from "./shared-snapshot.ts";
import type { Transaction } from "./transaction.ts";
import type { WriteSink } from "./write-overlay.ts";

/**
 * After moving to a newer snapshot, the shard waits REFRESH_COST_FACTOR times as long as that took
 * before it moves again, within these bounds.
 */
const REFRESH_MS_MIN = 5;
const REFRESH_MS_MAX = 5_000;
const REFRESH_COST_FACTOR = 20;
/** Without reads, the shard refreshes when this much disk space has been kept from being reused. */
export const REFRESH_PINNED_BYTES = 16 * 1024 * 1024;

/** The size limit for an operation's writes, which are always undone on a follower. */
const OPERATION_BYTES_MAX = 32 * 1024 * 1024;

/** Provides snapshots of the data that a follower has replicated from the leader. */
export interface FollowerSnapshotSource {
  /** The index of the newest log record that was applied to the follower's data. */
  readonly index: LogIndex;
  /** True if the follower has no replicated data to read yet. */
  readonly isEmpty?: boolean;
  /** Returns a snapshot of the follower's data as of log record `index`. */
  snapshot(): Snapshot;
  /** See FollowerLogApplier.onWrite(). */
  onWrite(listener: WriteListener): () => void;
  /** See FollowerLogApplier.onSnapshotCost(). Absent if the data is never flushed. */
  onSnapshotCost?(listener: (grownBytes: number) => void): () => void;
}

export class FollowerShard extends Shard {
  readonly #rows: FollowerSnapshotSource;
  readonly #time: Clock;
  readonly #models: DerivedState[] = [];
  /** A stable object that always reads from the current snapshot. */
  readonly #view: ReadView = {
    get: (key) => this.#state.get(key),
    range: (start, end, options) => this.#state.range(start, end, options),
  };
  readonly #reading = new OperationTransaction(this.#view, OPERATION_BYTES_MAX, neverStamped);
  readonly #arena = new MutationArena();
  #state: SharedSnapshot;
  #index: LogIndex;
  readonly #changes = new ChangedModelTracker();
  #refreshNotBefore = 0;
  /** The refresh that is running in slices, if any. */
  #refreshing: Promise<void> | undefined;
  /** The time that the current refresh has used so far. */
  #refreshMs = 0;
  #mustRefresh = false;
  /** The growth of the space that snapshots pin, since the last refresh. */
  #pinnedBytes = 0;
  #isDraining = false;
  #isClosed = false;
  readonly #costListeners: ((grownBytes: number) => void)[] = [];
  readonly #ignoreCosts: (() => void) | undefined;
  readonly #ignoreWrites: (() => void)[] = [];

  private constructor(rows: FollowerSnapshotSource, clock: Clock) {
    const base = openMemoryTree(new MemoryTreeStorage());
    const log = new MemoryLog();
    // The base class gets an empty store and log, which are never used.
    const options = { log, base, clock, epoch: epoch(0), groupCommit: true, memtableBytesMax: 1 };
    super(options, openReplica(base, 1));
    this.#rows = rows;
    this.#time = clock;
    this.#index = rows.index;
    this.#state = new SharedSnapshot(rows.snapshot());
    this.#ignoreCosts = rows.onSnapshotCost?.((grownBytes) => {
      for (const listener of this.#costListeners) listener(grownBytes);
      this.#pinnedBytes += grownBytes;
      // The store must not be read during this call.
      if (this.#pinnedBytes >= REFRESH_PINNED_BYTES) clock.soon(() => void this.#refreshUnasked());
    });
  }

  static follow(rows: FollowerSnapshotSource, clock: Clock): FollowerShard {
    return new FollowerShard(rows, clock);
  }

  /**
   * Advances to the newest applied record. Refreshes are rate-limited unless `isUrgent` is set.
   * Returns a promise if that needs several slices, which models that have only rebuild() never do.
   */
  refresh(isUrgent = false): Promise<void> | undefined {
    if (this.#refreshing !== undefined) return this.#refreshing;
    if (this.#mustRefresh && this.#isDraining) return Promise.reject(drainingError());
    if (!this.#mustRefresh) {
      if (this.#index === this.#rows.index) return undefined;
      if (this.#time.monotonic() < this.#refreshNotBefore && !isUrgent) return undefined;
    }
    this.#refreshMs = 0;
    const steps = this.#refreshInSteps();
    if (!this.#runRefreshSlice(steps)) this.#refreshing = this.#finishRefresh(steps);
    return this.#refreshing;
  }

  /**
   * Refreshes even if no record has arrived, so that models can load their first state. After a
   * failure, the next read refreshes again.
   */
  loadModels(onError: (error: unknown) => void): void {
    this.#mustRefresh = true;
    for (const model of this.#models) this.#changes.add(model, this.#rows.index);
    const endPause = (): void => void (this.#refreshNotBefore = 0);
    this.refresh()?.then(endPause, (error: unknown) => {
      if (!this.#isDraining) onError(error);
    });
    endPause();
  }

  /** From now on, a refresh that needs another slice fails with UNAVAILABLE. */
  stopLongRefreshes(): void {
    this.#isDraining = true;
  }

  async #finishRefresh(steps: Steps<void>): Promise<void> {
    try {
      do {
        await nextUpkeepSlice(this.#time, "refreshing the state for stale reads");
        if (this.#isDraining) throw drainingError();
      } while (!this.#isClosed && !this.#runRefreshSlice(steps));
    } finally {
      this.#refreshing = undefined;
      steps.return();
    }
  }

  /** Returns whether the refresh is complete. */
  #runRefreshSlice(steps: Steps<void>): boolean {
    const since = this.#time.monotonic();
    const { done } = runSlice(steps, this.#time);
    const now = this.#time.monotonic();
    this.#refreshMs += now - since;
    const pauseMs = Math.min(this.#refreshMs * REFRESH_COST_FACTOR, REFRESH_MS_MAX);
    this.#refreshNotBefore = now + Math.max(REFRESH_MS_MIN, pauseMs);
    return done === true;
  }

  *#refreshInSteps(): Steps<void> {
    const { index } = this.#rows;
    const next = new SharedSnapshot(this.#rows.snapshot());
    const previous = this.#state.retain();
    this.#pinnedBytes = 0;
    // If a step fails, the next read must refresh again, even if no record arrives.
    this.#mustRefresh = true;
    try {
      const rebuilds = new Map<DerivedState, Rebuild>();
      const outdated = this.#models.filter((model) => this.#changes.mayBeOutdated(model));
      for (const model of outdated)
        if (model.prepareRebuild) rebuilds.set(model, yield* model.prepareRebuild(next));
      this.#show(next.retain());
      this.#index = index;
      const keepOldRows: KeepOldRows = (isOld) => this.#show(mixSnapshots(previous, next, isOld));
      let rest: Steps<void> | undefined;
      for (const model of outdated) {
        if (model.rebuildGradually) rest = model.rebuildGradually(next, index, keepOldRows);
        else (rebuilds.get(model) ?? model.rebuild.bind(model))(this.#view);
      }
      yield* rest ?? [];
      this.#show(next.retain());
      this.#changes.forget(index);
      this.#mustRefresh = false;
    } catch (error) {
      // A mix of two snapshots would become a part of the next mix, and never be released.
      if (this.#index === index) this.#show(next.retain());
      throw error;
    } finally {
      previous.release();
      next.release();
    }
  }

  #show(state: SharedSnapshot): void {
    const before = this.#state;
    this.#state = state;
    before.release();
  }

  async #refreshUnasked(): Promise<void> {
    try {
      if (!this.#isClosed && this.#pinnedBytes >= REFRESH_PINNED_BYTES) await this.refresh();
    } catch {
      // The next read refreshes again, and its client gets the error.
    }
  }

  override onSnapshotCost(listener: (grownBytes: number) => void): void {
    this.#costListeners.push(listener);
  }

  override attach(derived: DerivedState): void {
    this.#models.push(derived);
    const listener = this.#changes.listenerFor(derived);
    if (listener !== undefined) this.#ignoreWrites.push(this.#rows.onWrite(listener));
  }

  override get durable(): ReadView {
    return this.#view;
  }

  override get current(): ReadView {
    return this.#view;
  }

  override get tip(): ReadView {
    return this.#view;
  }

  override get durableIndex(): LogIndex {
    return this.#index;
  }

  override get nextIndex(): LogIndex {
    return logIndex(this.#index + 1);
  }

  override get lastIndex(): LogIndex {
    return this.#index;
  }

  override get cause(): undefined {
    return undefined;
  }

  /** Runs a read-only operation. An operation that writes is undone and fails with UNAVAILABLE. */
  override run<T>(operation: (tx: Transaction) => T): T {
    const tx = this.#reading;
    tx.begin(this.#arena, this.now);
    let result: T;
    try {
      result = operation(tx);
      tx.checkEnd();
      tx.peek(rejectingSink);
    } catch (error) {
      tx.undo();
      throw error;
    }
    tx.finish(rejectingSink);
    for (const hook of [...tx.takeAppliedHooks(), ...tx.takeDurableHooks()]) hook();
    return result;
  }

  override async execute<T>(operation: (tx: Transaction) => T): Promise<T> {
    return this.run(operation);
  }

  override executeWhenRoom<T>(operation: (tx: Transaction) => T): Promise<T> {
    return this.execute(operation);
  }

  override room(): undefined {
    return undefined;
  }

  override roomForBulk(): undefined {
    return undefined;
  }

  override backpressure(): undefined {
    return undefined;
  }

  override begin(): never {
    throw leaderOnlyError();
  }

  override snapshot(): Snapshot {
    return this.#state.share();
  }

  override async flush(): Promise<void> {}

  override async close(): Promise<void> {
    this.#isClosed = true;
    this.#ignoreCosts?.();
    for (const ignore of this.#ignoreWrites) ignore();
    await this.#refreshing?.catch(() => undefined);
    await super.close();
    this.#state.release();
  }
}

/** An empty placeholder log whose statistics report the follower's newest record. */
export class FollowerPlaceholderLog extends MemoryLog {
  readonly #rows: Pick<FollowerSnapshotSource, "index">;

  constructor(rows: Pick<FollowerSnapshotSource, "index">) {
    super();
    this.#rows = rows;
  }

  override async stats(): Promise<LogStats> {
    return { ...(await super.stats()), headIndex: this.#rows.index };
  }
}

const rejectingSink: WriteSink = {
  put: neverWritten,
  delete: neverWritten,
  deleteRange: neverWritten,
};

function neverWritten(): never {
  throw leaderOnlyError();
}

function neverStamped(): never {
  throw leaderOnlyError();
}

function drainingError(): CronosError {
  return new CronosError("UNAVAILABLE", "This follower is stopping or changing its role");
}

export function leaderOnlyError(): CronosError {
  return new CronosError("UNAVAILABLE", "This node is a follower: only the leader can do this");
}
