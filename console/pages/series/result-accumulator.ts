/** Accumulates the chunks of a query result, up to the amount that a page can display. */
import type { StatementResult, Series, SeriesValue } from "../../api/series-results.ts";

export const SERIES_MAX = 50;
export const ROWS_MAX = 100_000;
const POINTS_MAX = 1000;

export interface SeriesRows extends Series {
  readonly values: (readonly SeriesValue[])[];
}

export interface LiveUpdateOptions {
  /** Rows older than this time are discarded. */
  readonly from: number;
  readonly hasWindows: boolean;
}

export class ResultAccumulator {
  readonly #series = new Map<string, SeriesRows>();
  readonly messages = new Set<string>();
  rows = 0;
  /** The limit that truncated the result, if any. */
  cut: "series" | "rows" | undefined;

  get series(): SeriesRows[] {
    return [...this.#series.values()];
  }

  add(result: StatementResult): void {
    for (const part of this.#partsOf(result)) {
      const taken = part.values.slice(0, ROWS_MAX - this.rows);
      if (taken.length < part.values.length) this.cut = "rows";
      for (const row of taken) part.into.values.push(row);
      this.rows += taken.length;
    }
  }

  /**
   * Merges a result from a live query. A repeated time window replaces its earlier row, whereas raw
   * points may share a timestamp.
   */
  update(result: StatementResult, { from, hasWindows }: LiveUpdateOptions): void {
    for (const { into, values } of this.#partsOf(result)) {
      const replaced = new Set(hasWindows ? values.map(([time]) => time) : []);
      const all = [...into.values.filter(([time]) => !replaced.has(time)), ...values]
        .filter(([time]) => Number(time) >= from)
        .sort(([a], [b]) => Number(a) - Number(b));
      const kept = all.slice(Math.max(all.length - into.values.length - (ROWS_MAX - this.rows), 0));
      this.rows += kept.length - into.values.length;
      into.values.length = 0;
      for (const row of kept) into.values.push(row);
    }
  }

  *#partsOf({ statement_id: statement = 0, series = [], messages = [] }: StatementResult) {
    for (const { text } of messages) this.messages.add(text);
    for (const { values = [], ...head } of series) {
      const key = JSON.stringify([statement, head.name, head.tags, head.columns]);
      if (!this.#series.has(key) && this.#series.size === SERIES_MAX) this.cut = "series";
      else {
        const into = this.#series.get(key) ?? { ...head, values: [] };
        this.#series.set(key, into);
        yield { into, values };
      }
    }
  }
}

export function seriesLabel({ name, tags = {} }: Series): string {
  return [name, ...Object.entries(tags).map(([key, value]) => `${key}=${value}`)]
    .filter(Boolean)
    .join(" ");
}

/** Returns a chart line for each numeric column of each series. */
export function chartLinesOf(all: readonly SeriesRows[]) {
  const timed = all.filter(({ columns }) => columns[0] === "time");
  const lines = timed.flatMap((series) => {
    const rows = series.values.toSorted((a, b) => Number(a[0]) - Number(b[0]));
    return series.columns.flatMap((column, at) => {
      if (at === 0 || !rows.some((row) => typeof row[at] === "number")) return [];
      const points = downsample(
        rows.map((row) => [Number(row[0]), typeof row[at] === "number" ? row[at] : null]),
      );
      return [
        {
          label: `${seriesLabel(series)} ${column}`,
          times: points.map(([time]) => time),
          values: points.map(([, value]) => value),
        },
      ];
    });
  });
  return lines.slice(0, SERIES_MAX);
}

type Point = readonly [time: number, value: number | null];

/** Downsamples points to the minimum and maximum of each interval, which preserves spikes. */
function downsample(points: readonly Point[]): readonly Point[] {
  if (points.length <= POINTS_MAX) return points;
  const length = Math.ceil(points.length / (POINTS_MAX / 2));
  return Array.from({ length: Math.ceil(points.length / length) }, (_, at) => {
    const stretch = points.slice(at * length, (at + 1) * length);
    const sorted = stretch
      .filter(([, value]) => value !== null)
      .sort((a, b) => Number(a[1]) - Number(b[1]));
    const ends = stretch.filter((point) => point === sorted[0] || point === sorted.at(-1));
    return ends.length > 0 ? ends : stretch.slice(0, 1);
  }).flat();
}
