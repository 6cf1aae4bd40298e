/** Finds and removes single points of a target, such as results that are no longer right. */
import { timeAt } from "../../../models/series/catalog/series-time.ts";
import type { PointBatch } from "../../../models/series/columns/series-scan.ts";
import { binaryOf } from "../../../models/series/index/series-tags.ts";
import { noteRemoval } from "../../../models/series/points/removal-note.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { SeriesModels } from "../state/series-models.ts";
import type { SeriesTimes, TargetPoints } from "./continuous-parts.ts";
import { spanAround } from "./continuous-schedule.ts";

interface PointParts {
  readonly shard: Shard;
  readonly models: SeriesModels;
}

/** Those of the points that are stored. */
export function findPoints(points: TargetPoints, parts: PointParts): SeriesTimes[] {
  const { policyId, measurementId, series } = idsOf(points, parts);
  const found: SeriesTimes[] = [];
  const view = parts.models.storage.view();
  try {
    for (const [seriesId, { tags, times }] of series) {
      const { from, to } = spanAround(times);
      const stored = new Set<bigint>();
      for (const batch of view.scan({ policyId, measurementId, seriesId }, [], { from, to })) {
        for (const time of timesOf(batch)) if (times.has(time)) stored.add(time);
      }
      if (stored.size > 0) found.push({ tags, times: stored });
    }
  } finally {
    view.release();
  }
  return found;
}

/**
 * Durable when it resolves; points that are written after the call stay. The log tells which were
 * removed, for the queries that have read them.
 */
export async function removePoints(points: TargetPoints, parts: PointParts): Promise<void> {
  const { policyId, measurementId, series } = idsOf(points, parts);
  if (series.size === 0) return;
  /** Of the operation that runs: series by time. */
  const removed = new Map<bigint, number[]>();
  const matches = (batch: PointBatch, seriesId: number): Uint8Array => {
    return Uint8Array.from(timesOf(batch), (time) => {
      if (series.get(seriesId)?.times.has(time) !== true) return 0;
      const ids = removed.get(time);
      if (ids === undefined) removed.set(time, [seriesId]);
      else ids.push(seriesId);
      return 1;
    });
  };
  const afterStep = (tx: Transaction): void => {
    for (const [time, seriesIds] of removed) {
      noteRemoval(tx, { policyId, measurementId, time, seriesIds });
    }
    removed.clear();
  };
  const { from, to } = spanAround(points.series.flatMap(({ times }) => [...times]));
  const where = { fieldIds: [], matches };
  const seriesIds = series.keys();
  await parts.models.storage.deletePoints({ policyId, seriesIds, from, to, where, afterStep });
}

interface StoredSeries {
  readonly policyId: number;
  readonly measurementId: number;
  /** By id: those that exist. */
  readonly series: ReadonlyMap<number, SeriesTimes>;
}

function idsOf({ target, name, series }: TargetPoints, parts: PointParts): StoredSeries {
  const { catalog, index } = parts.models;
  const database = catalog.needDatabase(target.database);
  const { id: policyId } = catalog.needPolicy(database, target.policy);
  const measurementId = catalog.measurement(database, name)?.id;
  const found = new Map<number, SeriesTimes>();
  if (measurementId === undefined) return { policyId, measurementId: 0, series: found };
  for (const each of series) {
    const present = each.tags.filter(([, value]) => value !== "");
    const stored = present.map(([key, value]) => [binaryOf(key), binaryOf(value)] as const);
    const id = index.look(parts.shard.tip, measurementId, stored);
    if (typeof id === "number") found.set(id, each);
  }
  return { policyId, measurementId, series: found };
}

function timesOf(batch: PointBatch): bigint[] {
  return Array.from(batch.offsets(), (offset) => timeAt(batch.startHour, offset));
}
