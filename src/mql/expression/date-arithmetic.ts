/**
 * Implements date arithmetic in a time zone: adding time units, counting them and truncating to
 * them.
 */
import {
  DAY_MS,
  epochDaysToDate,
  localTimeToEpochDays,
  daysInMonth,
  dateToEpochDays,
  HOUR_MS,
  MINUTE_MS,
  modulo,
  SECOND_MS,
  weekdayOfEpochDays,
} from "../../base/calendar.ts";
import { localTimeToInstant } from "../../base/time-zone.ts";
import type { TimeZone } from "../../base/time-zone.ts";
import type { TimeUnit } from "./date-arguments.ts";

/** The durations, in milliseconds, of the units that have a fixed length. */
const lengths: Partial<Record<TimeUnit, number>> = {
  hour: HOUR_MS,
  minute: MINUTE_MS,
  second: SECOND_MS,
  millisecond: 1,
};

const monthsPerUnit: Partial<Record<TimeUnit, number>> = { year: 12, quarter: 3, month: 1 };

/**
 * Adds `amount` units to a time. Days and longer units preserve the local time of day. A day beyond
 * the end of the resulting month is clamped to its last day.
 */
export function addTimeUnits(
  time: number,
  { unit, amount, zone }: { readonly unit: TimeUnit; amount: number; readonly zone: TimeZone },
): number {
  const length = lengths[unit];
  if (length !== undefined) return time + amount * length;
  const local = time + zone.offsetAt(time);
  const months = monthsPerUnit[unit];
  if (months === undefined) {
    return localTimeToInstant(zone, local + amount * (unit === "week" ? 7 : 1) * DAY_MS);
  }
  const days = localTimeToEpochDays(local);
  const { year, month, day } = epochDaysToDate(days);
  const total = year * 12 + month - 1 + amount * months;
  const newYear = Math.floor(total / 12);
  const newMonth = modulo(total, 12) + 1;
  const newDay = Math.min(day, daysInMonth(newYear, newMonth));
  const moved = dateToEpochDays({ year: newYear, month: newMonth, day: newDay });
  return localTimeToInstant(zone, local + (moved - days) * DAY_MS);
}

interface CalendarUnit {
  readonly unit: TimeUnit;
  readonly zone: TimeZone;
  /** The first day of the week, where 0 is Sunday. */
  readonly startOfWeek: number;
}

/** Returns the number of unit boundaries between two times. */
export function countTimeUnitsBetween(
  [start, end]: readonly [number, number],
  { unit, zone, startOfWeek }: CalendarUnit,
): number {
  const before = zone.offsetAt(start);
  const after = zone.offsetAt(end);
  const length = lengths[unit];
  if (length !== undefined) {
    // Subtract any change of the UTC offset between the two times, so that it does not count as
    // elapsed units.
    const moved = Math.floor((after - before) / length);
    return Math.floor((end + after) / length) - Math.floor((start + before) / length) - moved;
  }
  const calendarUnit = { unit, startOfWeek };
  return numberOfUnit(end + after, calendarUnit) - numberOfUnit(start + before, calendarUnit);
}

/**
 * Returns the index of the unit that contains a local time. The origin is arbitrary, so only
 * differences are meaningful.
 */
function numberOfUnit(local: number, { unit, startOfWeek }: Omit<CalendarUnit, "zone">): number {
  const days = localTimeToEpochDays(local);
  if (unit === "day") return days;
  // Add 4, because day 0 (1970-01-01) was a Thursday.
  if (unit === "week") return Math.floor((days + 4 - startOfWeek) / 7);
  const { year, month } = epochDaysToDate(days);
  return Math.floor((year * 12 + month - 1) / (monthsPerUnit[unit] as number));
}

const REFERENCE_YEAR = 2000;

/**
 * Returns the start of the bin that contains `time`. Bins of several units are aligned to the year
 * 2000.
 */
export function truncateTime(
  time: number,
  calendarUnit: CalendarUnit & { binSize: number },
): number {
  const { unit, zone, startOfWeek, binSize } = calendarUnit;
  const offset = zone.offsetAt(time);
  const local = time + offset;
  const reference = dateToEpochDays({ year: REFERENCE_YEAR, month: 1, day: 1 });
  const length = lengths[unit];
  if (length !== undefined) {
    return local - modulo(local - reference * DAY_MS, length * binSize) - offset;
  }
  const months = monthsPerUnit[unit];
  const days = localTimeToEpochDays(local);
  if (months !== undefined) {
    const { year, month } = epochDaysToDate(days);
    const passed = (year - REFERENCE_YEAR) * 12 + month - 1;
    const kept = passed - modulo(passed, months * binSize);
    return localTimeToInstant(
      zone,
      dateToEpochDays({ year: REFERENCE_YEAR, month: kept + 1, day: 1 }) * DAY_MS,
    );
  }
  if (unit === "day") {
    return localTimeToInstant(zone, (days - modulo(days - reference, binSize)) * DAY_MS);
  }
  const firstWeek = reference + modulo(startOfWeek - weekdayOfEpochDays(reference), 7);
  return localTimeToInstant(zone, (days - modulo(days - firstWeek, 7 * binSize)) * DAY_MS);
}
