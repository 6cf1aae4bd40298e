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
import { ReadResponseBuilder } from "./read-response.ts";

/** If more measurements than this could hold a metric, the fields of all of them are listed. */
const CANDIDATES_MAX = 64;

const operators = ["=", "!=", "=~", "!~"];

interface SelectedMetric extends StoredMetric {
  readonly measurement: string;
}

/** Returns the encoded ReadResponse. Rejects with the query's error, or with TOO_LARGE. */
export async function answerReadQuery(
  query: RemoteReadQuery,
  target: QueryTarget,
): Promise<Buffer> {
  const metrics = await findMetrics(query, target);
  const select = buildQuery((literal) => metrics.map((each) => selectOf(each, query, literal)));
  const { database, request, backend } = target;
  backend.access.authorizeQuery(request.caller, select.statements, { ...request, database });
  const response = new ReadResponseBuilder();
  for await (const { statementId, series } of readSeries(select, target)) {
    response.add(metrics[statementId] as SelectedMetric, series);
  }
  return response.finish();
}

async function findMetrics(
  { matchers }: RemoteReadQuery,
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
  const show = buildQuery((literal) => {
    const sources = candidates?.map((name) => literal("identifier", name)).join(", ") ?? "/.*/";
    return [`SHOW FIELD KEYS FROM ${sources}`];
  });
  const fields = new Map<string, (readonly [string, string])[]>();
  for await (const { series } of readSeries(show, target)) {
    if (!mayRead(series.name)) continue;
    const rows = series.rows.map(([name, type]) => [String(name), String(type)] as const);
    fields.set(series.name, (fields.get(series.name) ?? []).concat(rows));
  }
  const found: SelectedMetric[] = [];
  const add = ([measurement, own]: [string, (readonly [string, string])[]]): void => {
    for (const metric of metricsOfMeasurement(measurement, own)) {
      if (matchers.every((each) => allows(each, metric))) found.push({ ...metric, measurement });
    }
  };
  await forEachTimeSliced(fields, add, signal);
  return found;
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

function allows({ type, name, value }: LabelMatcher, metric: StoredMetric): boolean {
  const text = fixedLabel(metric, name);
  if (text === undefined) return true;
  const isMatch = type < 2 ? text === value : compileCachedRegex(anchored(value)).test(text);
  return isMatch === (type % 2 === 0);
}

/** Returns a SELECT with the columns that ReadResponseBuilder expects. */
function selectOf(metric: SelectedMetric, query: RemoteReadQuery, literal: Literal): string {
  const columns = [
    `${literal("identifier", metric.field)}::float`,
    `${literal("identifier", nonFiniteFieldOf(metric.field))}::string`,
    `${staleField}::boolean`,
  ];
  const conditions = query.matchers
    .filter(({ name }) => fixedLabel(metric, name) === undefined)
    .map((each) => conditionOn(each, literal));
  const where = [`time >= ${query.from}ms`, `time <= ${query.to}ms`, ...conditions].join(" AND ");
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
