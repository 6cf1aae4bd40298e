/** Parses times and durations that users type. */

const lengths: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1000,
  m: 60_000,
  min: 60_000,
  h: 3_600_000,
  d: 86_400_000,
  w: 604_800_000,
};
/** The start of the year 10000. Later dates do not fit the usual date formats. */
const TIME_MAX = 253_402_300_800_000;

export const timeInputExamples = "now, in 10 min, 18:00 or 2030-01-31 12:00";

/** Parses a duration such as "90s" or "1 h 30 min" to ms. Returns undefined if it is invalid. */
export function parseDuration(text: string): number | undefined {
  if (text.trim() === "0") return 0;
  let ms: number | undefined;
  const rest = text.replaceAll(
    /(\d{1,15}(?:\.\d{1,9})?) ?(ms|min|[smhdw])/gi,
    (_, digits: string, unit: string) => {
      ms = (ms ?? 0) + Number(digits) * (lengths[unit.toLowerCase()] ?? 0);
      return "";
    },
  );
  return rest.trim() === "" && ms !== undefined ? Math.round(ms) : undefined;
}

/** Formats a duration without rounding, so that parseDuration() returns the same value. */
export function formatExactDuration(ms: number): string {
  const unit = ["d", "h", "min", "s"].find((each) => ms % (lengths[each] ?? 1) === 0) ?? "ms";
  return ms === 0 ? "0" : `${ms / (lengths[unit] ?? 1)} ${unit}`;
}

/**
 * Parses one of `timeInputExamples`, "-1h", "1 h ago" or Unix ms. For a time of day, `side` selects
 * its next or its previous occurrence.
 */
export function parseTime(
  typed: string,
  now: number,
  side: "next" | "last" = "next",
): number | undefined {
  const time = timeOf(typed.trim().toLowerCase(), now, side);
  return time >= 0 && time < TIME_MAX ? time : undefined;
}

function timeOf(text: string, now: number, side: "next" | "last"): number {
  if (text === "now") return now;
  if (/^\d{12,15}$/.test(text)) return Number(text);
  const ms = parseDuration(text.replace(/^(?:in |[+-])| ago$/, ""));
  if (ms !== undefined) return /^-| ago$/.test(text) ? now - ms : now + ms;
  const [, day, hour, minute, second = 0, half] =
    /^(?:(yesterday|today|tomorrow) )?(\d\d?)(?::([0-5]\d)(?::([0-5]\d))?)? ?([ap]m)?$/.exec(
      text,
    ) ?? [];
  if ((minute ?? half) === undefined || Number(hour) > (half ? 12 : 23)) return dateOf(text);
  const date = new Date(now);
  if (day) date.setDate(date.getDate() + ["yesterday", "today", "tomorrow"].indexOf(day) - 1);
  const hours = half ? (Number(hour) % 12) + (half === "pm" ? 12 : 0) : Number(hour);
  date.setHours(hours, Number(minute ?? 0), Number(second), 0);
  if (!day && side === "next" && date.getTime() <= now) date.setDate(date.getDate() + 1);
  if (!day && side === "last" && date.getTime() > now) date.setDate(date.getDate() - 1);
  return date.getTime();
}

function dateOf(text: string): number {
  const form = /^(\d{4}-\d\d-(\d\d))(?:[t ](\d\d:\d\d[\d:.]*) ?(z|[+-]\d\d:\d\d)?)?$/;
  const [, day, ofMonth, clock = "00:00", zone = ""] = form.exec(text) ?? [];
  // Reject invalid days, because Date.parse() would turn 30 February into 2 March.
  if (new Date(`${day}T00:00Z`).getUTCDate() !== Number(ofMonth)) return Number.NaN;
  return Date.parse(`${day}T${clock}${zone.toUpperCase()}`);
}
