/**
 * Stores the points of time series. A write adds one chunk row and appends its points to the
 * in-memory head. A large head is frozen and sealed into blocks in the background, after which its
 * chunks are deleted.
 *
 *   write ─▶ chunk row (durable) + head ──freeze──▶ sealed into blocks ──▶ merged
 *
 * The heads are rebuilt from the chunk rows when the database opens.
 *
 * Background jobs (storage-maintenance.ts) run one at a time, in operations of bounded size, and
 * yield to the event loop between operations.
 */
import { afterCommittedSteps } from "../../../base/outcome.ts";
import { CronosError } from "../../../base/errors.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Steps } from "../../../base/steps.ts";
import type { DerivedState, Rebuild } from "../../../shard/shard-options.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { StorageMaintenance } from "./storage-maintenance.ts";
import { PointDeleter } from "./deleter.ts";
import type { DeleteCondition, WindowDeleteRequest } from "./deleter.ts";
import { DropMarkerRegistry } from "./drop-markers.ts";
import type { HeadBuffer } from "./head-buffer.ts";
import { HeadBufferManager, readHeads } from "./head-buffer-manager.ts";
import { pointsToCacheNewest } from "./newest-point.ts";
import {
  windowRowsKeyRange,
  policyBlocksKeyRange,
  prefixKeyRange,
  windowStatsKey,
  windowStatsPrefix,
  policyWindowsKeyRange,
} from "../catalog/rows.ts";
import type { KeyRange, TimeWindowId } from "../catalog/rows.ts";
import { toSortedSeriesIds } from "../index/series-ids.ts";
import type { SeriesIds } from "../index/series-ids.ts";
import { offsetsIn, windowsInRange } from "./window-range.ts";
import { SeriesStorageReadView } from "./view.ts";
import { listSeriesIdsWithBlocks } from "./window-series.ts";
import type { TimeWindowWithStats } from "./window-stats.ts";
import { emptyWindowStats, readWindowsWithStats, PolicyTimeWindowCache } from "./window-stats.ts";
import type { WriteBatch } from "../lines/write-batch.ts";
import type { PointDropScope } from "./drop-markers.ts";
import { WrittenSeriesTracker } from "./written-series-tracker.ts";

/** The maximum number of points in one batch. */
export const BATCH_ROWS_MAX = 100_000;
/**
 * The size at which a head (in-memory write buffer) stops accepting writes and is frozen. A few
 * frozen heads may be in memory at the same time.
 */
const HEAD_BYTES_MAX = 64 * 1024 * 1024;

/** Selects the points to delete from one retention policy. */
export interface PointsToDelete {
  readonly policyId: number;
  readonly seriesIds: Iterable<number>;
  /** The inclusive time range, in nanoseconds since 1970. */
  readonly from: bigint;
  readonly to: bigint;
  /** A condition on field values. If omitted, all points in the range are deleted. */
  readonly where?: DeleteCondition | undefined;
  /** If set, only these fields are removed (see WindowDeleteRequest). */
  readonly fieldIds?: readonly number[] | undefined;
  /** Called in each operation, after it has removed its points. */
  readonly afterStep?: (tx: Transaction) => void;
}

export interface SeriesStorageOptions {
  readonly shard: Shard;
  readonly clock: Clock;
  /** Called when background work fails. The work is retried later. */
  readonly onError: (error: unknown) => void;
  /** The size in bytes at which the in-memory write buffer is converted to blocks. */
  readonly headBytesMax?: number;
  /** The head size with ample memory. */
  readonly nominalHeadBytes?: number;
  /** The result of readHeads(), if it has been read already. */
  readonly heads?: HeadBuffer[] | undefined;
}

export class SeriesStorage implements DerivedState {
  readonly written = new WrittenSeriesTracker();
  readonly #shard: Shard;
  /** The window cache that views share for as long as `record` is the last durable record. */
  #stored = { record: -1, windows: new PolicyTimeWindowCache() };
  readonly #heads: HeadBufferManager;
  readonly #drops = new DropMarkerRegistry();
  readonly #background: StorageMaintenance;

  /** Rebuilds the in-memory state from the shard's rows, and starts the background work. */
  constructor(options: SeriesStorageOptions) {
    const { shard, clock, onError, headBytesMax = HEAD_BYTES_MAX } = options;
    this.#shard = shard;
    this.#heads = new HeadBufferManager(shard, {
      bytesMax: headBytesMax,
      // Transactions wait only after their commit, so even small heads need room for all in progress.
      nominalBytes: HEAD_BYTES_MAX,
      onFrozen: () => this.#background.requestSeal(),
    });
    this.#background = new StorageMaintenance({
      shard,
      clock,
      onError,
      heads: this.#heads,
      drops: this.#drops,
      newestMin: pointsToCacheNewest(headBytesMax, options.nominalHeadBytes),
    });
    this.load(shard.tip, options.heads);
    shard.attach(this);
    this.#background.start();
  }

  /** Builds the state from the rows. `heads` is the result of readHeads() for the same rows. */
  load(view: ReadView, heads?: HeadBuffer[]): void {
    this.written.invalidate();
    this.#drops.load(view);
    this.#heads.load(view, this.#drops, heads);
  }

  rebuild(view: ReadView): void {
    this.written.invalidate();
    this.#drops.load(view);
    this.#heads.rollBack();
    this.#background.rolledBack();
  }

  *prepareRebuild(snapshot: ReadView): Steps<Rebuild> {
    const heads = yield* readHeads(snapshot);
    return (view) => this.load(view, heads);
  }

  /** The memory of the points that are not sealed yet. */
  get headBytes(): number {
    return this.#heads.bytes;
  }

  /** Applies backpressure: returns a promise to await before writing if sealing cannot keep up. */
  backpressure(): Promise<void> | undefined {
    return this.#heads.backpressure();
  }

  /** Applies backpressure after a write that could not wait before it. It never rejects. */
  catchUp(): Promise<void> {
    return this.#heads.catchUp();
  }

  /**
   * Stores a batch of validated points, which become visible when they are durable. The batch may
   * be reused after the transaction commits. Throws OVERLOADED if too many points wait to be sealed.
   */
  write(tx: Transaction, batch: WriteBatch): void {
    if (batch.rows > BATCH_ROWS_MAX) {
      const limit = `at most ${BATCH_ROWS_MAX} points can be written at once`;
      throw new CronosError("TOO_LARGE", `Batch has ${batch.rows} points: ${limit}`);
    }
    if (batch.rows === 0) return;
    tx.atCommit((at) => {
      this.#heads.write(at, batch);
      this.written.record(batch);
    });
    this.#background.watch();
  }

  /** Returns a snapshot of the durable points. The caller must release it. */
  view(mayBeOld = false): SeriesStorageReadView {
    const record = this.#shard.durableIndex;
    if (this.#stored.record !== record)
      this.#stored = { record, windows: new PolicyTimeWindowCache() };
    const parts = { heads: this.#heads.all, drops: this.#drops, stored: this.#stored.windows };
    return new SeriesStorageReadView(this.#shard.snapshot(mayBeOld), parts);
  }

  /**
   * Dispatches to dropSeries(), dropPolicy() or dropWindow(), depending on the scope of the drop.
   */
  drop(tx: Transaction, what: PointDropScope): void {
    const { policyIds, startHour, seriesIds } = what;
    if (seriesIds !== undefined) return this.dropSeries(tx, { ...what, seriesIds });
    for (const policyId of policyIds) {
      if (startHour === undefined) this.dropPolicy(tx, policyId);
      else this.dropWindow(tx, { policyId, startHour });
    }
  }

  /** Drops all points of a policy. Its id must never be reused. */
  dropPolicy(tx: Transaction, policyId: number): void {
    deleteRange(tx, policyBlocksKeyRange(policyId));
    deleteRange(tx, policyWindowsKeyRange(policyId));
    this.#drop(tx, { policyIds: [policyId] });
  }

  /** Drops all points in a window of a policy. The window can receive new points afterwards. */
  dropWindow(tx: Transaction, at: TimeWindowId): void {
    deleteRange(tx, windowRowsKeyRange(at));
    tx.delete(windowStatsKey(at));
    this.#drop(tx, { policyIds: [at.policyId], startHour: at.startHour });
  }

  /**
   * Drops series from the given policies. Queries may still find their points until these are
   * removed in the background. The series must not receive new points before seal() has done so.
   */
  dropSeries(tx: Transaction, what: PointDropScope & { readonly seriesIds: SeriesIds }): void {
    if (what.seriesIds.length > 0) this.#drop(tx, what);
  }

  /**
   * Returns up to `limit` ascending ids, starting at `from`, of series that have blocks in a
   * window. Unsealed points are ignored.
   */
  seriesIn(at: TimeWindowId, part: { readonly from: number; readonly limit: number }): number[] {
    return listSeriesIdsWithBlocks(this.#shard.tip, at, part);
  }

  /**
   * Returns the windows of one policy or all policies, ordered by policy and time. Windows with
   * only unsealed points are included, but the statistics count only sealed points.
   */
  windows(policyId?: number): readonly TimeWindowWithStats[] {
    const range =
      policyId === undefined ? prefixKeyRange(windowStatsPrefix) : policyWindowsKeyRange(policyId);
    const windows = [...readWindowsWithStats(this.#shard.durable, range)];
    const known = new Set(windows.map(windowStatsKey));
    for (const head of this.#heads.all) {
      for (const window of head.windows()) {
        const { startHour } = window;
        const at = { policyId: window.policyId, startHour };
        if (policyId !== undefined && policyId !== at.policyId) continue;
        if (known.has(windowStatsKey(at)) || this.#drops.isWindowDurablyDropped(head, window))
          continue;
        known.add(windowStatsKey(at));
        windows.push({ ...at, stats: emptyWindowStats });
      }
    }
    return windows.sort((a, b) => a.policyId - b.policyId || a.startHour - b.startHour);
  }

  /** The memory usage and number of the points that are not yet written as blocks. */
  get headStats(): { readonly bytes: number; readonly points: number } {
    let bytes = 0;
    let points = 0;
    for (const head of this.#heads.all) {
      bytes += head.bytes;
      points += head.durableRows;
    }
    return { bytes, points };
  }

  /** Writes all in-memory points that are durable now as blocks. */
  async seal(): Promise<void> {
    this.#heads.freeze();
    await this.#background.seal();
  }

  /** Merges the small and overlapping blocks of all windows. */
  merge(): Promise<void> {
    return this.#background.merge();
  }

  /**
   * Deletes the matching points that are durable now, in operations of bounded size, and resolves
   * with their number. Points written after the call survive. A crash or an error can leave the
   * delete partly done, and repeating it completes it. Several deletes share their commits.
   */
  async deletePoints(...deletes: readonly PointsToDelete[]): Promise<number> {
    this.#heads.freeze();
    const head = this.#heads.active.sequence - 1;
    const sorted = deletes.map((what) => ({
      ...what,
      seriesIds: toSortedSeriesIds(what.seriesIds),
    }));
    let removed = 0;
    const onRemoved = (points: number): void => void (removed += points);
    const deleting = this.#background.runDelete(head, async () => {
      await this.#background.sealFrozen();
      const deleters = createDeleters(this.#shard, sorted, { head, onRemoved });
      await this.#background.runTasks(deleters, (tx) => {
        for (const { afterStep } of deletes) afterStep?.(tx);
      });
      if (removed > 0 || deletes.some(({ fieldIds }) => fieldIds !== undefined))
        this.#background.scheduleFlush();
      return removed;
    });
    return await deleting.catch((error: unknown) => {
      throw removed > 0 ? afterCommittedSteps(error) : error;
    });
  }

  /**
   * Repeats an operation of another component, such as the series index, in the background, and
   * resolves when the operation returns false or fails.
   */
  work(operation: (tx: Transaction) => boolean): Promise<void> {
    return this.#background.work(operation);
  }

  /** Stops the background work. Unfinished work resumes after the next start. */
  async close(): Promise<void> {
    this.#heads.endWaiting();
    await this.#background.close();
  }

  #drop(tx: Transaction, what: PointDropScope): void {
    tx.atCommit((at) => {
      // Start a new head, so that the drop does not apply to points written from now on.
      this.#heads.freeze();
      const head = this.#heads.active.sequence - 1;
      const { policyIds, startHour, seriesIds, encodedIds } = what;
      this.#drops.put(at, { head, policyIds, startHour, seriesIds, encodedIds });
      at.onDurable(() => this.#background.requestSeal());
    });
    this.#background.watch();
  }
}

/** Yields a deleter for each delete and each window that its time range overlaps. */
function* createDeleters(
  shard: Shard,
  deletes: readonly (PointsToDelete & { readonly seriesIds: SeriesIds })[],
  shared: Pick<WindowDeleteRequest, "head" | "onRemoved">,
): Iterable<PointDeleter> {
  // The list of windows may age, because newer windows have only points that survive.
  const windows = new PolicyTimeWindowCache();
  for (const what of deletes) {
    const { seriesIds, where, fieldIds } = what;
    for (const window of windowsInRange(windows.of(shard.tip, what.policyId), what)) {
      const offsets = offsetsIn(window.startHour, what);
      yield new PointDeleter({ ...shared, ...offsets, window, seriesIds, where, fieldIds });
    }
  }
}

function deleteRange(tx: Transaction, range: KeyRange): void {
  tx.deleteRange(range.start, range.end);
}
