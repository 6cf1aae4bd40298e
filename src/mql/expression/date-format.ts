/** Formats dates with the format strings of $dateToString, such as "%Y-%m-%d %H:%M". */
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
} from "../../base/calendar.ts";
import type { TimeZone } from "../../base/time-zone.ts";
import { mqlError } from "../mql-error.ts";

export const isoFormat = "%Y-%m-%dT%H:%M:%S.%LZ";

export const monthNames = [
  "January",
  "February",
  "March",
  "April",
  "May",
  "June",
  "July",
  "August",
  "September",
  "October",
  "November",
  "December",
] as const;

interface Moment {
  /** The local wall-clock time in milliseconds. */
  readonly local: number;
  readonly days: number;
  readonly offset: number;
}

const specifiers: Readonly<Record<string, (moment: Moment) => string>> = {
  "%": () => "%",
  b: ({ days }) => monthName(days).slice(0, 3),
  B: ({ days }) => monthName(days),
  d: ({ days }) => padded(epochDaysToDate(days).day, 2),
  G: ({ days }) => yearText(isoWeekOf(days).year),
  H: ({ local }) => padded(Math.floor(modulo(local, DAY_MS) / HOUR_MS), 2),
  j: ({ days }) => padded(dayOfYear(days), 3),
  L: ({ local }) => padded(modulo(local, SECOND_MS), 3),
  m: ({ days }) => padded(epochDaysToDate(days).month, 2),
  M: ({ local }) => padded(Math.floor(modulo(local, HOUR_MS) / MINUTE_MS), 2),
  S: ({ local }) => padded(Math.floor(modulo(local, MINUTE_MS) / SECOND_MS), 2),
  u: ({ days }) => String(weekdayOfEpochDays(days) || 7),
  U: ({ days }) => padded(weekOfYear(days), 2),
  V: ({ days }) => padded(isoWeekOf(days).week, 2),
  w: ({ days }) => String(weekdayOfEpochDays(days) + 1),
  Y: ({ days }) => yearText(epochDaysToDate(days).year),
  z: ({ offset }) => {
    const minutes = Math.trunc(Math.abs(offset) / MINUTE_MS);
    const text = padded(Math.floor(minutes / 60), 2) + padded(minutes % 60, 2);
    return `${offset < 0 ? "-" : "+"}${text}`;
  },
  Z: ({ offset }) => String(Math.trunc(offset / MINUTE_MS)),
};

function monthName(days: number): string {
  return monthNames[epochDaysToDate(days).month - 1] as string;
}

function padded(value: number, length: number): string {
  return String(value).padStart(length, "0");
}

function yearText(year: number): string {
  if (year >= 0 && year <= 9999) return padded(year, 4);
  const text = "Could not convert date to string: date component was outside the supported range";
  throw mqlError(18537, `${text} of 0-9999: ${year}`);
}

/** Throws if a "%" in the format is not followed by a known specifier. */
export function checkDateFormat(format: string, isKnown: (specifier: string) => boolean): void {
  for (let at = format.indexOf("%"); at >= 0; at = format.indexOf("%", at + 2)) {
    const specifier = format[at + 1];
    if (specifier === undefined) {
      throw mqlError(18535, "Unmatched '%' at end of format string");
    }
    if (isKnown(specifier)) continue;
    throw mqlError(18536, `Invalid format character '%${specifier}' in format string`);
  }
}

export function formatTime(time: number, format: string, zone: TimeZone): string {
  checkDateFormat(format, (specifier) => Object.hasOwn(specifiers, specifier));
  const offset = zone.offsetAt(time);
  const local = time + offset;
  const moment = { local, days: localTimeToEpochDays(local), offset };
  return format.replaceAll(/%([\s\S])/g, (_, specifier: string) => {
    return (specifiers[specifier] as (moment: Moment) => string)(moment);
  });
}
