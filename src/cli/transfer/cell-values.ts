/**
 * What a cell of a table says. Numbers may have a decimal comma and signs between thousands;
 * what could be read in two ways is told instead of guessed.
 *
 * An apostrophe before a text means that it is one, as in a spreadsheet. Exports write it before
 * texts that a spreadsheet would run as a formula, or that would be read as something else.
 */
import { parseDecimal } from "../../bson/decimal-text.ts";
import { numberIn } from "../../bson/json-parser.ts";
import { parseExtendedJson } from "../../bson/extended-json.ts";
import { ObjectId } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { dateIn, ExactDate } from "./cell-dates.ts";
import type { DayOrder } from "./cell-dates.ts";

/** `weak`: points are decimal, as far as one knows; 1,234 may be either. */
export type DecimalMark = "." | "," | "weak";

export interface CellForm {
  readonly decimal?: DecimalMark | undefined;
  readonly dates?: DayOrder | undefined;
}

/** A cell that is no plain text, or why it cannot be read. Undefined: it is text. */
export type CellReading =
  | { readonly value: BsonValue }
  | { readonly kind: "missing" }
  | { readonly kind: "unclear"; readonly hint: string }
  | undefined;

const missing: ReadonlySet<string> = new Set(["", "n/a", "na", "#n/a", "nan", "null", "\\n", "-"]);

const withPoint = /^-?(?:\d{1,3}(?:[ ,'’]\d{3})+|\d+|(?=\.\d))(?:\.\d+)?(?:e[+-]?\d+)?$/i;
const withComma = /^-?(?:\d{1,3}(?:[ .'’]\d{3})+|\d+|(?=,\d))(?:,\d+)?(?:e[+-]?\d+)?$/i;
const either = /^-?[1-9]\d{0,2}([.,])\d{3}$/;
const blanks = /[\u00a0\u2009\u202f]/g;
const bigWhole = 2 ** 63;

export function readCell(text: string, form: CellForm = {}): CellReading {
  const first = text.charCodeAt(0);
  if (text === "null") return { value: null };
  if (missing.has(text.length > 4 ? text : text.toLowerCase())) return { kind: "missing" };
  if (text.length < 6 && /^(?:true|false)$/i.test(text)) {
    return { value: text.length === 4 };
  }
  // As pandas and PostgreSQL write it.
  if (/^-?(?:inf|Infinity)$/.test(text)) return { value: first === 0x2d ? -Infinity : Infinity };
  if (first === 0x7b || first === 0x5b || first === 0x22) return jsonIn(text);
  // Before numbers: some have only digits and an e.
  if (text.length === 24 && /^[0-9a-f]{24}$/.test(text)) return { value: new ObjectId(text) };
  const number = readNumber(text, form.decimal);
  if (number !== undefined) return number;
  const date = dateIn(text, form.dates);
  if (date === undefined) return undefined;
  if (date !== "order") return { value: new ExactDate(date) };
  return { kind: "unclear", hint: "say --dates dmy or mdy" };
}

function jsonIn(text: string): CellReading {
  try {
    return { value: parseExtendedJson(text) };
  } catch {
    return undefined;
  }
}

function readNumber(given: string, mark: DecimalMark | undefined): CellReading {
  const text = /^[\x20-\x7e]*$/.test(given)
    ? given
    : given.normalize("NFKC").replace(blanks, " ").replace("\u2212", "-");
  if (!/^-?[\d.,]/.test(text)) return undefined;
  const unclear = either.exec(text);
  if (unclear !== null && (mark === undefined || (mark === "weak" && unclear[1] === ","))) {
    return { kind: "unclear", hint: "say --decimal . or --decimal ," };
  }
  const isComma = mark === ",";
  if (!(isComma ? withComma : withPoint).test(text)) return undefined;
  const digits = isComma
    ? text.replaceAll(/[ .'’]/g, "").replace(",", ".")
    : text.replaceAll(/[ ,'’]/g, "");
  // Such as 00123 or a card number: not an amount.
  if (/^-?0\d/.test(digits)) return undefined;
  const value = Number(digits);
  if (/^-?\d+$/.test(digits)) {
    return Math.abs(value) < bigWhole ? { value: numberIn(digits) } : undefined;
  }
  // Spreadsheets shorten whole numbers to 1E+05.
  if (/e/i.test(digits) && Number.isSafeInteger(value)) return { value: numberIn(String(value)) };
  const whole = digits.startsWith(".") ? `0${digits}` : digits.replace("-.", "-0.");
  return { value: fitsFloat(digits, value) ? numberIn(whole) : (parseDecimal(whole) ?? value) };
}

/** A float holds every number of `min` digits; toExponential() gives at most `max`. */
const floatDigits = { min: 15, max: 101 } as const;

/** Whether these are digits of the float. Programs print many more than it needs. */
function fitsFloat(text: string, value: number): boolean {
  if (text.length <= floatDigits.min) return true;
  const digits = significant(text);
  if (digits.length <= floatDigits.min || digits === significant(String(value))) return true;
  const places = Math.min(digits.length, floatDigits.max) - 1;
  return digits === significant(value.toExponential(places));
}

function significant(number: string): string {
  return /[1-9](?:\d*[1-9])?/.exec(number.replaceAll(/e.*|\./gi, ""))?.[0] ?? "";
}

/** What a spreadsheet takes for a formula, also in wide letters. */
const formula = /^[\t\r\n]*[=+\-@＝＋－＠]/;

/** What a spreadsheet turns into a number or date: 00123, 1-2, 12:30. */
const changed = /^\d[\d.,:/ -]*$/;

/** Whether the text needs an apostrophe in a table. */
export function needsMark(text: string): boolean {
  if (text === "" || formula.test(text) || /^[\t\r\n]/.test(text)) return true;
  if (changed.test(text)) return true;
  if (text.startsWith("'")) return needsMark(text.slice(1));
  return readCell(text) !== undefined || readCell(text, { decimal: "," }) !== undefined;
}

export function markedText(text: string): string {
  return needsMark(text) ? `'${text}` : text;
}

/** The text of a cell with an apostrophe that says so; undefined: it has none. */
export function unmarkedText(cell: string): string | undefined {
  return cell.startsWith("'") && needsMark(cell.slice(1)) ? cell.slice(1) : undefined;
}
