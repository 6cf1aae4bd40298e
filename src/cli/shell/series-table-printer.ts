/**
 * Prints InfluxQL results as their chunks arrive. The table format prints one table per series,
 * headed by its name and tags. In other formats, and in streams where series are interleaved, the
 * name and tags are columns of each row.
 */
import type { StatementResponse, SeriesResponse } from "./responses.ts";
import { tagsText } from "./columns.ts";
import { timeText } from "./human-readable.ts";
import { escapeTerminalLine } from "./safe-text.ts";
import { TablePrinter } from "./table.ts";
import type { Column, OutputContext } from "./table.ts";
import type { ShellTimeZone } from "./zone.ts";

type Row = NonNullable<SeriesResponse["values"]>[number];

const rfc3339 = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(?:Z|[+-]\d\d:\d\d)$/;
const textOrLarge = /"[^"\\]*(?:\\.[^"\\]*)*"|(?<=[,[])(-?\d{16,})(?=[,\]])/g;

export class SeriesTablePrinter {
  readonly #view: OutputContext;
  readonly #hasHeadings: boolean;
  /**
   * Identifies the columns and heading of the current table. A new table starts when they change.
   */
  #shape = "";
  #table: TablePrinter<Row> | undefined;

  constructor(view: OutputContext, { isStream = false } = {}) {
    this.#view = view;
    this.#hasHeadings = view.format === "table" && !isStream;
  }

  get isEmpty(): boolean {
    return this.#table === undefined;
  }

  async add({
    statement_id: statement,
    series = [],
    messages = [],
  }: StatementResponse): Promise<void> {
    for (const { text } of messages) this.#view.screen.note(escapeTerminalLine(text));
    for (const each of series) await this.#addSeries(each, statement);
  }

  async #addSeries(series: SeriesResponse, statement: number | undefined): Promise<void> {
    const { name = "", tags = {}, columns = [], values = [] } = series;
    const heading = `${name} ${tagsText(tags)}`.trim();
    const own = this.#hasHeadings ? [] : [["series", name] as const, ...Object.entries(tags)];
    const names = [...own.map(([key]) => key), ...columns];
    const rows = values.map((row) => [...own.map(([, value]) => value), ...row]);
    const shape = JSON.stringify([names, this.#hasHeadings && [statement, name, tags]]);
    if (this.#table === undefined || shape !== this.#shape) {
      if (this.#hasHeadings) {
        const lines = [
          ...(this.isEmpty ? [] : [""]),
          ...(heading ? [escapeTerminalLine(heading)] : []),
        ];
        await this.#view.screen.print(lines, "dim");
      }
      const keys = distinct(names);
      const objectOf = (row: Row): object =>
        Object.fromEntries(keys.map((key, at) => [key, row[at]]));
      const all = names.map((key, at) => columnOf(key, at, rows));
      this.#table = new TablePrinter(this.#view, all, objectOf);
      this.#shape = shape;
    }
    await this.#table.add(rows);
  }
}

/**
 * Like JSON.parse(), but returns large integers in arrays as bigints so that no digits are lost.
 */
export function parseJsonWithBigints(text: string): unknown {
  if (!/[,[]-?\d{16,}[,\]]/.test(text)) return JSON.parse(text);
  // Wrap each large integer in a marker object. This is unambiguous because rows never contain
  // objects.
  const marked = text.replace(textOrLarge, (all, digits?: string) => {
    return digits === undefined ? all : `{"":"${digits}"}`;
  });
  return JSON.parse(marked, (_, value: unknown) => {
    const isMarked = typeof value === "object" && value !== null && "" in value;
    return isMarked ? BigInt(String(value[""])) : value;
  });
}

function columnOf(name: string, at: number, rows: readonly Row[]): Column<Row> {
  const timeIn = (row: Row): string | undefined => {
    const value = row[at];
    return name === "time" && typeof value === "string" && rfc3339.test(value) ? value : undefined;
  };
  return {
    name,
    value(row) {
      const time = timeIn(row);
      return time === undefined ? (row[at] ?? undefined) : { time };
    },
    shown(row, zone) {
      const time = timeIn(row);
      return time === undefined ? String(row[at] ?? "") : exactTimeText(time, zone);
    },
    isRight: rows.some((row) => typeof row[at] === "number" || typeof row[at] === "bigint"),
  };
}

function exactTimeText(time: string, zone: ShellTimeZone): string {
  return timeText(Date.parse(time), zone) + (rfc3339.exec(time)?.[1] ?? "");
}

/** Makes column names unique by prefixing underscores to all but the last of each duplicate. */
function distinct(names: readonly string[]): string[] {
  return names.map((name, at) => {
    const later = names.slice(at + 1).filter((other) => other === name);
    return "_".repeat(later.length) + name;
  });
}
