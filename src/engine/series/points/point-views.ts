/**
 * Defines the requests that a query can make on a snapshot of each shard's points. Requests and
 * replies are plain data, so that they can be sent between processes.
 */
import { must } from "../../../base/assert.ts";
import type {
  PartialAggregateRequest,
  ShardPointReader,
  ScanRequest,
} from "../../../influxql/shard-point-reader.ts";
import {
  computePartialAggregates,
  scanSeries,
} from "../../../influxql/select/run/read-for-query.ts";
import type { ShardReadContext } from "../../../influxql/select/run/read-for-query.ts";
import { windowOffsetToEpochNs } from "../../../models/series/catalog/series-time.ts";
import type { ScanRange } from "../../../models/series/columns/series-scan.ts";
import { subtractIds } from "../../../models/series/index/series-ids.ts";
import type {
  ReadCostEstimateRequest,
  SeriesStorageReadView,
} from "../../../models/series/points/view.ts";
import { exportPoints } from "../../../models/series/points/export-points.ts";
import type { ExportRequest } from "../../../models/series/points/export-points.ts";

export interface PointReadContext extends ShardReadContext {
  readonly view: SeriesStorageReadView;
}

interface SomeSeries {
  readonly measurementId: number;
  readonly seriesIds: Uint32Array;
}

/** Sets of timestamps, by series id. */
export type TimestampsBySeriesId = ReadonlyMap<number, ReadonlySet<bigint>>;

export interface PointsBySeriesAndTime {
  readonly policyId: number;
  readonly measurementId: number;
  readonly times: TimestampsBySeriesId;
}

export const pointReadHandlers = {
  scan: (request: ScanRequest, reading: PointReadContext) => scanSeries(request, reading),
  fold: (request: PartialAggregateRequest, reading: PointReadContext) =>
    computePartialAggregates(request, reading),

  export: async (request: ExportRequest, { view }: PointReadContext) => exportPoints(view, request),

  windowStarts: async (policyId: number, { view }: PointReadContext) => view.windowStarts(policyId),

  /** Returns the requested series that have a point in any of the time spans. */
  async withPoints(
    request: SomeSeries & {
      readonly spans: readonly (ScanRange & { readonly policyId: number })[];
    },
    { view, pacer }: PointReadContext,
  ): Promise<number[]> {
    const { seriesIds, spans } = request;
    const empty = await pacer.run(view.seriesWithoutPoints(seriesIds, spans));
    return Array.from(subtractIds(seriesIds, empty));
  },

  /**
   * Estimates the cost of reading the series, for EXPLAIN. `files` is the maximum over all series.
   */
  async cost(
    request: SomeSeries & ReadCostEstimateRequest & { readonly policyId: number },
    { view, pacer }: PointReadContext,
  ) {
    const { policyId, measurementId } = request;
    const cost = { series: 0, cachedValues: 0, blocks: 0, bytes: 0, files: 0 };
    for (const seriesId of request.seriesIds) {
      if (pacer.isDue()) await pacer.pause();
      const found = await pacer.run(view.costOf({ policyId, measurementId, seriesId }, request));
      cost.series += found.windows;
      cost.cachedValues += found.cachedValues;
      cost.blocks += found.blocks;
      cost.bytes += found.blockBytes;
      cost.files = Math.max(cost.files, found.sealedWindows);
    }
    return cost;
  },

  /** Returns the requested points that exist. */
  async stored({ times, ...place }: PointsBySeriesAndTime, { view, pacer }: PointReadContext) {
    const found = new Map<number, Set<bigint>>();
    for (const [seriesId, wanted] of times) {
      const stored = new Set<bigint>();
      for (const batch of view.scan({ ...place, seriesId }, [], enclosingScanRange(wanted))) {
        for (const offset of batch.offsets()) {
          const time = windowOffsetToEpochNs(batch.startHour, offset);
          if (wanted.has(time)) stored.add(time);
        }
      }
      if (stored.size > 0) found.set(seriesId, stored);
      if (pacer.isDue()) await pacer.pause();
    }
    return found;
  },
};

export type PointReadMethod = keyof typeof pointReadHandlers;
export type PointReadRequest<Name extends PointReadMethod> = Parameters<
  (typeof pointReadHandlers)[Name]
>[0];
export type PointReadReply<Name extends PointReadMethod> = Awaited<
  ReturnType<(typeof pointReadHandlers)[Name]>
>;

export interface ShardPointSnapshots {
  readonly shards: readonly number[];
  readonly shardOf: (seriesId: number) => number;
  ask<Name extends PointReadMethod>(
    shard: number,
    name: Name,
    request: PointReadRequest<Name>,
  ): Promise<PointReadReply<Name>>;
  readonly release: () => void;
}

export function handlePointReadRequest<Name extends PointReadMethod>(
  name: Name,
  request: unknown,
  reading: PointReadContext,
): Promise<PointReadReply<Name>> {
  return pointReadHandlers[name](request as never, reading) as Promise<PointReadReply<Name>>;
}

/** Groups series by shard, and calls `ask` for all these shards concurrently. */
export function callOwningShards<T>(
  { shardOf }: Pick<ShardPointSnapshots, "shardOf">,
  seriesIds: Iterable<number>,
  ask: (shard: number, own: Uint32Array) => Promise<T>,
): Promise<T[]> {
  const byShard: number[][] = [];
  for (const id of seriesIds) (byShard[shardOf(id)] ??= []).push(id);
  return Promise.all(byShard.flatMap((own, shard) => [ask(shard, Uint32Array.from(own))]));
}

/** Returns the given points that exist on any shard, and releases the views. */
export async function findStoredPoints(
  views: ShardPointSnapshots,
  points: PointsBySeriesAndTime,
): Promise<TimestampsBySeriesId> {
  const asking = callOwningShards(views, points.times.keys(), (shard, ids) => {
    const times = new Map(Array.from(ids, (id) => [id, must(points.times.get(id))]));
    return views.ask(shard, "stored", { ...points, times });
  });
  const found = await asking.finally(views.release);
  return new Map(found.flatMap((own) => Array.from(own)));
}

export function createShardPointReader(views: ShardPointSnapshots): ShardPointReader {
  return {
    shardOf: views.shardOf,
    scan: (shard, request) => views.ask(shard, "scan", request),
    fold: (shard, request) => views.ask(shard, "fold", request),
  };
}

/** Returns the range from the earliest to the latest of the times. */
export function enclosingScanRange(times: Iterable<bigint>): ScanRange {
  const [first = 0n] = times;
  let from = first;
  let to = first;
  for (const time of times) {
    if (time < from) from = time;
    if (time > to) to = time;
  }
  return { from, to };
}
