/**
 * Finds the series that a SHOW statement covers. They match its tag condition and, if the condition
 * has a time range, have a point in that range.
 */
import type { Expression } from "../../../influxql/ast.ts";
import { extractTimeRange } from "../../../influxql/select/compile/time-condition.ts";
import type { Measurement } from "../../../models/series/catalog/measurement.ts";
import { SeriesIdUnion } from "../../../models/series/index/series-id-union.ts";
import { splitIds } from "../../../models/series/index/series-ids.ts";
import type { SeriesIds } from "../../../models/series/index/series-ids.ts";
import {
  POINT_TIME_NS_MAX,
  POINT_TIME_NS_MIN,
} from "../../../models/series/catalog/series-time.ts";
import { findMatchingSeriesIdsPausable } from "./match-series.ts";
import { callOwningShards } from "../points/point-views.ts";
import type { ShowContext } from "./statement-context.ts";
import type { PausableSteps } from "./steps.ts";

/** Returns the ids of the matching series in ascending order. */
export function* findSeriesInTimeRange(
  measurement: Measurement,
  condition: Expression | undefined,
  { needsTag = false, ...state }: ShowContext & { readonly needsTag?: boolean },
): PausableSteps<SeriesIds> {
  const { models, view, now } = state;
  const matchContext = { index: models.index, view, measurement, needsTag };
  const { range, rest } = extractTimeRange(condition, { now, zone: undefined });
  const ids = yield* findMatchingSeriesIdsPausable(rest, matchContext);
  const { from = POINT_TIME_NS_MIN, to = POINT_TIME_NS_MAX } = range;
  if (range.from === undefined && range.to === undefined) return ids;
  const database = models.catalog.databaseById(measurement.databaseId);
  const policies = database?.policies ?? [];
  const span = {
    from: from < POINT_TIME_NS_MIN ? POINT_TIME_NS_MIN : from,
    to: to > POINT_TIME_NS_MAX ? POINT_TIME_NS_MAX : to,
  };
  const spans = span.from > span.to ? [] : policies.map(({ id }) => ({ policyId: id, ...span }));
  const views = yield* state.wait(state.views());
  const found = new SeriesIdUnion();
  for (const part of splitIds(ids)) {
    const asking = callOwningShards(views, part, (shard, seriesIds) => {
      return views.ask(shard, "withPoints", { measurementId: measurement.id, seriesIds, spans });
    });
    found.add(Uint32Array.from((yield* state.wait(asking)).flat()).sort());
  }
  return yield* found.finish();
}
