/**
 * Reads the rows of a CSV table as documents, with field names from the header. A first pass reads
 * the whole table, so that each column gets a type that fits all its cells.
 */
import { CronosError, toCronosError } from "../../base/errors.ts";
import type { BsonValue } from "../../bson/types.ts";
import { unescapeSpreadsheetText } from "./spreadsheet-escape.ts";
import { NULL_CELL } from "./cell-values.ts";
import { ColumnProfile } from "./column-profile.ts";
import { inferCsvColumns } from "./column-types.ts";
import type { ColumnInferenceOptions } from "./column-types.ts";
import { formatCellForMessage } from "./conversions.ts";
import type { CellConversionListener } from "./conversions.ts";
import { pluralize } from "./pluralize.ts";
import { convertCell, isSpreadsheetDayNumber } from "./csv-columns.ts";
import type { ColumnType, CsvColumn } from "./csv-columns.ts";
import { detectCsvHeader, delimiterNames, parseSepDirective } from "./csv-header.ts";
import type { CsvHeader, HeaderOptions } from "./csv-header.ts";
import { CsvRowParser } from "./csv-rows.ts";
import type { CsvRow } from "./csv-rows.ts";
import { openInfluxTable } from "./influx-csv.ts";
import type { InfluxTable } from "./influx-csv.ts";
import { inferReadingColumns, isWordIn } from "./reading-columns.ts";
import { parseQuantity, ReadingProfile } from "./reading-profile.ts";
import { RepeatedHeaderFilter } from "./repeated-header.ts";
import { readTextSample } from "./source-rows.ts";
import type { RefusedRow, RowSource, SourceRow } from "./source-rows.ts";

/** The number of rows that are examined for hints about column types. */
const HINT_ROWS = 200;

export interface CsvOptions extends HeaderOptions, ColumnInferenceOptions {
  /**
   * The column names used in flags. A column that matches except for letter case is renamed to
   * match.
   */
  readonly named?: readonly string[];
  /** Default types for columns that are not listed in `types`. */
  readonly knownTypes?: ReadonlyMap<string, ColumnType> | undefined;
  /** If true, columns that are not listed in `types` are kept as text, exactly as written. */
  readonly isAllText?: boolean | undefined;
  /** The cell contents that stand for a missing value. */
  readonly missing?: readonly string[] | undefined;
  /** The measurement that receives the rows, if they become points. */
  readonly measurement?: string | undefined;
  /** Receives lines for the summary. */
  readonly note: (text: string) => void;
}

/**
 * Opens CSV input as a source of rows. Each call of `text` must read the input from its beginning.
 */
export async function openCsvSource(
  text: () => AsyncIterable<string>,
  given: CsvOptions,
): Promise<RowSource> {
  const sample = await readTextSample(text());
  const { knownTypes } = given;
  const influx = await influxTableOf(text, sample, given);
  const isPlain = given.isPlain === true || given.isAllText === true || influx?.version === 2;
  const options = { ...given, isPlain };
  if (influx !== undefined) {
    options.note(`Format: CSV of InfluxDB ${influx.version}`);
    options.decimal ??= ".";
    options.knownTypes = new Map([...influx.types, ...(knownTypes ?? [])]);
  }
  const header =
    influx === undefined
      ? detectCsvHeader(sample, options)
      : { delimiter: ",", line: 0, names: influx.names, titles: 0 };
  const tableRows = (note: CsvOptions["note"] = () => {}) => {
    return influx?.rows() ?? rowsOf(text(), header, { ...options, note });
  };
  const isStated = (influx ?? options.delimiter ?? parseSepDirective(sample)) !== undefined;
  const isGuessed = !isStated && header.names.length > 1;
  reportHeader(header, options);
  const names = header.names.map((name) => name ?? "");
  for (const name of options.named ?? []) names[columnOf(name, names)] = name;
  const types = typesOf(names, options);
  const { profiles, readings, first } = await profiled(tableRows(options.note), header, options);
  const inference = { ...options, delimiter: header.delimiter, types };
  const columns =
    options.isSeries === true
      ? inferReadingColumns(names, { profiles, readings }, inference)
      : inferCsvColumns(names, profiles, inference);
  const named = columns.map((column, at) => (header.names[at] === undefined ? undefined : column));
  const cellsOf = (at: number): string[] => first.map((row) => row.cells[at] ?? "");
  const stated = new Map(influx?.types);
  for (const { name, type, wordField } of columns) {
    if (wordField !== undefined) stated.set(wordField, "text");
    if (influx?.listsTags === true && type === "text" && !stated.has(name)) stated.set(name, type);
  }
  return {
    columns: new Map(named.flatMap((each) => (each === undefined ? [] : [[each.name, each]]))),
    stated,
    hints: columns.flatMap((each, at) => (types.has(each.name) ? [] : hintsOf(each, cellsOf(at)))),
    guessedDelimiter: isGuessed ? delimiterNames.get(header.delimiter) : undefined,
    async *read(count) {
      for await (const rows of tableRows()) {
        yield rows.map((row) => sourceRow(row, { header, columns: named, options, count }));
      }
    },
  };
}

async function influxTableOf(
  text: () => AsyncIterable<string>,
  sample: string,
  { measurement, columns, knownTypes = new Map(), named = [] }: CsvOptions,
): Promise<InfluxTable | undefined> {
  // A measurement with the tag `tags` or `name` keeps it, so that its series continue.
  if (measurement === undefined || columns !== undefined || knownTypes.get("tags") === "tag") {
    return undefined;
  }
  const keepsName = knownTypes.has("name") || named.some((name) => name.toLowerCase() === "name");
  return openInfluxTable(text, { sample, measurement, knownTypes, keepsName });
}

function reportHeader({ line, titles }: CsvHeader, { columns, note }: CsvOptions): void {
  if (titles > 0) {
    const above = titles === 1 ? "1 line above it is" : `${titles} lines above it are`;
    note(`The names of the columns are in line ${line}; ${above} left out`);
  }
  if (line > 0 && columns !== undefined) note(`Line ${line} has names, which --columns replaces`);
}

function typesOf(names: readonly string[], options: CsvOptions): Map<string, ColumnType> {
  const types = new Map(options.knownTypes);
  for (const name of options.isAllText === true ? names : []) types.set(name, "text");
  for (const [name, type] of options.types ?? []) {
    types.set(names[columnOf(name, names)] ?? name, type);
  }
  return types;
}

/** Returns the index of the named column, falling back to a case-insensitive match. */
function columnOf(name: string, names: readonly string[]): number {
  if (names.includes(name)) return names.indexOf(name);
  const [alike, ...more] = names.filter((each) => each.toLowerCase() === name.toLowerCase());
  if (alike !== undefined && more.length === 0) return names.indexOf(alike);
  const found = names.filter((each) => each !== "").join(", ");
  throw new CronosError("INVALID_ARGUMENT", `No column ${name}: there are ${found}`);
}

/** Yields batches of the non-empty rows below the header. */
async function* rowsOf(
  text: AsyncIterable<string>,
  header: CsvHeader,
  { isSeries = false, note }: CsvOptions,
): AsyncGenerator<CsvRow[], void, undefined> {
  const rows = new CsvRowParser(header.delimiter);
  let headers = new RepeatedHeaderFilter(
    header.names.map((name) => name ?? ""),
    isSeries,
  );
  const isData = (row: CsvRow): boolean => {
    // Flags may have replaced the names that the file repeats.
    if (row.line === header.line) headers = new RepeatedHeaderFilter(row.cells, isSeries);
    return row.line > header.line && row.cells.some((cell) => cell !== "") && headers.isData(row);
  };
  for await (const part of text) yield [...rows.read(part)].filter(isData);
  yield [...rows.read("", true)].filter(isData);
  if (headers.repeats > 0) note(`Left out: ${pluralize(headers.repeats, "rows")} with the header`);
  if (headers.ambiguousLine !== undefined) {
    const state = `Line ${headers.ambiguousLine} has only words, and is imported as data`;
    note(`Warning: ${state}. If it is a header, import each table from a file of its own`);
  }
}

async function profiled(
  batches: AsyncIterable<readonly CsvRow[]>,
  header: CsvHeader,
  { isPlain, isSeries, missing = [] }: CsvOptions,
): Promise<{
  readonly profiles: ColumnProfile[];
  readonly readings: ReadingProfile[];
  readonly first: CsvRow[];
}> {
  const profiles = header.names.map(() => new ColumnProfile());
  const readings = isSeries === true ? header.names.map(() => new ReadingProfile()) : [];
  const first: CsvRow[] = [];
  for await (const rows of batches) {
    for (const row of rows) {
      // Skip malformed rows, whose cells may be shifted. They are rejected later.
      if (shapeFault(row, header) !== undefined) continue;
      if (first.length < HINT_ROWS) first.push(row);
      for (const [at, cell] of row.cells.entries()) {
        if (cell === "" || missing.includes(cell)) continue;
        if (isPlain !== true && (cell === NULL_CELL || unescapeSpreadsheetText(cell) !== undefined))
          continue;
        profiles[at]?.add(cell, row.line, row.written[at] === true);
        readings[at]?.add(cell, row.line);
      }
    }
  }
  return { profiles, readings, first };
}

function shapeFault({ cells, fault }: CsvRow, { names }: CsvHeader): string | undefined {
  if (fault !== undefined) return fault;
  if (cells.length <= names.findLastIndex((name) => name !== undefined)) {
    return `it has ${pluralize(cells.length, "cells")}, and the header ${names.length}`;
  }
  const at = cells.findIndex(
    (cell, columnIndex) => cell !== "" && names[columnIndex] === undefined,
  );
  if (at < 0) return undefined;
  return `${formatCellForMessage(cells[at] ?? "")} is in column ${at + 1}, which has no name`;
}

interface Reading {
  readonly header: CsvHeader;
  /** The columns in order, with undefined for an unnamed column. */
  readonly columns: readonly (CsvColumn | undefined)[];
  readonly options: CsvOptions;
  readonly count: CellConversionListener;
}

function sourceRow(row: CsvRow, reading: Reading): SourceRow | RefusedRow {
  const { line } = row;
  const reason = shapeFault(row, reading.header);
  if (reason !== undefined) return { line, reason };
  const document = new Map<string, BsonValue>();
  try {
    for (const [at, column] of reading.columns.entries()) {
      if (column === undefined) continue;
      const value = valueAt({ row, at }, column, reading);
      if (value === undefined) continue;
      document.set(
        typeof value === "string" ? (column.wordField ?? column.name) : column.name,
        value,
      );
    }
  } catch (error) {
    return { line, reason: toCronosError(error).message };
  }
  return { line, document };
}

function valueAt(
  { row, at }: { readonly row: CsvRow; readonly at: number },
  column: CsvColumn,
  { options, count }: Reading,
): BsonValue | undefined {
  const [cell = "", written] = [row.cells[at], row.written[at]];
  const { name, type } = column;
  const isText = type === "text" || type === "tag";
  if (options.missing?.includes(cell) === true) return void count(name, "missing", cell);
  if (isText && typeof written === "string") {
    if (options.isAllText === true) return written;
    count(name, "trimmed", written);
  }
  // As in PostgreSQL, an empty cell is an empty string only if it is quoted.
  if (cell === "") return isText && written === true && !column.isSeries ? "" : undefined;
  if (options.isPlain === true) return convertReading(cell, column, count);
  if (cell === NULL_CELL) {
    count(name, column.isSeries ? "missing" : "null", cell);
    return null;
  }
  const unmarked = unescapeSpreadsheetText(cell);
  if (unmarked === undefined) return convertReading(cell, column, count);
  count(name, "apostrophe", cell);
  return unmarked;
}

/** Works like convertCell(), but first removes the column's unit, and returns a word unchanged. */
function convertReading(
  cell: string,
  column: CsvColumn,
  count: CellConversionListener,
): BsonValue | undefined {
  const { name, unit, wordField } = column;
  if (wordField !== undefined && isWordIn(column, cell)) {
    count(name, "word", cell);
    return cell;
  }
  const quantity = unit === undefined ? undefined : parseQuantity(cell);
  if (quantity !== undefined) count(name, "unit", cell);
  return convertCell(quantity?.number ?? cell, column, count);
}

const withUnit = /^(?:[$€£¥]|[A-Z]{3} )?\s?-?[\d.,]+\s?(?:[%€$£¥°℃]|[a-zA-Zµ]{1,4}[²³]?)?$/;

const dateNames = /date|datum|fecha|day|joined|born|created|updated|time/i;

/** Points out columns that may have been meant as another type. */
function hintsOf({ name, type, reason }: CsvColumn, cells: readonly string[]): string[] {
  const filled = cells.filter((cell) => cell !== "");
  const [example] = filled;
  if (example === undefined || reason !== undefined) return [];
  const hasUnits = filled.every((cell) => withUnit.test(cell)) && /[^\d.,-]/.test(example);
  if (type === "text" && hasUnits) {
    return [`Column ${name} is stored as text, because its values have units: ${example}`];
  }
  if (filled.every((cell) => cell === "t" || cell === "f") && filled.includes("t")) {
    const flag = `--types '${name}=boolean'`;
    return [`${name} is stored as text. If t and f are true and false, say ${flag}`];
  }
  const isDays = filled.every((cell) => isSpreadsheetDayNumber(Number(cell.replace(",", "."))));
  if (!isDays || !dateNames.test(name)) return [];
  const flag = `--types '${name}=date'`;
  return [`${name} has numbers. If ${example} is the day of a spreadsheet, say ${flag}`];
}
