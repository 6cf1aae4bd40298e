/**
 * Parses schedule lines such as "@every 1h30m", which run with a fixed period regardless of the
 * calendar.
 *
 *   @every 1d2h3m4s     days, hours, minutes, seconds: any of them, in this order
 *
 * The instants are an anchor plus every multiple of the period. The anchor is the rule's startAt,
 * or else the Unix epoch, so a restart does not shift the instants.
 */
const units = [
  ["d", 86_400_000],
  ["h", 3_600_000],
  ["m", 60_000],
  ["s", 1000],
] as const;

/** The shortest and the longest period. */
export const PERIOD_MS_MIN = 1000;
export const PERIOD_MS_MAX = 366 * 86_400_000;

/** The description of a valid @every line, for error messages. */
export const intervalRuleSyntax = '"@every" and a time from 1s to 366d, as @every 1h30m';

/** Returns whether the line is meant as an @every line, even if it is invalid. */
export function isIntervalRule(line: string): boolean {
  return /^\s*@?every(?![a-z])/i.test(line);
}

/** Returns the period in ms, or undefined unless the line is a valid @every line. */
export function parseIntervalRule(line: string): number | undefined {
  const [name = "", time = "", more] = line.trim().split(/\s+/, 3);
  if (name.toLowerCase() !== "@every" || more !== undefined) return undefined;
  // Accept only lower-case units, because M means a month in other tools.
  const parts = /^(?=\d)(?:(\d+)d)?(?:(\d+)h)?(?:(\d+)m)?(?:(\d+)s)?$/.exec(time);
  if (parts === null) return undefined;
  const paceMs = units.reduce((sum, [, ms], at) => sum + Number(parts[at + 1] ?? 0) * ms, 0);
  return paceMs >= PERIOD_MS_MIN && paceMs <= PERIOD_MS_MAX ? paceMs : undefined;
}

/** Returns the first instant after `after` that is a whole number of periods from `anchor`. */
export function nextPeriodicInstant(paceMs: number, anchor: number, after: number): number {
  return anchor + (Math.floor((after - anchor) / paceMs) + 1) * paceMs;
}

/** Suggests corrections for an invalid @every line. Returns none if its meaning is unclear. */
export function suggestIntervalRules(line: string): readonly string[] {
  const text = line
    .replace(/^\s*@?every/i, "")
    .trim()
    .toLowerCase();
  // A bare number may equally mean seconds or minutes, so suggest both.
  if (/^0*[1-9]\d*$/.test(text)) {
    return [`@every ${text}s`, `@every ${text}m`].filter(
      (each) => parseIntervalRule(each) !== undefined,
    );
  }
  let paceMs = 0;
  let unitMs: number | undefined;
  let isRead = false;
  for (const [part, count, unit] of text.matchAll(/(\d+(?:\.\d+)?)?\s*([a-z]*)/g)) {
    if (part.trim() === "") continue;
    // A number without a unit uses the next smaller unit, so 1h30 means 1h30m.
    unitMs = unit === "" ? smallerUnit(unitMs) : unitOf(unit ?? "");
    if (unitMs === undefined) return [];
    paceMs += Number(count ?? 1) * unitMs;
    isRead = true;
  }
  return isRead ? [`@every ${formatPeriod(paceMs)}`] : [];
}

function smallerUnit(unitMs = Infinity): number | undefined {
  return unitMs === Infinity ? 1000 : units.find(([, ms]) => ms < unitMs)?.[1];
}

/** Returns the length in ms of an informally written unit, such as "mins". */
function unitOf(unit: string): number | undefined {
  if (/^(?:ms|milli(?:second)?s?)$/.test(unit)) return 1;
  if (/^w(?:eeks?)?$/.test(unit)) return 7 * 86_400_000;
  const isKnown = /^(?:d(?:ays?)?|h(?:(?:ou)?rs?)?|m(?:in(?:ute)?s?)?|s(?:ec(?:ond)?s?)?)$/;
  return isKnown.test(unit) ? units.find(([letter]) => letter === unit[0])?.[1] : undefined;
}

/** Formats the nearest allowed period in the syntax of an @every line. */
function formatPeriod(paceMs: number): string {
  let rest = Math.min(Math.max(Math.round(paceMs / 1000) * 1000, PERIOD_MS_MIN), PERIOD_MS_MAX);
  let text = "";
  for (const [letter, ms] of units) {
    const count = Math.floor(rest / ms);
    if (count > 0) text += `${count}${letter}`;
    rest -= count * ms;
  }
  return text;
}
