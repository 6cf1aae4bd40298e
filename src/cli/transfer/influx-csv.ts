/**
 * Reads the CSV that InfluxDB exports as one ordinary table, with a column for each tag and field.
 * A file may contain several tables with different headers.
 *
 *   InfluxDB 1   name,tags,time,temp               tags such as "host=a,room=b"
 *                name,time,host,temp               the influx shell, without GROUP BY
 *   InfluxDB 2   ,result,table,_time,_value,_field,_measurement,host   usually below annotations
 */
import { CronosError } from "../../base/errors.ts";
import type { ColumnType } from "./csv-columns.ts";
import { CsvRowParser } from "./csv-rows.ts";
import type { CsvRow } from "./csv-rows.ts";
import { InfluxColumns } from "./influx-columns.ts";
import type { InfluxLayout } from "./influx-columns.ts";
import { pluralize } from "./pluralize.ts";

export interface InfluxTable {
  readonly version: 1 | 2;
  readonly names: readonly string[];
  /** The column types that the file states. */
  readonly types: ReadonlyMap<string, ColumnType>;
  /** Whether the file lists the tags separately, so that its other text columns are fields. */
  readonly listsTags: boolean;
  rows(): AsyncGenerator<CsvRow[], void, undefined>;
}

interface InfluxTableOptions {
  /** The beginning of the input. */
  readonly sample: string;
  readonly measurement: string;
  /** The types that the measurement has already. */
  readonly knownTypes: ReadonlyMap<string, ColumnType>;
  /** Whether a file without the column `tags` keeps its column `name` in every row. */
  readonly keepsName: boolean;
}

interface Cell {
  readonly name: string;
  readonly text: string;
  readonly type?: ColumnType | undefined;
  readonly written?: CsvRow["written"][number];
}

/** The cells of a data row, or the reason why it is malformed. */
type Cells = readonly Cell[] | string;

interface Dialect {
  /** Returns undefined for a header or an annotation. */
  read(row: CsvRow): Cells | undefined;
}

const version1 = /^\s*name,(?:tags,)?time,/;
const version2 =
  /^\s*(?:#(?:group|datatype|default|constant)[, ]|,?result,table,.*\b_(?:time|value)\b)/;

const annotatedTypes: ReadonlyMap<string, ColumnType> = new Map([
  ["double", "float"],
  ["long", "integer"],
  ["unsignedLong", "unsigned"],
  ["boolean", "boolean"],
  ["string", "text"],
  ["base64Binary", "text"],
  ["tag", "tag"],
]);

/**
 * Returns undefined if the input is not an export of InfluxDB. The measurement of a row becomes a
 * tag unless it is `measurement`, so that rows of different measurements stay apart.
 */
export async function openInfluxTable(
  text: () => AsyncIterable<string>,
  options: InfluxTableOptions,
): Promise<InfluxTable | undefined> {
  const { sample, measurement, knownTypes } = options;
  if (!version1.test(sample) && !version2.test(sample)) return undefined;
  const version = version1.test(sample) ? 1 : 2;
  const createDialect = () =>
    version === 1 ? new TaggedCsv(options) : new AnnotatedCsv(measurement);
  const dialect = createDialect();
  const columns = new InfluxColumns();
  for await (const batch of readRows(text(), dialect)) {
    for (const { cells, line } of batch) {
      if (cells === notInflux) return undefined;
      for (const cell of typeof cells === "string" ? [] : cells) columns.add(cell, line);
    }
  }
  const tagged = dialect instanceof TaggedCsv ? dialect : undefined;
  if (tagged?.isExport === false) return undefined;
  const layout = columns.layout(knownTypes);
  async function* rows(): AsyncGenerator<CsvRow[], void, undefined> {
    for await (const batch of readRows(text(), createDialect())) {
      // The rows are as wide as all tables together, so only a few are built at a time.
      for (let at = 0; at < batch.length; at += 256) {
        yield batch.slice(at, at + 256).map(({ line, cells }) => tableRow(line, cells, layout));
      }
    }
  }
  const { names, types } = layout;
  return { version, names, types, listsTags: tagged?.listsTags === true, rows };
}

async function* readRows(text: AsyncIterable<string>, dialect: Dialect) {
  const parser = new CsvRowParser(",");
  const convert = (row: CsvRow) => {
    const cells = row.cells.some((cell) => cell !== "") ? dialect.read(row) : undefined;
    return cells === undefined ? [] : [{ line: row.line, cells }];
  };
  for await (const part of text) yield [...parser.read(part)].flatMap(convert);
  yield [...parser.read("", true)].flatMap(convert);
}

function tableRow(line: number, given: Cells, layout: InfluxLayout): CsvRow {
  if (typeof given === "string") return { line, cells: [], written: [], fault: given };
  const cells = layout.names.map(() => "");
  const written: CsvRow["written"][number][] = [];
  for (const cell of given) {
    const at = layout.placeOf(cell);
    if (cell.text === "") continue;
    if (cells[at] !== "") return tableRow(line, `it has two values for ${cell.name}`, layout);
    cells[at] = cell.text;
    written[at] = cell.written;
  }
  return { line, cells, written };
}

function invalid(line: number, text: string): CronosError {
  return new CronosError("INVALID_ARGUMENT", `Line ${line}: ${text}`);
}

function widthFault({ cells }: CsvRow, header: readonly string[]): string | undefined {
  if (cells.length === header.length) return undefined;
  return `it has ${pluralize(cells.length, "cells")}, and the header ${header.length}`;
}

/** Another program's table can have the columns `name`, `tags` and `time` too. */
const notInflux = "it is not a row of InfluxDB";
/** The shell prints nanoseconds, or 0 for an aggregate. `-precision rfc3339` prints UTC. */
const shellTime = /^(?:-?\d+|\d{4}-\d\d-\d\dT[\d:.]+Z)$/;

class TaggedCsv implements Dialect {
  /** Whether a row has tags. Without GROUP BY, the tags are ordinary columns. */
  listsTags = false;
  readonly #options: InfluxTableOptions;
  #header: readonly string[] = [];
  #hasTagsColumn = false;
  #hasSeveralTables = false;
  /** Whether all rows are of the measurement, with times in nanoseconds. */
  #isOwnMeasurement = true;

  constructor(options: InfluxTableOptions) {
    this.#options = options;
  }

  /** Whether the rows that were read show an export, and not an ordinary table with a name. */
  get isExport(): boolean {
    return this.#hasTagsColumn || this.#hasSeveralTables || this.#isOwnMeasurement;
  }

  read(row: CsvRow): Cells | undefined {
    const [name = "", second = ""] = row.cells;
    if (name === "name" && row.cells[second === "tags" ? 2 : 1] === "time") {
      this.#hasTagsColumn ||= second === "tags";
      this.#hasSeveralTables ||=
        this.#header.length > 0 && this.#header.join() !== row.cells.join();
      return void (this.#header = row.cells);
    }
    const timeAt = this.#header.indexOf("time");
    if (timeAt === 1 && !shellTime.test(second)) return notInflux;
    const fault = widthFault(row, this.#header);
    if (fault !== undefined) return fault;
    const { measurement, keepsName } = this.#options;
    const isOwn = name === measurement && (timeAt === 2 || !keepsName);
    this.#isOwnMeasurement &&= isOwn && /^(?:0|-?\d{16,19})$/.test(second);
    const cells: Cell[] = isOwn ? [] : [{ name: "name", text: name, type: "tag" }];
    const tags = timeAt === 2 ? second : "";
    this.listsTags ||= tags !== "";
    // The HTTP API escapes commas in tags, and the influx shell does not.
    for (const pair of tags === "" ? [] : tags.split(/(?<!\\),(?=(?:\\.|[^,=\\])+=)/)) {
      const [, key, value = ""] = /^((?:\\.|[^=\\])+)=(.*)$/s.exec(pair) ?? [];
      if (key === undefined) return notInflux;
      cells.push({ name: unescaped(key), text: unescaped(value), type: "tag" });
    }
    for (const [at, column] of this.#header.entries()) {
      if (at >= timeAt)
        cells.push({ name: column, text: row.cells[at] ?? "", written: row.written[at] });
    }
    return cells;
  }
}

function unescaped(text: string): string {
  return text.replaceAll(/\\([,= ])/g, "$1");
}

class AnnotatedCsv implements Dialect {
  readonly #measurement: string;
  readonly #annotations = new Map<string, readonly string[]>();
  #header: readonly string[] | undefined;

  constructor(measurement: string) {
    this.#measurement = measurement;
  }

  read(row: CsvRow): Cells | undefined {
    const { cells, line } = row;
    // In files for `influx write`, the annotation shares its cell with the first column's value.
    const [, annotation, first = ""] =
      /^#(group|datatype|default|constant|timezone|concat)(?: +(.*))?$/.exec(cells[0] ?? "") ?? [];
    if (annotation !== undefined) {
      if (!["group", "datatype", "default"].includes(annotation)) {
        throw invalid(line, `#${annotation} is not supported: use columns, and --tz for the zone`);
      }
      if (this.#header !== undefined) this.#annotations.clear();
      this.#header = undefined;
      return void this.#annotations.set(annotation, [first, ...cells.slice(1)]);
    }
    const start = cells.slice(0, 3).join();
    if (this.#header === undefined || /^,?(?:result,table|error,reference)\b/.test(start)) {
      return void (this.#header = cells);
    }
    if (this.#header.slice(-2).join() === "error,reference") {
      throw invalid(line, `the export ends with an error: ${cells.at(-2)}`);
    }
    return widthFault(row, this.#header) ?? this.#cellsOf(row, this.#header);
  }

  #cellsOf(row: CsvRow, header: readonly string[]): Cells {
    const textAt = (at: number): string => {
      return row.cells[at] || (this.#annotations.get("default")?.[at] ?? "");
    };
    const field = textAt(header.indexOf("_field"));
    const isLong = header.includes("_value") && field !== "";
    const isFlux = header.includes("table") && header.includes("result");
    const cells: Cell[] = [];
    for (const [at, name] of header.entries()) {
      const text = textAt(at);
      const [datatype = ""] = (this.#annotations.get("datatype")?.[at] ?? "").split(":");
      const cell = { name, text, written: row.written[at], type: annotatedTypes.get(datatype) };
      if (datatype === "ignored" || (isLong && name === "_field") || name + text === "") continue;
      // These columns describe the query, not the point.
      if (isFlux && (name === "table" || name === "_start")) continue;
      if (isFlux && name === "_stop" && header.includes("_time")) continue;
      if (name === "_measurement" || datatype === "measurement" || (isFlux && name === "result")) {
        const usual = name === "result" ? "_result" : this.#measurement;
        if (text !== usual && text !== "") cells.push({ ...cell, type: "tag" });
      } else if (name === "_value") cells.push({ ...cell, name: isLong ? field : name });
      else if (name === "_time" || name === "_stop" || datatype === "dateTime") cells.push(cell);
      else {
        const group = this.#annotations.get("group")?.[at];
        // Beside `_field`, other text is a tag, even if the query has grouped by fewer columns.
        const isText = datatype === "" || datatype === "string";
        const isTag =
          group === "true" ||
          (isText && (isLong || (isFlux && group === undefined && datatype !== "")));
        cells.push(isTag ? { ...cell, type: "tag" } : cell);
      }
    }
    return cells;
  }
}
