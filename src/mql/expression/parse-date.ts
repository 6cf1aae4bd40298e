/**
 * Parses date strings, either in common notations such as "2024-01-31T10:00:00.5+01:00", "7/4/17"
 * and "July 4th, 2017 11am", or with a format string like those of $dateToString.
 */
import { daysInMonth, MINUTE_MS } from "../../base/calendar.ts";
import { localTimeToInstant, utc } from "../../base/time-zone.ts";
import type { TimeZone } from "../../base/time-zone.ts";
import { mqlError } from "../mql-error.ts";
import { checkDateFormat, monthNames } from "./date-format.ts";
import { localTimeFromFields } from "./date-fields.ts";
import type { DateFields } from "./date-fields.ts";
import { utcOffsetMsFromZoneMatch, timeZoneRegex } from "./zone-text.ts";

/** The maximum length of a date string. */
const LENGTH_MAX = 1000;

interface ParsedDate {
  readonly fields: DateFields;
  /** The UTC offset in milliseconds, if the string specifies a time zone. */
  offset?: number;
}

export interface ParseDateOptions {
  readonly format?: string | undefined;
  /**
   * The time zone in which the string is interpreted. It must be omitted if the string specifies a
   * zone.
   */
  readonly zone?: TimeZone | undefined;
}

/** Returns the time in Unix milliseconds. Throws ConversionFailure if the string is invalid. */
export function parseDate(text: string, { format, zone }: ParseDateOptions = {}): number {
  if (text.length > LENGTH_MAX) {
    throw failure(text.slice(0, 20), 0, `Text is longer than ${LENGTH_MAX} characters`);
  }
  const parsed = format === undefined ? parseFree(text) : parseByFormat(text, format);
  const { fields, offset } = parsed;
  checkExists(text, fields);
  const local = localTimeFromFields(fields);
  if (offset === undefined) return localTimeToInstant(zone ?? utc, local);
  if (zone === undefined) return local - offset;
  const message = "you cannot pass in a date/time string with GMT offset together with a timezone";
  throw mqlError("ConversionFailure", `${message} argument`);
}

/**
 * Throws for a date or time that does not exist, so that February 30 does not roll over into March.
 */
function checkExists(text: string, fields: DateFields): void {
  const { year = 1970, month = 1, day = 1, hour = 0, second = 0 } = fields;
  if (day > daysInMonth(year, month)) {
    throw failure(text, text.length, "The parsed date was invalid");
  }
  if (hour > 23 || second > 59) throw failure(text, text.length, "The parsed time was invalid");
}

function failure(text: string, at: number, state: string): Error {
  const found = at < text.length ? ` '${text[at]}'` : "";
  const message = `Error parsing date string '${text}'; ${at}: ${state}${found}`;
  return mqlError("ConversionFailure", message);
}

const months = monthNames.map((name) => name.toLowerCase());

/**
 * Returns the number of a month (1 to 12) from its full or abbreviated name, or 0 if the name is
 * unknown.
 */
function monthNamed(name: string): number {
  const wanted = name.toLowerCase();
  if (wanted.length < 3) return 0;
  return (
    months.findIndex((month) => month === wanted || month.slice(0, 3) === wanted.slice(0, 4)) + 1
  );
}

/** Stores a matched part of a date string in `parsed`. Returns false if the part is invalid. */
type ReadPart = (match: RegExpExecArray, parsed: ParsedDate) => boolean;

const monthPart = "([A-Za-z]{3,9})\\.?";
const dayPart = "(\\d{1,2})(?:st|nd|rd|th)?";

/**
 * The patterns for the parts of a date string. The first pattern that matches and is valid wins.
 */
const parts: readonly (readonly [RegExp, ReadPart])[] = [
  [/^(\d{4})[-/](\d{1,2})[-/](\d{1,2})(?!\d)/, ([, y, m, d], to) => setDay(to, [y, m, d])],
  [/^(\d{1,2})\/(\d{1,2})\/(\d{4}|\d{2})(?!\d)/, ([, m, d, y], to) => setDay(to, [y, m, d])],
  [/^(\d{1,2})[-.](\d{1,2})[-.](\d{4})(?!\d)/, ([, d, m, y], to) => setDay(to, [y, m, d])],
  [/^(\d{4})(\d{2})(\d{2})(?!\d)/, ([, y, m, d], to) => setDay(to, [y, m, d])],
  [
    /^T?(\d{1,2}):(\d{2})(?:[:.](\d{2})(?:[.,:](\d{1,9}))?)?(?:\s*([ap])\.?m\b\.?)?(?!\d)/i,
    ([, hour, minute, second, fraction, half], to) => {
      const millisecond = Math.trunc(Number(`0.${fraction ?? 0}`) * 1000 + 1e-6);
      return setClock(to, { hour, minute, second, half, millisecond });
    },
  ],
  [
    /^T(\d{2})(\d{2})(\d{2})?(?!\d)/i,
    ([, hour, minute, second], to) => setClock(to, { hour, minute, second }),
  ],
  [/^(\d{1,2})\s*([ap])\.?m\b\.?/i, ([, hour, half], to) => setClock(to, { hour, half })],
  [
    /^(noon|midnight)\b/i,
    ([, name], to) => {
      return setClock(to, { hour: name?.toLowerCase() === "noon" ? "12" : "0" });
    },
  ],
  [/^(\d{4})-([A-Za-z]{3,9})-(\d{1,2})(?!\d)/, ([, y, m, d], to) => setNamedDay(to, [y, m, d])],
  [
    new RegExp(`^${dayPart}[ -.]*${monthPart}[ -.,]*(\\d{4})(?!\\d)`),
    ([, d, m, y], to) => setNamedDay(to, [y, m, d]),
  ],
  [
    new RegExp(`^${monthPart}[ -]*${dayPart}[ ,-]+(\\d{4})(?![\\d:])`),
    ([, m, d, y], to) => setNamedDay(to, [y, m, d]),
  ],
  [
    new RegExp(`^${monthPart} *${dayPart}(?!\\d)`),
    ([, m, d], to) => {
      return setNamedDay(to, [undefined, m, d]);
    },
  ],
  [/^(mon|tue|wed|thu|fri|sat|sun)[a-z]*\b,?/i, () => true],
  [
    timeZoneRegex,
    (match, to) => {
      const offset = utcOffsetMsFromZoneMatch(match);
      // A time zone may appear only once, and only after a date or a time.
      if (offset === undefined || to.offset !== undefined) return false;
      if (to.fields.day === undefined && to.fields.hour === undefined) return false;
      to.offset = offset;
      return true;
    },
  ],
];

type DayTexts = readonly [string | undefined, string | undefined, string | undefined];

function setDay({ fields }: ParsedDate, [year, month, day]: DayTexts): boolean {
  const m = Number(month);
  const d = Number(day);
  if (fields.day !== undefined || m < 1 || m > 12 || d < 1 || d > 31) return false;
  if (year !== undefined) fields.year = fullYear(year);
  fields.month = m;
  fields.day = d;
  return true;
}

/** Parses a year. Two-digit years map to the range from 1970 to 2069. */
function fullYear(text: string): number {
  const year = Number(text);
  if (text.length > 2) return year;
  return year < 70 ? 2000 + year : 1900 + year;
}

function setNamedDay(to: ParsedDate, [year, month = "", day]: DayTexts): boolean {
  return setDay(to, [year, String(monthNamed(month)), day]);
}

interface ClockTexts {
  readonly hour: string | undefined;
  readonly minute?: string | undefined;
  readonly second?: string | undefined;
  readonly millisecond?: number;
  /** The half of the day: "a" for a.m. or "p" for p.m. */
  readonly half?: string | undefined;
}

function setClock({ fields }: ParsedDate, texts: ClockTexts): boolean {
  const { half, millisecond = 0 } = texts;
  let hour = Number(texts.hour);
  const minute = Number(texts.minute ?? 0);
  const second = Number(texts.second ?? 0);
  if (half !== undefined) {
    if (hour < 1 || hour > 12) return false;
    hour = (hour % 12) + (half.toLowerCase() === "p" ? 12 : 0);
  }
  if (fields.hour !== undefined || hour > 24 || minute > 59 || second > 60) return false;
  Object.assign(fields, { hour, minute, second, millisecond });
  return true;
}

function parseFree(text: string): ParsedDate {
  const parsed: ParsedDate = { fields: {} };
  let at = 0;
  while (at < text.length) {
    const blanks = /^[\s,]+/.exec(text.slice(at));
    if (blanks !== null) {
      at += blanks[0].length;
      continue;
    }
    const length = readPart(text.slice(at), parsed);
    if (length === 0) throw failure(text, at, "Unexpected character");
    at += length;
  }
  const { year, day } = parsed.fields;
  if (year !== undefined && day !== undefined) return parsed;
  const message = "an incomplete date/time string has been found, with elements missing";
  throw mqlError("ConversionFailure", `${message}: "${text}"`);
}

function readPart(rest: string, parsed: ParsedDate): number {
  for (const [pattern, read] of parts) {
    const match = pattern.exec(rest);
    if (match !== null && read(match, parsed)) return match[0].length;
  }
  return 0;
}

type SetField = (value: number, parsed: ParsedDate) => void;

/** The digit pattern, valid range and setter of each numeric specifier. */
const numbers: Readonly<Record<string, readonly [RegExp, min: number, max: number, SetField]>> = {
  Y: [/^\d{4}/, 0, 9999, (value, { fields }) => (fields.year = value)],
  m: [/^\d{1,2}/, 1, 12, (value, { fields }) => (fields.month = value)],
  d: [/^\d{1,2}/, 1, 31, (value, { fields }) => (fields.day = value)],
  j: [/^\d{1,3}/, 1, 366, (value, { fields }) => (fields.dayOfYear = value)],
  H: [/^\d{1,2}/, 0, 24, (value, { fields }) => (fields.hour = value)],
  M: [/^\d{1,2}/, 0, 59, (value, { fields }) => (fields.minute = value)],
  S: [/^\d{1,2}/, 0, 59, (value, { fields }) => (fields.second = value)],
  G: [/^\d{1,4}/, 0, 9999, (value, { fields }) => (fields.isoWeekYear = value)],
  V: [/^\d{1,2}/, 1, 53, (value, { fields }) => (fields.isoWeek = value)],
  u: [/^\d/, 1, 7, (value, { fields }) => (fields.isoDayOfWeek = value)],
  Z: [/^[+-]?\d{1,4}/, -1440, 1440, (value, parsed) => (parsed.offset = value * MINUTE_MS)],
};

const others = "bBLz%";

function parseByFormat(text: string, format: string): ParsedDate {
  checkDateFormat(format, (specifier) => {
    return Object.hasOwn(numbers, specifier) || others.includes(specifier);
  });
  const parsed: ParsedDate = { fields: {} };
  let at = 0;
  for (const [part] of format.matchAll(/%?[\s\S]/g)) {
    if (at >= text.length) throw failure(text, at, "Data missing");
    const isSpecifier = part.length === 2 && part !== "%%";
    const length = isSpecifier
      ? readSpecified(text.slice(at), part.slice(1), parsed)
      : Number(text.startsWith(part.slice(-1), at));
    if (length === 0) {
      throw failure(
        text,
        at,
        isSpecifier ? `No value found for ${part}` : "Format literal not found",
      );
    }
    at += length;
  }
  if (at < text.length) throw failure(text, at, "Trailing data");
  checkFields(text, parsed.fields);
  return parsed;
}

/**
 * Parses the value of one specifier. Returns the number of characters consumed, or 0 if the string
 * does not match.
 */
function readSpecified(rest: string, specifier: string, parsed: ParsedDate): number {
  if (specifier === "z") {
    const match = timeZoneRegex.exec(rest);
    const offset = match === null ? undefined : utcOffsetMsFromZoneMatch(match);
    if (match === null || offset === undefined) return 0;
    parsed.offset = offset;
    return match[0].length;
  }
  if (specifier === "L") {
    const [digits = ""] = /^\d{1,3}/.exec(rest) ?? [];
    parsed.fields.millisecond = Number(digits.padEnd(3, "0"));
    return digits.length;
  }
  if (specifier === "b" || specifier === "B") {
    const [name = ""] = /^[A-Za-z]+/.exec(rest) ?? [];
    parsed.fields.month = monthNamed(name);
    return parsed.fields.month === 0 ? 0 : name.length;
  }
  const [pattern, min, max, set] = numbers[specifier] as (typeof numbers)[string];
  const [digits = ""] = pattern.exec(rest) ?? [];
  const value = Number(digits);
  if (digits === "" || value < min || value > max) return 0;
  set(value, parsed);
  return digits.length;
}

function checkFields(text: string, fields: DateFields): void {
  const isIso = [fields.isoWeekYear, fields.isoWeek, fields.isoDayOfWeek].some(isGiven);
  const isNatural = [fields.year, fields.month, fields.day, fields.dayOfYear].some(isGiven);
  if (isIso && isNatural) {
    const message = "Mixing of ISO dates with natural dates is not allowed";
    throw mqlError("ConversionFailure", `Error parsing date string '${text}'; ${message}`);
  }
  if (isIso && fields.isoWeekYear === undefined) {
    const message = `Error parsing date string '${text}'; The parsed date was invalid`;
    throw mqlError("ConversionFailure", message);
  }
  const isComplete =
    fields.dayOfYear !== undefined || (isGiven(fields.month) && isGiven(fields.day));
  if (isIso || (isGiven(fields.year) && isComplete)) return;
  const message = "an incomplete date/time string has been found, with elements missing";
  throw mqlError("ConversionFailure", `${message}: "${text}"`);
}

function isGiven(value: number | undefined): boolean {
  return value !== undefined;
}
