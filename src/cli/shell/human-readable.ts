/** Formats numbers and times in human-readable form. */
import { INDEFINITE_DUE_TIME } from "../../models/events/messages/schedule-time.ts";
import { RFC3339_TIME_MS_MAX } from "./parse-user-time.ts";
import type { ShellTimeZone } from "./zone.ts";

const spanUnits = [
  ["d", 86_400],
  ["h", 3600],
  ["m", 60],
  ["s", 1],
] as const;

/** Formats a count with grouped digits, such as "12 418". */
export function formatGroupedCount(count: number): string {
  return String(count).replace(/\B(?=(?:\d{3})+$)/g, " ");
}

/** Formats a count with its noun, such as "1 event" or "12 418 events". */
export function countWithNoun(count: number, noun: string): string {
  return `${formatGroupedCount(count)} ${noun}${count === 1 ? "" : "s"}`;
}

/** Formats a rate, such as "15/s" or "0.2/s". */
export function rateText(perSecond: number): string {
  if (perSecond < 10) return `${Number(perSecond.toPrecision(2))}/s`;
  return `${formatGroupedCount(Math.round(perSecond))}/s`;
}

/** Formats a size, such as "3.2 GB". Units are powers of 1024, as in the settings. */
export function sizeText(bytes: number): string {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  const amount = bytes / 1024 ** power;
  return `${Number(amount.toFixed(amount < 10 ? 1 : 0))} ${["B", "KB", "MB", "GB", "TB"][power]}`;
}

/** Formats a duration with its two largest units, such as "13m 56s", "2h" or "250ms". */
export function humanDuration(ms: number): string {
  if (ms < 999.5) return `${Math.max(0, Math.round(ms))}ms`;
  const largest = spanUnits.findIndex(([, size]) => Math.round(ms / 1000) >= size);
  const [, step] = spanUnits[largest + 1] ?? spanUnits[3];
  let left = Math.round(ms / 1000 / step) * step;
  const parts = spanUnits.map(([name, size]) => {
    const amount = Math.floor(left / size);
    left -= amount * size;
    return amount === 0 ? "" : `${amount}${name}`;
  });
  return parts.filter((part) => part !== "").join(" ");
}

/**
 * Returns true for the placeholder due time of an event that waits for something other than the
 * clock.
 */
export function isPlaceholderDueTime(time: number): boolean {
  return time >= INDEFINITE_DUE_TIME;
}

/** Formats a time relative to `now`, such as "in 2h" or "5m ago". */
export function relativeTimeText(time: number, now: number): string {
  if (Math.abs(time - now) < 1000) return "now";
  return time > now ? `in ${humanDuration(time - now)}` : `${humanDuration(now - time)} ago`;
}

/** Formats a time as "16:30:52" if it is today, otherwise as "2030-01-31 16:30:52". */
export function timeText(time: number, zone: ShellTimeZone): string {
  if (Math.abs(time) > RFC3339_TIME_MS_MAX) return String(time);
  if (isPlaceholderDueTime(time)) return "held";
  const [day, rest = ""] = new Date(zone.wallOf(time)).toISOString().split("T");
  const isToday = zone.midnightOf(time) === zone.midnightOf(Date.now());
  return isToday ? rest.slice(0, 8) : `${day} ${rest.slice(0, 8)}`;
}

/** Formats a time in absolute and relative form, such as "18:00:00 (in 2h)". */
export function absoluteAndRelativeTime(time: number, zone: ShellTimeZone): string {
  if (isPlaceholderDueTime(time)) return "held";
  return `${timeText(time, zone)} (${relativeTimeText(time, Date.now())})`;
}
