/**
 * Finds the columns that hold the timestamps of points, and parses them. The format is inferred
 * from the first rows.
 */
import { DAY_MS, localTimeToEpochDays } from "../../base/calendar.ts";
import { CronosError } from "../../base/errors.ts";
import { localTimeToInstant, utc } from "../../base/time-zone.ts";
import { printDecimal } from "../../bson/decimal-text.ts";
import { printExtendedValue } from "../../bson/extended-json.ts";
import { BsonDate, Decimal128, Double } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import {
  parseCompactDate,
  NanosecondDate,
  wallTimeToInstant,
  parseCellDate,
  parseTimeOfDay,
} from "./cell-dates.ts";
import type { CellDate, DateParseOptions, Instant } from "./cell-dates.ts";
import { noopConversionListener } from "./conversions.ts";
import type { CellConversionListener } from "./conversions.ts";
import { isSpreadsheetDayNumber } from "./csv-columns.ts";

const TIME_MAX = 2n ** 63n - 2n;
/** Unix times below this many seconds are from 1973 or earlier, which is suspicious. */
const SECONDS_USUAL_MIN = 100_000_000;

export const timeNames = /^_?(?:time|timestamp|date|datetime|date_?time|ts)$/i;
const clockNames = /^(?:time|time[ _]?of[ _]?day|zeit|uhrzeit|heure|hora)$/i;

/**
 * For each Unix time unit: its upper bound (around the year 5000), its nanoseconds and its name.
 */
const units = [
  [1e11, 1_000_000_000n, "seconds"],
  [1e14, 1_000_000n, "milliseconds"],
  [1e17, 1000n, "microseconds"],
] as const;

export interface TimeColumns {
  readonly time: string;
  /** The column with the time of day, if `time` has only days. */
  readonly clock: string | undefined;
  /** True if numbers are dates such as 20240131 instead of Unix times. */
  readonly hasDigits: boolean;
  /** The options for parsing times that are strings. */
  readonly form?: DateParseOptions;
  /** A warning for the user if the times may be misread. */
  readonly doubt: string | undefined;
}

interface KnownColumns extends DateParseOptions {
  /** The columns that are known to be tags or fields, and so cannot hold the timestamp. */
  readonly others: ReadonlySet<string>;
  /**
   * Returns true if the user declared the column as integers, which are then read as Unix times.
   */
  readonly isInteger?: (name: string) => boolean;
}

/** Chooses the time columns from sample rows. `given` is the column that the user named, if any. */
export function detectTimeColumns(
  sample: readonly BsonDocument[],
  given: string | undefined,
  { others, zone, isInteger }: KnownColumns,
): TimeColumns {
  const names = [...new Set(sample.flatMap((document) => [...document.keys()]))];
  const valuesOf = (name: string) => sample.flatMap((document) => document.get(name) ?? []);
  // Find the time-of-day columns by majority, so that one invalid cell rejects only its own row and
  // does not change how the others are read.
  const clocks = names.filter((name) => {
    const values = valuesOf(name);
    const count = values.filter((value) => clockOf(value) !== undefined).length;
    return count > 0 && count >= values.filter(isTime).length;
  });
  const time =
    given ??
    timeColumn(
      names.filter((name) => !clocks.includes(name)),
      sample,
    );
  const times = valuesOf(time);
  // Decide by majority whether numbers are dates such as 20240131 or Unix times. Few Unix times
  // look like dates, and one mistyped date must not turn the others into Unix times.
  const dates = times.filter((value) => digitsDate(value) !== undefined);
  const hasDigits = isInteger?.(time) !== true && dates.length > times.length / 2;
  const readable = hasDigits ? dates : times.filter(isTime);
  const days = readable.filter((value) => isDay(value, hasDigits, { zone }));
  const named = names.filter((name) => name !== time && clockNames.test(name) && !others.has(name));
  const hasDays = days.length > readable.length / 2;
  const clock = hasDays ? named.find((name) => clocks.includes(name)) : undefined;
  const [unused] = names.filter((name) => name !== time && clockNames.test(name));
  let warning: string | undefined;
  if (!hasDigits && times.length > 0 && times.every(isSmall)) {
    warning = `${time} has small numbers: as Unix time in seconds, they are before 1974`;
  } else if (days.length > 0 && clock === undefined && unused !== undefined) {
    warning = `${unused} is not read as the time of day: points have only the time of ${time}`;
  }
  return { time, clock, hasDigits, doubt: warning };
}

/** Returns true if the value is a date or a number, and so can be a complete timestamp. */
function isTime(value: BsonValue): boolean {
  if (value instanceof BsonDate || numberText(value) !== undefined) return true;
  return typeof value === "string" && parseCellDate(value.trim()) !== undefined;
}

/**
 * Returns true for an implausibly small Unix time. Spreadsheet day numbers are excluded, because
 * their rows are rejected.
 */
function isSmall(value: BsonValue): boolean {
  const number = Number(numberText(value));
  return Math.abs(number) < SECONDS_USUAL_MIN && !isSpreadsheetDayNumber(number);
}

function timeColumn(names: readonly string[], [first]: readonly BsonDocument[]): string {
  const named = names.find((name) => timeNames.test(name));
  const dated = names.filter((name) => {
    const value = first?.get(name);
    return typeof value === "string"
      ? parseCellDate(value) !== undefined
      : value instanceof BsonDate;
  });
  const found = named ?? (dated.length === 1 ? dated[0] : undefined);
  if (found !== undefined) return found;
  throw refusal(`No column is called time: say --time with one of ${names.join(", ")}`);
}

/**
 * Returns the row's time in Unix nanoseconds, and the later time if the local time occurs twice.
 * Throws INVALID_ARGUMENT if it is missing or invalid.
 */
export function timesOfRow(
  row: BsonDocument,
  columns: TimeColumns,
  count = noopConversionListener,
): { readonly time: bigint; readonly later: bigint | undefined } {
  const { time, clock, hasDigits, form = {} } = columns;
  const value = row.get(time);
  if (value === undefined || value === null) throw refusal(`it has no ${time}`);
  let date = dateOf(value, hasDigits, form);
  if (date === undefined && hasDigits) {
    throw refusal(`${time} is ${valueForMessage(value)}: expected a date such as 20240131`);
  }
  if (hasDigits && digitsDate(value) !== undefined) count(time, "digits", valueForMessage(value));
  if (clock !== undefined) {
    if (date === undefined || !startsDay(date, form)) {
      throw refusal(
        `${time} is ${valueForMessage(value)}: expected a day, because ${clock} has the time`,
      );
    }
    date = withClock(date, { row, clock, form });
  }
  for (const conversion of date?.conversions ?? []) count(time, conversion, valueForMessage(value));
  const result = date === undefined ? unixTime(time, value, count) : nanoseconds(date);
  const shift = date?.repeatsAfterMs;
  const later = shift === undefined ? undefined : result + BigInt(shift) * 1_000_000n;
  if (result >= -TIME_MAX && result <= TIME_MAX) return { time: result, later };
  throw refusal(`${time} is ${valueForMessage(value)}: expected a time from 1678 to 2261`);
}

function withClock(
  day: CellDate,
  { row, clock, form }: { row: BsonDocument; clock: string; form: DateParseOptions },
): CellDate {
  const timeOfDay = clockOf(row.get(clock) ?? null);
  if (timeOfDay === undefined) {
    throw refusal(
      `${clock} is ${valueForMessage(row.get(clock) ?? "empty")}: expected a time such as 10:30`,
    );
  }
  // Add the time of day in local time before converting, as the zone's offset may change that day.
  const wall = { ...timeOfDay, ms: midnightOf(day, form) + timeOfDay.ms };
  const date =
    form.zone === undefined || timeOfDay.hasZone ? wall : wallTimeToInstant(wall, form.zone);
  return { ...date, conversions: [...day.conversions, ...date.conversions] };
}

function dateOf(
  value: BsonValue,
  hasDigits: boolean,
  form: DateParseOptions,
): CellDate | undefined {
  if (value instanceof BsonDate) {
    const { ns, repeatsAfterMs } =
      value instanceof NanosecondDate ? value : { ns: 0, repeatsAfterMs: undefined };
    return { ms: value.ms, ns, repeatsAfterMs, conversions: [], hasZone: true };
  }
  const written = typeof value === "string" ? parseCellDate(value.trim(), form) : undefined;
  if (written !== "order") return written ?? (hasDigits ? digitsDate(value, form) : undefined);
  throw refusal(`${valueForMessage(value)} can be read in two ways: say --dates dmy or mdy`);
}

function isDay(value: BsonValue, hasDigits: boolean, { zone }: DateParseOptions): boolean {
  if (typeof value === "string" && parseCellDate(value.trim()) === "order")
    return !value.includes(":");
  const date = dateOf(value, hasDigits, { zone });
  return date !== undefined && startsDay(date, { zone });
}

/**
 * Returns true if `date` is the first instant of its day. In some zones that is 01:00 when daylight
 * saving time starts.
 */
function startsDay(date: Instant, form: DateParseOptions): boolean {
  return localTimeToInstant(form.zone ?? utc, midnightOf(date, form)) === date.ms;
}

/** The local time at which the day of an instant begins. */
function midnightOf({ ms }: Instant, { zone = utc }: DateParseOptions): number {
  return localTimeToEpochDays(ms + zone.offsetAt(ms)) * DAY_MS;
}

function digitsDate(value: BsonValue, { zone }: DateParseOptions = {}): CellDate | undefined {
  const hasDigits = isIntegerValue(value) || typeof value === "string";
  return hasDigits ? parseCompactDate(String(value), zone) : undefined;
}

function clockOf(value: BsonValue): CellDate | undefined {
  return typeof value === "string" ? parseTimeOfDay(value.trim()) : undefined;
}

/** Converts a Unix time to nanoseconds, inferring its unit from its magnitude. */
function unixTime(name: string, given: BsonValue, count: CellConversionListener): bigint {
  const text = numberText(given);
  if (isSpreadsheetDayNumber(Number(text))) {
    const how = `if that is the day of a spreadsheet, say --types '${name}=date'`;
    throw refusal(`${name} is ${valueForMessage(given)}, which is no time: ${how}`);
  }
  if (text === undefined)
    throw refusal(`${name} is ${valueForMessage(given)}: expected a date or Unix time`);
  const [whole = "", fraction = ""] = text.split(".");
  const size = Math.abs(Number(whole));
  const [, factor = 1n, unit = "nanoseconds"] = units.find(([max]) => size < max) ?? [];
  count(name, unit, text);
  const scaled = BigInt(whole + fraction) * factor;
  const divisor = 10n ** BigInt(fraction.length);
  if (scaled % divisor !== 0n) count(name, "belowNanoseconds", text);
  return scaled / divisor;
}

/** Returns a number in plain decimal notation, or undefined if the value is not a usable number. */
function numberText(value: BsonValue): string | undefined {
  const plain = value instanceof Double ? value.value : value;
  // A float this large has already lost digits of the timestamp.
  if (typeof plain === "number" && Math.abs(plain) > Number.MAX_SAFE_INTEGER) return undefined;
  if (typeof plain === "object" && !(plain instanceof Decimal128)) return undefined;
  const text = plain instanceof Decimal128 ? printDecimal(plain) : String(plain);
  // Accept a decimal comma only after four or more digits, because in 1,234 it may be a thousands
  // separator.
  const pointed = text.replace(/^(-?\d{4,}),/, "$1.");
  return /^-?\d{1,19}(?:\.\d{1,30})?$/.test(pointed) ? pointed : undefined;
}

export function isIntegerValue(value: BsonValue): boolean {
  return typeof value === "bigint" || Number.isSafeInteger(value);
}

function nanoseconds({ ms, ns }: Instant): bigint {
  return BigInt(ms) * 1_000_000n + BigInt(ns);
}

function valueForMessage(value: BsonValue): string {
  const isPlain = typeof value === "string" || typeof value === "bigint";
  return isPlain ? String(value) : printExtendedValue(value);
}

function refusal(text: string): CronosError {
  return new CronosError("INVALID_ARGUMENT", text);
}
