/**
 * Calendar arithmetic without time zones. A local time is the number of milliseconds since
 * 1970-01-01 on the local clock.
 */
export const SECOND_MS = 1000;
export const MINUTE_MS = 60 * SECOND_MS;
export const HOUR_MS = 60 * MINUTE_MS;
export const DAY_MS = 24 * HOUR_MS;

export interface CalendarDay {
  readonly year: number;
  /** The month, from 1 to 12. */
  readonly month: number;
  /** The day of the month, starting at 1. */
  readonly day: number;
}

/** Converts a date to days since 1970-01-01. An out-of-range month or day carries over. */
export function dateToEpochDays({ year, month, day }: CalendarDay): number {
  // Years begin in March here, so that a leap day is the last day of its year.
  const months = year * 12 + (month - 1) - 2;
  const marchYear = Math.floor(months / 12);
  const marchMonth = months - marchYear * 12;
  const leapDays =
    Math.floor(marchYear / 4) - Math.floor(marchYear / 100) + Math.floor(marchYear / 400);
  return marchYear * 365 + leapDays + Math.floor((153 * marchMonth + 2) / 5) + day - 1 - 719468;
}

const DAYS_OF_400_YEARS = 146_097;

/** Converts days since 1970-01-01 to a date. */
export function epochDaysToDate(days: number): CalendarDay {
  const shifted = days + 719468;
  const cycle = Math.floor(shifted / DAYS_OF_400_YEARS);
  const dayOfCycle = shifted - cycle * DAYS_OF_400_YEARS;
  const yearOfCycle = Math.floor(
    (dayOfCycle -
      Math.floor(dayOfCycle / 1460) +
      Math.floor(dayOfCycle / 36524) -
      Math.floor(dayOfCycle / 146096)) /
      365,
  );
  const dayOfMarchYear =
    dayOfCycle - (365 * yearOfCycle + Math.floor(yearOfCycle / 4) - Math.floor(yearOfCycle / 100));
  const marchMonth = Math.floor((5 * dayOfMarchYear + 2) / 153);
  const month = marchMonth < 10 ? marchMonth + 3 : marchMonth - 9;
  return {
    year: yearOfCycle + cycle * 400 + (month <= 2 ? 1 : 0),
    month,
    day: dayOfMarchYear - Math.floor((153 * marchMonth + 2) / 5) + 1,
  };
}

export function daysInMonth(year: number, month: number): number {
  return (
    dateToEpochDays({ year, month: month + 1, day: 1 }) - dateToEpochDays({ year, month, day: 1 })
  );
}

/** Converts a local time to whole days since 1970-01-01. */
export function localTimeToEpochDays(local: number): number {
  return Math.floor(local / DAY_MS);
}

/** Returns the day of the week, where 0 is Sunday. */
export function weekdayOfEpochDays(days: number): number {
  return modulo(days + 4, 7);
}

/** Returns a remainder that, unlike the result of %, is not negative for a negative `value`. */
export function modulo(value: number, by: number): number {
  return value - Math.floor(value / by) * by;
}

/** Returns the day of the year, where 1 is January 1. */
export function dayOfYear(days: number): number {
  return days - dateToEpochDays({ year: epochDaysToDate(days).year, month: 1, day: 1 }) + 1;
}

export interface IsoWeek {
  readonly year: number;
  readonly week: number;
}

/** Returns the ISO 8601 week of a day. A week belongs to the year that contains its Thursday. */
export function isoWeekOf(days: number): IsoWeek {
  const thursday = days + 3 - modulo(weekdayOfEpochDays(days) - 1, 7);
  return { year: epochDaysToDate(thursday).year, week: Math.ceil(dayOfYear(thursday) / 7) };
}

/**
 * Returns the Monday of an ISO week in days since 1970-01-01. An out-of-range week carries over.
 */
export function isoWeekToEpochDays({ year, week }: IsoWeek): number {
  const fourth = dateToEpochDays({ year, month: 1, day: 4 });
  return fourth - modulo(weekdayOfEpochDays(fourth) - 1, 7) + (week - 1) * 7;
}

/**
 * Returns the week number for weeks that start on Sunday. Days before the first Sunday are week 0.
 */
export function weekOfYear(days: number): number {
  return Math.floor((dayOfYear(days) + 6 - weekdayOfEpochDays(days)) / 7);
}
