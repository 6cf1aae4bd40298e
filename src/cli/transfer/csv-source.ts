/** The rows of a table as documents, with the names of its header. */
import { CronosError, toCronosError } from "../../base/errors.ts";
import type { BsonValue } from "../../bson/types.ts";
import { readCell } from "./cell-values.ts";
import { cellValue, csvColumns, isDayNumber } from "./csv-columns.ts";
import type { ColumnOptions, CsvColumn } from "./csv-columns.ts";
import { csvHeader } from "./csv-header.ts";
import type { CsvHeader, HeaderOptions } from "./csv-header.ts";
import { CsvRows } from "./csv-rows.ts";
import type { CsvRow } from "./csv-rows.ts";
import { sampled } from "./source-rows.ts";
import type { RefusedRow, Rows, SourceRow } from "./source-rows.ts";

export interface CsvOptions extends HeaderOptions, ColumnOptions {
  /** Columns that flags name. One that is written in another letter case gets this name. */
  readonly named?: readonly string[];
  /** Told to the user. */
  readonly note: (text: string) => void;
}

export async function* csvSource(text: AsyncIterable<string>, options: CsvOptions): Rows {
  const { sample, isWhole, rest } = await sampled(text);
  const ended = isWhole && !/[\r\n]$/.test(sample) ? `${sample}\n` : sample;
  const header = csvHeader(ended, options);
  if (header.line > 1 && !/^sep=/i.test(sample)) {
    options.note(`The names of the columns are in line ${header.line}`);
  }
  if (header.line > 0 && options.columns !== undefined) {
    options.note(`Line ${header.line} has names, which --columns replaces`);
  }
  const rows = new CsvRows(header.delimiter);
  const first = [...rows.read(ended, isWhole)].filter(({ line }) => line > header.line);
  const reader = readerOf(header, first, options);
  yield* reader(first);
  if (isWhole) return;
  for await (const part of rest) yield* reader(rows.read(part));
  yield* reader(rows.read("", true));
}

function readerOf(header: CsvHeader, first: readonly CsvRow[], options: CsvOptions) {
  const { delimiter } = header;
  const names = header.names.map((name) => name ?? "");
  for (const name of options.named ?? []) names[columnOf(name, names)] = name;
  const given = Array.from(options.types ?? []);
  const types = new Map(given.map(([name, type]) => [names[columnOf(name, names)] ?? name, type]));
  const cells = names.map((_, at) => first.map((row) => row.cells[at] ?? ""));
  const columns = csvColumns(names, cells, { ...options, delimiter, types });
  for (const [at, column] of columns.entries()) noteDoubts(column, cells[at] ?? [], options.note);
  const named = columns.map((column, at) => (header.names[at] === undefined ? undefined : column));
  let hasEmpty = false;
  return function* (rows: Iterable<CsvRow>): Generator<SourceRow | RefusedRow, void, undefined> {
    for (const row of rows) {
      if (row.cells.every((cell) => cell === "")) continue;
      try {
        const document = documentOf(row, named);
        if (document.size > 0) yield { line: row.line, document };
        else if (!hasEmpty) options.note(`Rows without a value are left out, as line ${row.line}`);
        hasEmpty ||= document.size === 0;
      } catch (error) {
        yield { line: row.line, reason: toCronosError(error).message };
      }
    }
  };
}

/** Where the column is that a flag names: as it is written, or else in any letter case. */
function columnOf(name: string, names: readonly string[]): number {
  if (names.includes(name)) return names.indexOf(name);
  const [alike, ...more] = names.filter((each) => each.toLowerCase() === name.toLowerCase());
  if (alike !== undefined && more.length === 0) return names.indexOf(alike);
  const found = names.filter((each) => each !== "").join(", ");
  throw new CronosError("INVALID_ARGUMENT", `No column ${name}: there are ${found}`);
}

/** Undefined: a column without a name. */
type NamedColumns = readonly (CsvColumn | undefined)[];

function documentOf({ cells }: CsvRow, columns: NamedColumns): Map<string, BsonValue> {
  const document = new Map<string, BsonValue>();
  if (cells.length < columns.length && cells.length < lastNamed(columns)) {
    throw new Error(`it has ${cells.length} cells, and the header ${columns.length}`);
  }
  for (const [at, cell] of cells.entries()) {
    const column = columns[at];
    if (column === undefined) {
      if (cell === "") continue;
      throw new Error(`${cell} is in column ${at + 1}, which has no name`);
    }
    const value = cellValue(cell, column);
    if (value !== undefined) document.set(column.name, value);
  }
  return document;
}

function lastNamed(columns: NamedColumns): number {
  return columns.findLastIndex((column) => column !== undefined) + 1;
}

const withUnit = /^(?:[$€£¥]|[A-Z]{3} )?\s?-?[\d.,]+\s?(?:[%€$£¥°℃]|[a-zA-Zµ]{1,4}[²³]?)?$/;

const dateNames = /date|datum|fecha|day|joined|born|created|updated|time/i;

/** What is read in one way and may be meant in another must not go unseen. */
function noteDoubts(
  { name, holds, type, form }: CsvColumn,
  cells: readonly string[],
  note: (text: string) => void,
): void {
  const filled = cells.filter((cell) => cell !== "");
  const [example] = filled;
  if (example === undefined || type !== undefined) return;
  const hasUnits = filled.every((cell) => withUnit.test(cell)) && /[^\d.,-]/.test(example);
  if (holds === "text" && hasUnits) {
    note(`Column ${name} is stored as text, because its values have units: ${example}`);
  }
  if (filled.every((cell) => cell === "t" || cell === "f") && filled.includes("t")) {
    note(`${name} is stored as text. If t and f are true and false, say --types '${name}=boolean'`);
  }
  const isDays = filled.every((cell) => {
    const reading = readCell(cell, form);
    return reading !== undefined && "value" in reading && isDayNumber(reading.value);
  });
  if (!isDays || !dateNames.test(name)) return;
  note(
    `${name} has numbers. If ${example} is the day of a spreadsheet, say --types '${name}=date'`,
  );
}
