/**
 * Resolves the sources of a SELECT to the policy and measurement ids that writes carry. Continuous
 * queries, streams and subscriptions can then check whether a write affects them without running
 * the query.
 */
import { getOrCreate } from "../../../base/maps.ts";
import { tryOrUndefined } from "../../../base/or-undefined.ts";
import { compileCachedRegex } from "../../../influxql/select/plan/evaluate.ts";
import { QueryError } from "../../../influxql/select/compile/query-error.ts";
import type { Measurement, SelectStatement } from "../../../influxql/ast.ts";
import { measurementsInSources } from "../../../influxql/measurements-in-sources.ts";
import type { Catalog } from "../../../models/series/catalog/catalog.ts";
import { databaseNotFoundError } from "../../../models/series/catalog/series-error.ts";
import { earliestFullyRetainedTime } from "../../../models/series/catalog/retention-policy.ts";
import { POINT_TIME_NS_MIN } from "../../../models/series/catalog/series-time.ts";
import type { MeasurementFilter } from "../results/readers-by-measurement.ts";

/** Returns true if a statement reads this measurement in this retention policy. */
export type ReadsMeasurementPredicate = MeasurementFilter;

/**
 * The database and retention policy for sources that name none. The policy "" means the default
 * policy.
 */
export interface DefaultDatabaseAndPolicy {
  readonly database: string;
  readonly policy: string;
}

interface ResolvedSource {
  readonly policyId: number;
  /** It is valid until the catalog's `namesVersion` changes. */
  readonly has: (measurementId: number) => boolean;
}

/**
 * Returns a predicate for the sources of a statement, including subqueries and joins. The predicate
 * follows changes of the catalog. Throws NOT_FOUND if a database or policy does not exist now; if
 * one is dropped later, it does not match until it is created again.
 */
export function createReadsMeasurementPredicate(
  statement: SelectStatement,
  defaults: DefaultDatabaseAndPolicy,
  catalog: Catalog,
): ReadsMeasurementPredicate {
  const sources = measurementsInSources(statement.sources);
  let resolvedSources = sources.map((source) => resolveSource(source, defaults, catalog));
  let version = catalog.namesVersion;
  const reads: ReadsMeasurementPredicate = (policyId, measurementId) => {
    if (catalog.namesVersion !== version) {
      version = catalog.namesVersion;
      resolvedSources = resolveExistingSources(sources, defaults, catalog);
    }
    // Every write asks every task, so most calls must end at the comparison of the policy.
    return resolvedSources.some((each) => each.policyId === policyId && each.has(measurementId));
  };
  const hasPattern = sources.some(({ regex }) => regex !== undefined);
  return Object.assign(reads, { names: hasPattern ? undefined : sources.map(({ name }) => name) });
}

/**
 * Returns the policy ids of all sources. Throws NOT_FOUND if a database or policy does not exist.
 */
export function sourcePolicyIds(
  statement: SelectStatement,
  defaults: DefaultDatabaseAndPolicy,
  catalog: Catalog,
): number[] {
  return measurementsInSources(statement.sources).map((source) => {
    return resolveSource(source, defaults, catalog).policyId;
  });
}

/**
 * Returns the earliest time from which retention has not removed points of any source. Times are in
 * Unix nanoseconds.
 */
export function sourcesRetentionCutoff(
  { sources }: SelectStatement,
  defaults: DefaultDatabaseAndPolicy,
  { catalog, now }: { readonly catalog: Catalog; readonly now: bigint },
): bigint {
  let kept = POINT_TIME_NS_MIN;
  for (const { database, policy } of measurementsInSources(sources)) {
    const found = catalog.database(database === "" ? defaults.database : database);
    const name = database === "" && policy === "" ? defaults.policy : policy;
    const rules = found && catalog.policy(found, name);
    const first = rules === undefined ? POINT_TIME_NS_MIN : earliestFullyRetainedTime(rules, now);
    if (first > kept) kept = first;
  }
  return kept;
}

function resolveSource(
  source: Measurement,
  defaults: DefaultDatabaseAndPolicy,
  catalog: Catalog,
): ResolvedSource {
  const databaseName = source.database === "" ? defaults.database : source.database;
  if (databaseName === "") throw new QueryError("database name required");
  const inherits = source.policy === "" && source.database === "";
  const policyName = inherits ? defaults.policy : source.policy;
  const database = catalog.database(databaseName);
  if (database === undefined) throw databaseNotFoundError(databaseName);
  const policy = catalog.requirePolicy(database, policyName);
  const { name, regex } = source;
  const has =
    regex === undefined
      ? (id: number) => catalog.measurementById(id)?.name === name
      : cachedMatcher(regex.source, catalog);
  return { policyId: policy.id, has };
}

function cachedMatcher(source: string, catalog: Catalog): ResolvedSource["has"] {
  const pattern = compileCachedRegex(source);
  const known = new Map<number, boolean>();
  return (id) =>
    getOrCreate(known, id, () => {
      const name = catalog.measurementById(id)?.name;
      return name !== undefined && pattern.test(name);
    });
}

function resolveExistingSources(
  sources: readonly Measurement[],
  defaults: DefaultDatabaseAndPolicy,
  catalog: Catalog,
): ResolvedSource[] {
  return sources.flatMap(
    (source) => tryOrUndefined(() => resolveSource(source, defaults, catalog)) ?? [],
  );
}
