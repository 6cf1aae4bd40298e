/** The parts of a date as they are read from a text, or given to $dateFromParts. */
import {
  DAY_MS,
  dateToEpochDays,
  isoWeekToEpochDays,
  HOUR_MS,
  MINUTE_MS,
  SECOND_MS,
} from "../../base/calendar.ts";

export interface DateFields {
  year?: number;
  month?: number;
  day?: number;
  dayOfYear?: number;
  isoWeekYear?: number;
  isoWeek?: number;
  isoDayOfWeek?: number;
  hour?: number;
  minute?: number;
  second?: number;
  millisecond?: number;
}

/**
 * Converts date parts to a local time in milliseconds. Out-of-range parts carry over into the next
 * larger unit.
 */
export function localTimeFromFields(fields: DateFields): number {
  const { hour = 0, minute = 0, second = 0, millisecond = 0 } = fields;
  const clock = hour * HOUR_MS + minute * MINUTE_MS + second * SECOND_MS + millisecond;
  return daysOfFields(fields) * DAY_MS + clock;
}

function daysOfFields(fields: DateFields): number {
  const { isoWeekYear, isoWeek = 1, isoDayOfWeek = 1 } = fields;
  if (isoWeekYear !== undefined) {
    return isoWeekToEpochDays({ year: isoWeekYear, week: isoWeek }) + isoDayOfWeek - 1;
  }
  const { year = 1970, month = 1, day = 1, dayOfYear } = fields;
  if (dayOfYear !== undefined) return dateToEpochDays({ year, month: 1, day: dayOfYear });
  return dateToEpochDays({ year, month, day });
}
