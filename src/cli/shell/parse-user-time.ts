/**
 * Parses the times and durations that users type.
 *
 *   duration  2h   1h30m   1h 30m   90 minutes   1.5d   2w
 *   time      18:00   6pm   tomorrow 9:00   friday 9   2030-01-31   2030-01-31 9:00
 *             now   2h ago   -2h   +2h   2030-01-31T09:00:00+01:00   Unix ms
 *
 * Ambiguous input, such as 1/2/2030 or a number without a unit, is rejected.
 */
import { DAY_MS } from "../../base/calendar.ts";
import type { ShellTimeZone } from "./zone.ts";

/** The last moment of the year 9999: RFC 3339 ends there. */
export const RFC3339_TIME_MS_MAX = 253_402_300_799_999;
const TEXT_CHARS_MAX = 100;
const HOUR_MS = 3_600_000;

const units: readonly (readonly [RegExp, number])[] = [
  [/^(?:ms|milliseconds?)$/, 1],
  [/^(?:s|secs?|seconds?)$/, 1000],
  [/^(?:m|mins?|minutes?)$/, 60_000],
  [/^(?:h|hrs?|hours?)$/, HOUR_MS],
  [/^(?:d|days?)$/, DAY_MS],
  [/^(?:w|weeks?)$/, 7 * DAY_MS],
];
const nearDays = ["yesterday", "today", "tomorrow"];
const weekdays = ["sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"];

const dayAndRest = /^(\d{4}-\d\d-\d\d|[a-z]+)(?:(?: |(?<=\d)t)(.+))?$/;
const clock = /^(\d\d?)(?::(\d\d)(?::(\d\d)(\.\d{1,9})?)?)? ?([ap]m)?$/;
const withOffset = /^(.*?:\d\d(?:\.\d+)?) ?(?:z|utc|([+-])([01]\d|2[0-3]):?([0-5]\d))$/;

export interface TimeParseOptions {
  readonly now: number;
  readonly zone: ShellTimeZone;
  /** If true, a time without a date means its next occurrence. Otherwise it means today. */
  readonly isAhead: boolean;
}

/** Returns the duration in milliseconds, or undefined if the text is not a duration. */
export function parseUserDuration(text: string): number | undefined {
  if (text.length > TEXT_CHARS_MAX) return undefined;
  // Reject an upper-case M instead of reading it as minutes, because 1M is a month in InfluxQL.
  if (/\dM\b/.test(text)) return undefined;
  const plain = text.trim().toLowerCase();
  let total = 0;
  let end = 0;
  for (const [whole, amount, name = ""] of plain.matchAll(/(\d+(?:\.\d+)?) *([a-z]+) */gy)) {
    total += Number(amount) * (unitOf(name) ?? Number.NaN);
    end += whole.length;
  }
  return end > 0 && end === plain.length && total <= RFC3339_TIME_MS_MAX
    ? Math.round(total)
    : undefined;
}

/** Returns the time in Unix milliseconds, or undefined if the text is not a time. */
export function parseUserTime(text: string, setting: TimeParseOptions): number | undefined {
  if (text.length > TEXT_CHARS_MAX) return undefined;
  const given = text.trim().replaceAll(/\s+/g, " ");
  const time = relativeTime(given, setting.now) ?? calendarTime(given.toLowerCase(), setting);
  return time !== undefined && time >= 0 && time <= RFC3339_TIME_MS_MAX ? time : undefined;
}

/**
 * Returns true if `word` continues the time or duration whose previous word is `last`. The word
 * need not be valid: "tomorrow 25:00" must be an error, not midnight followed by a payload.
 */
export function continuesTimeExpression(last: string, word: string): boolean {
  const before = last.toLowerCase();
  const next = word.toLowerCase();
  const isDay = nearDays.includes(before) || weekdayOf(before) >= 0 || /^\d+-\d+-\d+$/.test(before);
  if (isDay) return /^\d\d?(?:[:.h][\w:.+-]*|[ap]m)?$/.test(next);
  if (/^[+-]?[\d.:]+$/.test(before)) {
    return unitOf(next) !== undefined || /^(?:[ap]m|utc|[+-]\d\d:?\d\d)$/.test(next);
  }
  const isDuration = parseUserDuration(before.replace(/^[+-]/, "")) ?? unitOf(before);
  return isDuration !== undefined && (next === "ago" || parseUserDuration(next) !== undefined);
}

function unitOf(name: string): number | undefined {
  return units.find(([names]) => names.test(name))?.[1];
}

function relativeTime(text: string, now: number): number | undefined {
  if (/^now$/i.test(text)) return now;
  // Read 12 to 15 digits as Unix milliseconds. Like the server, do not accept ten-digit Unix
  // seconds.
  if (/^\d{12,15}$/.test(text)) return Number(text);
  const [, sign, signed, past] = /^(?:([+-])(.+)|(.+) ago)$/i.exec(text) ?? [];
  const duration = parseUserDuration(signed ?? past ?? "");
  return duration === undefined ? undefined : now + (sign === "+" ? duration : -duration);
}

function calendarTime(text: string, { now, zone, isAhead }: TimeParseOptions): number | undefined {
  const [, local, sign, hours = 0, minutes = 0] = withOffset.exec(text) ?? [];
  const offset = (sign === "-" ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * 60_000;
  const timeOf = (wall: number): number =>
    local === undefined ? zone.timeOf(wall) : wall - offset;
  const today =
    local === undefined ? zone.midnightOf(now) : Math.floor((now + offset) / DAY_MS) * DAY_MS;
  const [, day, rest = day === undefined ? (local ?? text) : "0"] =
    dayAndRest.exec(local ?? text) ?? [];
  const sinceMidnight = clockOf(rest, day !== undefined);
  if (sinceMidnight === undefined) return undefined;
  const firstFutureTime = (midnight: number, stepMs: number): number => {
    const time = timeOf(midnight + sinceMidnight);
    return time > now ? time : timeOf(midnight + stepMs + sinceMidnight);
  };
  if (day === undefined)
    return isAhead ? firstFutureTime(today, DAY_MS) : timeOf(today + sinceMidnight);
  if (weekdayOf(day) >= 0) {
    const days = (weekdayOf(day) - new Date(today).getUTCDay() + 7) % 7;
    // Accept a weekday only for future times. In a time range, it could mean last week or next
    // week.
    return isAhead ? firstFutureTime(today + days * DAY_MS, 7 * DAY_MS) : undefined;
  }
  const near = nearDays.indexOf(day);
  const midnight = near >= 0 ? today + (near - 1) * DAY_MS : dateOf(day);
  return midnight === undefined ? undefined : timeOf(midnight + sinceMidnight);
}

function weekdayOf(word: string): number {
  return weekdays.findIndex((name) => name === word || name.slice(0, 3) === word);
}

function dateOf(text: string): number | undefined {
  const time = /^\d/.test(text) ? Date.parse(`${text}T00:00:00Z`) : Number.NaN;
  // Date.parse() accepts the 31st of any month, so check that the day exists.
  return !Number.isNaN(time) && new Date(time).toISOString().startsWith(text) ? time : undefined;
}

/**
 * Parses a time of day to milliseconds since midnight. A bare number counts as an hour only after a
 * date.
 */
function clockOf(text: string, hasDay: boolean): number | undefined {
  const [, hourText, minute, second = "0", fraction = ".", half] = clock.exec(text) ?? [];
  if (hourText === undefined || !(hasDay || minute !== undefined || half !== undefined)) {
    return undefined;
  }
  const given = Number(hourText);
  const isHour = half === undefined ? given < 24 : given >= 1 && given <= 12;
  if (!isHour || Number(minute ?? 0) > 59 || Number(second) > 59) return undefined;
  const hour = half === undefined ? given : (given % 12) + (half === "pm" ? 12 : 0);
  const ms = Number(fraction.slice(1, 4).padEnd(3, "0"));
  return hour * HOUR_MS + Number(minute ?? 0) * 60_000 + Number(second) * 1000 + ms;
}
