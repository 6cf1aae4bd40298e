/** Runs a PromQL range query, and returns its series in the form of an InfluxQL result. */
import type { InfluxQuery } from "./influxql.ts";
import { ApiError, request, serverUrl } from "./request.ts";
import type { StatementResult } from "./series-results.ts";

export interface PromqlRange {
  readonly from: number;
  readonly to: number;
  readonly stepMs: number;
}

interface RangeResponse {
  readonly data: {
    readonly result: readonly {
      readonly metric: Readonly<Record<string, string>>;
      readonly values: readonly (readonly [seconds: number, value: string])[];
    }[];
  };
  readonly warnings?: readonly string[];
  readonly infos?: readonly string[];
}

export async function* promqlResults(
  { text, database, signal }: InfluxQuery,
  { from, to, stepMs, limit }: PromqlRange & { readonly limit: number },
): AsyncGenerator<StatementResult> {
  if (!database) throw new ApiError("", "PromQL needs a database");
  // The last step is at the end of the range, so that it has the newest samples.
  const start = from + ((to - from) % stepMs);
  const body = new URLSearchParams({ query: text, limit: String(limit) });
  for (const [name, ms] of Object.entries({ start, end: to, step: stepMs }))
    body.set(name, String(ms / 1000));
  const url = serverUrl(`/prometheus/${encodeURIComponent(database)}/api/v1/query_range`);
  const response = await request(url, { method: "POST", body, signal: signal ?? null });
  const { data, warnings = [], infos = [] }: RangeResponse = await response.json();
  const series = data.result.map(({ metric: { __name__: name = "", ...tags }, values }) => {
    const rows = values.flatMap(([seconds, value], at) => {
      const time = Math.round(seconds * 1000);
      const row = [time, Number.isFinite(Number(value)) ? Number(value) : value];
      // Without an empty row, the chart would draw a line across an outage.
      const hasGap = (values[at + 1]?.[0] ?? seconds) * 1000 - time > 1.5 * stepMs;
      return hasGap ? [row, [time + stepMs, null]] : [row];
    });
    return { name, tags, columns: ["time", "value"], values: rows };
  });
  yield { series, messages: [...warnings, ...infos].map((each) => ({ text: each })) };
}
