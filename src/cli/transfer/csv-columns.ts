/**
 * The types of a table's columns, from its first rows. A column has plain text, or values that are
 * read one by one: then text in it is a mistake, such as a total or a row of units.
 */
import { CronosError } from "../../base/errors.ts";
import type { BsonValue } from "../../bson/types.ts";
import { decimalToDouble } from "../../bson/decimal.ts";
import { BsonDate, Decimal128, doubleOf, isNumeric } from "../../bson/types.ts";
import { dateInDigits, dayOrderIn, ExactDate } from "./cell-dates.ts";
import type { DayOrder } from "./cell-dates.ts";
import { readCell, unmarkedText } from "./cell-values.ts";
import type { CellForm, DecimalMark } from "./cell-values.ts";

/** What --types can say; `tag` is text, too. */
export const columnTypes = ["text", "integer", "float", "boolean", "date", "tag"] as const;
export type ColumnType = (typeof columnTypes)[number];

export interface ColumnOptions {
  readonly decimal?: "." | "," | undefined;
  readonly dates?: DayOrder | undefined;
  readonly types?: ReadonlyMap<string, ColumnType> | undefined;
}

export interface CsvColumn {
  readonly name: string;
  readonly form: CellForm;
  /** Undefined: no value was seen yet, so anything may come. */
  readonly holds: "text" | "values" | undefined;
  readonly type: ColumnType | undefined;
  /** A value of the first rows, for messages. */
  readonly example: string;
}

/** The columns of a table; `cells` are those of each in the first rows. */
export function csvColumns(
  names: readonly string[],
  cells: readonly (readonly string[])[],
  options: ColumnOptions & { readonly delimiter: string },
): CsvColumn[] {
  const bare = cells.map((each) => each.filter((cell) => unmarkedText(cell) === undefined));
  const marks = bare.map(markOf);
  const ofAll = new Set(marks.filter((mark) => mark === "." || mark === ","));
  // Of numbers in other columns, if they agree; a comma that separates cells is seldom decimal.
  const usual: DecimalMark | undefined =
    ofAll.size === 1 ? [...ofAll][0] : options.delimiter === "," ? "weak" : undefined;
  const orders = new Set(bare.flat().flatMap((cell) => dayOrderIn(cell) ?? []));
  const dates = options.dates ?? (orders.size === 1 ? [...orders][0] : undefined);
  return names.map((name, at) => {
    const type = options.types?.get(name);
    const form = { decimal: options.decimal ?? marks[at] ?? usual, dates };
    return { name, form, type, ...contentOf(bare[at] ?? [], form) };
  });
}

/** Texts make a column one of text if they are more than a third. */
function contentOf(cells: readonly string[], form: CellForm): Pick<CsvColumn, "holds" | "example"> {
  let [texts, values, example, code] = [0, 0, "", false];
  for (const cell of cells) {
    const reading = readCell(cell, form);
    if (reading === undefined) texts++;
    else if (!("kind" in reading) || reading.kind === "unclear") values++;
    else continue;
    if (reading !== undefined && example === "") example = cell;
    // A number with a zero before it is a code, and so are the others.
    code ||= /^0\d+$/.test(cell);
  }
  if (texts + values === 0) return { holds: undefined, example };
  code ||= areCodesWithE(cells);
  return { holds: code || texts * 2 > values ? "text" : "values", example };
}

/** Such as 12E3. Programs write such a number with a point or a sign: 1.2E4, 12E+03. */
function areCodesWithE(cells: readonly string[]): boolean {
  const isCode = (cell: string): boolean => /^\d+E\d+$/.test(cell);
  return cells.some(isCode) && !cells.some((cell) => /\d[.,]\d|\de[+-]\d/i.test(cell));
}

const decimalComma = /^-?(?:\d+,(?:\d\d?|\d{4,})|(?:0|\d{4,}),\d{3}|\d{1,3}(?:[. ’']\d{3})+,\d+)$/;
const decimalPoint =
  /^-?(?:\d*\.(?:\d\d?|\d{4,})|(?:0|\d{4,})\.\d{3}|\d{1,3}(?:[, ’']\d{3})+\.\d+)$/;

/** The decimal mark that the numbers of a column show without doubt. */
function markOf(cells: readonly string[]): "." | "," | undefined {
  const commas = cells.filter((cell) => decimalComma.test(cell.replaceAll("\u00a0", " "))).length;
  const points = cells.filter((cell) => decimalPoint.test(cell.replaceAll("\u00a0", " "))).length;
  if (commas === points) return undefined;
  return commas > points ? "," : ".";
}

/** The value of a cell; undefined: there is none. Throws why it cannot be read. */
export function cellValue(cell: string, column: CsvColumn): BsonValue | undefined {
  const marked = unmarkedText(cell);
  if (marked !== undefined) return marked;
  const { type, form, holds, name } = column;
  if (type !== undefined) return typedCell(cell, column, type);
  if (holds === "text") return cell === "" ? undefined : cell;
  const reading = readCell(cell, form);
  if (reading === undefined) {
    if (holds === undefined) return cell;
    const others = `the others are values such as ${column.example}`;
    throw unreadable(`${name} is ${shown(cell)}`, `${others}; --types '${name}=text' keeps both`);
  }
  if (!("kind" in reading)) return reading.value;
  if (reading.kind === "missing") return undefined;
  throw unreadable(`${name} is ${shown(cell)}, which can be read in two ways`, reading.hint);
}

/** What is true or false only in a column that is said to be boolean. */
const truths: ReadonlyMap<string, boolean> = new Map(
  Object.entries({ t: true, f: false, yes: true, no: false, 1: true, 0: false }),
);

function typedCell(cell: string, column: CsvColumn, type: ColumnType): BsonValue | undefined {
  if (type === "text" || type === "tag") return cell === "" ? undefined : cell;
  if (type === "boolean" && truths.has(cell.toLowerCase())) return truths.get(cell.toLowerCase());
  const date = type === "date" ? dateInDigits(cell) : undefined;
  if (date !== undefined) return new ExactDate(date);
  const reading = readCell(cell, column.form);
  if (reading !== undefined && "kind" in reading && reading.kind === "missing") return undefined;
  const value = reading !== undefined && "value" in reading ? reading.value : undefined;
  const typed = value === undefined ? undefined : asType(value, type);
  if (typed !== undefined) return typed;
  const hint = reading !== undefined && "hint" in reading ? `, ${reading.hint}` : "";
  throw unreadable(`${column.name} is ${shown(cell)}`, `expected a value of type ${type}${hint}`);
}

function asType(value: BsonValue, type: ColumnType): BsonValue | undefined {
  if (type === "boolean") return typeof value === "boolean" ? value : undefined;
  if (type === "date") return value instanceof BsonDate ? value : spreadsheetDay(value);
  if (!isNumeric(value)) return undefined;
  if (type === "float" && value instanceof Decimal128) return doubleOf(decimalToDouble(value));
  if (type === "float") return typeof value === "object" ? value : doubleOf(Number(value));
  return typeof value === "bigint" || Number.isInteger(value) ? value : undefined;
}

/** From 1954 to 2119. */
const dayNumbers = { min: 20_000, max: 80_000 } as const;
const dayMs = 86_400_000;
/** The 1st of January 1970, as spreadsheets count. */
const firstDay = 25_569;

/** A day as the number that a spreadsheet shows when a cell is not formatted as a date. */
function spreadsheetDay(value: BsonValue): BsonDate | undefined {
  if (!isDayNumber(value)) return undefined;
  return new BsonDate(Math.round((Number(value) - firstDay) * dayMs));
}

export function isDayNumber(value: BsonValue): boolean {
  return typeof value === "number" && value > dayNumbers.min && value < dayNumbers.max;
}

function unreadable(what: string, expected: string): CronosError {
  return new CronosError("INVALID_ARGUMENT", `${what}: ${expected}`);
}

const SHOWN_MAX = 40;

function shown(cell: string): string {
  return cell.length > SHOWN_MAX ? `${cell.slice(0, SHOWN_MAX)}…` : cell;
}
