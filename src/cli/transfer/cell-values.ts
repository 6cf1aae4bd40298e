/**
 * Parses a single table cell into a typed value. Whether that value is used depends on the rest of
 * the column (see column-profile.ts).
 */
import { tryOrUndefined } from "../../base/or-undefined.ts";
import { parseExtendedJson } from "../../bson/extended-json.ts";
import { ObjectId } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { NanosecondDate, parseCellDate } from "./cell-dates.ts";
import type { DateParseOptions } from "./cell-dates.ts";
import { cellNumberToBson, parseCellNumber } from "./cell-numbers.ts";

export interface CellParseOptions extends DateParseOptions {
  readonly decimal?: "." | "," | undefined;
  /** Whether `decimal` is inferred from the cells, and not set by a flag. */
  readonly isMarkAssumed?: boolean | undefined;
}

/**
 * The result of parsing a cell: a value, a missing-value marker, an ambiguity, or undefined for
 * plain text.
 */
export type ParsedCell =
  | { readonly value: BsonValue }
  | { readonly kind: "missing" }
  | { readonly kind: "unclear"; readonly hint: string }
  | undefined;

const missing: ReadonlySet<string> = new Set(["", "n/a", "na", "#n/a", "nan", "null", "\\n", "-"]);

/**
 * Matches numbers such as 1.234 and 1,234, where the punctuation may be a decimal mark or a
 * thousands separator.
 */
export const ambiguousNumberPattern = /^[-−]?[1-9]\d{0,2}[.,]\d{3}$/;

/**
 * The null marker of PostgreSQL and MySQL. Unlike `null`, it is also recognized in text columns.
 */
export const NULL_CELL = "\\N";

export function parseCellValue(text: string, form: CellParseOptions = {}): ParsedCell {
  const literal = parseLocaleNeutralCell(text);
  if (literal !== undefined) return literal;
  if (form.decimal === undefined && ambiguousNumberPattern.test(text)) {
    return { kind: "unclear", hint: "say --decimal . or --decimal ," };
  }
  const number = parseCellNumber(text, form.decimal ?? ".");
  if (number !== undefined) return { value: cellNumberToBson(number) };
  const date = parseCellDate(text, form);
  if (date === undefined) return undefined;
  if (date !== "order") return { value: new NanosecondDate(date) };
  return { kind: "unclear", hint: "say --dates dmy or mdy" };
}

/**
 * Parses values that do not depend on the locale, such as JSON, ObjectIds, booleans and
 * null.
 */
export function parseLocaleNeutralCell(text: string): ParsedCell {
  const first = text.charCodeAt(0);
  if (first === 0x7b || first === 0x5b || first === 0x22) return jsonIn(text);
  // Check for ObjectIds before numbers, because some consist only of digits and an "e".
  if (text.length === 24 && /^[0-9a-f]{24}$/.test(text)) return { value: new ObjectId(text) };
  if (text.length > 9 || (first >= 0x30 && first <= 0x39)) return undefined;
  if (text === "null") return { value: null };
  if (missing.has(text.toLowerCase())) return { kind: "missing" };
  if (/^(?:true|false)$/i.test(text)) return { value: text.length === 4 };
  // pandas writes "inf" and PostgreSQL writes "Infinity".
  if (/^-?(?:inf|Infinity)$/.test(text)) return { value: first === 0x2d ? -Infinity : Infinity };
  return undefined;
}

function jsonIn(text: string): ParsedCell {
  // Check the last character first, because parse errors are slow and many strings start with a
  // bracket.
  if (!/[\]}"]\s*$/.test(text.slice(-16))) return undefined;
  return tryOrUndefined(() => ({ value: parseExtendedJson(text) }));
}
