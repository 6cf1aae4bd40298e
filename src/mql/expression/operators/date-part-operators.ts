/**
 * Implements $dateToParts, $dateFromParts and the operators that extract one part of a date, such
 * as $year.
 */
import {
  DAY_MS,
  epochDaysToDate,
  dayOfYear,
  localTimeToEpochDays,
  HOUR_MS,
  isoWeekOf,
  MINUTE_MS,
  modulo,
  SECOND_MS,
  weekdayOfEpochDays,
  weekOfYear,
} from "../../../base/calendar.ts";
import { localTimeToInstant } from "../../../base/time-zone.ts";
import { toExactBigInt } from "../../../bson/arithmetic.ts";
import { BsonDate, isArray, isDocument, isNumeric, typeNameOfValue } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { mqlError } from "../../mql-error.ts";
import { formatValueForError } from "../../format-value-for-error.ts";
import { requireTimeInRange, parseDateArgument, parseZoneArgument } from "../date-arguments.ts";
import { localTimeFromFields } from "../date-fields.ts";
import type { DateFields } from "../date-fields.ts";
import type { Expression } from "../expression.ts";
import { createCompositeExpression, defineNamedArgsOperator } from "../operator.ts";
import type {
  OperatorCallContext,
  ParameterValues,
  OperatorCompiler,
  OperatorTable,
} from "../operator.ts";
import { isNullish } from "../scope.ts";
import type { ValueOrMissing } from "../scope.ts";
import { hasNullishParameter, parseTimeZoneParameter } from "./date-operators.ts";

/**
 * Extracts a date part. `local` is the local time in milliseconds, and `days` is the same time in
 * days since 1970.
 */
type PartOf = (local: number, days: number) => number | bigint;

const partsOfClock = {
  hour: (local) => Math.floor(modulo(local, DAY_MS) / HOUR_MS),
  minute: (local) => Math.floor(modulo(local, HOUR_MS) / MINUTE_MS),
  second: (local) => Math.floor(modulo(local, MINUTE_MS) / SECOND_MS),
  millisecond: (local) => modulo(local, SECOND_MS),
} satisfies Record<string, PartOf>;

const naturalParts = {
  year: (_, days) => epochDaysToDate(days).year,
  month: (_, days) => epochDaysToDate(days).month,
  day: (_, days) => epochDaysToDate(days).day,
  ...partsOfClock,
} satisfies Record<string, PartOf>;

const isoParts = {
  isoWeekYear: (_, days) => isoWeekOf(days).year,
  isoWeek: (_, days) => isoWeekOf(days).week,
  isoDayOfWeek: (_, days) => weekdayOfEpochDays(days) || 7,
  ...partsOfClock,
} satisfies Record<string, PartOf>;

const clockNames = ["hour", "minute", "second", "millisecond"] as const;
const naturalNames = ["year", "month", "day"] as const;
const isoNames = ["isoWeekYear", "isoWeek", "isoDayOfWeek"] as const;

export const datePartOperators: OperatorTable = {
  $year: datePart(naturalParts.year),
  $month: datePart(naturalParts.month),
  $dayOfMonth: datePart(naturalParts.day),
  $hour: datePart(partsOfClock.hour),
  $minute: datePart(partsOfClock.minute),
  $second: datePart(partsOfClock.second),
  $millisecond: datePart(partsOfClock.millisecond),
  $dayOfYear: datePart((_, days) => dayOfYear(days)),
  $dayOfWeek: datePart((_, days) => weekdayOfEpochDays(days) + 1),
  $week: datePart((_, days) => weekOfYear(days)),
  $isoWeekYear: datePart((_, days) => BigInt(isoWeekOf(days).year)),
  $isoWeek: datePart(isoParts.isoWeek),
  $isoDayOfWeek: datePart(isoParts.isoDayOfWeek),
  $dateToParts: defineNamedArgsOperator(
    {
      required: ["date"],
      optional: ["timezone", "iso8601"],
      codes: { notDocument: 40524, unknown: 40520, missing: 40522 },
      isOld: true,
    },
    toParts,
  ),
  $dateFromParts: compileFromParts(),
};

/**
 * Declares an operator of the form { $year: "$date" } or { $year: { date: "$date", timezone:
 * "Europe/Berlin" } }.
 */
function datePart(partOf: PartOf): OperatorCompiler {
  return (argument, call) => {
    const [date, timezone] = datePartOperands(argument, call);
    const parts = timezone === undefined ? [date] : [date, timezone];
    return createCompositeExpression(parts, (document, variables) => {
      const value = date.evaluate(document, variables);
      const zone = timezone?.evaluate(document, variables);
      if (isNullish(value) || (timezone !== undefined && isNullish(zone))) return null;
      const time = parseDateArgument(value);
      const local = timezone === undefined ? time : time + parseZoneArgument(zone).offsetAt(time);
      return partOf(local, localTimeToEpochDays(local));
    });
  };
}

function datePartOperands(
  argument: BsonValue,
  { name, scope }: OperatorCallContext,
): readonly [Expression, Expression | undefined] {
  if (isArray(argument)) {
    const [only] = argument;
    if (argument.length === 1 && only !== undefined) return [scope.compile(only), undefined];
    const text = `${name} accepts exactly one argument if given an array, but was given`;
    throw mqlError(40536, `${text} ${argument.length}`);
  }
  const [first = ""] = isDocument(argument) ? argument.keys() : ["$"];
  if (!isDocument(argument) || first.startsWith("$")) return [scope.compile(argument), undefined];
  for (const each of argument.keys()) {
    if (each === "date" || each === "timezone") continue;
    throw mqlError(40535, `unrecognized option to ${name}: "${each}"`);
  }
  const date = argument.get("date");
  if (date === undefined) {
    const text = `missing 'date' argument to ${name}, provided`;
    throw mqlError(40539, `${text}: ${name}: ${formatValueForError(argument)}`);
  }
  const timezone = argument.get("timezone");
  return [scope.compile(date), timezone === undefined ? undefined : scope.compile(timezone)];
}

function toParts(given: ParameterValues<"date" | "timezone" | "iso8601">): ValueOrMissing {
  if (hasNullishParameter(given)) return null;
  const { date, iso8601 = false } = given;
  if (typeof iso8601 !== "boolean") {
    throw mqlError(40521, `iso8601 must evaluate to a bool, found ${typeNameOfValue(iso8601)}`);
  }
  const time = parseDateArgument(date);
  const local = time + parseTimeZoneParameter(given).offsetAt(time);
  const parts: Readonly<Record<string, PartOf>> = iso8601 ? isoParts : naturalParts;
  const result = new Map<string, BsonValue>();
  for (const [name, partOf] of Object.entries(parts))
    result.set(name, partOf(local, localTimeToEpochDays(local)));
  return result;
}

type PartName =
  | (typeof clockNames)[number]
  | (typeof naturalNames)[number]
  | (typeof isoNames)[number];

function compileFromParts(): OperatorCompiler {
  const codes = { notDocument: 40519, unknown: 40518 };
  const optional = [...naturalNames, ...isoNames, ...clockNames, "timezone"] as const;
  const operator = defineNamedArgsOperator(
    { required: [], optional, codes, isOld: true },
    fromParts,
  );
  return (argument, call) => {
    if (isDocument(argument)) checkMixture(argument);
    return operator(argument, call);
  };
}

function checkMixture(argument: ReadonlyMap<string, BsonValue>): void {
  const hasYear = argument.has("year");
  const isIso = argument.has("isoWeekYear");
  const unknown = [...argument.keys()].some((name) => {
    const names: readonly string[] = [...clockNames, ...naturalNames, ...isoNames, "timezone"];
    return !names.includes(name);
  });
  if (unknown) return;
  if (!hasYear && !isIso) {
    const text = "$dateFromParts requires either 'year' or 'isoWeekYear' to be present";
    throw mqlError(40516, text);
  }
  const others = hasYear ? isoNames : naturalNames;
  if (!others.some((name) => argument.has(name))) return;
  const code = hasYear ? 40489 : 40525;
  const [own, foreign] = hasYear ? ["natural", "ISO"] : ["ISO", "natural"];
  throw mqlError(code, `$dateFromParts does not allow mixing ${own} dates with ${foreign} dates`);
}

function fromParts(given: ParameterValues<PartName | "timezone">): ValueOrMissing {
  if (hasNullishParameter(given)) return null;
  const fields: DateFields = {};
  for (const [name, value] of Object.entries(given)) {
    if (name !== "timezone") fields[name as PartName] = fieldOf(name as PartName, value);
  }
  return new BsonDate(
    requireTimeInRange(
      localTimeToInstant(parseTimeZoneParameter(given), localTimeFromFields(fields)),
    ),
  );
}

const SHORT_MIN = -32768;
const SHORT_MAX = 32767;
/** The smallest number of milliseconds that overflows 64 bits when converted to microseconds. */
const MILLISECONDS_MAX = 2 ** 63 / 1000;

function fieldOf(name: PartName, value: ValueOrMissing): number {
  const whole = isNumeric(value) ? toExactBigInt(value) : undefined;
  if (whole === undefined || whole >= 2n ** 63n || whole < -(2n ** 63n)) {
    const found = `${typeNameOfValue(value)} with value ${formatValueForError(value)}`;
    throw mqlError(40515, `'${name}' must evaluate to an integer, found ${found}`);
  }
  const number = Number(whole);
  if (name === "year" || name === "isoWeekYear") {
    if (number >= 1 && number <= 9999) return number;
    const text = `'${name}' must evaluate to an integer in the range 1 to 9999, found`;
    throw mqlError(name === "year" ? 40523 : 31095, `${text} ${whole}`);
  }
  if (name === "second" || name === "millisecond") {
    if (Math.abs(number) < MILLISECONDS_MAX) return number;
    const text = "Overflow casting from a lower-precision duration to a higher-precision duration";
    throw mqlError("DurationOverflow", text);
  }
  if (number >= SHORT_MIN && number <= SHORT_MAX) return number;
  const range = `[${SHORT_MIN}, ${SHORT_MAX}]`;
  const text = `'${name}' must evaluate to a value in the range ${range}`;
  throw mqlError(31034, `${text}; value ${whole} is not in range`);
}
