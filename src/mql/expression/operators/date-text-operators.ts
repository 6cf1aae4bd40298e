/** Implements $dateToString and $dateFromString. */
import { isCronosError } from "../../../base/errors.ts";
import { BsonDate, typeNameOfValue } from "../../../bson/types.ts";
import { mongoCodeOf, mongoErrorCodes, mqlError } from "../../mql-error.ts";
import { formatValueForError } from "../../format-value-for-error.ts";
import { requireTimeInRange, parseDateArgument } from "../date-arguments.ts";
import { formatTime, isoFormat } from "../date-format.ts";
import { defineNamedArgsOperator } from "../operator.ts";
import type { ParameterValues, OperatorTable } from "../operator.ts";
import { parseDate } from "../parse-date.ts";
import { isNullish } from "../scope.ts";
import type { ValueOrMissing } from "../scope.ts";
import { hasNullishParameter, parseTimeZoneParameter } from "./date-operators.ts";

export const dateTextOperators: OperatorTable = {
  $dateToString: defineNamedArgsOperator(
    {
      required: ["date"],
      optional: ["format", "timezone", "onNull"],
      codes: { notDocument: 18629, unknown: 18534, missing: 18628 },
      isOld: true,
    },
    toText,
  ),
  $dateFromString: defineNamedArgsOperator(
    {
      required: ["dateString"],
      optional: ["format", "timezone", "onNull", "onError"],
      codes: { notDocument: 40540, unknown: 40541, missing: 40542 },
      isOld: true,
    },
    fromText,
  ),
};

function toText(given: ParameterValues<"date" | "format" | "timezone" | "onNull">): ValueOrMissing {
  const { date, onNull, ...others } = given;
  if (isNullish(date)) return Object.hasOwn(given, "onNull") ? onNull : null;
  if (hasNullishParameter(others)) return null;
  const zone = parseTimeZoneParameter(given);
  const format = given.format ?? (zone.isUtc ? isoFormat : isoFormat.slice(0, -1));
  if (typeof format !== "string") throw wrongFormat("$dateToString", 18533, format);
  return formatTime(parseDateArgument(date), format, zone);
}

function wrongFormat(name: string, code: number, format: ValueOrMissing): Error {
  const found = `${typeNameOfValue(format)} with value ${formatValueForError(format)}`;
  return mqlError(code, `${name} requires that 'format' be a string, found: ${found}`);
}

type Parameter = "dateString" | "format" | "timezone" | "onNull" | "onError";

function fromText(given: ParameterValues<Parameter>): ValueOrMissing {
  const { dateString, onNull, onError, ...others } = given;
  if (isNullish(dateString)) return Object.hasOwn(given, "onNull") ? onNull : null;
  if (hasNullishParameter(others)) return null;
  const { format } = others;
  if (format !== undefined && typeof format !== "string") {
    throw wrongFormat("$dateFromString", 40684, format);
  }
  const zone = others.timezone === undefined ? undefined : parseTimeZoneParameter(others);
  try {
    if (typeof dateString !== "string") {
      const found = `${typeNameOfValue(dateString)} with value ${formatValueForError(dateString)}`;
      const text = "$dateFromString requires that 'dateString' be a string, found";
      throw mqlError("ConversionFailure", `${text}: ${found}`);
    }
    return new BsonDate(requireTimeInRange(parseDate(dateString, { format, zone })));
  } catch (error) {
    const isParsed =
      isCronosError(error) && mongoCodeOf(error) === mongoErrorCodes.ConversionFailure;
    if (isParsed && Object.hasOwn(given, "onError")) return onError;
    throw error;
  }
}
