/** The kinds of columns that lists have, and the two shapes of a word's result. */
import { countText, spanText, timeText } from "./people-text.ts";
import { bytesText, safeJson, safeLine } from "./safe-text.ts";
import { Table } from "./table.ts";
import type { Column, View } from "./table.ts";
import { TIME_MAX } from "./typed-time.ts";

type Of<Row, Value> = (row: Row) => Value | undefined;

export function textColumn<Row>(name: string, value: Of<Row, string>): Column<Row> {
  return { name, value };
}

export function countColumn<Row>(name: string, value: Of<Row, number>): Column<Row> {
  return { name, value, shown: (row) => textIf(value(row), countText), isRight: true };
}

export function timeColumn<Row>(name: string, timeOf: Of<Row, number>): Column<Row> {
  return {
    name,
    value(row) {
      const time = timeOf(row);
      return time === undefined || time > TIME_MAX ? time : { time: new Date(time).toISOString() };
    },
    shown: (row, zone) => textIf(timeOf(row), (time) => timeText(time, zone)),
  };
}

/** How long ago it was; for programs the time itself. */
export function ageColumn<Row>(name: string, timeOf: Of<Row, number>): Column<Row> {
  const shown = (row: Row): string => textIf(timeOf(row), (time) => spanText(Date.now() - time));
  return { ...timeColumn(name, timeOf), shown, isRight: true };
}

export function textIf<Value>(value: Value | undefined, textOf: (value: Value) => string): string {
  return value === undefined ? "" : textOf(value);
}

export function payloadText(event: { payload?: string; payloadBase64?: string }): string {
  return event.payload ?? bytesText(Buffer.from(event.payloadBase64 ?? "", "base64"));
}

export function tagsText(tags: Readonly<Record<string, string>> = {}): string {
  return Object.entries(tags)
    .map((pair) => pair.join("="))
    .join(" ");
}

export interface List<Row> {
  readonly columns: readonly Column<Row>[];
  readonly pages: Iterable<readonly Row[]> | AsyncIterable<readonly Row[]>;
  /** Default: the row itself. */
  readonly jsonOf?: (row: Row) => unknown;
  /** What people are told instead of no rows. */
  readonly empty: string;
}

/** The next page is asked for when the reader has taken the last one. */
export async function printList<Row>(view: View, list: List<Row>): Promise<void> {
  const table = new Table(view, list.columns, list.jsonOf);
  for await (const rows of list.pages) await table.add(rows);
  if (table.count === 0 && view.format === "table") await view.screen.print([safeLine(list.empty)]);
}

/** What was done: the server's answer as JSON, or else a sentence. */
export function printOutcome(view: View, answer: object, sentence: string): Promise<void> {
  return view.screen.print([view.format === "json" ? safeJson(answer) : safeLine(sentence)]);
}
