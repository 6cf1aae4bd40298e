/**
 * Moves time series points to the shards that a slot map assigns, while clients use them. Runs on
 * the meta shard.
 *
 *   store the transitional map ─▶ copy the points ─▶ store the final map ─▶ sources drop them
 *
 * During the move, new points go to both shards. Each batch is copied between two deliveries from
 * the queue of new points (the outbox), so it never overwrites a newer value. Copying twice is
 * harmless, so after a restart the copy starts over.
 */
import type { Steps } from "../../base/steps.ts";
import { allSettledOrThrow } from "../../engine/common/all-settled-or-throw.ts";
import { encodeJsonBytes } from "../../models/series/catalog/catalog-rows.ts";
import type { SlotMap } from "../../cluster/slot-map.ts";
import type { Measurement } from "../../models/series/catalog/measurement.ts";
import type { RetentionPolicy } from "../../models/series/catalog/retention-policy.ts";
import { POINT_TIME_NS_MIN } from "../../models/series/catalog/series-time.ts";
import {
  filterIdsInSteps,
  intersectIdsInSteps,
} from "../../models/series/index/series-id-steps.ts";
import { splitBatchByShard } from "../../models/series/lines/split-batch.ts";
import type { Shard } from "../../shard/shard.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { pointCleanupSlotMapKey, decodeSlotMap } from "../../engine/layout/rows.ts";
import { readTipInSlices } from "../../engine/series/state/read-tip-in-slices.ts";
import type { SeriesModels } from "../../engine/series/state/series-models.ts";
import { seriesHashSlot } from "../../engine/series/points/point-calls.ts";

/** The maximum number of series whose points are copied in one batch. */
const PIECE_SERIES = 1_024;

interface CopyTask {
  readonly source: number;
  readonly measurement: Measurement;
  readonly policy: RetentionPolicy;
  /**
   * The series ids to copy, in ascending order. If undefined, all moving series are copied, and
   * each batch waits for running deletes.
   */
  readonly only: Uint32Array | undefined;
}

export class PointMover {
  readonly #shard: Shard;
  readonly #models: SeriesModels;

  constructor(shard: Shard, models: SeriesModels) {
    this.#shard = shard;
    this.#models = models;
    models.spread.copyNow = async (measurementId, seriesIds) => {
      const measurement = models.catalog.measurementById(measurementId);
      await this.#earlierWork();
      if (measurement !== undefined) await this.#copyMeasurement(measurement, seriesIds);
    };
  }

  hasReached(wanted: SlotMap): boolean {
    const { points, spread } = this.#models;
    const isClean = this.#shard.tip.get(pointCleanupSlotMapKey) === undefined;
    // A move to a single shard is complete only when the queue of points to deliver to shards (the
    // outbox) is empty too, because an unsharded database never processes that queue.
    return spread.map.hasReached(wanted) && isClean && points.isSpread === wanted.shards.length > 1;
  }

  /** Finishes any interrupted move, and then moves the points to `wanted`. */
  async moveTo(wanted: SlotMap): Promise<void> {
    const { spread } = this.#models;
    await this.#finish();
    const next = spread.map.towards(wanted);
    if (next.isMoving) await this.#begin(next);
    await this.#finish();
    await spread.outbox.betweenRounds(() => this.#shard.tipDurable());
  }

  async #begin(next: SlotMap): Promise<void> {
    const { spread, catalog, storage } = this.#models;
    await spread.whenReachable(next.shards);
    await spread.outbox.betweenRounds(() => {
      return this.#shard.execute((tx) => {
        // Assign shard groups (InfluxDB's time ranges) to points that were stored before the
        // catalog tracked them. Do it before the move, while this shard still has the time windows
        // of all points.
        catalog.initializeShardGroups(tx, () => storage.windows());
        spread.setMap(tx, next);
      });
    });
  }

  async #finish(): Promise<void> {
    const { spread, catalog } = this.#models;
    const { map } = spread;
    if (map.isMoving) {
      await this.#earlierWork();
      for (const database of catalog.databases) {
        for (const each of catalog.measurements(database)) await this.#copyMeasurement(each);
      }
      await spread.outbox.betweenRounds(() =>
        this.#shard.execute((tx) => this.#markMoveComplete(tx, map)),
      );
    }
    await this.#dropLeftBehind();
  }

  /**
   * Waits for writes and deletes that began before the move and so do not know the new owners.
   * seal() is called because it waits for running DELETEs.
   */
  #earlierWork(): Promise<unknown> {
    const { spread, own } = this.#models;
    return Promise.all([spread.directWritesDone(), own.seal()]);
  }

  #markMoveComplete(tx: Transaction, map: SlotMap): void {
    this.#models.spread.setMap(tx, map.settled());
    tx.put(pointCleanupSlotMapKey, encodeJsonBytes(map));
  }

  async #copyMeasurement(measurement: Measurement, only?: Uint32Array): Promise<void> {
    const { spread, catalog } = this.#models;
    for (const policy of catalog.databaseById(measurement.databaseId)?.policies ?? []) {
      const { sources } = spread.map;
      await allSettledOrThrow(
        sources.map((source) => this.#copy({ source, measurement, policy, only })),
      );
    }
  }

  async #copy(what: CopyTask): Promise<void> {
    const { spread, index, clock } = this.#models;
    let ids: Uint32Array = new Uint32Array();
    let generation = -1;
    let next = 0;
    let from = POINT_TIME_NS_MIN;
    const piece = async (): Promise<boolean> => {
      // List the series again if the index has changed. A dropped series must not be copied,
      // because nothing would remove its points.
      if (generation !== index.generation) {
        // A drop during the listing is delivered after this batch, and so removes its copy too.
        generation = index.generation;
        ids = await readTipInSlices(this.#shard, clock, (view) =>
          this.#movingIds(view, what, next),
        );
      }
      // Stop if nothing is left to copy or the move has ended. A copy made for a DELETE can outlast
      // the move, and would then read outdated points, because the source shard no longer gets
      // writes.
      if (ids.length === 0 || !this.#policyExists(what) || !spread.map.isMoving) return false;
      const seriesIds = ids.subarray(0, PIECE_SERIES);
      const reached = await this.#copyPiece(
        what,
        seriesIds,
        ids[0] === next ? from : POINT_TIME_NS_MIN,
      );
      ids = ids.subarray(reached.done);
      next = ids[0] ?? Infinity;
      from = reached.from;
      return ids.length > 0;
    };
    const runBetweenRounds = (): Promise<boolean> => spread.outbox.betweenRounds(piece);
    while (
      await (what.only === undefined
        ? spread.deleteAndCopyQueue.run(runBetweenRounds)
        : runBetweenRounds())
    );
  }

  async #copyPiece(
    { source, measurement, policy }: CopyTask,
    seriesIds: Uint32Array,
    from: bigint,
  ) {
    const { spread } = this.#models;
    const service = await spread.whenReachable();
    const of = { policy, measurementId: measurement.id, fields: measurement.fields.length };
    const piece = await service.call(source, "export", { ...of, seriesIds, from });
    const parts = splitBatchByShard(piece.batch, (id) => spread.map.ownerOf(seriesHashSlot(id)));
    await allSettledOrThrow(
      Array.from(parts, ([owner, batch]) => service.call(owner, "store", [batch])),
    );
    return piece;
  }

  /**
   * Deletes the moved points on their sources. This must finish before the next move, because a
   * series may return to a shard only after its old points there are deleted.
   */
  async #dropLeftBehind(): Promise<void> {
    const row = this.#shard.tip.get(pointCleanupSlotMapKey);
    if (row === undefined) return;
    const { spread } = this.#models;
    const map = decodeSlotMap(row);
    await this.#shard.tipDurable();
    for (const source of map.sources) {
      const service = await spread.whenReachable([source]);
      await spread.deleteAndCopyQueue.run(() =>
        service.call(source, "keepOnly", spread.map.toJSON()),
      );
    }
    // Deliver all points queued for shards (the outbox) before deleting the
    // `pointCleanupSlotMapKey` row. Without that row, a single shard opens as an unsharded
    // database, which never processes that queue.
    while (spread.map.shards.length === 1 && spread.isInUse)
      await spread.outbox.betweenRounds(() => {});
    await this.#shard.execute((tx) => {
      tx.useReserve();
      tx.delete(pointCleanupSlotMapKey);
    });
  }

  /** Returns the ids of the moving series, beginning with `firstId`. */
  *#movingIds(view: ReadView, task: CopyTask, firstId: number): Steps<Uint32Array> {
    const { measurement, source, only } = task;
    const { index, spread } = this.#models;
    const { map } = spread;
    const all = yield* index.seriesOf(view, measurement.id);
    const wanted = only === undefined ? all : yield* intersectIdsInSteps(all, only);
    return yield* filterIdsInSteps(wanted, (id) => {
      return id >= firstId && map.sourceOf(seriesHashSlot(id)) === source;
    });
  }

  #policyExists({ measurement, policy }: CopyTask): boolean {
    const { catalog } = this.#models;
    const { policies = [] } = catalog.databaseById(measurement.databaseId) ?? {};
    return policies.some(({ id }) => id === policy.id);
  }
}
