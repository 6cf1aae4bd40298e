/** Runs the query of a rule, in PromQL or InfluxQL, and returns one sample for each series. */
import type { CancelSignal } from "../../../base/cancellation.ts";
import { CronosError } from "../../../base/errors.ts";
import type { SelectStatement } from "../../../influxql/ast.ts";
import { parseQuery } from "../../../influxql/parse.ts";
import type { Labels } from "../../../promql/labels.ts";
import { parsePromql } from "../../../promql/parse.ts";
import { measurementsReadBy } from "../access/series-privileges.ts";
import type { PromqlService } from "../promql/promql-service.ts";
import type { QueryResultItem, ResultSeries } from "../results/query-result.ts";
import { sortLabels } from "./rule-rows.ts";

export interface RuleSample {
  readonly labels: Labels;
  readonly value: number;
}

export interface RuleQueryRequest {
  readonly text: string;
  readonly database: string;
  /** The evaluation time in Unix ms, which is also the value of now(). */
  readonly time: number;
  readonly seriesMax: number;
  readonly signal: CancelSignal;
}

export interface RuleQueryServices {
  readonly promql: PromqlService["evaluate"];
  select(statement: SelectStatement, request: RuleQueryRequest): AsyncIterable<QueryResultItem>;
}

/** Returns undefined for PromQL. Throws INVALID_ARGUMENT unless a rule can use the query. */
export function parseRuleQuery(text: string): SelectStatement | undefined {
  if (!/^\s*select\s/i.test(text)) {
    const expression = parsePromql(text);
    if (["vector", "scalar"].includes(expression.type)) return undefined;
    throw new CronosError("INVALID_ARGUMENT", "expected an instant vector or a scalar");
  }
  const [select, second] = parseQuery(text);
  if (select?.kind !== "select" || select.into !== undefined || second !== undefined)
    throw new CronosError("INVALID_ARGUMENT", "expected one SELECT without INTO");
  // The author's permissions are checked only for the rule's database, which may also be renamed.
  const named = measurementsReadBy(select)?.find(({ database }) => database !== "");
  if (named === undefined) return select;
  const expected = "expected measurements without a database: a rule reads its own";
  throw new CronosError("INVALID_ARGUMENT", `found database ${named.database}, ${expected}`);
}

export async function runRuleQuery(
  services: RuleQueryServices,
  request: RuleQueryRequest,
): Promise<RuleSample[]> {
  const select = parseRuleQuery(request.text);
  if (select !== undefined) return newestSamples(services.select(select, request), request);
  const range = { start: request.time, end: request.time, stepMs: 0 };
  const result = await services.promql({ ...request, range });
  if (!("series" in result)) return [{ labels: [], value: Number(result.value) }];
  checkSeriesCount(result.series.length, request);
  return result.series.map(({ labels, values }) => ({ labels, value: Number(values[0]) }));
}

async function newestSamples(
  items: AsyncIterable<QueryResultItem>,
  request: RuleQueryRequest,
): Promise<RuleSample[]> {
  const samples = new Map<string, RuleSample & { readonly time: bigint }>();
  for await (const item of items) {
    if (item.kind === "end") {
      if (item.error === undefined) continue;
      throw new CronosError(item.code ?? "INVALID_ARGUMENT", item.error);
    }
    const { name, tags, rows } = item.series;
    const key = JSON.stringify([name, tags]);
    const labels = sortLabels(tags);
    for (const [time, ...cells] of rows) {
      const value = valueOfRow(cells);
      if (value === undefined || typeof time !== "bigint") continue;
      if (time >= (samples.get(key)?.time ?? time)) samples.set(key, { labels, value, time });
    }
    checkSeriesCount(samples.size, request);
  }
  return [...samples.values()];
}

/** Returns the first number or boolean, 1 if there are only strings, and nothing for only nulls. */
function valueOfRow(cells: ResultSeries["rows"][number]): number | undefined {
  const present = cells.filter((cell) => cell !== null);
  if (present.length === 0) return undefined;
  return Number(present.find((cell) => typeof cell !== "string") ?? 1);
}

function checkSeriesCount(count: number, { seriesMax }: RuleQueryRequest): void {
  if (count > seriesMax)
    throw new CronosError("TOO_LARGE", `Query exceeds the limit of ${seriesMax} series`);
}
