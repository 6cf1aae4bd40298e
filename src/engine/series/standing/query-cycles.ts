/**
 * Detects cycles among continuous queries, in which points would be copied forever or windows would
 * be recomputed from their own results. It compares statements, so it also works for measurements
 * that do not exist yet.
 */
import { pushToMapList } from "../../../base/maps.ts";
import type { Measurement, SelectStatement, IntoTarget } from "../../../influxql/ast.ts";
import { createRegexPredicate } from "../state/match-series.ts";
import { measurementsInSources } from "../results/statement-sources.ts";
import { fieldNamesReadBy, fieldNamesWrittenBy, fieldNamesMayOverlap } from "./statement-fields.ts";

/** The queries by the name of a source. Undefined stands for patterns. */
type ReadersByName = Map<string | undefined, SelectStatement[]>;

/** One write can ask about each query of a list, so none must be compared with all others. */
const readersByName = new WeakMap<readonly SelectStatement[], ReadersByName>();

/** Returns true if a query may read its own results, directly or through the other queries. */
export function readsOwnResults(
  query: SelectStatement,
  others: readonly SelectStatement[],
): boolean {
  const reached = new Set<SelectStatement>();
  const waiting = [query];
  for (let from = waiting.pop(); from !== undefined; from = waiting.pop()) {
    for (const to of [query, ...possibleReaders(from, others)]) {
      if (reached.has(to) || !feeds(from, to)) continue;
      if (to === query) return true;
      reached.add(to);
      waiting.push(to);
    }
  }
  return false;
}

/** Returns the queries whose sources may include the target of `from`. */
function possibleReaders(
  from: SelectStatement,
  queries: readonly SelectStatement[],
): readonly SelectStatement[] {
  const { into } = from;
  if (into === undefined) return [];
  if (into.isSameName || into.splitBy !== undefined) return queries;
  const byName = readersByName.get(queries) ?? groupBySource(queries);
  readersByName.set(queries, byName);
  return [...(byName.get(into.name) ?? []), ...(byName.get(undefined) ?? [])];
}

function groupBySource(queries: readonly SelectStatement[]): ReadersByName {
  const byName: ReadersByName = new Map();
  for (const query of queries) {
    for (const { name, regex } of measurementsInSources(query.sources))
      pushToMapList(byName, regex === undefined ? name : undefined, query);
  }
  return byName;
}

/**
 * Returns true if `to` may read the results of `from`. Both statements must name their databases
 * and policies explicitly.
 */
function feeds(from: SelectStatement, to: SelectStatement): boolean {
  const { into, sources } = from;
  if (into === undefined) return false;
  const written = into.isSameName ? measurementsInSources(sources) : [writtenName(into)];
  const isSameMeasurement = measurementsInSources(to.sources).some((source) => {
    if (source.database !== into.database || source.policy !== into.policy) return false;
    return written.some((each) => mayBeSame(each, source));
  });
  return isSameMeasurement && fieldNamesMayOverlap(fieldNamesWrittenBy(from), fieldNamesReadBy(to));
}

/**
 * Returns the measurement that a target writes. A name that includes a tag value becomes a prefix
 * pattern.
 */
function writtenName({ name, splitBy }: IntoTarget): Named {
  if (splitBy === undefined) return { name };
  const source = `^${name.replaceAll(/[^\w]/g, "\\$&")}(\\.|$)`;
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
