/**
 * Defines the requests that a query can make on a snapshot of each shard's points. Requests and
 * replies are plain data, so that they can be sent between processes.
 */
import { must } from "../../../base/assert.ts";
import type {
  PartialAggregateRequest,
  PointShards,
  ScanRequest,
} from "../../../influxql/point-shards.ts";
import {
  computePartialAggregates,
  scanSeries,
} from "../../../influxql/select/run/read-for-query.ts";
import type { ShardReadContext } from "../../../influxql/select/run/read-for-query.ts";
import { timeAtOffset } from "../../../models/series/catalog/series-time.ts";
import type { ScanRange } from "../../../models/series/columns/series-scan.ts";
import type { ReadCostRequest, StorageView } from "../../../models/series/points/view.ts";
import { exportPoints } from "../../../models/series/points/export-points.ts";
import type { ExportRequest } from "../../../models/series/points/export-points.ts";

export interface PointViewContext extends ShardReadContext {
  readonly view: StorageView;
}

interface SomeSeries {
  readonly measurementId: number;
  readonly seriesIds: Uint32Array;
}

/** Sets of timestamps, by series id. */
export type SeriesTimeSets = ReadonlyMap<number, ReadonlySet<bigint>>;

export interface PointsBySeriesAndTime {
  readonly policyId: number;
  readonly measurementId: number;
  readonly times: SeriesTimeSets;
}

export const pointViewHandlers = {
  scan: (request: ScanRequest, reading: PointViewContext) => scanSeries(request, reading),
  fold: (request: PartialAggregateRequest, reading: PointViewContext) =>
    computePartialAggregates(request, reading),

  export: async (request: ExportRequest, { view }: PointViewContext) => exportPoints(view, request),

  windowStarts: async (policyId: number, { view }: PointViewContext) => view.windowStarts(policyId),

  /** Returns the requested series that have a point in any of the time spans. */
  async withPoints(
    asked: SomeSeries & { readonly spans: readonly (ScanRange & { readonly policyId: number })[] },
    { view, pacer }: PointViewContext,
  ): Promise<number[]> {
    const { measurementId, seriesIds, spans } = asked;
    const found: number[] = [];
    for (const seriesId of seriesIds) {
      const has = spans.some(({ policyId, ...span }) => {
        const scan = view.scan({ policyId, measurementId, seriesId }, [], span);
        for (const { count } of scan) if (count > 0) return true;
        return false;
      });
      if (has) found.push(seriesId);
      if (pacer.isDue()) await pacer.pause();
    }
    return found;
  },

  /**
   * Estimates the cost of reading the series, for EXPLAIN. `files` is the maximum over all series.
   */
  async cost(
    asked: SomeSeries & ReadCostRequest & { readonly policyId: number },
    { view, pacer }: PointViewContext,
  ) {
    const { policyId, measurementId } = asked;
    const cost = { series: 0, cachedValues: 0, blocks: 0, bytes: 0, files: 0 };
    for (const seriesId of asked.seriesIds) {
      if (pacer.isDue()) await pacer.pause();
      const found = view.costOf({ policyId, measurementId, seriesId }, asked);
      cost.series += found.windows;
      cost.cachedValues += found.cachedValues;
      cost.blocks += found.blocks;
      cost.bytes += found.blockBytes;
      cost.files = Math.max(cost.files, found.sealedWindows);
    }
    return cost;
  },

  /** Returns the requested points that exist. */
  async stored({ times, ...place }: PointsBySeriesAndTime, { view, pacer }: PointViewContext) {
    const found = new Map<number, Set<bigint>>();
    for (const [seriesId, wanted] of times) {
      const stored = new Set<bigint>();
      for (const batch of view.scan({ ...place, seriesId }, [], rangeOfTimes(wanted))) {
        for (const offset of batch.offsets()) {
          const time = timeAtOffset(batch.startHour, offset);
          if (wanted.has(time)) stored.add(time);
        }
      }
      if (stored.size > 0) found.set(seriesId, stored);
      if (pacer.isDue()) await pacer.pause();
    }
    return found;
  },
};

export type PointViewMethod = keyof typeof pointViewHandlers;
export type PointViewRequest<Name extends PointViewMethod> = Parameters<
  (typeof pointViewHandlers)[Name]
>[0];
export type PointViewReply<Name extends PointViewMethod> = Awaited<
  ReturnType<(typeof pointViewHandlers)[Name]>
>;

export interface ShardPointViews {
  readonly shards: readonly number[];
  readonly shardOf: (seriesId: number) => number;
  ask<Name extends PointViewMethod>(
    shard: number,
    name: Name,
    asked: PointViewRequest<Name>,
  ): Promise<PointViewReply<Name>>;
  readonly release: () => void;
}

export function handlePointViewRequest<Name extends PointViewMethod>(
  name: Name,
  asked: unknown,
  reading: PointViewContext,
): Promise<PointViewReply<Name>> {
  return pointViewHandlers[name](asked as never, reading) as Promise<PointViewReply<Name>>;
}

/** Groups series by shard, and calls `ask` for all these shards concurrently. */
export function callOwningShards<T>(
  { shardOf }: Pick<ShardPointViews, "shardOf">,
  seriesIds: Iterable<number>,
  ask: (shard: number, own: Uint32Array) => Promise<T>,
): Promise<T[]> {
  const byShard: number[][] = [];
  for (const id of seriesIds) (byShard[shardOf(id)] ??= []).push(id);
  return Promise.all(byShard.flatMap((own, shard) => [ask(shard, Uint32Array.from(own))]));
}

/** Returns the given points that exist on any shard, and releases the views. */
export async function findStoredPoints(
  views: ShardPointViews,
  points: PointsBySeriesAndTime,
): Promise<SeriesTimeSets> {
  const asking = callOwningShards(views, points.times.keys(), (shard, ids) => {
    const times = new Map(Array.from(ids, (id) => [id, must(points.times.get(id))]));
    return views.ask(shard, "stored", { ...points, times });
  });
  const found = await asking.finally(views.release);
  return new Map(found.flatMap((own) => Array.from(own)));
}

export function pointShardsOf(views: ShardPointViews): PointShards {
  return {
    shardOf: views.shardOf,
    scan: (shard, request) => views.ask(shard, "scan", request),
    fold: (shard, request) => views.ask(shard, "fold", request),
  };
}

/** Returns the range from the earliest to the latest of the times. */
export function rangeOfTimes(times: Iterable<bigint>): ScanRange {
  const [first = 0n] = times;
  let from = first;
  let to = first;
  for (const time of times) {
    if (time < from) from = time;
    if (time > to) to = time;
  }
  return { from, to };
}
