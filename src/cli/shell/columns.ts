/**
 * Defines the common column types, and prints a command's result as a list or as a single outcome.
 */
import { formatGroupedCount, humanDuration, timeText } from "./human-readable.ts";
import { escapeBytes, toTerminalSafeJson, escapeTerminalLine } from "./safe-text.ts";
import { TablePrinter } from "./table.ts";
import type { Column, OutputContext } from "./table.ts";
import { RFC3339_TIME_MS_MAX } from "./parse-user-time.ts";

type Accessor<Row, Value> = (row: Row) => Value | undefined;

export function textColumn<Row>(name: string, value: Accessor<Row, string>): Column<Row> {
  return { name, value };
}

export function countColumn<Row>(name: string, value: Accessor<Row, number>): Column<Row> {
  return {
    name,
    value,
    shown: (row) => formatOptional(value(row), formatGroupedCount),
    isRight: true,
  };
}

export function timeColumn<Row>(name: string, timeOf: Accessor<Row, number>): Column<Row> {
  return {
    name,
    value(row) {
      const time = timeOf(row);
      return time === undefined || time > RFC3339_TIME_MS_MAX
        ? time
        : { time: new Date(time).toISOString() };
    },
    shown: (row, zone) => formatOptional(timeOf(row), (time) => timeText(time, zone)),
  };
}

/**
 * Creates a column that shows the elapsed time in tables, and the timestamp in the other formats.
 */
export function ageColumn<Row>(name: string, timeOf: Accessor<Row, number>): Column<Row> {
  const shown = (row: Row): string =>
    formatOptional(timeOf(row), (time) => humanDuration(Date.now() - time));
  return { ...timeColumn(name, timeOf), shown, isRight: true };
}

export function formatOptional<Value>(
  value: Value | undefined,
  textOf: (value: Value) => string,
): string {
  return value === undefined ? "" : textOf(value);
}

export function payloadText(event: { payload?: string; payloadBase64?: string }): string {
  return event.payload ?? escapeBytes(Buffer.from(event.payloadBase64 ?? "", "base64"));
}

export function tagsText(tags: Readonly<Record<string, string>> = {}): string {
  return Object.entries(tags)
    .map((pair) => pair.join("="))
    .join(" ");
}

export interface PagedList<Row> {
  readonly columns: readonly Column<Row>[];
  readonly pages: Iterable<readonly Row[]> | AsyncIterable<readonly Row[]>;
  /** Converts a row for JSON output. By default, the row is printed as it is. */
  readonly jsonOf?: (row: Row) => unknown;
  /** The message to print in table format if there are no rows. */
  readonly empty: string;
}

/** Prints a paged list. Each page is fetched only after the previous page has been written. */
export async function printList<Row>(view: OutputContext, list: PagedList<Row>): Promise<void> {
  const table = new TablePrinter(view, list.columns, list.jsonOf);
  for await (const rows of list.pages) await table.add(rows);
  if (table.count === 0 && view.format === "table")
    await view.screen.print([escapeTerminalLine(list.empty)]);
}

/**
 * Prints the result of a change: the server's response in JSON format, or `sentence` in any other
 * format.
 */
export function printJsonOrSentence(
  view: OutputContext,
  answer: object,
  sentence: string,
): Promise<void> {
  return view.screen.print([
    view.format === "json" ? toTerminalSafeJson(answer) : escapeTerminalLine(sentence),
  ]);
}
