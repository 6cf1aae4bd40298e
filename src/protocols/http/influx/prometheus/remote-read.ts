/** Answers a query of Prometheus' remote read from the sample source that PromQL also reads. */
import { CronosError } from "../../../../base/errors.ts";
import { invalidArgumentError } from "../../../../base/invalid-argument.ts";
import { tryOrUndefined } from "../../../../base/or-undefined.ts";
import { escapedNames, storedNames } from "../../../../engine/series/promql/name-scheme.ts";
import { StoredSampleSource } from "../../../../engine/series/promql/stored-sample-source.ts";
import { compileCachedRegex } from "../../../../influxql/select/plan/evaluate.ts";
import {
  measurementsOfMetric,
  nameLabel,
} from "../../../../models/series/catalog/metric-mapping.ts";
import type { LabelMatcher } from "../../../../promql/labels.ts";
import { buildQuery } from "../read-series.ts";
import type { QueryTarget } from "../read-series.ts";
import type { RemoteReadQuery } from "./messages.ts";
import { encodeReadResponse } from "./read-response.ts";

/** A metric that more measurements could hold needs the permission to read all measurements. */
const CANDIDATES_MAX = 64;

const operators = ["=", "!=", "=~", "!~"] as const;

/** Returns the encoded ReadResponse. Rejects with the query's error, or with TOO_LARGE. */
export async function answerReadQuery(
  query: RemoteReadQuery,
  target: QueryTarget,
): Promise<Buffer> {
  const { database, request, backend } = target;
  const { caller, client, signal, headers } = request;
  const matchers = query.matchers.map(compileMatcher);
  authorizeAsSelect(matchers, target);
  const reader = backend.access.authorizeMetrics(caller, { database, client });
  // Prometheus 2 rejects a whole response if a name has a character such as a dot.
  const scheme = /^Prometheus\/[12]\./.test(String(headers["user-agent"]))
    ? escapedNames
    : storedNames;
  const shown = matchers.map(
    ({ name, operator, value }) => name + operator + JSON.stringify(value),
  );
  const text = `read {${shown.join(",")}}`;
  const scope = { ...reader, text, database, policy: request.query.get("rp"), signal };
  const responses = backend.queries.promql.run(scope, {
    names: () => scheme,
    async read(context) {
      const series = new StoredSampleSource(context).select(matchers, query);
      return [await encodeReadResponse(series, context.pacer)];
    },
  });
  let response: Buffer = Buffer.alloc(0);
  for await (const only of responses) response = only;
  return response;
}

function compileMatcher({ type, name, value }: RemoteReadQuery["matchers"][number]): LabelMatcher {
  const operator = operators[type];
  if (operator === undefined) {
    throw new CronosError("INVALID_ARGUMENT", `Invalid matcher type ${type}: expected 0 to 3`);
  }
  const pattern = operator.endsWith("~") ? compilePattern(value) : undefined;
  const isPositive = operator.startsWith("=");
  const matches = (text: string) => (pattern?.test(text) ?? text === value) === isPositive;
  return { name, operator, value, matches, literals: pattern ? undefined : [value] };
}

/** Unlike the patterns of PromQL, those of remote read are limited only by the request's size. */
function compilePattern(source: string) {
  const pattern = tryOrUndefined(() => compileCachedRegex(`^(?s:${source})$`));
  if (pattern === undefined) throw invalidArgumentError("regular expression", source, "RE2 syntax");
  return pattern;
}

/** As in InfluxQL, an API key with a pattern must name a measurement that it may read. */
function authorizeAsSelect(
  matchers: readonly LabelMatcher[],
  { database, request, backend }: QueryTarget,
): void {
  const { caller, client } = request;
  const pattern = caller === "nobody" ? undefined : caller.pattern;
  const candidates = candidatesOf(matchers);
  const name = candidates.find((each) => pattern?.matches(each)) ?? candidates[0];
  const { statements } = buildQuery((literal) => {
    return [`SELECT value FROM ${name === undefined ? "/.*/" : literal("identifier", name)}`];
  });
  backend.access.authorizeQuery(caller, statements, { database, client });
}

/** Returns the measurements that can hold the metric, or none if any measurement can. */
function candidatesOf(matchers: readonly LabelMatcher[]): string[] {
  const exact = matchers.find(({ name, operator }) => name === nameLabel && operator === "=");
  const names: string[] = [];
  for (const name of exact === undefined ? [] : measurementsOfMetric(exact.value)) {
    if (names.push(name) > CANDIDATES_MAX) return [];
  }
  return names;
}
