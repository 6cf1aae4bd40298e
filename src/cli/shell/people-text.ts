/** Numbers and times as people read them. */
import { HELD_AT } from "../../models/events/messages/schedule-time.ts";
import { TIME_MAX } from "./typed-time.ts";
import type { Zone } from "./zone.ts";

const spanUnits = [
  ["d", 86_400],
  ["h", 3600],
  ["m", 60],
  ["s", 1],
] as const;

/** "12 418" */
export function countText(count: number): string {
  return String(count).replace(/\B(?=(?:\d{3})+$)/g, " ");
}

/** "1 event", "12 418 events" */
export function counted(count: number, noun: string): string {
  return `${countText(count)} ${noun}${count === 1 ? "" : "s"}`;
}

/** "15/s", "0.2/s" */
export function rateText(perSecond: number): string {
  if (perSecond < 10) return `${Number(perSecond.toPrecision(2))}/s`;
  return `${countText(Math.round(perSecond))}/s`;
}

/** "3.2 GB", in powers of 1024 as the settings are. */
export function sizeText(bytes: number): string {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  const amount = bytes / 1024 ** power;
  return `${Number(amount.toFixed(amount < 10 ? 1 : 0))} ${["B", "KB", "MB", "GB", "TB"][power]}`;
}

/** The two largest units: "13m 56s", "2h", "250ms". */
export function spanText(ms: number): string {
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

/** The server gives such a due time to an event that waits for something other than the clock. */
export function isHeld(time: number): boolean {
  return time >= HELD_AT;
}

/** "in 2h", "5m ago" */
export function distanceText(time: number, now: number): string {
  if (Math.abs(time - now) < 1000) return "now";
  return time > now ? `in ${spanText(time - now)}` : `${spanText(now - time)} ago`;
}

/** "16:30:52" today, otherwise "2030-01-31 16:30:52". */
export function timeText(time: number, zone: Zone): string {
  if (Math.abs(time) > TIME_MAX) return String(time);
  if (isHeld(time)) return "held";
  const [day, rest = ""] = new Date(zone.wallOf(time)).toISOString().split("T");
  const isToday = zone.midnightOf(time) === zone.midnightOf(Date.now());
  return isToday ? rest.slice(0, 8) : `${day} ${rest.slice(0, 8)}`;
}

/** "18:00:00 (in 2h)" */
export function momentText(time: number, zone: Zone): string {
  if (isHeld(time)) return "held";
  return `${timeText(time, zone)} (${distanceText(time, Date.now())})`;
}
