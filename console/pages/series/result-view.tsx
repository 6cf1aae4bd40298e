/** Shows the result of a time series query as a chart, a table or JSON. */
import { useMemo } from "preact/hooks";
import type { SeriesValue } from "../../api/series-results.ts";
import { Button, ToggleGroup } from "../../parts/button.tsx";
import { Chart } from "../../parts/chart.tsx";
import type { Line } from "../../parts/chart.tsx";
import { Code, EmptyState } from "../../parts/layout.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column } from "../../parts/table.tsx";
import { DISPLAY_BYTES_MAX } from "../../parts/value.tsx";
import { currentUrlWith, urlParam, replaceUrl } from "../../state/address.ts";
import { currentTime } from "../../state/clock.ts";
import { download } from "../../state/copy-and-download.ts";
import { formatCount, formatDuration, plural } from "../../text/numbers.ts";
import { formatTime } from "../../text/times.ts";
import { chartLinesOf, seriesLabel, ROWS_MAX, SERIES_MAX } from "./result-accumulator.ts";
import type { ResultAccumulator, SeriesRows } from "./result-accumulator.ts";
import type { QueryOutcome } from "./query-run.ts";

const cuts = {
  series: `These are the first ${SERIES_MAX} series: add a condition or SLIMIT.`,
  rows: `These are the first ${formatCount(ROWS_MAX)} rows: add a condition or GROUP BY time($step).`,
};

interface Props {
  readonly answer: ResultAccumulator;
  readonly outcome: QueryOutcome;
  /** Returns the current bounds of the time range. It is set only for live queries. */
  readonly liveEnds: (() => readonly number[]) | undefined;
}

export function QueryResultView({ answer, outcome, liveEnds }: Props) {
  const { series, rows, cut, messages } = answer;
  const lines = useMemo(() => chartLinesOf(series), [outcome]);
  const views = [
    ...(lines.some(({ times }) => times.length > 1) ? [["chart", "Chart"] as const] : []),
    ["table", "Table"],
    ["json", "JSON"],
  ] as const;
  const [view] = views.find(([name]) => name === urlParam("view")) ?? views[0] ?? [];
  return (
    <div class={outcome.isRunning || outcome.error ? "outdated" : undefined}>
      <div class="toolbar">
        <ToggleGroup
          label="Show as"
          options={views}
          value={view}
          onChange={(name) => replaceUrl(currentUrlWith({ view: name }))}
        />
        <span class="dim grow" role="status">
          {plural(series.length, "series", "series")}, {plural(rows, "row")},{" "}
          {formatDuration(outcome.tookMs ?? 0)}
        </span>
        <Button onClick={() => download("answer.json", [jsonOf(series, Infinity)])}>
          Download
        </Button>
      </div>
      {[...messages, ...(cut ? [cuts[cut]] : [])].map((text) => (
        <p class="note">{text}</p>
      ))}
      {rows === 0 ? (
        <EmptyState>Done. There are no rows.</EmptyState>
      ) : view === "chart" ? (
        <ResultChart lines={lines} outcome={outcome} liveEnds={liveEnds} />
      ) : view === "json" ? (
        <Code>{jsonOf(series, DISPLAY_BYTES_MAX)}</Code>
      ) : (
        <ResultTable series={series} />
      )}
    </div>
  );
}

function ResultChart({ lines, outcome, liveEnds }: Omit<Props, "answer"> & { lines: Line[] }) {
  // A live chart scrolls with the clock even while no points arrive.
  const ends = useMemo(
    () => liveEnds?.() ?? outcome.ends ?? [],
    [outcome, liveEnds && currentTime.value],
  );
  const label = "Line chart of the result; the Table view has the exact values";
  return <Chart label={label} lines={lines} includes={ends} height={340} />;
}

/** Formats series as JSON with one row per line, truncated to `lengthMax` characters. */
function jsonOf(series: readonly SeriesRows[], lengthMax: number): string {
  const parts = series.map(({ values, ...head }) => {
    const lines = values.slice(0, lengthMax / 8).map((row) => `    ${JSON.stringify(row)}`);
    return `  ${JSON.stringify(head).slice(0, -1)},"values":[\n${lines.join(",\n")}\n  ]}`;
  });
  const text = `[\n${parts.join(",\n")}\n]`;
  return text.length > lengthMax ? `${text.slice(0, lengthMax)}\n… Download for the rest.` : text;
}

type Row = readonly [SeriesRows, readonly SeriesValue[]];

function ResultTable({ series }: { readonly series: readonly SeriesRows[] }) {
  const rows = series.flatMap((each) => each.values.map((row): Row => [each, row]));
  const columns = [...new Set(series.flatMap((each) => each.columns))].map((title): Column<Row> => {
    const valueOf = ([of, row]: Row): SeriesValue => row[of.columns.indexOf(title)] ?? null;
    if (title === "time") return { title, cell: (row) => timeOf(valueOf(row)) };
    const isNumber = rows.slice(0, 100).some((row) => typeof valueOf(row) === "number");
    return {
      title,
      cell: (row) => String(valueOf(row) ?? ""),
      ...(isNumber && { kind: "number" }),
    };
  });
  return (
    <Table
      label="Result"
      kind="data"
      columns={[
        series.length > 1 && { title: "series", cell: ([of]: Row) => seriesLabel(of) },
        ...columns,
      ]}
      rows={rows}
    />
  );
}

function timeOf(value: SeriesValue) {
  if (typeof value !== "number") return value;
  const fraction = value % 1000 === 0 ? "" : new Date(value).toISOString().slice(-5, -1);
  return (
    <time title={new Date(value).toISOString()}>
      {formatTime(value, "full")}
      {fraction}
    </time>
  );
}
