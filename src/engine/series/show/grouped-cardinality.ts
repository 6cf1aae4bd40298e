/**
 * Implements SHOW … CARDINALITY … GROUP BY, which counts within each group of series with equal tag
 * values. A series contributes only its own tag keys and values, but all fields of its measurement,
 * as in InfluxDB 1.x.
 */
import { getOrCreate } from "../../../base/maps.ts";
import type { Expression, StatementOf } from "../../../influxql/ast.ts";
import { expandGroupByTags } from "../../../influxql/select/plan/expand.ts";
import type { Measurement } from "../../../models/series/catalog/measurement.ts";
import { seriesError } from "../../../models/series/catalog/series-error.ts";
import type { Tag } from "../../../models/series/index/series-tags.ts";
import { createResultTable } from "../results/query-result.ts";
import { findSeriesInTimeRange } from "../state/series-in-range.ts";
import type { ShowContext } from "../state/statement-context.ts";
import { compareNamesByUtf8 } from "../state/statement-context.ts";
import { selectedMeasurements, tagKeyPredicate } from "./show-schema.ts";
import type { LazyShowResult } from "./show-schema.ts";
import { ITEMS_BETWEEN_PAUSES } from "../state/steps.ts";
import type { PausableSteps } from "../state/steps.ts";

type Statement = StatementOf<"show cardinality">;

interface Group {
  readonly tags: readonly Tag[];
  /** The distinct names counted so far, since several series may share a name. */
  readonly seen: Set<string>;
  count: number;
}

export function* showGroupedCardinality(
  statement: Statement,
  dimensions: readonly string[],
  state: ShowContext,
): LazyShowResult {
  const { of, condition } = statement;
  const namesOf = counted(statement);
  const strict = { ...state, needsTag: of === "tag values" };
  let groups = new Map<string, Group>();
  for (const measurement of yield* selectedMeasurements(statement, state)) {
    yield undefined;
    const ids = yield* findSeriesInTimeRange(measurement, condition, strict);
    for (let i = 0; i < ids.length; i++) {
      if (i % ITEMS_BETWEEN_PAUSES === 0) yield undefined;
      const id = ids[i] as number;
      const tags = state.models.index.tagsOf(state.view, measurement.id, id) ?? [];
      const group = groupOf(groups, dimensions, tags);
      if (namesOf === undefined) group.count++;
      else for (const name of namesOf(measurement, tags)) group.seen.add(name);
    }
    if (of === "measurement") continue;
    yield* tablesOf(groups, measurement.name);
    groups = new Map();
  }
  yield* tablesOf(groups, "");
}

/** Returns the tags that the statement groups by, which may be none. */
export function* cardinalityGroupByTags(
  statement: Statement,
  state: ShowContext,
): PausableSteps<string[]> {
  if (statement.dimensions.length === 0) return [];
  const isTag = ({ kind }: Expression): boolean =>
    kind === "reference" || kind === "wildcard" || kind === "regex";
  if (!statement.dimensions.every(isTag)) {
    throw seriesError("INVALID_ARGUMENT", "only time and tag dimensions allowed");
  }
  const tags = new Set<string>();
  for (const { id } of yield* selectedMeasurements(statement, state)) {
    for (const key of state.models.index.tagKeys(state.view, id)) tags.add(key);
    yield;
  }
  return expandGroupByTags(statement.dimensions, { fields: new Map(), tags });
}

type NamesOf = (measurement: Measurement, tags: readonly Tag[]) => readonly string[];

/**
 * Returns a function that lists the names that a series contributes, or undefined if series
 * themselves are counted.
 */
function counted({ of, filter }: Statement): NamesOf | undefined {
  switch (of) {
    case "series":
      return undefined;
    case "measurement":
      return ({ name }) => [name];
    case "field key":
      return ({ newestFields }) => newestFields.map(({ name }) => name);
    case "tag key":
      return (_measurement, tags) => tags.map(([key]) => key);
    case "tag values": {
      const takes = tagKeyPredicate(filter);
      return (_measurement, tags) => tags.flatMap(([key, value]) => (takes(key) ? [value] : []));
    }
  }
}

function groupOf(
  groups: Map<string, Group>,
  dimensions: readonly string[],
  tags: readonly Tag[],
): Group {
  const grouped = dimensions.map((name): Tag => {
    return [name, tags.find(([key]) => key === name)?.[1] ?? ""];
  });
  const key = grouped.map(([, value]) => value).join("\0");
  return getOrCreate(groups, key, () => ({ tags: grouped, seen: new Set(), count: 0 }));
}

/** Yields a table for each group with a nonzero count, ordered by tags. */
function* tablesOf(groups: ReadonlyMap<string, Group>, name: string): LazyShowResult {
  for (const [, { tags, seen, count }] of [...groups].toSorted(([a], [b]) =>
    compareNamesByUtf8(a, b),
  )) {
    const total = count + seen.size;
    if (total > 0) yield { ...createResultTable(["count"], [[total]], name), tags };
  }
}
