/** Finds and removes single points of a target, such as results that are no longer right. */
import { paceOn } from "../../../influxql/select/plan/pacer.ts";
import { binaryOf } from "../../../models/series/index/series-tags.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Shard } from "../../../shard/shard.ts";
import { storedOf } from "../points/point-views.ts";
import type { SinglePoints } from "../points/point-views.ts";
import type { SeriesModels } from "../state/series-models.ts";
import type { SeriesTimes, TargetPoints } from "./continuous-parts.ts";

interface PointParts {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly models: SeriesModels;
}

/** Those of the points that are stored. */
export async function findPoints(points: TargetPoints, parts: PointParts): Promise<SeriesTimes[]> {
  const { series, ...asked } = idsOf(points, parts);
  if (series.size === 0) return [];
  const stored = await storedOf(await parts.models.points.views(paceOn(parts.clock)), asked);
  return [...series].flatMap(([id, { tags }]) => {
    const times = stored.get(id);
    return times === undefined ? [] : [{ tags, times }];
  });
}

/**
 * Durable when it resolves; points that are written after the call stay. The log tells which were
 * removed, for the queries that have read them.
 */
export async function removePoints(points: TargetPoints, parts: PointParts): Promise<void> {
  const { series, ...asked } = idsOf(points, parts);
  if (series.size > 0) await parts.models.points.takeBack(asked);
}

interface StoredSeries extends SinglePoints {
  /** By id: those that exist. */
  readonly series: ReadonlyMap<number, SeriesTimes>;
}

function idsOf({ target, name, series }: TargetPoints, parts: PointParts): StoredSeries {
  const { catalog, index } = parts.models;
  const database = catalog.needDatabase(target.database);
  const { id: policyId } = catalog.needPolicy(database, target.policy);
  const measurementId = catalog.measurement(database, name)?.id;
  const found = new Map<number, SeriesTimes>();
  for (const each of measurementId === undefined ? [] : series) {
    const present = each.tags.filter(([, value]) => value !== "");
    const stored = present.map(([key, value]) => [binaryOf(key), binaryOf(value)] as const);
    const id = index.look(parts.shard.tip, measurementId ?? 0, stored);
    if (typeof id === "number") found.set(id, each);
  }
  const times = new Map(Array.from(found, ([id, each]) => [id, each.times]));
  return { policyId, measurementId: measurementId ?? 0, times, series: found };
}
