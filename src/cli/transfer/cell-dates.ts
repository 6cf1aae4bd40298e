/**
 * Parses dates in the formats that people and spreadsheets use. A date without a zone is read in
 * the zone that the user specifies, or in UTC. The machine's zone is never used.
 *
 *   2024-01-31 10:30:00.5+01:00    2024/01/31    31.01.2024 10:30    31 Jan 2024    Jan 31, 2024
 *   31/01/2024 or 1/31/2024 1:05 PM, if the order of day and month is known
 */
import { DAY_MS, daysInMonth, dateToEpochDays } from "../../base/calendar.ts";
import { localTimeToInstant } from "../../base/time-zone.ts";
import type { TimeZone } from "../../base/time-zone.ts";
import { BsonDate } from "../../bson/types.ts";
import type { CellConversionKind } from "./conversions.ts";

export type DayMonthOrder = "dmy" | "mdy";

export interface Instant {
  /** The Unix time in milliseconds. */
  readonly ms: number;
  /** The nanoseconds within the millisecond. */
  readonly ns: number;
  /** For a local time that occurs twice, the milliseconds from `ms` to the second occurrence. */
  readonly repeatsAfterMs?: number | undefined;
}

/** A BSON date that also keeps nanoseconds, which time series store but documents do not. */
export class NanosecondDate extends BsonDate {
  readonly ns: number;
  declare readonly repeatsAfterMs?: number;

  constructor({ ms, ns, repeatsAfterMs }: Instant) {
    super(ms);
    this.ns = ns;
    if (repeatsAfterMs !== undefined) this.repeatsAfterMs = repeatsAfterMs;
  }
}

export interface DateParseOptions {
  readonly dates?: DayMonthOrder | undefined;
  /** Whether the day and month order in `dates` was guessed from dates in another format. */
  readonly isOrderAssumed?: boolean | undefined;
  /** The time zone for dates that do not specify one. Default: UTC. */
  readonly zone?: TimeZone | undefined;
}

export interface CellDate extends Instant {
  /** The guesses and conversions that parsing needed, for the import's summary. */
  readonly conversions: readonly CellConversionKind[];
  /** Whether the text names its zone. */
  readonly hasZone: boolean;
}

const months = `january february march april may june july august september october november
  december`.split(/\s+/);

const time = String.raw`(\d{1,2}):(\d\d)(?::(\d\d)(?:[.,](\d{1,9}))?)?`;
// Matches a zone. An hours-only offset, as PostgreSQL writes it, must follow seconds, because
// 10:00-12 is more likely a time range.
const zone = String.raw`(Z|UTC|GMT|[+-]\d\d:?\d\d|(?<=:\d\d:[\d.,]+)[+-]\d\d)?`;
const clock = String.raw`(?:(?:,?\s+|T)${time}\s*([ap]m)?\s*${zone})?$`;
const yearFirst = new RegExp(String.raw`^(\d{4})([-/.])(\d\d?)\2(\d\d?)${clock}`, "i");
const yearLast = new RegExp(String.raw`^(\d\d?)([-/.])(\d\d?)\2(\d{4}|\d\d)${clock}`, "i");
const dayAndName = new RegExp(String.raw`^(\d\d?)[. -]+([a-z]{3,9})[., -]+(\d{4})${clock}`, "i");
const nameAndDay = new RegExp(String.raw`^([a-z]{3,9})\.? (\d\d?),? (\d{4})${clock}`, "i");

/** Two-digit years are mapped to 1970 through 2069. */
const PIVOT = 70;

/**
 * Parses a date. Returns "order" if day and month are ambiguous, or undefined if the text is not a
 * date.
 */
export function parseCellDate(
  text: string,
  form: DateParseOptions = {},
): CellDate | "order" | undefined {
  // Reject most non-dates cheaply before trying the patterns.
  if (text.length < 6 || text.length > 45 || !/\d/.test(text)) return undefined;
  const { zone: timeZone } = form;
  let found = yearFirst.exec(text);
  if (found !== null) return instant([found[1], found[3], found[4]], found.slice(5), timeZone);
  found = dayAndName.exec(text);
  if (found !== null) {
    return instant([found[3], monthNamed(found[2]), found[1]], found.slice(4), timeZone);
  }
  found = nameAndDay.exec(text);
  if (found !== null) {
    return instant([found[3], monthNamed(found[1]), found[2]], found.slice(4), timeZone);
  }
  found = yearLast.exec(text);
  return found === null ? undefined : dateWithYearLast(found, form);
}

function dateWithYearLast(
  found: RegExpExecArray,
  form: DateParseOptions,
): CellDate | "order" | undefined {
  const [, first = "", mark, second = "", year = ""] = found;
  const isShort = year.length === 2;
  // Reject text such as 1.2.24, which may be a version number, unless the date order is known.
  if (isShort && mark !== "/" && form.dates === undefined) return undefined;
  const full = isShort ? String(Number(year) + (Number(year) < PIVOT ? 2000 : 1900)) : year;
  const order = form.dates ?? orderOf(first, second);
  const [month, day] = order === "mdy" ? [first, second] : [second, first];
  const date = instant([full, month, day], found.slice(5), form.zone);
  if (date === undefined) return undefined;
  const isOpen = order === undefined && Number(first) !== Number(second);
  // Report an ambiguous order, except for dates with dots, which nearly always begin with the day.
  if (isOpen && mark !== ".") return "order";
  const conversions = [...date.conversions];
  const isEither = Number(first) !== Number(second) && orderOf(first, second) === undefined;
  if (isOpen || (form.isOrderAssumed === true && isEither)) {
    conversions.push(order === "mdy" ? "monthFirst" : "dayFirst");
  }
  if (isShort) conversions.push("century");
  return { ...date, conversions };
}

const digitsOnly = /^((?:19|20)\d\d)(\d\d)(\d\d)(?:(\d\d)(?:(\d\d)(\d\d)?)?)?$/;

/** Parses YYYYMMDD[HH[MM[SS]]]. Use it only where a date is expected instead of a number. */
export function parseCompactDate(text: string, timeZone?: TimeZone): CellDate | undefined {
  const found = digitsOnly.exec(text);
  return found === null ? undefined : instant(found.slice(1, 4), found.slice(4), timeZone);
}

/** Parses text such as 10:30 or 1:05 PM to the time since midnight. 24:00 is the end of the day. */
export function parseTimeOfDay(text: string): CellDate | undefined {
  const isEnd = /^24:00(?::00(?:[.,]0+)?)?(?![\d:.,])/.test(text);
  const found = parseCellDate(isEnd ? `1970-01-02 00${text.slice(2)}` : `1970-01-01 ${text}`);
  return found === "order" ? undefined : found;
}

/**
 * Returns the day and month order that a date such as 31/01/2024 implies, or undefined if it is
 * ambiguous or has another format.
 */
export function inferDayMonthOrder(text: string): DayMonthOrder | undefined {
  const found = yearLast.exec(text);
  return found === null ? undefined : orderOf(found[1], found[3]);
}

/** Returns the separator of a date that ends with the year. */
export function dateSeparatorOf(text: string): string | undefined {
  return yearLast.exec(text)?.[2];
}

function orderOf(first: string | undefined, second: string | undefined): DayMonthOrder | undefined {
  if (Number(first) > 12) return "dmy";
  return Number(second) > 12 ? "mdy" : undefined;
}

function monthNamed(name = ""): string {
  return String(months.findIndex((month) => month.startsWith(name.toLowerCase())) + 1);
}

/** Builds a date from its parts. Returns undefined if it does not exist, such as February 31. */
function instant(
  date: readonly (string | undefined)[],
  parts: readonly (string | undefined)[],
  timeZone: TimeZone | undefined,
): CellDate | undefined {
  const [year = 0, month = 0, day = 0] = date.map(Number);
  const [hours, minutes = "0", seconds = "0", fraction = "", half, offset] = parts;
  let hour = Number(hours ?? 0);
  if (half !== undefined) {
    if (hour < 1 || hour > 12) return undefined;
    hour = (hour % 12) + (half.toLowerCase() === "pm" ? 12 : 0);
  }
  if (hour > 23 || Number(minutes) > 59 || Number(seconds) > 59) return undefined;
  if (month < 1 || month > 12 || day < 1 || day > daysInMonth(year, month)) return undefined;
  const nanos = Number(fraction.padEnd(9, "0"));
  const timeOfDayMs = ((hour * 60 + Number(minutes)) * 60 + Number(seconds)) * 1000;
  const wall =
    dateToEpochDays({ year, month, day }) * DAY_MS + timeOfDayMs + Math.floor(nanos / 1e6);
  const ns = nanos % 1e6;
  if (offset === undefined) {
    if (timeZone !== undefined) return wallTimeToInstant({ ms: wall, ns }, timeZone);
    return { ms: wall, ns, conversions: hours === undefined ? [] : ["noZone"], hasZone: false };
  }
  const utcOffsetMs = /^[+-]/.test(offset) ? parseUtcOffsetMs(offset) : 0;
  if (utcOffsetMs === undefined) return undefined;
  return {
    ms: wall - utcOffsetMs,
    ns,
    conversions: utcOffsetMs === 0 ? [] : ["offset"],
    hasZone: true,
  };
}

/** Parses a UTC offset such as +01, +0130 or -01:30. Returns undefined if it is invalid. */
export function parseUtcOffsetMs(text: string): number | undefined {
  const [, sign, hours, minutes = 0] = /^([+-])([01]\d|2[0-3]):?([0-5]\d)?$/.exec(text) ?? [];
  if (sign === undefined) return undefined;
  return (sign === "-" ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * 60_000;
}

/** Converts a wall-clock time in `timeZone` to an instant. */
export function wallTimeToInstant({ ms: wall, ns }: Instant, timeZone: TimeZone): CellDate {
  const ms = localTimeToInstant(timeZone, wall);
  const date = { ms, ns, hasZone: false };
  if (ms + timeZone.offsetAt(ms) !== wall) return { ...date, conversions: ["skippedHour"] };
  const later = wall - timeZone.offsetAt(ms + DAY_MS);
  const isRepeated = later !== ms && later + timeZone.offsetAt(later) === wall;
  if (!isRepeated) return { ...date, conversions: [] };
  return { ...date, conversions: ["repeatedHour"], repeatsAfterMs: later - ms };
}
