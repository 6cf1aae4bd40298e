/** Implements $dateAdd, $dateSubtract, $dateDiff and $dateTrunc. */
import { ZONED_TIME_MS_MAX, utc } from "../../../base/time-zone.ts";
import type { TimeZone } from "../../../base/time-zone.ts";
import { toExactBigInt } from "../../../bson/arithmetic.ts";
import { BsonDate, isNumeric, typeNameOfValue } from "../../../bson/types.ts";
import { mqlError } from "../../mql-error.ts";
import { formatValueForError } from "../../format-value-for-error.ts";
import {
  requireTimeInRange,
  unixMsOfValue,
  parseUnitArgument,
  findTimeUnit,
  parseWeekdayArgument,
  parseZoneArgument,
} from "../date-arguments.ts";
import { addTimeUnits, countTimeUnitsBetween, truncateTime } from "../date-arithmetic.ts";
import { defineNamedArgsOperator } from "../operator.ts";
import type {
  OperatorCallContext,
  ParameterValues,
  OperatorCompiler,
  OperatorTable,
} from "../operator.ts";
import { isNullish } from "../scope.ts";
import type { ValueOrMissing } from "../scope.ts";

export const dateOperators: OperatorTable = {
  $dateAdd: dateAddOperator(1),
  $dateSubtract: dateAddOperator(-1),
  $dateDiff: defineNamedArgsOperator(
    {
      required: ["startDate", "endDate", "unit"],
      optional: ["timezone", "startOfWeek"],
      codes: { notDocument: 5166301, unknown: 5166302, missing: [5166303, 5166304, 5166305] },
      isOld: true,
    },
    difference,
  ),
  $dateTrunc: defineNamedArgsOperator(
    {
      required: ["date", "unit"],
      optional: ["binSize", "timezone", "startOfWeek"],
      codes: { notDocument: 5439007, unknown: 5439008, missing: [5439009, 5439010] },
      isOld: true,
    },
    truncation,
  ),
};

/**
 * Returns whether a supplied parameter other than `except` is null or missing, which makes the
 * operator's result null.
 */
export function hasNullishParameter(given: ParameterValues<string>, except?: string): boolean {
  return Object.entries(given).some(([name, value]) => name !== except && isNullish(value));
}

export function parseTimeZoneParameter({ timezone }: ParameterValues<"timezone">): TimeZone {
  return timezone === undefined ? utc : parseZoneArgument(timezone);
}

function dateAddOperator(sign: 1 | -1): OperatorCompiler {
  const parameters = {
    required: ["startDate", "unit", "amount"],
    optional: ["timezone"],
    codes: { notDocument: 5166400, unknown: 5166401, missing: 5166402 },
    isOld: true,
  } as const;
  return defineNamedArgsOperator(parameters, (given, { name }) => {
    if (hasNullishParameter(given)) return null;
    const time = unixMsOfValue(given.startDate);
    if (time === undefined) {
      const text = `${name} requires startDate to be convertible to a date`;
      throw mqlError(5166403, text);
    }
    if (typeof given.unit !== "string") {
      throw mqlError(5166404, `${name} expects string defining the time unit`);
    }
    const unit = findTimeUnit(given.unit);
    if (unit === undefined) {
      throw mqlError("FailedToParse", `unknown time unit value: ${given.unit}`);
    }
    const amount = isNumeric(given.amount) ? toExactBigInt(given.amount) : undefined;
    if (amount === undefined) {
      throw mqlError(5166405, `${name} expects integer amount of time units`);
    }
    const zone = parseTimeZoneParameter(given);
    const number = Number(amount) * sign;
    const moved =
      Math.abs(number) > ZONED_TIME_MS_MAX
        ? number
        : addTimeUnits(time, { unit, amount: number, zone });
    if (Math.abs(moved) <= ZONED_TIME_MS_MAX) return new BsonDate(moved);
    throw mqlError(5166406, `${name} overflowed`);
  });
}

function difference(
  given: ParameterValues<"startDate" | "endDate" | "unit" | "timezone" | "startOfWeek">,
  { name }: OperatorCallContext,
): ValueOrMissing {
  if (hasNullishParameter(given, "startOfWeek")) return null;
  const start = dateFor(given.startDate, "startDate");
  const end = dateFor(given.endDate, "endDate");
  const unit = parseUnitArgument(given.unit, name);
  const first = unit === "week" ? firstDayOfWeek(given, name) : 0;
  if (first === undefined) return null;
  return BigInt(
    countTimeUnitsBetween([start, end], {
      unit,
      zone: parseTimeZoneParameter(given),
      startOfWeek: first,
    }),
  );

  function dateFor(value: ValueOrMissing, parameter: string): number {
    const time = unixMsOfValue(value);
    if (time !== undefined) return time;
    const text = `${name} requires '${parameter}' to be a date, but got`;
    throw mqlError(5166307, `${text} ${typeNameOfValue(value)}`);
  }
}

/** Returns undefined if `startOfWeek` was supplied but is null or missing. */
function firstDayOfWeek(given: ParameterValues<"startOfWeek">, name: string): number | undefined {
  if (!Object.hasOwn(given, "startOfWeek")) return 0;
  const { startOfWeek } = given;
  return isNullish(startOfWeek) ? undefined : parseWeekdayArgument(startOfWeek, name);
}

function truncation(
  given: ParameterValues<"date" | "unit" | "binSize" | "timezone" | "startOfWeek">,
  { name }: OperatorCallContext,
): ValueOrMissing {
  if (hasNullishParameter(given, "startOfWeek")) return null;
  const unit = parseUnitArgument(given.unit, name);
  const first = unit === "week" ? firstDayOfWeek(given, name) : 0;
  if (first === undefined) return null;
  const time = unixMsOfValue(given.date);
  if (time === undefined) {
    const text = `${name} requires 'date' to be a date, but got`;
    throw mqlError(5439012, `${text} ${typeNameOfValue(given.date)}`);
  }
  const binSize = binSizeOf(given.binSize ?? 1, name);
  const zone = parseTimeZoneParameter(given);
  const start = truncateTime(time, { unit, zone, startOfWeek: first, binSize });
  return new BsonDate(requireTimeInRange(start));
}

function binSizeOf(value: ValueOrMissing, name: string): number {
  const size = isNumeric(value) ? toExactBigInt(value) : undefined;
  if (size === undefined) {
    const text = `${name} requires 'binSize' to be a 64-bit integer, but got value`;
    throw mqlError(
      5439017,
      `${text} '${formatValueForError(value)}' of type ${typeNameOfValue(value)}`,
    );
  }
  if (size > 0n) return Number(size);
  const text = `${name} requires 'binSize' to be greater than 0, but got value`;
  throw mqlError(5439018, `${text} ${size}`);
}
