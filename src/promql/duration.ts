/** Parses durations such as `1h30m`. Units descend, and each occurs at most once. */
import { DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from "../base/calendar.ts";
import { invalidArgumentError } from "../base/invalid-argument.ts";

/** About 292 years: Prometheus keeps a duration as a signed 64-bit number of nanoseconds. */
export const DURATION_MS_MAX = 2 ** 63 / 1e6;

const units = Object.entries({
  y: 365 * DAY_MS,
  w: 7 * DAY_MS,
  d: DAY_MS,
  h: HOUR_MS,
  m: MINUTE_MS,
  s: SECOND_MS,
  ms: 1,
});
const durationPattern = new RegExp(`^${units.map(([unit]) => `(?:(\\d+)${unit})?`).join("")}$`);

/** Returns milliseconds, or undefined if the text is not a valid duration. */
export function tryParsePromqlDuration(text: string): number | undefined {
  if (text === "0") return 0;
  const counts = durationPattern.exec(text);
  if (counts === null || text === "") return undefined;
  const total = units.reduce((sum, [, ms], at) => sum + ms * Number(counts[at + 1] ?? 0), 0);
  return total <= DURATION_MS_MAX ? total : undefined;
}

/** Returns milliseconds. The error for an invalid text names `field`. */
export function parsePromqlDuration(text: string, field = "duration"): number {
  const ms = tryParsePromqlDuration(text);
  if (ms !== undefined) return ms;
  throw invalidArgumentError(field, text, "a duration such as 30s or 1h30m, of at most 292y");
}
