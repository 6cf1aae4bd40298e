/**
 * Runs the background jobs of point storage: sealing heads, removing dropped series, merging and
 * deleting. All of them modify blocks, so only one runs at a time. Long jobs seal frozen heads
 * between their operations, so that heads do not pile up.
 *
 * A failed job is reported to onError and retried with the next request. While heads contain
 * points, a timer checks them every TICK_MS. A head is sealed after IDLE_TICKS without new points,
 * or after LARGE_IDLE_TICKS if it is large. Windows are then merged without waiting for more
 * blocks, and the shard is flushed. The tick after a delete also flushes, because only a flush
 * frees the space.
 */
import { CronosError } from "../../../base/errors.ts";
import type { Clock, Timer } from "../../../ports/clock.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { DropMarker, DropMarkerRegistry } from "./drop-markers.ts";
import type { HeadBuffer } from "./head-buffer.ts";
import type { HeadBufferManager } from "./head-buffer-manager.ts";
import { BlockMerger } from "./merger.ts";
import { prefixKeyRange, windowStatsPrefix, policyWindowsKeyRange } from "../catalog/rows.ts";
import { HeadBufferSealer, readSealedHeadWatermark } from "./sealer.ts";
import { readWindowsWithStats } from "./window-stats.ts";
import { SeriesRemover } from "./series-remover.ts";
import { LOOKUPS_PER_OPERATION, stepWindowTasks } from "./window-task.ts";
import type { WindowTask } from "./window-task.ts";
import { nextUpkeepSlice } from "../../../ports/scheduler.ts";

/**
 * A window's blocks are merged after this many in-memory heads were written into it, or after
 * `MERGE_SEALS_IDLE` when writes are idle.
 */
const MERGE_SEALS = 8;
const MERGE_SEALS_IDLE = 2;
/** The maximum number of a job's operations that may be waiting to become durable. */
const STEPS_AHEAD = 8;
const TICK_MS = 2500;
const IDLE_TICKS = 12;
/**
 * An idle head of at least LARGE_BYTES is sealed sooner, as its blocks will not soon need merging.
 */
const LARGE_IDLE_TICKS = 1;
const LARGE_BYTES = 4 * 1024 * 1024;

export interface StorageMaintenanceOptions {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly onError: (error: unknown) => void;
  readonly heads: HeadBufferManager;
  readonly drops: DropMarkerRegistry;
  /** The points that a series needs in a head to get a newest-point row. */
  readonly newestMin?: number;
}

export class StorageMaintenance {
  readonly #options: StorageMaintenanceOptions;
  #last: Promise<unknown> = Promise.resolve();
  /** Resolves when the latest work() call has finished. */
  #work: Promise<unknown> = Promise.resolve();
  /** The durability promises of the running job's latest operations, oldest first. */
  readonly #pendingCommits: Promise<void>[] = [];
  /** For each unfinished delete, oldest first, the sequence number of the last head it affects. */
  readonly #deletedHeads: number[] = [];
  #isJobOutdated = false;
  #isSealRequested = false;
  #isClosed = false;
  #timer: Timer | undefined;
  /** Whether rows were deleted that still occupy space in the base tree. */
  #hasFreed = false;
  /**
   * The active head and its row count at the last tick, and how many ticks it has been unchanged.
   */
  #seen: { readonly head: HeadBuffer; readonly rows: number; readonly ticks: number } | undefined;

  constructor(options: StorageMaintenanceOptions) {
    this.#options = options;
  }

  start(): void {
    this.requestSeal();
    this.watch();
  }

  /** Starts the timer after a write. It keeps running until all points are sealed. */
  watch(): void {
    if (this.#isClosed || this.#timer !== undefined) return;
    this.#timer = this.#options.clock.after(TICK_MS, () => {
      this.#timer = undefined;
      if (this.#tick()) this.watch();
    });
  }

  /** Schedules a flush after blocks were deleted, so that space is reclaimed even during writes. */
  scheduleFlush(): void {
    this.#hasFreed = true;
    this.watch();
  }

  /** Schedules the sealing of frozen heads without waiting for it. */
  requestSeal(): void {
    if (this.#isSealRequested || this.#isClosed) return;
    this.#isSealRequested = true;
    this.#reportFailureOf(this.seal());
  }

  /** Seals frozen heads, removes dropped series, and merges the windows that need it. */
  seal(): Promise<void> {
    return this.run(async () => {
      this.#isSealRequested = false;
      await this.sealFrozen();
      await this.#removeDropped();
      await this.#mergeWindows(MERGE_SEALS);
    });
  }

  /** Merges all windows that have more blocks than they need. */
  merge(): Promise<void> {
    return this.run(() => this.#mergeWindows(MERGE_SEALS_IDLE));
  }

  /**
   * Repeats an operation of another component, such as the series index, until it returns false or
   * fails. Such operations do not modify blocks, so they bypass the job queue, where a large merge
   * could delay them for minutes.
   */
  async work(operation: (tx: Transaction) => boolean): Promise<void> {
    const repeat = async (): Promise<void> => {
      // Defer the first step, because work() may be called from inside an operation.
      await nextUpkeepSlice(this.#options.clock, "maintenance of time series");
      while (await this.#runStep(operation));
    };
    const work = repeat();
    this.#reportFailureOf(work);
    this.#work = work.catch(() => undefined);
    await this.#work;
  }

  /** Resolves when all jobs requested so far have finished or failed. */
  async idle(): Promise<void> {
    await this.#last.catch(() => undefined);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    await this.idle();
    await this.#work;
  }

  /** Runs a job after all earlier jobs, and resolves when its changes are durable. */
  run<T>(job: () => Promise<T>): Promise<T> {
    const result = this.#last.then(async () => {
      this.#pendingCommits.length = 0;
      this.#isJobOutdated = false;
      const value = await job();
      await this.#allDurable();
      // work() may have taken the failure of a step from the queue.
      if (this.#isJobOutdated) throw outdatedJobError();
      return value;
    });
    this.#last = result.catch(() => undefined);
    return result;
  }

  /** Like run(), for a job that deletes points of the heads up to the sequence number `head`. */
  runDelete<T>(head: number, job: () => Promise<T>): Promise<T> {
    this.#deletedHeads.push(head);
    return this.run(() => job().finally(() => this.#deletedHeads.shift()));
  }

  /**
   * Runs one operation of a job and yields to the event loop. The result may not be durable yet.
   */
  step<T>(operation: (tx: Transaction) => T): Promise<T> {
    return this.#runStep((tx) => {
      // The shard can fail and recover while a step waits, so this must be part of the operation.
      if (this.#isJobOutdated) throw outdatedJobError();
      return operation(tx);
    });
  }

  /** Ends the running job, because it would continue after steps that were lost. */
  rolledBack(): void {
    this.#isJobOutdated = true;
  }

  async #runStep<T>(operation: (tx: Transaction) => T): Promise<T> {
    const { shard, clock } = this.#options;
    if (this.#isClosed) throw new CronosError("CLOSED", "Database is closed");
    const capacityAvailable = shard.backpressure("bulk");
    if (capacityAvailable !== undefined) await capacityAvailable;
    const result = shard.run(operation);
    const durable = shard.tipDurable();
    // Avoid an unhandled rejection. The failure surfaces when the promise is awaited later.
    durable.catch(() => undefined);
    this.#pendingCommits.push(durable);
    if (this.#pendingCommits.length > STEPS_AHEAD) await this.#pendingCommits.shift();
    await nextUpkeepSlice(clock, "maintenance of time series");
    return result;
  }

  /** Works like step() for operations that eventually free space, and so may run on a full disk. */
  freeingStep<T>(operation: (tx: Transaction) => T): Promise<T> {
    return this.step((tx) => {
      tx.useReserve();
      return operation(tx);
    });
  }

  /**
   * Completes the tasks in order, within a job. `afterStep` is called at the end of each operation.
   */
  async runTasks(
    tasks: Iterable<WindowTask>,
    afterStep?: (tx: Transaction) => void,
  ): Promise<void> {
    let open: WindowTask[] = [];
    const step = async (): Promise<void> => {
      await this.freeingStep((tx) => {
        stepWindowTasks(tx, open);
        afterStep?.(tx);
      });
      open = open.filter(({ isDone }) => !isDone);
      await this.sealFrozen();
    };
    for (const task of tasks) {
      if (!task.isDone) open.push(task);
      // An operation cannot reach more tasks than it has lookups.
      while (open.length >= LOOKUPS_PER_OPERATION) await step();
    }
    while (open.length > 0) await step();
  }

  async #allDurable(): Promise<void> {
    await Promise.all(this.#pendingCommits.splice(0));
  }

  /** Converts all frozen heads to blocks. It must be called from within a job. */
  async sealFrozen(): Promise<void> {
    const { heads } = this.#options;
    for (let head = heads.oldestFrozen; head !== undefined; head = heads.oldestFrozen) {
      await this.#seal(head);
    }
  }

  async #seal(head: HeadBuffer): Promise<void> {
    const { heads, drops, shard, newestMin } = this.#options;
    // Run an empty operation as a barrier. A frozen head accepts no writes, so all its points are
    // durable once that operation is.
    await this.step(() => undefined);
    await this.#allDurable();
    for (const { series } of head.windows()) {
      const sorting = series.presort();
      while (sorting.next().done !== true) await this.step(() => undefined);
    }
    const sealer = new HeadBufferSealer(head, shard.tip, drops);
    for (let isDone = false; !isDone;) {
      isDone = await this.freeingStep((tx) => {
        const isLast = sealer.seal(tx, newestMin);
        if (isLast) tx.onDurable(() => heads.forget(head));
        return isLast;
      });
    }
    await this.#allDurable();
  }

  async #mergeWindows(seals: number): Promise<void> {
    const { shard } = this.#options;
    const { start, end } = prefixKeyRange(windowStatsPrefix);
    for (const window of readWindowsWithStats(shard.tip, { start, end })) {
      if (window.stats.seals < seals) continue;
      const merger = new BlockMerger(window);
      while (!merger.isDone) {
        // Finish sealing before each step. A block merged from a partly sealed series would have
        // the same sequence number as the remainder, and neither would take precedence.
        await this.sealFrozen();
        if (this.#mustDeleteFirst()) return this.requestSeal();
        await this.step((tx) => merger.step(tx));
      }
      await this.sealFrozen();
    }
  }

  /**
   * Returns true if there are blocks of points that were written after a waiting delete began. A
   * merge would give older points the sequence number of those blocks, which the delete skips.
   */
  #mustDeleteFirst(): boolean {
    const [head] = this.#deletedHeads;
    if (head === undefined) return false;
    return readSealedHeadWatermark(this.#options.shard.tip).nextHead > head + 1;
  }

  async #removeDropped(): Promise<void> {
    const { drops, heads } = this.#options;
    const [oldest] = heads.all as [HeadBuffer];
    for (const drop of drops.upTo(oldest.sequence - 1)) {
      if (drop.seriesIds !== undefined) await this.#removeSeries(drop, drop.seriesIds);
      await this.freeingStep((tx) => drops.remove(tx, drop));
      this.scheduleFlush();
    }
  }

  async #removeSeries(drop: DropMarker, seriesIds: Uint32Array): Promise<void> {
    for (const policyId of drop.policyIds) {
      const windows = readWindowsWithStats(
        this.#options.shard.tip,
        policyWindowsKeyRange(policyId),
      );
      await this.runTasks(windows.map((window) => new SeriesRemover(window, seriesIds)));
    }
  }

  /** Runs the periodic check, and returns whether the timer should keep running. */
  #tick(): boolean {
    const { heads, drops } = this.#options;
    const { active: head } = heads;
    const rows = head.rowCount;
    const seen = this.#seen;
    const isSame = seen?.head === head && seen.rows === rows;
    const ticks = isSame ? seen.ticks + 1 : 0;
    this.#seen = { head, rows, ticks };
    const isLarge = head.bytes >= LARGE_BYTES;
    const isIdle = rows > 0 && ticks >= (isLarge ? LARGE_IDLE_TICKS : IDLE_TICKS);
    if (isIdle) {
      heads.freeze();
      this.#reportFailureOf(this.#mergeAndFlush());
    } else if (this.#hasFreed) this.#reportFailureOf(this.#flushAll());
    this.#hasFreed = false;
    const isLeft = heads.oldestFrozen !== undefined || drops.lastHead > 0;
    if (isLeft) this.requestSeal();
    return rows > 0 || isLeft;
  }

  /** Merges and flushes the written points, so that their log segments can be trimmed. */
  async #mergeAndFlush(): Promise<void> {
    await this.merge();
    if (!this.#isClosed) await this.#options.shard.flush();
  }

  async #flushAll(): Promise<void> {
    const { shard } = this.#options;
    await shard.flush();
    // Writes during the first flush pin the last log segment. A second flush releases it.
    if (!this.#isClosed) await shard.flush();
  }

  #reportFailureOf(work: Promise<void>): void {
    work.catch((error: unknown) => {
      if (!this.#isClosed) this.#options.onError(error);
      // Wake the writes that wait for capacity, so that they see the failure instead of hanging.
      this.#options.heads.endWaiting();
    });
  }
}

function outdatedJobError(): CronosError {
  return new CronosError(
    "UNAVAILABLE",
    "Work on time series was ended: a write has failed meanwhile",
  );
}
