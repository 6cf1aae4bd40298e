/**
 * Summarizes the cells of a column in constant memory, so that column-types.ts can choose its type.
 * Numbers are recorded for both decimal marks, because the correct mark is known only at the end.
 */
import { ObjectId } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { dateSeparatorOf, inferDayMonthOrder, parseCellDate } from "./cell-dates.ts";
import type { DayMonthOrder } from "./cell-dates.ts";
import {
  fitsDecimal,
  fitsFloat,
  hasTrailingZeros,
  isInteger,
  needsUint64,
  shortIntegerPattern,
  parseCellNumber,
} from "./cell-numbers.ts";
import type { ParsedCellNumber } from "./cell-numbers.ts";
import { ambiguousNumberPattern, parseLocaleNeutralCell } from "./cell-values.ts";
import { parsesJsonLosslessly } from "./json-losses.ts";

export interface ExampleCell {
  readonly cell: string;
  readonly line: number;
}

/** A property of a cell that affects the choice of its column's type. */
export type CellTypeEvidence =
  // Kinds of values
  | "text"
  | "number"
  | "date"
  | "boolean"
  | "ObjectId"
  | "JSON"
  | "jsonString"
  | "infinity"
  | "null"
  | "marker"
  // Properties of numbers
  | "code"
  | "codeWithE"
  | "ambiguousNumber"
  | "negative"
  | "address"
  // Properties of dates
  | DayMonthOrder
  | "ambiguousDate"
  | "century"
  | "nanoseconds"
  | "version";

/** A property of a number when it is parsed with a particular decimal mark. */
export type NumberFormatTrait =
  | "misfit"
  | "fraction"
  | "exponent"
  | "grouped"
  | "spaced"
  | "spacedAmount"
  | "dotted"
  | "short"
  | "padded"
  | "quotedPadded"
  | "uneven"
  | "beyondFloat"
  | "beyondDecimal";

/** The first cell with each trait. */
export type ExampleCellsByKind<Name extends string> = Partial<Record<Name, ExampleCell>>;

/** Profiling stops once a column has this many more text cells than typed values. */
const TEXTS_DECISIVE = 1000;

/** A column with more different fractions than this holds measurements, not labels. */
const LABELS_MAX = 500;

export const addressPattern = /^(?:(?:25[0-5]|2[0-4]\d|1\d\d)(?:\.|$)){4}$/;
/** Matches date-like text that is more likely a version (2024.1.5) or a part number (4711-1-2). */
const version = /^(?:\d{4}\.(?:\d\.\d\d?|\d\d\.\d)|(?!19|20)\d{4}[-/](?:\d\D\d\d?|\d\d\D\d))$/;

export class ColumnProfile {
  readonly traits: ExampleCellsByKind<CellTypeEvidence> = {};
  readonly numbers: Readonly<Record<"." | ",", ExampleCellsByKind<NumberFormatTrait>>> = {
    ".": {},
    ",": {},
  };
  /** The separators seen in the column's dates that end with the year. */
  readonly dateSigns = new Set<string>();
  texts = 0;
  /** The number of text cells that are integers which fit only an unsigned 64-bit field. */
  unsigned = 0;
  values = 0;
  /** The first spelling of each number with a fraction, until there are more than LABELS_MAX. */
  #spellings: Map<number, string> | undefined = new Map();
  #collision: ExampleCell | undefined;
  readonly #decimalPlaces = { ".": 0, ",": 0 };

  /** The first cell that differs from an earlier one only in trailing zeros: 1.10 after 1.1. */
  get collision(): ExampleCell | undefined {
    return this.#spellings === undefined ? undefined : this.#collision;
  }

  /** Adds a cell, which must not be empty. */
  add(cell: string, line: number, isQuoted = false): void {
    if (this.texts - this.unsigned - this.values > TEXTS_DECISIVE) return;
    const example = { cell, line };
    const kind = this.#kindOf(example, isQuoted);
    this.traits[kind] ??= example;
    if (kind === "text") this.texts++;
    else if (kind !== "marker" && kind !== "null") this.values++;
  }

  #kindOf(example: ExampleCell, isQuoted: boolean): CellTypeEvidence {
    const { cell } = example;
    if (shortIntegerPattern.test(cell)) {
      if (cell.length <= 3) this.numbers[","].short ??= example;
      if (cell.startsWith("-")) this.traits.negative ??= example;
      return "number";
    }
    const literal = parseLocaleNeutralCell(cell);
    if (literal !== undefined) {
      return "value" in literal ? kindOfLiteral(cell, literal.value) : "marker";
    }
    if (this.#addNumber(example, isQuoted)) return "number";
    if (this.#addDate(example)) return "date";
    if (/^0\d+$/.test(cell)) this.traits.code ??= example;
    else if (needsUint64(cell)) this.unsigned++;
    return "text";
  }

  #addNumber(example: ExampleCell, isQuoted: boolean): boolean {
    const { cell } = example;
    const withPoint = parseCellNumber(cell, ".");
    const withComma = parseCellNumber(cell, ",");
    if (withPoint === undefined && withComma === undefined) return false;
    this.#addReading(".", withPoint, example);
    this.#addReading(",", withComma, example);
    if (isQuoted && withPoint !== undefined && hasTrailingZeros(withPoint)) {
      this.numbers["."].quotedPadded ??= example;
    }
    if (/^[-−]/.test(cell)) this.traits.negative ??= example;
    if (ambiguousNumberPattern.test(cell)) this.traits.ambiguousNumber ??= example;
    else if (/^\d+e\d+$/i.test(cell)) this.traits.codeWithE ??= example;
    else if (addressPattern.test(cell)) this.traits.address ??= example;
    return true;
  }

  #addReading(mark: "." | ",", number: ParsedCellNumber | undefined, example: ExampleCell): void {
    const found = this.numbers[mark];
    if (number === undefined) return void (found.misfit ??= example);
    const { digits, separator, fraction } = number;
    if (separator !== "") found.grouped ??= example;
    if (separator === " ") found.spaced ??= example;
    // Phone numbers are longer, and are typed with ordinary spaces.
    if (separator === " " && !/ .* /.test(example.cell)) found.spacedAmount ??= example;
    if (separator === ".") {
      found[ambiguousNumberPattern.test(example.cell) ? "short" : "dotted"] ??= example;
    }
    if (isInteger(number)) return;
    if (/e[+-]/i.test(digits)) found.exponent ??= example;
    if (!fitsFloat(digits)) found.beyondFloat ??= example;
    if (digits.length > 30 && !fitsDecimal(digits)) found.beyondDecimal ??= example;
    if (fraction === "") return;
    found.fraction ??= example;
    if (hasTrailingZeros(number)) found.padded ??= example;
    this.#decimalPlaces[mark] ||= fraction.length;
    if (this.#decimalPlaces[mark] !== fraction.length) found.uneven ??= example;
    if (mark === "." && !number.hasExponent) this.#addSpelling(digits, example);
  }

  #addSpelling(digits: string, example: ExampleCell): void {
    if (this.#spellings === undefined) return;
    const value = Number(digits);
    // 2.0 and 2.00 mean the same even as labels.
    if (Number.isInteger(value)) return;
    const first = this.#spellings.get(value);
    if (first === undefined) this.#spellings.set(value, digits);
    else if (first !== digits) this.#collision ??= example;
    if (this.#spellings.size > LABELS_MAX) this.#spellings = undefined;
  }

  #addDate(example: ExampleCell): boolean {
    const { cell } = example;
    const found = parseCellDate(cell);
    if (found === undefined) return false;
    const order = inferDayMonthOrder(cell);
    const sign = dateSeparatorOf(cell);
    if (sign !== undefined) this.dateSigns.add(sign);
    if (order !== undefined) this.traits[order] ??= example;
    if (found === "order") this.traits.ambiguousDate ??= example;
    const date = found === "order" ? parseCellDate(cell, { dates: "dmy" }) : found;
    if (typeof date !== "object") return false;
    if (date.conversions.includes("century")) this.traits.century ??= example;
    if (date.ns !== 0) this.traits.nanoseconds ??= example;
    if (cell.length < 10 && version.test(cell)) this.traits.version ??= example;
    return true;
  }
}

function kindOfLiteral(cell: string, value: BsonValue): CellTypeEvidence {
  if (cell.startsWith('"')) return "jsonString";
  if (/^[[{]/.test(cell)) return parsesJsonLosslessly(cell) ? "JSON" : "text";
  if (value instanceof ObjectId) return "ObjectId";
  if (value === null) return "null";
  return typeof value === "boolean" ? "boolean" : "infinity";
}
