/** Coerces values to strings for the string operators. */
import { printDecimal } from "../../bson/decimal-text.ts";
import {
  BsonDate,
  BsonSymbol,
  Code,
  Decimal128,
  Double,
  typeNameOfValue,
} from "../../bson/types.ts";
import { mqlError } from "../mql-error.ts";
import { formatDouble } from "./double-text.ts";
import { isNullish } from "./scope.ts";
import type { ValueOrMissing } from "./scope.ts";

/**
 * Converts a value to a string. Null and missing become "", and numbers and dates are formatted.
 */
export function coerceToString(value: ValueOrMissing): string {
  if (typeof value === "string") return value;
  if (isNullish(value)) return "";
  if (typeof value === "number") return formatDouble(value);
  if (typeof value === "bigint") return String(value);
  if (value instanceof Double) return formatDouble(value.value);
  if (value instanceof Decimal128) return printDecimal(value);
  if (value instanceof BsonDate) return formatIsoDate(value);
  if (value instanceof BsonSymbol) return value.text;
  if (value instanceof Code && value.scope === undefined) return value.code;
  throw mqlError(16007, `can't convert from BSON type ${typeNameOfValue(value)} to String`);
}

/** Formats a date in ISO 8601. Throws if its year is outside the range from 0 to 9999. */
export function formatIsoDate({ ms }: BsonDate): string {
  const date = new Date(ms);
  const year = date.getUTCFullYear();
  if (year >= 0 && year <= 9999) return date.toISOString();
  const text = "Could not convert date to string: date component was outside the supported range";
  throw mqlError(18537, `${text} of 0-9999: ${year}`);
}
