/** Implements `promql`: an instant query, or a range query if it has a start. */
import type { ParsedArguments } from "../arguments.ts";
import { usageError } from "../failures.ts";
import type { SeriesResponse } from "../responses.ts";
import { SeriesTablePrinter } from "../series-table-printer.ts";
import type { CommandContext } from "../session.ts";

/** Without `every`, a series fits on a screen. */
const STEPS = 20;

type Sample = readonly [seconds: number, value: string];

interface ResultSeries {
  readonly metric: Readonly<Record<string, string>>;
  readonly value?: Sample;
  readonly values?: readonly Sample[];
}

interface PromqlResponse {
  readonly data:
    | { readonly resultType: "scalar" | "string"; readonly result: Sample }
    | { readonly resultType: "vector" | "matrix"; readonly result: readonly ResultSeries[] };
  readonly warnings?: readonly string[];
  readonly infos?: readonly string[];
}

export async function promql(run: CommandContext, given: ParsedArguments): Promise<void> {
  const { link, database } = run.session;
  if (database === undefined)
    throw usageError("promql needs a database: run use NAME first, or pass --db NAME");
  const body = new URLSearchParams({ query: given.required("query"), ...timesOf(given) });
  const endpoint = body.has("step") ? "query_range" : "query";
  const path = `/prometheus/${encodeURIComponent(database)}/api/v1/${endpoint}`;
  const response = await link.json<PromqlResponse>({
    method: "POST",
    path,
    body,
    signal: run.signal,
  });
  const { data, warnings = [], infos = [] } = response;
  const hasHeadings = data.resultType === "matrix" && run.format === "table";
  const all = seriesOf(data);
  const series = hasHeadings ? all.map(tableOfSeries) : oneTable(all);
  const tables = new SeriesTablePrinter(run);
  await tables.add({ series, messages: [...warnings, ...infos].map((text) => ({ text })) });
  if (tables.isEmpty && run.format === "table") await run.screen.print(["No series"]);
}

function timesOf(given: ParsedArguments): Record<string, string> {
  const seconds = (ms: number): string => String(ms / 1000);
  const to = given.number("to");
  const last = given.number("last");
  const end = to ?? Date.now();
  const start = last === undefined ? given.number("from") : end - last;
  if (start === undefined) {
    if (given.has("every")) throw usageError("every needs a range: add last DURATION or from TIME");
    return to === undefined ? {} : { time: seconds(to) };
  }
  const step = given.number("every") ?? Math.max(1, Math.floor((end - start) / STEPS));
  return { start: seconds(start), end: seconds(end), step: seconds(step) };
}

function seriesOf(data: PromqlResponse["data"]): readonly ResultSeries[] {
  switch (data.resultType) {
    case "scalar":
    case "string":
      return [{ metric: {}, value: data.result }];
    default:
      return data.result;
  }
}

/** NaN and the infinities stay text, because JSON has no such numbers. */
function rowsOf({ value, values = value ? [value] : [] }: ResultSeries): (string | number)[][] {
  return values.map(([seconds, text]) => [
    new Date(Math.round(seconds * 1000)).toISOString().replace(".000Z", "Z"),
    text !== "" && Number.isFinite(Number(text)) ? Number(text) : text,
  ]);
}

function tableOfSeries(series: ResultSeries): SeriesResponse {
  const { __name__: name = "", ...tags } = series.metric;
  return { name, tags, columns: ["time", "value"], values: rowsOf(series) };
}

/** Gives each label a column, so that CSV has one header. The metric's name is one if it varies. */
function oneTable(all: readonly ResultSeries[]): SeriesResponse[] {
  if (all.length === 0) return [];
  const labels = new Set(all.flatMap(({ metric }) => Object.keys(metric)));
  const [name = "", ...otherNames] = new Set(all.map(({ metric }) => metric["__name__"]));
  if (otherNames.length === 0) labels.delete("__name__");
  const columns = [...labels].sort();
  const values = all.flatMap((series) => {
    const own = new Map(Object.entries(series.metric));
    return rowsOf(series).map((row) => [...columns.map((key) => own.get(key) ?? null), ...row]);
  });
  return [
    { name: otherNames.length === 0 ? name : "", columns: [...columns, "time", "value"], values },
  ];
}
