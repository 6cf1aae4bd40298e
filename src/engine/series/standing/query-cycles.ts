/**
 * Detects cycles among continuous queries, in which points would be copied forever or windows would
 * be recomputed from their own results. It compares statements, so it also works for measurements
 * that do not exist yet.
 */
import { getOrCreate } from "../../../base/maps.ts";
import type { Measurement, SelectStatement, IntoTarget } from "../../../influxql/ast.ts";
import { createRegexPredicate } from "../state/match-series.ts";
import type { IndexedQuery, QueriesBySource } from "../state/queries-by-source.ts";
import { measurementsInSources } from "../../../influxql/measurements-in-sources.ts";
import { fieldNamesReadBy, fieldNamesWrittenBy, fieldNamesMayOverlap } from "./statement-fields.ts";

const cycles = new WeakMap<object, Map<SelectStatement, boolean>>();

/** Like readsOwnResults(), but cached, because it is needed for each late point. */
export function isInCycle(query: SelectStatement, all: QueriesBySource<IndexedQuery>): boolean {
  const known = getOrCreate(cycles, all, () => new Map());
  return getOrCreate(known, query, () => readsOwnResults(query, all));
}

/**
 * Returns true if a query may read its own results, directly or through those of the other queries
 * that `counts` accepts.
 */
export function readsOwnResults<Query extends IndexedQuery>(
  query: SelectStatement,
  others: QueriesBySource<Query>,
  counts: (other: Query) => boolean = () => true,
): boolean {
  const reached = new Set<SelectStatement>();
  const waiting = [query];
  for (let from = waiting.pop(); from !== undefined; from = waiting.pop()) {
    if (feeds(from, query)) return true;
    for (const other of possibleReaders(from, others)) {
      const to = other.select;
      if (reached.has(to) || !counts(other) || !feeds(from, to)) continue;
      reached.add(to);
      waiting.push(to);
    }
  }
  return false;
}

/** Returns the queries whose sources may include the target of `from`. */
function possibleReaders<Query extends IndexedQuery>(
  { into }: SelectStatement,
  queries: QueriesBySource<Query>,
): Iterable<Query> {
  if (into === undefined) return [];
  if (into.isSameName || into.splitBy !== undefined) return queries.ofDatabase(into.database);
  return queries.ofMeasurements(into.database, [into.name]);
}

/** Returns true if the results can depend on which of two queries runs first. */
export function dependsOnOrder(a: SelectStatement, b: SelectStatement): boolean {
  return feeds(a, b) || feeds(b, a) || mayWriteSameColumn(a, b);
}

function mayWriteSameColumn(a: SelectStatement, b: SelectStatement): boolean {
  if (a.into?.database !== b.into?.database || a.into?.policy !== b.into?.policy) return false;
  const others = measurementsWrittenBy(b);
  const isSameMeasurement = measurementsWrittenBy(a).some((written) => {
    return others.some((other) => mayBeSame(written, other));
  });
  return isSameMeasurement && fieldNamesMayOverlap(fieldNamesWrittenBy(a), fieldNamesWrittenBy(b));
}

/**
 * Returns true if `to` may read the results of `from`. Both statements must name their databases
 * and policies explicitly.
 */
function feeds(from: SelectStatement, to: SelectStatement): boolean {
  const { into } = from;
  if (into === undefined) return false;
  const written = measurementsWrittenBy(from);
  const isSameMeasurement = measurementsInSources(to.sources).some((source) => {
    if (source.database !== into.database || source.policy !== into.policy) return false;
    return written.some((each) => mayBeSame(each, source));
  });
  return isSameMeasurement && fieldNamesMayOverlap(fieldNamesWrittenBy(from), fieldNamesReadBy(to));
}

function measurementsWrittenBy({ into, sources }: SelectStatement): readonly Named[] {
  if (into === undefined) return [];
  return into.isSameName ? measurementsInSources(sources) : [writtenName(into)];
}

/**
 * Returns the measurement that a target writes. A name that includes a tag value becomes a prefix
 * pattern.
 */
function writtenName({ name, splitBy }: IntoTarget): Named {
  if (splitBy === undefined) return { name };
  // An escaped character that is not ASCII would be a syntax error.
  const source = `^${name.replaceAll(/[\\.+*?()|[\]{}^$]/g, "\\$&")}(\\.|$)`;
  return { name, regex: { kind: "regex", source } };
}

type Named = Pick<Measurement, "name"> & Partial<Pick<Measurement, "regex">>;

/**
 * Returns true if two names or patterns may match the same measurement. Two patterns are assumed to
 * overlap.
 */
function mayBeSame(a: Named, b: Named): boolean {
  if (a.regex !== undefined)
    return b.regex !== undefined || createRegexPredicate(a.regex.source)(b.name);
  return b.regex === undefined ? a.name === b.name : createRegexPredicate(b.regex.source)(a.name);
}
