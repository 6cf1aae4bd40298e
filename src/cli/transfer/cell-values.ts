/**
 * The value that a single cell of a table can be read as. Whether it is read so depends on the rest
 * of its column: see column-profile.ts.
 */
import { orUndefined } from "../../base/or-undefined.ts";
import { parseExtendedJson } from "../../bson/extended-json.ts";
import { ObjectId } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { ExactDate, readDate } from "./cell-dates.ts";
import type { DateForm } from "./cell-dates.ts";
import { numberValue, writtenNumber } from "./cell-numbers.ts";

export interface CellForm extends DateForm {
  readonly decimal?: "." | "," | undefined;
  /** Whether `decimal` is inferred from the cells, and not set by a flag. */
  readonly isMarkAssumed?: boolean | undefined;
}

/** A cell that is no plain text, or why it cannot be read. Undefined: it is text. */
export type CellReading =
  | { readonly value: BsonValue }
  | { readonly kind: "missing" }
  | { readonly kind: "unclear"; readonly hint: string }
  | undefined;

const missing: ReadonlySet<string> = new Set(["", "n/a", "na", "#n/a", "nan", "null", "\\n", "-"]);

/** 1.234 and 1,234: the sign may be a decimal mark or a thousands separator. */
export const ambiguousNumber = /^[-−]?[1-9]\d{0,2}[.,]\d{3}$/;

/** Null as PostgreSQL and MySQL write it. Unlike `null`, it is also recognized among texts. */
export const NULL_CELL = "\\N";

export function readCell(text: string, form: CellForm = {}): CellReading {
  const literal = readLiteral(text);
  if (literal !== undefined) return literal;
  if (form.decimal === undefined && ambiguousNumber.test(text)) {
    return { kind: "unclear", hint: "say --decimal . or --decimal ," };
  }
  const number = writtenNumber(text, form.decimal ?? ".");
  if (number !== undefined) return { value: numberValue(number) };
  const date = readDate(text, form);
  if (date === undefined) return undefined;
  if (date !== "order") return { value: new ExactDate(date) };
  return { kind: "unclear", hint: "say --dates dmy or mdy" };
}

/** The values that are written alike in all countries. */
export function readLiteral(text: string): CellReading {
  const first = text.charCodeAt(0);
  if (first === 0x7b || first === 0x5b || first === 0x22) return jsonIn(text);
  // Before numbers: some have only digits and an e.
  if (text.length === 24 && /^[0-9a-f]{24}$/.test(text)) return { value: new ObjectId(text) };
  if (text.length > 9 || (first >= 0x30 && first <= 0x39)) return undefined;
  if (text === "null") return { value: null };
  if (missing.has(text.toLowerCase())) return { kind: "missing" };
  if (/^(?:true|false)$/i.test(text)) return { value: text.length === 4 };
  // As pandas and PostgreSQL write it.
  if (/^-?(?:inf|Infinity)$/.test(text)) return { value: first === 0x2d ? -Infinity : Infinity };
  return undefined;
}

function jsonIn(text: string): CellReading {
  // Errors are slow, and many texts begin with a bracket.
  if (!/[\]}"]\s*$/.test(text.slice(-16))) return undefined;
  return orUndefined(() => ({ value: parseExtendedJson(text) }));
}
