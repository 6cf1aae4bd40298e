/**
 * The storage of points. A write is one chunk row, and rows in the head in memory; a head that is
 * large is frozen and sealed into blocks in the background, and its chunks are deleted then.
 *
 *   write ─▶ chunk row (durable) + head ──freeze──▶ sealed into blocks ──▶ merged
 *
 * What is in memory is derived from chunk rows, and read from them when the database opens.
 *
 * Background work is done by one job at a time (background.ts), in operations of bounded work with
 * turns of the event loop between them.
 */
import { maxOf, minOf } from "../../../base/bigints.ts";
import { CronosError } from "../../../base/errors.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { DerivedState } from "../../../shard/shard-options.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { Background } from "./background.ts";
import { Deleter } from "./deleter.ts";
import type { DeleteCondition } from "./deleter.ts";
import { Drops } from "./drop.ts";
import { Heads } from "./heads.ts";
import {
  allOfWindow,
  blocksOfPolicy,
  rangeOf,
  windowKey,
  windowPrefix,
  windowsOf,
} from "../catalog/rows.ts";
import type { KeyRange, WindowPlace } from "../catalog/rows.ts";
import { ascendingIds } from "../index/series-ids.ts";
import { HOUR_NS_BIG, OFFSET_END } from "../catalog/series-time.ts";
import { StorageView } from "./view.ts";
import { hasPointsElsewhere, seriesWithBlocks } from "./window-series.ts";
import type { Window } from "./window-stats.ts";
import { noStats, readWindows, WindowCache } from "./window-stats.ts";
import type { WriteBatch } from "../lines/write-batch.ts";
import type { DroppedPoints } from "./drop.ts";
import type { SeriesOutside } from "./window-series.ts";

/** Points of one batch, at most. */
export const BATCH_ROWS_MAX = 100_000;
/** Memory of a head above which it is sealed; there may be a few that wait for it. */
const HEAD_BYTES_MAX = 64 * 1024 * 1024;
const OFFSET_END_BIG = BigInt(OFFSET_END);

/** Points of a policy. */
export interface PointsToDelete {
  readonly policyId: number;
  readonly seriesIds: Iterable<number>;
  /** Nanoseconds since 1970, both included. */
  readonly from: bigint;
  readonly to: bigint;
  /** Undefined: all of them. */
  readonly where?: DeleteCondition | undefined;
  /** See WindowDelete. */
  readonly fieldIds?: readonly number[] | undefined;
  /** Called in each operation, after it has removed its points. */
  readonly afterStep?: (tx: Transaction) => void;
}

export interface SeriesStorageOptions {
  readonly shard: Shard;
  readonly clock: Clock;
  /** Called with the reason when background work failed; it is tried again. */
  readonly onError: (error: unknown) => void;
  /** Memory of points above which they are sealed. */
  readonly headBytesMax?: number;
}

export class SeriesStorage implements DerivedState {
  readonly #shard: Shard;
  /** Shared by the views that are opened while this record is the last durable one. */
  #stored = { record: -1, windows: new WindowCache() };
  readonly #heads: Heads;
  readonly #drops = new Drops();
  readonly #background: Background;

  /** Reads what is in memory from the rows of the shard. */
  constructor(options: SeriesStorageOptions) {
    const { shard, clock, onError, headBytesMax = HEAD_BYTES_MAX } = options;
    this.#shard = shard;
    this.#heads = new Heads(shard, {
      bytesMax: headBytesMax,
      onFrozen: () => this.#background.requestSeal(),
    });
    this.#background = new Background({
      shard,
      clock,
      onError,
      heads: this.#heads,
      drops: this.#drops,
    });
    this.rebuild(shard.tip);
    shard.attach(this);
    this.#background.start();
  }

  rebuild(view: ReadView): void {
    this.#drops.load(view);
    this.#heads.load(view, this.#drops);
  }

  /** What to wait for before the next write when sealing cannot keep up. */
  room(): Promise<void> | undefined {
    return this.#heads.room();
  }

  /**
   * Stores the points of a batch, which passed every check. The batch may be used again when the
   * transaction committed. They are seen when they are durable. Throws OVERLOADED when too much
   * waits to be sealed.
   */
  write(tx: Transaction, batch: WriteBatch): void {
    if (batch.rows > BATCH_ROWS_MAX) {
      const limit = `at most ${BATCH_ROWS_MAX} points can be written at once`;
      throw new CronosError("TOO_LARGE", `Batch has ${batch.rows} points: ${limit}`);
    }
    if (batch.rows === 0) return;
    tx.atCommit((at) => this.#heads.write(at, batch));
    this.#background.watch();
  }

  /** What is durable now, as it is until it is released. */
  view(mayBeOld = false): StorageView {
    const record = this.#shard.durableIndex;
    if (this.#stored.record !== record) this.#stored = { record, windows: new WindowCache() };
    const parts = { heads: this.#heads.all, drops: this.#drops, stored: this.#stored.windows };
    return new StorageView(this.#shard.snapshot(mayBeOld), parts);
  }

  /** One of the next three. */
  drop(tx: Transaction, { policyIds, startHour, seriesIds }: DroppedPoints): void {
    if (seriesIds !== undefined) return this.dropSeries(tx, { seriesIds, policyIds });
    for (const policyId of policyIds) {
      if (startHour === undefined) this.dropPolicy(tx, policyId);
      else this.dropWindow(tx, { policyId, startHour });
    }
  }

  /** Drops all points of a policy, whose id is not used again. */
  dropPolicy(tx: Transaction, policyId: number): void {
    deleteRange(tx, blocksOfPolicy(policyId));
    deleteRange(tx, windowsOf(policyId));
    this.#drop(tx, { policyIds: [policyId] });
  }

  /** Drops all points of a policy's window; later ones may come. */
  dropWindow(tx: Transaction, at: WindowPlace): void {
    deleteRange(tx, allOfWindow(at));
    tx.delete(windowKey(at));
    this.#drop(tx, { policyIds: [at.policyId], startHour: at.startHour });
  }

  /**
   * Drops series from these policies. Queries for them may still find their points until those are
   * removed in the background, and they must get no new ones before seal() has done that.
   */
  dropSeries(
    tx: Transaction,
    what: { readonly seriesIds: Iterable<number>; readonly policyIds: readonly number[] },
  ): void {
    const seriesIds = ascendingIds(what.seriesIds);
    if (seriesIds.length > 0) this.#drop(tx, { policyIds: what.policyIds, seriesIds });
  }

  /**
   * Ids of series that have blocks in a window, ascending: at most `limit`, from `from` on. Points
   * that are not in blocks yet are not seen.
   */
  seriesIn(at: WindowPlace, part: { readonly from: number; readonly limit: number }): number[] {
    return seriesWithBlocks(this.#shard.tip, at, part);
  }

  /** Whether a series has points in another window of these policies than `but`. */
  hasPointsElsewhere(view: ReadView, series: SeriesOutside): boolean {
    const recent = { heads: this.#heads.all, drops: this.#drops };
    return hasPointsElsewhere(view, series, recent);
  }

  /**
   * Windows of a policy, or of all, in the order of policies and time. Points that are not in
   * blocks yet are not counted, but their windows are there.
   */
  windows(policyId?: number): readonly Window[] {
    const range = policyId === undefined ? rangeOf(windowPrefix) : windowsOf(policyId);
    const windows = [...readWindows(this.#shard.durable, range)];
    const known = new Set(windows.map(windowKey));
    for (const head of this.#heads.all) {
      for (const window of head.windows()) {
        const { startHour } = window;
        const at = { policyId: window.policyId, startHour };
        if (policyId !== undefined && policyId !== at.policyId) continue;
        if (known.has(windowKey(at)) || this.#drops.durableWindow(head, window)) continue;
        known.add(windowKey(at));
        windows.push({ ...at, stats: noStats });
      }
    }
    return windows.sort((a, b) => a.policyId - b.policyId || a.startHour - b.startHour);
  }

  /** Memory of points that are not in blocks yet, and how many those are. */
  get headStats(): { readonly bytes: number; readonly points: number } {
    let bytes = 0;
    let points = 0;
    for (const head of this.#heads.all) {
      bytes += head.bytes;
      points += head.durableRows;
    }
    return { bytes, points };
  }

  /** Seals everything that is durable now. */
  async seal(): Promise<void> {
    this.#heads.freeze();
    await this.#background.seal();
  }

  /** Merges blocks until none is smaller than it must be. */
  merge(): Promise<void> {
    return this.#background.merge();
  }

  /**
   * Deletes the points that are durable now and match, in operations of bounded work; points that
   * are written after this was called stay. Resolves with how many there were when all of them are
   * deleted. After a crash or a rejection some of them are; the same delete continues then.
   */
  async deletePoints(what: PointsToDelete): Promise<number> {
    this.#heads.freeze();
    const head = this.#heads.active.sequence - 1;
    const seriesIds = Uint32Array.from(what.seriesIds).sort();
    return await this.#background.run(async () => {
      await this.#background.sealFrozen();
      let removed = 0;
      for (const window of readWindows(this.#shard.tip, windowsOf(what.policyId))) {
        const start = BigInt(window.startHour) * HOUR_NS_BIG;
        const from = Number(maxOf(what.from - start, 0n));
        const to = Number(minOf(what.to - start, OFFSET_END_BIG));
        if (from > to) continue;
        const { where, fieldIds } = what;
        const deleter = new Deleter({ window, seriesIds, from, to, head, where, fieldIds });
        while (!deleter.isDone) {
          await this.#background.freeingStep((tx) => {
            deleter.step(tx);
            what.afterStep?.(tx);
          });
          await this.#background.sealFrozen();
        }
        removed += deleter.removed;
      }
      if (removed > 0 || what.fieldIds !== undefined) this.#background.freed();
      return removed;
    });
  }

  /**
   * Runs operations of another model in the background, until one returns that nothing is left to
   * do, or fails; then it resolves.
   */
  work(operation: (tx: Transaction) => boolean): Promise<void> {
    return this.#background.work(operation);
  }

  /** Ends background work; what it has not done is done after the next start. */
  async close(): Promise<void> {
    this.#heads.endWaiting();
    await this.#background.close();
  }

  #drop(tx: Transaction, what: DroppedPoints): void {
    tx.atCommit((at) => {
      // What is written from now on is not dropped: it goes into the next head.
      this.#heads.freeze();
      const head = this.#heads.active.sequence - 1;
      const { policyIds, startHour, seriesIds } = what;
      this.#drops.put(at, { head, policyIds, startHour, seriesIds });
      at.onDurable(() => this.#background.requestSeal());
    });
    this.#background.watch();
  }
}

function deleteRange(tx: Transaction, range: KeyRange): void {
  tx.deleteRange(range.start, range.end);
}
