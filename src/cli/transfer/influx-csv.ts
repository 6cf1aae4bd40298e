/**
 * Reads the CSV that InfluxDB exports as one ordinary table, with a column for each tag and field.
 * A file may contain several tables with different headers.
 *
 *   InfluxDB 1   name,tags,time,temp               tags such as "host=a,room=b"
 *   InfluxDB 2   ,result,table,_time,_value,_field,_measurement,host   usually below annotations
 */
import { CronosError } from "../../base/errors.ts";
import type { ColumnType } from "./csv-columns.ts";
import { CsvRowParser } from "./csv-rows.ts";
import type { CsvRow } from "./csv-rows.ts";
import { pluralize } from "./pluralize.ts";

export interface InfluxTable {
  readonly version: 1 | 2;
  readonly names: readonly string[];
  /** The column types that the file states. */
  readonly types: ReadonlyMap<string, ColumnType>;
  rows(): AsyncGenerator<CsvRow[], void, undefined>;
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

const version1 = /^\s*name,tags,time,/;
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
  { sample, measurement }: { readonly sample: string; readonly measurement: string },
): Promise<InfluxTable | undefined> {
  if (!version1.test(sample) && !version2.test(sample)) return undefined;
  const version = version1.test(sample) ? 1 : 2;
  const read = () => {
    return readRows(text(), new (version === 1 ? TaggedCsv : AnnotatedCsv)(measurement));
  };
  const types = new Map<string, ColumnType>();
  const places = new Map<string, number>();
  for await (const batch of read()) {
    for (const { cells, line } of batch) {
      // Another program's table can have a column `tags` too.
      if (cells === notTags) return undefined;
      for (const cell of typeof cells === "string" ? [] : cells) {
        if (!places.has(cell.name)) places.set(cell.name, places.size);
        if (cell.type !== undefined) types.set(cell.name, widen(types.get(cell.name), cell, line));
      }
    }
  }
  async function* rows(): AsyncGenerator<CsvRow[], void, undefined> {
    for await (const batch of read()) {
      // The rows are as wide as all tables together, so only a few are built at a time.
      for (let at = 0; at < batch.length; at += 256) {
        yield batch.slice(at, at + 256).map(({ line, cells }) => tableRow(line, cells, places));
      }
    }
  }
  return { version, names: [...places.keys()], types, rows };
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

function tableRow(line: number, given: Cells, places: ReadonlyMap<string, number>): CsvRow {
  if (typeof given === "string") return { line, cells: [], written: [], fault: given };
  const cells = Array.from(places, () => "");
  const written: CsvRow["written"][number][] = [];
  for (const cell of given) {
    const at = places.get(cell.name) as number;
    if (cell.text === "") continue;
    if (cells[at] !== "") return tableRow(line, `it has two values for ${cell.name}`, places);
    cells[at] = cell.text;
    written[at] = cell.written;
  }
  return { line, cells, written };
}

/** Returns a type for a column whose tables state different types. */
function widen(
  known: ColumnType | undefined,
  { name, type = "text" }: Cell,
  line: number,
): ColumnType {
  if (known === undefined || known === type) return type;
  if (known === "tag" || type === "tag") {
    throw invalid(line, `${name} is both a tag and a field: rename one of them`);
  }
  return [known, type].some((each) => each === "text" || each === "boolean") ? "text" : "float";
}

function invalid(line: number, text: string): CronosError {
  return new CronosError("INVALID_ARGUMENT", `Line ${line}: ${text}`);
}

function widthFault({ cells }: CsvRow, header: readonly string[]): string | undefined {
  if (cells.length === header.length) return undefined;
  return `it has ${pluralize(cells.length, "cells")}, and the header ${header.length}`;
}

const notTags = "its tags are not of the form key=value";

class TaggedCsv implements Dialect {
  readonly #measurement: string;
  #header: readonly string[] = [];

  constructor(measurement: string) {
    this.#measurement = measurement;
  }

  read(row: CsvRow): Cells | undefined {
    const [name = "", tags = "", time] = row.cells;
    if (name === "name" && tags === "tags" && time === "time")
      return void (this.#header = row.cells);
    const fault = widthFault(row, this.#header);
    if (fault !== undefined) return fault;
    const cells: Cell[] =
      name === this.#measurement ? [] : [{ name: "name", text: name, type: "tag" }];
    // The HTTP API escapes commas in tags, and the influx shell does not.
    for (const pair of tags === "" ? [] : tags.split(/(?<!\\),(?=(?:\\.|[^,=\\])+=)/)) {
      const [, key, value = ""] = /^((?:\\.|[^=\\])+)=(.*)$/s.exec(pair) ?? [];
      if (key === undefined) return notTags;
      cells.push({ name: unescaped(key), text: unescaped(value), type: "tag" });
    }
    for (const [at, column] of this.#header.entries()) {
      if (at >= 2)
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
