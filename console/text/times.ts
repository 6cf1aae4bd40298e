/** Formats times, in the viewer's time zone unless another zone is given. */
import { formatDuration } from "./numbers.ts";

const DAY_MS = 86_400_000;
const HELD_AT = Date.UTC(9999, 11, 31);
const styles = {
  day: { year: "numeric", month: "numeric", day: "numeric" },
  year: { year: "numeric" },
  clock: { hour: "2-digit", minute: "2-digit", second: "2-digit" },
  week: { weekday: "short", hour: "2-digit", minute: "2-digit" },
  month: { day: "numeric", month: "short", hour: "2-digit", minute: "2-digit" },
  dayOfMonth: { day: "numeric", month: "short" },
  monthOfYear: { month: "short", year: "numeric" },
  full: {
    day: "numeric",
    month: "short",
    year: "numeric",
    hour: "2-digit",
    minute: "2-digit",
    second: "2-digit",
  },
  date: { day: "numeric", month: "long", year: "numeric" },
  offset: { timeZoneName: "shortOffset" },
} as const satisfies Record<string, Intl.DateTimeFormatOptions>;
const formats = new Map<string, Intl.DateTimeFormat>();

export function formatTime(time: number, style: keyof typeof styles, timeZone?: string): string {
  const key = `${style} ${timeZone}`;
  const format =
    formats.get(key) ??
    new Intl.DateTimeFormat("en-GB", { ...styles[style], hourCycle: "h23", timeZone });
  formats.set(key, format);
  return format.format(time).replace(",", "");
}

/** Returns whether the time marks a held event, which waits for something other than the clock. */
export function isHeldDueTime(time: number): boolean {
  return time >= HELD_AT;
}

/** Formats a time and omits the parts of the date that are obvious from `now`. */
export function formatShortTime(time: number, now: number, zone?: string): string {
  if (isHeldDueTime(time)) return "held";
  const isSame = (style: "day" | "year"): boolean =>
    formatTime(time, style, zone) === formatTime(now, style, zone);
  if (isSame("day")) return formatTime(time, "clock", zone);
  // Weekdays are used only for future times, since a past weekday could be mistaken for the next.
  if (time > now && time - now < 6 * DAY_MS) return formatTime(time, "week", zone);
  return formatTime(time, isSame("year") ? "month" : "full", zone);
}

/** Formats a tick label for an axis whose ticks are `stepMs` apart. Midnight is shown as a date. */
export function tickLabel(time: number, stepMs: number, zone?: string): string {
  if (stepMs > 27 * DAY_MS) return formatTime(time, "monthOfYear", zone);
  const clock = formatTime(time, "clock", zone);
  if (stepMs < 1000) return clock + new Date(time).toISOString().slice(-5, -1);
  if (stepMs > DAY_MS * 0.9 || clock === "00:00:00") return formatTime(time, "dayOfMonth", zone);
  return stepMs < 60_000 ? clock : clock.slice(0, 5);
}

/** Formats a time relative to `now`, for example as "in 18 min" or "5 s ago". */
export function formatRelativeTime(time: number, now: number): string {
  if (isHeldDueTime(time)) return "held";
  const ms = Math.round(Math.abs(time - now) / 1000) * 1000;
  if (ms === 0) return "now";
  return time > now ? `in ${formatDuration(ms)}` : `${formatDuration(ms)} ago`;
}

export const viewerZone = new Intl.DateTimeFormat().resolvedOptions().timeZone;

export function zoneCityName(zone: string): string {
  return (zone.split("/").at(-1) ?? zone).replaceAll("_", " ");
}

/** Returns the zone's UTC offset at the given time, such as "UTC+1". */
export function formatUtcOffset(time: number, zone: string): string {
  return formatTime(time, "offset", zone)
    .replace(/^.*GMT/, "UTC")
    .replace(/\+0$/, "");
}

/** Returns when the zone's UTC offset next changes, or undefined if not within a year. */
export function nextClockChange(now: number, zone: string): number | undefined {
  const differs = (time: number): boolean =>
    formatUtcOffset(time, zone) !== formatUtcOffset(now, zone);
  const weeks = Array.from({ length: 53 }, (_, week) => now + (week + 1) * 7 * DAY_MS);
  let end = weeks.find(differs);
  if (end === undefined) return undefined;
  for (let step = 3.5 * DAY_MS; step > 30_000; step /= 2) if (differs(end - step)) end -= step;
  return end;
}
