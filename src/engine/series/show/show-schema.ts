/**
 * Implements the SHOW statements for a database's schema: measurements, series, tags and fields.
 */
import type {
  Expression,
  Measurement as MeasurementSource,
  StatementOf,
  TagKeyFilter,
} from "../../../influxql/ast.ts";
import { fieldTypeName } from "../../../models/series/columns/field-type.ts";
import type { Field, Measurement } from "../../../models/series/catalog/measurement.ts";
import { seriesError } from "../../../models/series/catalog/series-error.ts";
import type { SeriesIds } from "../../../models/series/index/series-ids.ts";
import { intersectIds } from "../../../models/series/index/series-ids.ts";
import { SeriesKeyFormatter, fromBinaryString } from "../../../models/series/index/series-tags.ts";
import { matchMeasurement } from "../state/match-measurement.ts";
import {
  withoutFieldEqualities,
  mentionsTime,
  createRegexPredicate,
} from "../state/match-series.ts";
import { SmallestStringsCollector } from "../results/smallest-strings.ts";
import type { ResultSeries } from "../results/query-result.ts";
import { createResultTable } from "../results/query-result.ts";
import { fieldTypesInTimeRange, shardGroupsInRange } from "../state/measurement-fields.ts";
import {
  compareNamesByUtf8,
  resolveStatementDatabase,
  applyLimitAndOffset,
  matchingMeasurements,
} from "../state/statement-context.ts";
import type { ShowContext } from "../state/statement-context.ts";
import { findSeriesInTimeRange } from "../state/series-in-range.ts";
import type { PausableSteps } from "../state/steps.ts";
import { ITEMS_BETWEEN_PAUSES } from "../state/steps.ts";

/**
 * The lazily computed result of a SHOW statement. An undefined item lets the query yield to the
 * event loop.
 */
export type LazyShowResult = Iterable<ResultSeries | undefined>;

/** The number of rows in one chunk of a table. */
const CHUNK_ROWS = 1000;

/** Batches of rows. The query may yield to the event loop after each batch, even an empty one. */
type RowGroups<T = readonly string[]> = Iterable<readonly T[]>;

/**
 * Applies LIMIT and OFFSET, and yields the rows in chunks. Rows beyond the limit are not computed.
 */
function* limitedRowChunks(
  columns: readonly string[],
  groups: RowGroups,
  { limit, offset, name = "" }: Cut,
): LazyShowResult {
  const end = limit > 0 ? offset + limit : Number.POSITIVE_INFINITY;
  let piece: (readonly string[])[] = [];
  let position = 0;
  for (const group of groups) {
    const last = Math.min(group.length, end - position);
    for (let i = Math.max(0, offset - position); i < last; i++) {
      if (piece.length === CHUNK_ROWS) {
        yield { ...createResultTable(columns, piece, name), isPartial: true };
        piece = [];
      }
      piece.push(group[i] as readonly string[]);
    }
    position += group.length;
    if (position >= end) break;
    yield undefined;
  }
  if (piece.length > 0) yield createResultTable(columns, piece, name);
}

interface Cut {
  readonly limit: number;
  readonly offset: number;
  readonly name?: string;
}

export function* showMeasurements(
  statement: StatementOf<"show measurements">,
  state: ShowContext,
): LazyShowResult {
  const { condition, filter } = statement;
  const name = statement.database === "" ? state.database : statement.database;
  // InfluxDB 1.x returns an empty result for an unknown database.
  if (name !== "" && state.models.catalog.database(name) === undefined) return;
  const database = resolveStatementDatabase(state, statement.database);
  rejectTimeCondition(condition, "SHOW MEASUREMENTS");
  const named = yield* matchingMeasurements(state, database, filter === undefined ? [] : [filter]);
  const rows = measurementRows(named, condition, state);
  const columns = ["name", ...(named.some(isDescribed) ? descriptionColumns : [])];
  const { limit, offset } = statement;
  yield* limitedRowChunks(columns, rows, { limit, offset, name: "measurements" });
}

/** The extra columns of a table in which some row has a unit or a description. */
const descriptionColumns = ["unit", "description"];

function isDescribed({ about }: Measurement): boolean {
  return (about.unit ?? about.description) !== undefined;
}

function* measurementRows(
  measurements: readonly Measurement[],
  condition: Expression | undefined,
  state: ShowContext,
): RowGroups {
  const hasDescriptions = measurements.some(isDescribed);
  for (const each of measurements) {
    yield [];
    const steps = matchMeasurement(condition, each, state);
    let step = steps.next();
    for (; step.done !== true; step = steps.next()) yield [];
    if (!step.value) continue;
    const { unit = "", description = "" } = each.about;
    yield [hasDescriptions ? [each.name, unit, description] : [each.name]];
  }
}

/** Returns true if any series of the measurement satisfies the condition. */
export function* hasMatchingSeries(
  measurement: Measurement,
  condition: Expression | undefined,
  state: ShowContext & { readonly needsTag?: boolean },
): PausableSteps<boolean> {
  if (condition === undefined) return true;
  return (yield* findSeriesInTimeRange(measurement, condition, state)).length > 0;
}

/** Throws InfluxDB 1.x's error if the condition refers to time. */
export function rejectTimeCondition(condition: Expression | undefined, what: string): void {
  if (!mentionsTime(condition)) return;
  throw seriesError("INVALID_ARGUMENT", `${what} doesn't support time in WHERE clause`);
}

export function* showSeries(
  statement: StatementOf<"show series">,
  state: ShowContext,
): LazyShowResult {
  const { limit, offset } = statement;
  const keys = new SmallestStringsCollector(limit > 0 ? offset + limit : Number.POSITIVE_INFINITY);
  let seen = 0;
  const condition = withoutFieldEqualities(statement.condition);
  for (const measurement of yield* selectedMeasurements(statement, state)) {
    const { index } = state.models;
    const writer = new SeriesKeyFormatter(measurement.name);
    if (++seen % ITEMS_BETWEEN_PAUSES === 0) yield;
    if (condition === undefined) {
      for (const tags of index.tagsOfAll(state.view, measurement.id)) {
        keys.add(writer.write(tags));
        if (++seen % ITEMS_BETWEEN_PAUSES === 0) yield;
      }
      continue;
    }
    const ids = yield* findSeriesInTimeRange(measurement, condition, state);
    for (const id of ids) {
      keys.add(writer.write(index.binaryTagsOf(state.view, measurement.id, id) ?? []));
      if (++seen % ITEMS_BETWEEN_PAUSES === 0) yield;
    }
  }
  yield* limitedRowChunks(["key"], seriesKeyRows(yield* keys.sorted()), statement);
}

function* seriesKeyRows(keys: readonly string[]): RowGroups {
  for (let start = 0; start < keys.length; start += ITEMS_BETWEEN_PAUSES) {
    yield keys.slice(start, start + ITEMS_BETWEEN_PAUSES).map((key) => [fromBinaryString(key)]);
  }
}

/** Returns the measurements that the ON and FROM clauses select. */
export function* selectedMeasurements(
  statement: { readonly database: string; readonly sources: readonly MeasurementSource[] },
  state: ShowContext,
): PausableSteps<readonly Measurement[]> {
  const database = resolveStatementDatabase(state, statement.database);
  for (const { policy } of statement.sources) {
    if (policy !== "") state.models.catalog.requirePolicy(database, policy);
  }
  return yield* matchingMeasurements(state, database, statement.sources);
}

export function* showTagKeys(
  statement: StatementOf<"show tag keys">,
  state: ShowContext,
): LazyShowResult {
  const { filter } = statement;
  const condition = withoutFieldEqualities(statement.condition);
  for (const measurement of yield* selectedMeasurements(statement, state)) {
    yield undefined;
    const keys = (yield* tagKeysOfMatchingSeries(measurement, condition, state)).filter(
      tagKeyPredicate(filter),
    );
    const rows = applyLimitAndOffset(keys, statement).map((key) => [key]);
    if (rows.length > 0) yield createResultTable(["tagKey"], rows, measurement.name);
  }
}

/** Returns the tag keys of the series that satisfy the condition. */
export function* tagKeysOfMatchingSeries(
  measurement: Measurement,
  condition: Expression | undefined,
  state: ShowContext,
): PausableSteps<readonly string[]> {
  const { index } = state.models;
  const keys = index.tagKeys(state.view, measurement.id);
  if (condition === undefined) return keys;
  const ids = yield* findSeriesInTimeRange(measurement, condition, state);
  if (ids.length === 0) return [];
  const found: string[] = [];
  for (const key of keys) {
    for (const entry of index.tagValues(state.view, measurement.id, key)) {
      if (entry === undefined) yield;
      else if (overlap(entry.series(), ids)) {
        found.push(key);
        break;
      }
    }
  }
  return found;
}

/** Compiles a WITH KEY clause into a predicate on tag keys. */
export function tagKeyPredicate(filter: TagKeyFilter | undefined): (key: string) => boolean {
  if (filter === undefined) return () => true;
  const { operator, key } = filter;
  if (key.kind === "list") return (name) => key.values.includes(name);
  const matches =
    key.kind === "regex" ? createRegexPredicate(key.source) : (name: string) => name === key.value;
  return operator === "!=" || operator === "!~" ? (name) => !matches(name) : matches;
}

export function* showTagValues(
  statement: StatementOf<"show tag values">,
  state: ShowContext,
): LazyShowResult {
  const { filter, limit, offset } = statement;
  const condition = withoutFieldEqualities(statement.condition);
  for (const measurement of yield* selectedMeasurements(statement, state)) {
    const pairs = matchingTagPairs(measurement, { filter, condition }, state);
    yield* limitedRowChunks(["key", "value"], pairs, { limit, offset, name: measurement.name });
  }
}

/** Returns the tag keys of a measurement that match a WITH KEY clause. */
export function filterTagKeys(
  measurement: Measurement,
  filter: TagKeyFilter,
  { models, view }: ShowContext,
): readonly string[] {
  return models.index.tagKeys(view, measurement.id).filter(tagKeyPredicate(filter));
}

/**
 * Yields the tag keys and values of the series that satisfy the condition, ordered by key and then
 * by value.
 */
export function* matchingTagPairs(
  measurement: Measurement,
  { filter, condition }: { filter: TagKeyFilter; condition: Expression | undefined },
  state: ShowContext & { readonly needsTag?: boolean },
): RowGroups<readonly [string, string]> {
  const { index } = state.models;
  yield [];
  let ids: SeriesIds | undefined;
  if (condition !== undefined) {
    const steps = findSeriesInTimeRange(measurement, condition, state);
    let step = steps.next();
    for (; step.done !== true; step = steps.next()) yield [];
    ids = step.value;
    if (ids.length === 0) return;
  }
  for (const key of filterTagKeys(measurement, filter, state)) {
    let pairs: (readonly [string, string])[] = [];
    let listed: string | undefined;
    for (const entry of index.tagValues(state.view, measurement.id, key)) {
      if (entry === undefined) {
        yield pairs;
        pairs = [];
      } else if (entry.value !== listed && (ids === undefined || overlap(entry.series(), ids))) {
        listed = entry.value;
        pairs.push([key, listed]);
      }
    }
    yield pairs;
  }
}

function overlap(a: SeriesIds, b: SeriesIds): boolean {
  return intersectIds(a, b).length > 0;
}

export function* showFieldKeys(
  statement: StatementOf<"show field keys">,
  state: ShowContext,
): LazyShowResult {
  const { policies } = resolveStatementDatabase(state, statement.database);
  const span = shardGroupsInRange(state.view, { policyIds: policies.map(({ id }) => id) });
  const nameOf = ({ type }: Field): string => fieldTypeName(type);
  for (const measurement of yield* selectedMeasurements(statement, state)) {
    yield undefined;
    const fields = fieldTypesInTimeRange(measurement, span).toSorted((a, b) => {
      return compareNamesByUtf8(a.name, b.name) || compareNamesByUtf8(nameOf(a), nameOf(b));
    });
    const shown = applyLimitAndOffset(fields, statement);
    if (shown.length === 0) continue;
    const hasDescriptions = shown.some(({ unit, description }) => unit ?? description);
    const columns = ["fieldKey", "fieldType", ...(hasDescriptions ? descriptionColumns : [])];
    const rows = shown.map(({ name, type, unit = "", description = "" }) => {
      return [name, fieldTypeName(type), ...(hasDescriptions ? [unit, description] : [])];
    });
    yield createResultTable(columns, rows, measurement.name);
  }
}
