/** Finds and deletes individual points in a continuous query's target, such as outdated results. */
import { createPacingContext } from "../../../influxql/select/plan/pacer.ts";
import { toBinaryString } from "../../../models/series/index/series-tags.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Shard } from "../../../shard/shard.ts";
import { findStoredPoints } from "../points/point-views.ts";
import type { PointsBySeriesAndTime } from "../points/point-views.ts";
import type { SeriesModels } from "../state/series-models.ts";
import type { SeriesTimestamps, IntoTargetPointSelector } from "./continuous-dependencies.ts";

interface TargetPointDependencies {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly models: SeriesModels;
}

/** Returns the given points that exist. */
export async function findIntoTargetPoints(
  points: IntoTargetPointSelector,
  deps: TargetPointDependencies,
): Promise<SeriesTimestamps[]> {
  const { series, ...asked } = idsOf(points, deps);
  if (series.size === 0) return [];
  const stored = await findStoredPoints(
    await deps.models.points.views(createPacingContext(deps.clock)),
    asked,
  );
  return [...series].flatMap(([id, { tags }]) => {
    const times = stored.get(id);
    return times === undefined ? [] : [{ tags, times }];
  });
}

/**
 * Deletes points, and resolves when that is durable. The log records the deleted points for
 * downstream queries.
 */
export async function deleteIntoTargetPoints(
  points: IntoTargetPointSelector,
  deps: TargetPointDependencies,
): Promise<void> {
  const { series, ...asked } = idsOf(points, deps);
  if (series.size > 0) await deps.models.points.retract(asked);
}

interface StoredSeries extends PointsBySeriesAndTime {
  /** The requested series that exist, by id. */
  readonly series: ReadonlyMap<number, SeriesTimestamps>;
}

function idsOf(
  { target, name, series }: IntoTargetPointSelector,
  deps: TargetPointDependencies,
): StoredSeries {
  const { catalog, index } = deps.models;
  const database = catalog.requireDatabase(target.database);
  const { id: policyId } = catalog.requirePolicy(database, target.policy);
  const measurementId = catalog.measurement(database, name)?.id;
  const found = new Map<number, SeriesTimestamps>();
  for (const each of measurementId === undefined ? [] : series) {
    const present = each.tags.filter(([, value]) => value !== "");
    const stored = present.map(
      ([key, value]) => [toBinaryString(key), toBinaryString(value)] as const,
    );
    const id = index.lookUp(deps.shard.tip, measurementId ?? 0, stored);
    if (typeof id === "number") found.set(id, each);
  }
  const times = new Map(Array.from(found, ([id, each]) => [id, each.times]));
  return { policyId, measurementId: measurementId ?? 0, times, series: found };
}
