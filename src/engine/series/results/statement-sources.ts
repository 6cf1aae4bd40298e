/**
 * Resolves the sources of a SELECT to the policy and measurement ids that writes carry. Continuous
 * queries, streams and subscriptions can then check whether a write affects them without running
 * the query.
 */
import { tryOrUndefined } from "../../../base/or-undefined.ts";
import { compileCachedRegex } from "../../../influxql/select/plan/evaluate.ts";
import { QueryError } from "../../../influxql/select/compile/query-error.ts";
import type { Measurement, SelectStatement, Source } from "../../../influxql/ast.ts";
import type { Catalog } from "../../../models/series/catalog/catalog.ts";
import { databaseNotFoundError } from "../../../models/series/catalog/series-error.ts";
import { earliestFullyRetainedTime } from "../../../models/series/catalog/retention-policy.ts";
import { POINT_TIME_NS_MIN } from "../../../models/series/catalog/series-time.ts";

/** Returns true if a statement reads this measurement in this retention policy. */
export type ReadsMeasurementPredicate = (policyId: number, measurementId: number) => boolean;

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
  readonly isNamed: (name: string) => boolean;
}

/**
 * Returns a predicate for the sources of a statement, including subqueries and joins. The predicate
 * follows changes of the catalog. Throws NOT_FOUND if a database or policy does not exist now; if
 * one is dropped later, it just stops matching.
 */
export function createReadsMeasurementPredicate(
  statement: SelectStatement,
  defaults: DefaultDatabaseAndPolicy,
  catalog: Catalog,
): ReadsMeasurementPredicate {
  const sources = measurementsInSources(statement.sources);
  let resolvedSources = sources.map((source) => resolveSource(source, defaults, catalog));
  let { generation } = catalog;
  /**
   * A cache of the policies in which each measurement is read. A measurement's name never changes.
   */
  const known = new Map<number, ReadonlySet<number>>();
  return (policyId, measurementId) => {
    if (catalog.generation !== generation) {
      ({ generation } = catalog);
      known.clear();
      resolvedSources = resolveExistingSources(sources, defaults, catalog);
    }
    let policies = known.get(measurementId);
    if (policies === undefined) {
      const name = catalog.measurementById(measurementId)?.name;
      const named = resolvedSources.filter((each) => name !== undefined && each.isNamed(name));
      known.set(measurementId, (policies = new Set(named.map((each) => each.policyId))));
    }
    return policies.has(policyId);
  };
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

/** Returns all measurements in the sources, including the sources of subqueries. */
export function measurementsInSources(sources: readonly Source[]): Measurement[] {
  return sources.flatMap((source) => {
    switch (source.kind) {
      case "measurement":
        return [source];
      case "subquery":
        return measurementsInSources(source.statement.sources);
      default:
        return measurementsInSources(source.sources);
    }
  });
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
  if (regex === undefined) return { policyId: policy.id, isNamed: (other) => other === name };
  const pattern = compileCachedRegex(regex.source);
  return { policyId: policy.id, isNamed: (other) => pattern.test(other) };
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
