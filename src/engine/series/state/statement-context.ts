/**
 * The context of statements about measurements and series, and helpers that resolve their names.
 */
import { forEachInSteps, sortInSteps } from "../../../base/steps.ts";
import type { Measurement as MeasurementSource, ShowClauses } from "../../../influxql/ast.ts";
import type { Measurement } from "../../../models/series/catalog/measurement.ts";
import type { SeriesDatabase } from "../../../models/series/catalog/catalog.ts";
import { databaseNotFoundError, seriesError } from "../../../models/series/catalog/series-error.ts";
import { toBinaryString } from "../../../models/series/index/series-tags.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { createRegexPredicate } from "./match-series.ts";
import type { ShardPointSnapshots } from "../points/point-views.ts";
import type { SeriesModels } from "./series-models.ts";
import type { PausableSteps } from "./steps.ts";

export interface SeriesStatementContext {
  readonly models: SeriesModels;
  readonly view: ReadView;
  /** The database of the request; "" if none was given. */
  readonly database: string;
  /** The current time in Unix nanoseconds. */
  readonly now: bigint;
}

export interface ShowContext extends SeriesStatementContext {
  /** Returns snapshots of the points, which are opened by the first call. */
  readonly views: () => Promise<ShardPointSnapshots>;
  /** Pauses the statement until the promise resolves. */
  readonly wait: <T>(answer: Promise<T>) => PausableSteps<T>;
}

/** Returns the database of the ON clause, or else of the request. Throws if it does not exist. */
export function resolveStatementDatabase(
  state: SeriesStatementContext,
  on: string,
): SeriesDatabase {
  const name = on === "" ? state.database : on;
  if (name === "") throw seriesError("INVALID_ARGUMENT", "database name required");
  const database = state.models.catalog.database(name);
  if (database === undefined) throw databaseNotFoundError(name);
  return database;
}

/**
 * Returns the measurements that match the sources, sorted by name. An empty list of sources matches
 * all.
 */
export function* matchingMeasurements(
  state: SeriesStatementContext,
  database: SeriesDatabase,
  sources: readonly MeasurementSource[],
): PausableSteps<readonly Measurement[]> {
  const found = yield* unsortedMatchingMeasurements(state, database, sources);
  return yield* sortInSteps(found, (a, b) => compareNamesByUtf8(a.name, b.name));
}

export function* unsortedMatchingMeasurements(
  { models: { catalog } }: SeriesStatementContext,
  database: SeriesDatabase,
  sources: readonly MeasurementSource[],
): PausableSteps<Measurement[]> {
  const patterns = sources.flatMap(({ regex }) =>
    regex ? createRegexPredicate(regex.source) : [],
  );
  const names = new Set(sources.flatMap(({ name, regex }) => (regex ? [] : name)));
  if (sources.length > 0 && patterns.length === 0)
    return [...names].flatMap((name) => catalog.measurement(database, name) ?? []);
  // The catalog may change during the pauses.
  const all = [...catalog.measurements(database)];
  if (sources.length === 0) return all;
  const found: Measurement[] = [];
  yield* forEachInSteps(all, (measurement) => {
    const { name } = measurement;
    if (names.has(name) || patterns.some((matches) => matches(name))) found.push(measurement);
    return name.length * patterns.length;
  });
  return found;
}

const surrogate = /[\uD800-\uDFFF]/;

/** Compares names by their UTF-8 bytes. */
export function compareNamesByUtf8(a: string, b: string): number {
  if (a === b) return 0;
  // UTF-16 and UTF-8 sort in the same order unless a string has surrogate pairs.
  if (!surrogate.test(a) && !surrogate.test(b)) return a < b ? -1 : 1;
  return toBinaryString(a) < toBinaryString(b) ? -1 : 1;
}

/** Applies LIMIT and OFFSET. */
export function applyLimitAndOffset<T>(
  rows: readonly T[],
  { limit, offset }: ShowClauses,
): readonly T[] {
  if (limit === 0 && offset === 0) return rows;
  return rows.slice(offset, limit === 0 ? undefined : offset + limit);
}
