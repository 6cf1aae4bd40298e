/** Answers a query of Prometheus' remote read: finds the matching metrics, and selects each one. */
import { CronosError } from "../../../../base/errors.ts";
import { compileCachedRegex } from "../../../../influxql/select/plan/evaluate.ts";
import {
  measurementsOfMetric,
  metricsOfMeasurement,
  nonFiniteFieldOf,
  staleField,
} from "../../../../models/series/catalog/metric-mapping.ts";
import type { StoredMetric } from "../../../../models/series/catalog/metric-mapping.ts";
import { forEachTimeSliced } from "../convert-lines.ts";
import { buildQuery, readSeries } from "../read-series.ts";
import type { Literal, QueryTarget } from "../read-series.ts";
import { labelNameToTagKey, nameLabel } from "./label-tags.ts";
import type { LabelMatcher, RemoteReadQuery } from "./messages.ts";
import { nameSchemeOf, unescapedNamesPattern } from "./name-scheme.ts";
import type { NameScheme } from "./name-scheme.ts";
import { labelsOf, ReadResponseBuilder } from "./read-response.ts";

/** If more measurements than this could hold a metric, the fields of all of them are listed. */
const CANDIDATES_MAX = 64;

const operators = ["=", "!=", "=~", "!~"];

interface SelectedMetric extends StoredMetric {
  readonly measurement: string;
  /** The tag keys of the measurement, if the matchers may name them differently. */
  readonly tagKeys: readonly string[];
}

interface Selection extends RemoteReadQuery {
  readonly scheme: NameScheme;
}

/** Returns the encoded ReadResponse. Rejects with the query's error, or with TOO_LARGE. */
export async function answerReadQuery(
  query: RemoteReadQuery,
  target: QueryTarget,
): Promise<Buffer> {
  const { database, request, backend } = target;
  const scheme = nameSchemeOf(String(request.headers["user-agent"]));
  const wanted = { ...query, scheme };
  const metrics = await findMetrics(wanted, target);
  const select = buildQuery((literal) => metrics.map((each) => selectOf(each, wanted, literal)));
  backend.access.authorizeQuery(request.caller, select.statements, { ...request, database });
  const response = new ReadResponseBuilder();
  for await (const { statementId, series } of readSeries(select, target)) {
    const metric = metrics[statementId] as SelectedMetric;
    const labels = labelsOf(metric, series, scheme);
    const valueOf = (label: string) => labels.find(({ name }) => name === label)?.value ?? "";
    // The SELECT has no condition for a label that is made of several tags.
    const isMatch = query.matchers.every((each) => matches(each, valueOf(each.name)));
    if (isMatch) response.add(labels, series, metric.field);
  }
  return response.finish();
}

async function findMetrics(
  { matchers, scheme }: Selection,
  target: QueryTarget,
): Promise<SelectedMetric[]> {
  const { database, request, backend } = target;
  const { caller, client, signal } = request;
  const mayRead = (name: string): boolean => {
    return caller !== "nobody" && (caller.pattern?.matches(name) ?? true);
  };
  const candidates = candidatesOf(matchers);
  // This statement is never run. It checks the matchers and the permissions before any name is read.
  const probe = buildQuery((literal) => {
    const name = candidates?.find(mayRead) ?? candidates?.[0];
    const source = name === undefined ? "/.*/" : literal("identifier", name);
    const conditions = ["time >= 0", ...matchers.map((each) => conditionOn(each, literal))];
    return [`SELECT value FROM ${source} WHERE ${conditions.join(" AND ")}`];
  });
  backend.access.authorizeQuery(caller, probe.statements, { database, client });
  const sources = (literal: Literal): string => {
    if (candidates === undefined) return "/.*/";
    if (scheme.isEscaped && candidates.some((name) => name.includes("_"))) {
      return literal("regex", unescapedNamesPattern(candidates));
    }
    return candidates.map((name) => literal("identifier", name)).join(", ");
  };
  const fields = await listKeys((literal) => `SHOW FIELD KEYS FROM ${sources(literal)}`, target);
  const mayBeEscaped = matchers.some(({ name }) => name !== nameLabel && name.includes("_"));
  const tags =
    scheme.isEscaped && mayBeEscaped
      ? await listKeys((literal) => `SHOW TAG KEYS FROM ${sources(literal)}`, target)
      : undefined;
  const found: SelectedMetric[] = [];
  const add = ([measurement, own]: [string, (readonly [string, string])[]]): void => {
    if (!mayRead(measurement)) return;
    const tagKeys = tags?.get(measurement)?.map(([key]) => key) ?? [];
    for (const stored of metricsOfMeasurement(measurement, own)) {
      const metric = { ...stored, name: scheme.metricName(stored.name), measurement, tagKeys };
      if (matchers.every((each) => allows(each, metric))) found.push(metric);
    }
  };
  await forEachTimeSliced(fields, add, signal);
  return found;
}

/** Runs a SHOW statement, and returns the keys of each measurement with their types. */
async function listKeys(
  statement: (literal: Literal) => string,
  target: QueryTarget,
): Promise<Map<string, (readonly [string, string])[]>> {
  const keys = new Map<string, (readonly [string, string])[]>();
  for await (const { series } of readSeries(
    buildQuery((literal) => [statement(literal)]),
    target,
  )) {
    const rows = series.rows.map(([name, type]) => [String(name), String(type)] as const);
    keys.set(series.name, (keys.get(series.name) ?? []).concat(rows));
  }
  return keys;
}

/** Returns the measurements that can hold the metric, or undefined if any measurement can. */
function candidatesOf(matchers: readonly LabelMatcher[]): string[] | undefined {
  const exact = matchers.find(({ name, type }) => name === nameLabel && type === 0);
  if (exact === undefined) return undefined;
  const names: string[] = [];
  for (const name of measurementsOfMetric(exact.value)) {
    if (names.push(name) > CANDIDATES_MAX) return undefined;
  }
  return names;
}

/** Returns the value of a label that all series of the metric share, or undefined for a tag. */
function fixedLabel({ name, label }: StoredMetric, wanted: string): string | undefined {
  if (wanted === nameLabel) return name;
  return wanted === label?.name ? label.value : undefined;
}

function allows(matcher: LabelMatcher, metric: StoredMetric): boolean {
  const text = fixedLabel(metric, matcher.name);
  return text === undefined || matches(matcher, text);
}

function matches({ type, value }: LabelMatcher, text: string): boolean {
  const isMatch = type < 2 ? text === value : compileCachedRegex(anchored(value)).test(text);
  return isMatch === (type % 2 === 0);
}

/** Returns a SELECT with the columns that ReadResponseBuilder expects. */
function selectOf(metric: SelectedMetric, query: Selection, literal: Literal): string {
  const columns = [
    `${literal("identifier", metric.field)}::float`,
    `${literal("identifier", nonFiniteFieldOf(metric.field))}::string`,
    `${staleField}::boolean`,
  ];
  const conditions = query.matchers
    .filter(({ name }) => fixedLabel(metric, name) === undefined)
    .flatMap((each) => {
      const keys = new Set([labelNameToTagKey(each.name), ...metric.tagKeys]);
      const named = [...keys].filter((key) => query.scheme.labelName(key) === each.name);
      const stored = named.length > 1 ? named.filter((key) => metric.tagKeys.includes(key)) : named;
      return stored.length === 1
        ? stored.map((name) => conditionOn({ ...each, name }, literal))
        : [];
    });
  // The range includes all of its last millisecond, in which deltas may follow each other.
  const where = [`time >= ${query.from}ms`, `time < ${query.to + 1}ms`, ...conditions].join(
    " AND ",
  );
  const source = literal("identifier", metric.measurement);
  return `SELECT ${columns.join(", ")} FROM ${source} WHERE ${where} GROUP BY *`;
}

function conditionOn({ type, name, value }: LabelMatcher, literal: Literal): string {
  const operator = operators[type];
  if (operator === undefined) {
    throw new CronosError("INVALID_ARGUMENT", `Invalid matcher type ${type}: expected 0 to 3`);
  }
  const operand = type < 2 ? literal("string", value) : literal("regex", anchored(value));
  return `${literal("identifier", labelNameToTagKey(name))}::tag ${operator} ${operand}`;
}

/** Prometheus anchors regular expressions at both ends, and its dot matches a newline. */
function anchored(source: string): string {
  return `^(?s:${source})$`;
}
