/**
 * The meta shard's `PointStore` when there are several shards. Each series is stored on the owner
 * of its hash slot. Points have their own slot map, which follows the slot map of the keys
 * (point-mover.ts). While a slot moves, its points are written to both the source and the new
 * owner, and are read from the source.
 */
import { rejectOnAbort } from "../../../base/cancellation.ts";
import { CronosError } from "../../../base/errors.ts";
import type { Key } from "../../../base/key.ts";
import { awaitAllWrites, partlyAppliedError } from "../../../base/outcome.ts";
import { shardDownError } from "../../../cluster/shard-link-manager.ts";
import type { ShardRpcClient } from "../../../cluster/shard-link-manager.ts";
import type { SlotMap } from "../../../cluster/slot-map.ts";
import { createPacingContext } from "../../../influxql/select/plan/pacer.ts";
import type { PacingContext } from "../../../influxql/select/plan/pacer.ts";
import { encodeJsonBytes } from "../../../models/series/catalog/catalog-rows.ts";
import type { TimeWindowId } from "../../../models/series/catalog/rows.ts";
import { windowStartHourFromSeconds } from "../../../models/series/catalog/series-time.ts";
import { unionIdsInSteps } from "../../../models/series/index/series-id-union.ts";
import { splitIds } from "../../../models/series/index/series-ids.ts";
import type { WriteBatch } from "../../../models/series/lines/write-batch.ts";
import type { PointDropScope } from "../../../models/series/points/drop-markers.ts";
import { WrittenSeriesTracker } from "../../../models/series/points/written-series-tracker.ts";
import type { Clock } from "../../../ports/clock.ts";
import { runInSlices } from "../../../ports/run-slice.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { allSettledOrThrow } from "../../common/all-settled-or-throw.ts";
import { SerialQueue } from "../../../base/serial-queue.ts";
import { decodeSlotMap, pointsSlotMapKey } from "../../layout/rows.ts";
import type {
  EmptySeries,
  FindEmptySeriesRequest,
  PointDeleteRequest,
  PointStore,
} from "./point-store.ts";
import { callOwningShards, findStoredPoints } from "./point-views.ts";
import type { ShardPointSnapshots, PointsBySeriesAndTime } from "./point-views.ts";
import {
  batchDeletes,
  splitDeletesByShard,
  splitOutboxByShard,
  batchPointRemovals,
} from "./divide-changes.ts";
import { PointOutbox } from "./outbox.ts";
import { shardToReadSeries } from "./point-calls.ts";
import type { KeyedOutboxEntry, PointShardRpcMethods, PointShardRpcLinks } from "./point-calls.ts";
import { openShardPointSnapshots } from "./shard-views.ts";

/** The interval at which a shard that refuses points is polled. */
const REFUSAL_POLL_MS = 1_000;

/** A shard of release 0.2.0 searches this many series for empty ones in one step. */
const SMALL_SEARCH_SERIES_MAX = 256;

/** The windows that were written while a request to the shards was in flight, by name. */
type WrittenWindows = Map<string, TimeWindowId>;

export class ShardedPointStore implements PointStore {
  readonly isSpread = true;
  readonly outbox: PointOutbox;
  /**
   * Serializes deletes with the copying of points to a new owner shard, so that copying cannot
   * restore points that were deleted after it read them.
   */
  readonly deleteAndCopyQueue = new SerialQueue();
  /**
   * Copies the given series to their new owner shard now, if their hash slots are moving. The
   * PointMover sets this function, and it must be called within `deleteAndCopyQueue`.
   */
  copyNow: (measurementId: number, seriesIds: Uint32Array) => Promise<void> = async () => {};
  readonly #shard: Shard;
  readonly #local: PointStore;
  readonly #clock: Clock;
  readonly #linked: Promise<PointShardRpcLinks>;
  #link: (links: PointShardRpcLinks | Promise<never>) => void = () => {};
  #map: SlotMap;
  /** The writes in flight that bypass the outbox. */
  readonly #directWrites = new Set<Promise<unknown>>();
  readonly #writtenSeries = new WrittenSeriesTracker();
  readonly #writtenWindows = new Set<WrittenWindows>();
  /** The shards that refuse new points, with their reasons. */
  readonly #refusals = new Map<number, string>();
  #polledAt = -Infinity;
  #lastView = 0;
  #isFollower = false;

  constructor(shard: Shard, own: PointStore, clock: Clock) {
    this.#shard = shard;
    this.#local = own;
    this.#clock = clock;
    this.#map = decodeSlotMap(shard.tip.get(pointsSlotMapKey));
    this.outbox = new PointOutbox(shard, clock);
    this.#linked = new Promise((resolve) => (this.#link = resolve));
    shard.attach({
      rebuild: (view: ReadView) => this.#useMap(decodeSlotMap(view.get(pointsSlotMapKey))),
    });
  }

  get map(): SlotMap {
    return this.#map;
  }

  get isInUse(): boolean {
    return this.#map.shards.length > 1 || !this.outbox.isEmpty;
  }

  /** Connects to the shards and starts delivery. Calls that need the shards wait until then. */
  link(links: PointShardRpcLinks): void {
    this.#link(links);
    this.outbox.start((entries, end) => this.#deliver(entries, end));
  }

  /**
   * Like link(), but for a follower. Its reads do not see the entries that are still in the outbox.
   */
  readThrough(links: PointShardRpcLinks): void {
    this.#isFollower = true;
    this.#link(links);
  }

  close(): void {
    const closed = Promise.reject(new CronosError("CLOSED", "Database is closed"));
    this.#link(closed);
    for (const each of [closed, this.#linked]) each.catch(() => {});
    this.outbox.close();
  }

  setMap(tx: Transaction, map: SlotMap): void {
    tx.useReserve();
    tx.put(pointsSlotMapKey, encodeJsonBytes(map));
    tx.onApplied(() => this.#useMap(map));
  }

  #useMap(map: SlotMap): void {
    // With one shard, writes bypass this store.
    if (Math.min(map.shards.length, this.#map.shards.length) === 1)
      this.#writtenSeries.invalidate();
    this.#map = map;
  }

  /** Whether points may bypass the outbox now. */
  get allowsDirectWrites(): boolean {
    const { shards, isMoving } = this.#map;
    const isTracking = !this.#writtenSeries.isIdle || this.#writtenWindows.size > 0;
    return shards.length > 1 && !isMoving && !isTracking && this.#refusals.size === 0;
  }

  /** Tracks a write that bypasses the outbox. */
  trackDirectWrite<T>(write: Promise<T>): Promise<T> {
    this.#directWrites.add(write);
    return write.finally(() => this.#directWrites.delete(write));
  }

  /** Waits for the writes in flight that bypass the outbox. */
  directWritesDone(): Promise<unknown> | undefined {
    return this.#directWrites.size === 0 ? undefined : Promise.allSettled(this.#directWrites);
  }

  /**
   * Resolves with the call interface when the shards are up. Throws if a shard does not start in
   * time.
   */
  async whenReachable(shards = this.#map.shards): Promise<ShardRpcClient<PointShardRpcMethods>> {
    const { links, service } = await this.#linked;
    for (const shard of shards) {
      await links.whenUp(shard);
      if (links.linkToken(shard) === undefined) throw shardDownError(shard);
    }
    return service;
  }

  room(): Promise<void> | undefined {
    if (this.#isFollower) return undefined;
    // When only one shard is left, the outbox must drain so that writes can become local again.
    if (this.#map.shards.length === 1) return this.outbox.drained();
    return this.#pollRefusingShards() ?? this.outbox.room();
  }

  async catchUp(): Promise<void> {
    // The points are committed, and the outbox retries their delivery.
    await this.outbox.room()?.catch(() => {});
  }

  write(tx: Transaction, batch: WriteBatch): void {
    for (const [shard, reason] of this.#refusals) {
      this.#pollRefusingShards()?.catch(() => {});
      throw new CronosError("DISK_FULL", `Shard ${shard} does not accept points: ${reason}`);
    }
    if (batch.rows === 0) return;
    this.outbox.add(tx, { kind: "points", batch }, () => {
      this.#writtenSeries.record(batch);
      for (const windows of this.#writtenWindows) recordWindows(windows, batch);
    });
  }

  drop(tx: Transaction, dropped: PointDropScope): void {
    if (dropped.seriesIds?.length !== 0) this.outbox.add(tx, { kind: "drop", dropped });
  }

  async seal(): Promise<void> {
    await this.#callAllShards((service, shard) => service.call(shard, "seal"));
  }

  delete(...deletes: readonly PointDeleteRequest[]): Promise<void> {
    return this.deleteAndCopyQueue.run(async () => {
      let isFirst = true;
      for (const batch of batchDeletes(deletes)) {
        await this.#deleteBatch(batch).catch((error: unknown) => {
          throw isFirst ? error : partlyAppliedError(error);
        });
        isFirst = false;
      }
    });
  }

  async #deleteBatch(deletes: readonly PointDeleteRequest[]): Promise<void> {
    const { links } = await this.#linked;
    let calls: Promise<void>[] | undefined;
    while (calls === undefined) {
      const service = await this.whenReachable();
      const map = this.#map;
      // Copy moving series to their new owner first: it needs all fields of a point to evaluate
      // the delete's condition.
      for (const { where, seriesIds } of deletes) {
        if (map.isMoving && where) await this.copyNow(where.measurementId, seriesIds);
      }
      const parts = await runInSlices(splitDeletesByShard(deletes, map), this.#clock);
      // Send the deletes between two outbox delivery rounds, so that the old and the new owner of
      // a moving series delete the same points.
      calls = await this.outbox.betweenRounds(() => {
        if (map !== this.#map) return undefined;
        return [...parts].flatMap(([shard, own]) => {
          return links.shardSupports(shard, "pointBatches")
            ? service.call(shard, "deleteBatch", own)
            : own.map((part) => service.call(shard, "delete", part));
        });
      });
    }
    await awaitAllWrites(calls);
  }

  async windows(policyId?: number): Promise<readonly TimeWindowId[]> {
    const all = await this.#callAllShards((service, shard) =>
      service.call(shard, "windows", policyId),
    );
    const windows = new Map(all.flat().map((window) => [nameOf(window), window]));
    return [...windows.values()].sort(
      (a, b) => a.policyId - b.policyId || a.startHour - b.startHour,
    );
  }

  async seriesIn(at: TimeWindowId): Promise<Uint32Array> {
    const sets = await this.#callAllShards((service, shard) => service.call(shard, "seriesIn", at));
    return runInSlices(unionIdsInSteps(sets), this.#clock);
  }

  async retract(points: PointsBySeriesAndTime): Promise<void> {
    const times = await findStoredPoints(
      await this.views(createPacingContext(this.#clock)),
      points,
    );
    for (const removals of batchPointRemovals({ ...points, times })) {
      // Delete locally if only one shard is left by now, because the outbox must then stay empty.
      if (!this.isInUse) return this.#local.retract(points);
      await this.#shard.execute((tx) => {
        tx.useReserve();
        this.outbox.add(tx, { kind: "removals", removals });
      });
    }
  }

  /** Until `work` has ended, all points go through the outbox. */
  withEmptySeries<T>(
    what: FindEmptySeriesRequest,
    work: (empty: EmptySeries) => Promise<T>,
  ): Promise<T> {
    return this.#writtenSeries.track(what.seriesIds, async (unwritten) => {
      await this.directWritesDone();
      const found: Uint32Array[] = [];
      const isBatch = await this.#supportsBatches();
      const { ignored, ...rest } = what;
      for (const part of splitIds(what.seriesIds, isBatch ? Infinity : SMALL_SEARCH_SERIES_MAX)) {
        const service = await this.#drainedAndReached();
        const owners = { shardOf: (id: number) => shardToReadSeries(this.#map, id) };
        const asking = callOwningShards(owners, part, (shard, seriesIds) => {
          return isBatch
            ? service.call(shard, "emptyBatch", { ...what, seriesIds })
            : service.call(shard, "empty", { ...rest, seriesIds, but: ignored[0] });
        });
        found.push(...(await asking));
      }
      return work({ ids: await runInSlices(unionIdsInSteps(found), this.#clock), unwritten });
    });
  }

  ignoresSeveralWindows(): Promise<boolean> {
    return this.#supportsBatches();
  }

  async #supportsBatches(): Promise<boolean> {
    await this.whenReachable();
    const { links } = await this.#linked;
    return this.#map.shards.every((shard) => links.shardSupports(shard, "pointBatches"));
  }

  /** Until the operation has ended, all points go through the outbox. */
  async withWindows(
    ...[policyId, operation]: Parameters<PointStore["withWindows"]>
  ): Promise<void> {
    const written: WrittenWindows = new Map();
    this.#writtenWindows.add(written);
    try {
      await this.directWritesDone();
      const found = await this.windows(policyId);
      await this.#shard.execute((tx) => {
        const newer = [...written.values()].filter((window) => window.policyId === policyId);
        operation(tx, [...found, ...newer]);
      });
    } finally {
      this.#writtenWindows.delete(written);
    }
  }

  async views({ signal }: PacingContext): Promise<ShardPointSnapshots> {
    const service = await rejectOnAbort(this.#drainedAndReached(), signal);
    return openShardPointSnapshots(service, { map: this.#map, view: ++this.#lastView, signal });
  }

  /**
   * Waits until the outbox is drained and the shards are up. Calls made immediately afterwards can
   * rely on the current slot map: if it changes, the requests to drop moved points travel over the
   * same links, and so arrive later.
   */
  async #drainedAndReached(): Promise<ShardRpcClient<PointShardRpcMethods>> {
    if (!this.#isFollower) await this.outbox.drained();
    return this.whenReachable();
  }

  async #callAllShards<T>(
    ask: (service: ShardRpcClient<PointShardRpcMethods>, shard: number) => Promise<T>,
  ): Promise<T[]> {
    const service = await this.#drainedAndReached();
    return Promise.all(this.#map.shards.map((shard) => ask(service, shard)));
  }

  async #deliver(entries: readonly KeyedOutboxEntry[], end: Key): Promise<void> {
    // Before delivering a drop, wait for writes that bypass the outbox. If they arrived after it,
    // their points would never be deleted.
    if (entries.some(([, { kind }]) => kind === "drop")) await this.directWritesDone();
    const parts = splitOutboxByShard(entries, this.#map);
    const service = await this.whenReachable([...parts.keys()]);
    const calls = Array.from(parts, async ([shard, own]) => {
      this.#setRefusal(shard, await service.call(shard, "apply", own, end));
    });
    await allSettledOrThrow(calls);
  }

  #pollRefusingShards(): Promise<void> | undefined {
    const now = this.#clock.monotonic();
    if (this.#refusals.size === 0 || now - this.#polledAt < REFUSAL_POLL_MS) return undefined;
    this.#polledAt = now;
    const asking = Array.from(this.#refusals.keys(), async (shard) => {
      if (!this.#map.shards.includes(shard)) return this.#setRefusal(shard, undefined);
      this.#setRefusal(
        shard,
        await (await this.whenReachable([shard])).call(shard, "apply", [], ""),
      );
    });
    return Promise.all(asking).then(() => {});
  }

  #setRefusal(shard: number, refusal: string | undefined): void {
    if (refusal === undefined) this.#refusals.delete(shard);
    else this.#refusals.set(shard, refusal);
  }
}

function recordWindows(windows: WrittenWindows, batch: WriteBatch): void {
  const { policyId, windowHours } = batch;
  for (let row = 0; row < batch.rows; row++) {
    const window = {
      policyId,
      startHour: windowStartHourFromSeconds(batch.seconds[row] as number, windowHours),
    };
    windows.set(nameOf(window), window);
  }
}

function nameOf({ policyId, startHour }: TimeWindowId): string {
  return `${policyId} ${startHour}`;
}
