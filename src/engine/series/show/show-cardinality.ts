/**
 * Implements SHOW … CARDINALITY. All counts come from the index and are exact, but columns keep
 * their InfluxDB 1.x names even where those say "estimation".
 */
import type { StatementOf } from "../../../influxql/ast.ts";
import type { Measurement } from "../../../models/series/catalog/measurement.ts";
import { cardinalityGroupByTags, showGroupedCardinality } from "./grouped-cardinality.ts";
import { withFieldComparisonsFalse } from "../state/match-series.ts";
import type { ResultSeries } from "../results/query-result.ts";
import { createResultTable } from "../results/query-result.ts";
import { findSeriesInTimeRange } from "../state/series-in-range.ts";
import { resolveStatementDatabase } from "../state/statement-context.ts";
import type { ShowContext } from "../state/statement-context.ts";
import {
  selectedMeasurements,
  hasMatchingSeries,
  tagKeysOfMatchingSeries,
  rejectTimeCondition,
  filterTagKeys,
  matchingTagPairs,
} from "./show-schema.ts";
import type { LazyShowResult } from "./show-schema.ts";
import type { PausableSteps } from "../state/steps.ts";

type Statement = StatementOf<"show cardinality">;

export function* showCardinality(requested: Statement, state: ShowContext): LazyShowResult {
  const condition =
    requested.condition === undefined ? undefined : withFieldComparisonsFalse(requested.condition);
  const statement = { ...requested, condition };
  const { of, isExact, sources, dimensions, limit, offset } = statement;
  const asksAll = sources.length === 0 && condition === undefined && dimensions.length === 0;
  const isPlain = asksAll && limit === 0 && offset === 0;
  const canEstimate = of === "series" || of === "measurement";
  if (canEstimate && isPlain && !isExact) return yield* estimate(statement, state);
  if (of !== "tag values") {
    const exact = of === "field key" ? "" : " EXACT";
    rejectTimeCondition(condition, `SHOW ${of.toUpperCase()}${exact} CARDINALITY`);
  }
  const groupedBy = yield* cardinalityGroupByTags(statement, state);
  // Each table has only one row, so any offset skips everything.
  if (offset > 0) return;
  if (groupedBy.length > 0) return yield* showGroupedCardinality(statement, groupedBy, state);
  if (of === "measurement") {
    let count = 0;
    for (const each of yield* selectedMeasurements(statement, state)) {
      yield undefined;
      if (yield* hasMatchingSeries(each, condition, state)) count++;
    }
    if (count > 0) yield createResultTable(["count"], [[count]]);
    return;
  }
  for (const measurement of yield* selectedMeasurements(statement, state)) {
    yield undefined;
    const count = yield* countOf(measurement, statement, state);
    if (count > 0) yield createResultTable(["count"], [[count]], measurement.name);
  }
}

function estimate({ of, database: on }: Statement, state: ShowContext): ResultSeries[] {
  const { catalog, index } = state.models;
  const columns = ["cardinality estimation"];
  const name = on === "" ? state.database : on;
  if (name !== "" && catalog.database(name) === undefined)
    return [createResultTable(columns, [[0]])];
  const measurements = [...catalog.measurements(resolveStatementDatabase(state, on))];
  if (of === "measurement") return [createResultTable(columns, [[measurements.length]])];
  const count = measurements.reduce((sum, { id }) => sum + index.seriesCount(id), 0);
  return [createResultTable(columns, [[count]])];
}

function* countOf(
  measurement: Measurement,
  statement: Statement,
  state: ShowContext,
): PausableSteps<number> {
  const { of, condition, filter } = statement;
  switch (of) {
    case "series":
      return condition === undefined
        ? state.models.index.seriesCount(measurement.id)
        : (yield* findSeriesInTimeRange(measurement, condition, state)).length;
    case "tag key":
      return (yield* tagKeysOfMatchingSeries(measurement, condition, state)).length;
    case "tag values": {
      if (filter === undefined) return 0;
      // Deduplicate values only if there are several tags. The values of a single tag are already
      // distinct, and may be numerous.
      const hasSeveral = filterTagKeys(measurement, filter, state).length > 1;
      const values = new Set<string>();
      let count = 0;
      const strict = { ...state, needsTag: true };
      for (const pairs of matchingTagPairs(measurement, { filter, condition }, strict)) {
        count += pairs.length;
        if (hasSeveral) for (const [, value] of pairs) values.add(value);
        yield;
      }
      return hasSeveral ? values.size : count;
    }
    default:
      if (!(yield* hasMatchingSeries(measurement, condition, state))) return 0;
      return measurement.newestFields.length;
  }
}
