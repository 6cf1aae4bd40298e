/** Converts cells to their column's type, and counts the values that the conversion changes. */
import { CronosError } from "../../base/errors.ts";
import { parseDecimal } from "../../bson/decimal-text.ts";
import { BsonDate, toBsonDouble } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import {
  parseCompactDate,
  NanosecondDate,
  wallTimeToInstant,
  parseCellDate,
} from "./cell-dates.ts";
import type { CellDate } from "./cell-dates.ts";
import {
  fitsDecimal,
  fitsFloat,
  hasTrailingZeros,
  needsUint64,
  cellNumberToBson,
  shortIntegerPattern,
  parseCellNumber,
} from "./cell-numbers.ts";
import type { ParsedCellNumber } from "./cell-numbers.ts";
import { ambiguousNumberPattern, parseCellValue, parseLocaleNeutralCell } from "./cell-values.ts";
import type { CellParseOptions } from "./cell-values.ts";
import { formatCellForMessage } from "./conversions.ts";
import type { CellConversionListener } from "./conversions.ts";

/** The types that --types accepts. A `tag` column is read as text. */
export const columnTypes = [
  "text",
  "integer",
  "unsigned",
  "float",
  "decimal",
  "boolean",
  "date",
  "tag",
] as const;
export type ColumnType = (typeof columnTypes)[number];

export interface CsvColumn {
  readonly name: string;
  readonly form: CellParseOptions;
  /**
   * The column's type. With `values`, each cell's type is inferred separately. `decimals` also does
   * that, but stores numbers as decimals.
   */
  readonly type: ColumnType | "values" | "decimals";
  /** The type name shown in the summary. */
  readonly label: string;
  readonly isSeries: boolean;
  /** The reason why the column stays text although most of its cells are typed values. */
  readonly reason?: string;
  /** True if the column stays text but contains measured quantities, which make poor tags. */
  readonly isMeasured?: boolean;
  /** True if the column stays text only because its decimal mark is unknown. */
  readonly isAmbiguous?: boolean;
  /** The unit that is removed from the column's numbers. */
  readonly unit?: string | undefined;
  /** The string field that receives the words among the column's readings. */
  readonly wordField?: string | undefined;
}

/**
 * Converts a non-empty cell. Returns undefined for a missing value, and throws INVALID_ARGUMENT if
 * the cell does not fit the type.
 */
export function convertCell(
  cell: string,
  column: CsvColumn,
  count: CellConversionListener,
): BsonValue | undefined {
  const { name, type } = column;
  if (type === "text" || type === "tag") return cell;
  const isGuessed = type === "values" || type === "decimals";
  const literal = parseLocaleNeutralCell(cell);
  if (literal === undefined || ("value" in literal && literal.value !== null)) {
    const value = isGuessed
      ? (literal?.value ?? anyValue(cell, column, count))
      : (typedLiteral(literal?.value, type) ?? typedValue(cell, column, count));
    if (value !== undefined) return value;
    const reading = parseCellValue(cell, column.form);
    const hint = reading !== undefined && "hint" in reading ? `, ${reading.hint}` : "";
    const expected = `expected a value of type ${column.label}${hint}`;
    throw new CronosError(
      "INVALID_ARGUMENT",
      `${name} is ${formatCellForMessage(cell)}: ${expected}`,
    );
  }
  // Keep a missing-value marker such as NA as text in documents. The numeric fields of time-series
  // points cannot store it.
  if (isGuessed && !column.isSeries) {
    if ("value" in literal) return null;
    count(name, "marker", cell);
    return cell;
  }
  count(name, "missing", cell);
  return undefined;
}

function anyValue(
  cell: string,
  column: CsvColumn,
  count: CellConversionListener,
): BsonValue | undefined {
  const { form, type } = column;
  if (type === "values" && cell.length < 10 && shortIntegerPattern.test(cell)) return Number(cell);
  const number = parseCellNumber(cell, form.decimal ?? ".");
  if (number === undefined) return dateValue(cell, parseCellDate(cell, form), { column, count });
  const isDecimal = type === "decimals";
  countNotation(cell, number, { column, count });
  return isDecimal ? parseDecimal(number.digits) : cellNumberToBson(number);
}

interface Counting {
  readonly column: CsvColumn;
  readonly count: CellConversionListener;
}

function countNotation(cell: string, number: ParsedCellNumber, { column, count }: Counting): void {
  const { name, type, isSeries, form } = column;
  const hasComma = form.decimal === "," && number.fraction !== "";
  if (hasComma && form.isMarkAssumed === true) count(name, "decimalComma", cell);
  if (number.separator !== "") count(name, "grouped", cell);
  if (number.hasExponent) count(name, "exponent", cell);
  if (!hasTrailingZeros(number) || type === "decimal" || type === "decimals") return;
  count(name, isSeries ? "zeros" : "amountZeros", cell);
}

function dateValue(
  cell: string,
  date: CellDate | "order" | undefined,
  { column, count }: Counting,
): BsonValue | undefined {
  if (typeof date !== "object") return undefined;
  for (const conversion of date.conversions) count(column.name, conversion, cell);
  if (date.ns !== 0 && !column.isSeries) count(column.name, "truncated", cell);
  return new NanosecondDate(date);
}

function typedLiteral(value: BsonValue | undefined, type: ColumnType): BsonValue | undefined {
  if (type === "boolean") return typeof value === "boolean" ? value : undefined;
  if (type === "date") return value instanceof BsonDate ? value : undefined;
  return type === "float" && typeof value === "number" ? value : undefined;
}

/** The words that count as booleans only in a column that is declared boolean. */
export const booleanWords: ReadonlyMap<string, boolean> = new Map(
  Object.entries({ t: true, f: false, yes: true, no: false, 1: true, 0: false }),
);

function typedValue(
  cell: string,
  column: CsvColumn,
  count: CellConversionListener,
): BsonValue | undefined {
  const { name, type, form } = column;
  if (type === "boolean") return booleanWords.get(cell.toLowerCase());
  if (type === "date") {
    const date = parseCompactDate(cell, form.zone) ?? parseCellDate(cell, form);
    return dateValue(cell, date ?? spreadsheetDay(cell, form), { column, count });
  }
  if (form.decimal === undefined && ambiguousNumberPattern.test(cell)) return undefined;
  // Strip a plus sign and leading zeros: in a column declared numeric, +5 and 007 are numbers.
  const bare = cell.replace(/^(?:\+|(-))?0*(?=\d)/, "$1");
  const number = parseCellNumber(bare, form.decimal ?? ".");
  const digits = number?.digits ?? (/^-?\d{1,300}$/.test(bare) ? bare : undefined);
  if (digits === undefined) return undefined;
  if (number !== undefined) countNotation(cell, number, { column, count });
  if (type === "decimal") return fitsDecimal(digits) ? parseDecimal(digits) : undefined;
  if (type === "integer") return number === undefined ? undefined : integerOf(number);
  if (type === "unsigned") {
    if (digits.startsWith("-")) return undefined;
    if (!needsUint64(digits)) return number === undefined ? undefined : integerOf(number);
    if (!column.isSeries) count(name, "asDecimal", cell);
    return column.isSeries ? BigInt(digits) : parseDecimal(digits);
  }
  if (!Number.isFinite(Number(digits))) return undefined;
  if (!fitsFloat(digits)) count(name, "rounded", cell);
  return toBsonDouble(Number(digits));
}

/**
 * Converts a number to an integer. It accepts 5.0, which pandas writes for integer columns with
 * missing values.
 */
function integerOf(number: ParsedCellNumber): BsonValue | undefined {
  const isWhole = !number.hasExponent && /^0*$/.test(number.fraction);
  const digits = number.digits.replace(/\.\d*$/, "");
  const whole = isWhole ? parseCellNumber(digits, ".") : number;
  const value = whole === undefined ? undefined : cellNumberToBson(whole);
  return typeof value === "bigint" || Number.isSafeInteger(value) ? value : undefined;
}

/** The range of plausible spreadsheet day numbers, from 1954 to 2119. */
const dayNumbers = { min: 20_000, max: 80_000 } as const;
const dayMs = 86_400_000;
/** The spreadsheet day number of January 1, 1970. */
const firstDay = 25_569;

/** Parses the serial day number that a spreadsheet shows when a cell is not formatted as a date. */
function spreadsheetDay(cell: string, { decimal, zone }: CellParseOptions): CellDate | undefined {
  const day = Number(parseCellNumber(cell, decimal ?? ".")?.digits);
  if (!isSpreadsheetDayNumber(day)) return undefined;
  const wall = { ms: Math.round((day - firstDay) * dayMs), ns: 0, hasZone: false, conversions: [] };
  const date = zone === undefined ? wall : wallTimeToInstant(wall, zone);
  return { ...date, conversions: ["spreadsheetDay", ...date.conversions] };
}

export function isSpreadsheetDayNumber(value: BsonValue): boolean {
  return typeof value === "number" && value > dayNumbers.min && value < dayNumbers.max;
}
