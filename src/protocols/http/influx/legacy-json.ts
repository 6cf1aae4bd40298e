/**
 * Encodes query results in the format of InfluxDB 0.8: an array of series whose rows are arrays.
 *
 *   [{"name":"cpu","columns":["time","sequence_number","value"],"points":[[1500000000000,1,0.5]]}]
 *
 * GROUP BY tags become extra columns at the end. `sequence_number` is always 1, because a series
 * has only one point per timestamp.
 */
import type { QueryResultItem, ResultSeries } from "../../../engine/series/results/query-result.ts";
import { encodeCellJson, quoteJsonStringLikeGo } from "./encode-json.ts";

export interface LegacyJsonOptions {
  /** The time unit in nanoseconds. */
  readonly unit: bigint;
  /** Whether rows are points, which have a sequence number. */
  readonly isOfPoints: boolean;
}

export async function* encodeLegacyJson(
  events: AsyncIterable<QueryResultItem>,
  form: LegacyJsonOptions,
): AsyncGenerator<string, void, undefined> {
  let before = "[";
  let isOpen = false;
  for await (const event of events) {
    if (event.kind === "end") continue;
    const { series } = event;
    const rows = series.rows.map((row) => rowText(row, series, form)).join(",");
    yield isOpen ? `,${rows}` : `${before}${headText(series, form)}${rows}`;
    isOpen = series.isPartial;
    if (!isOpen) yield "]}";
    before = ",";
  }
  yield before === "[" ? "[]" : "]";
}

/**
 * Returns whether the first column is the time. Results without it, such as lists of names, are
 * given the time 0.
 */
function hasTime({ types }: ResultSeries): boolean {
  return types[0] === "time";
}

function headText(series: ResultSeries, { isOfPoints }: LegacyJsonOptions): string {
  const { name, columns, tags } = series;
  const named = hasTime(series) ? columns.slice(1) : columns;
  const sequence = isOfPoints ? ["sequence_number"] : [];
  const all = ["time", ...sequence, ...named, ...tags.map(([key]) => key)];
  const title = name === "measurements" && !hasTime(series) ? "list_series_result" : name;
  return `{"name":${quoteJsonStringLikeGo(title)},"columns":[${all.map(quoteJsonStringLikeGo).join(",")}],"points":[`;
}

function rowText(
  row: ResultSeries["rows"][number],
  series: ResultSeries,
  { unit, isOfPoints }: LegacyJsonOptions,
): string {
  const [time] = row;
  const isTimed = hasTime(series);
  const cells = (isTimed ? row.slice(1) : row).map((cell) => encodeCellJson(cell ?? null));
  const at = isTimed && typeof time === "bigint" ? String(time / unit) : "0";
  const sequence = isOfPoints ? ["1"] : [];
  const tags = series.tags.map(([, value]) => quoteJsonStringLikeGo(value));
  return `[${[at, ...sequence, ...cells, ...tags].join(",")}]`;
}
