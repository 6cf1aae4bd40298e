/**
 * Lines such as "@every 1h30m": runs at a fixed pace, whatever day or hour it is.
 *
 *   @every 1d2h3m4s     days, hours, minutes, seconds: any of them, in this order
 *
 * The instants are an anchor and every multiple of the pace after it. The anchor is the rule's
 * startAt, else the start of 1970 in UTC: both stay where they are over restarts, so the pace does.
 */
const units = [
  ["d", 86_400_000],
  ["h", 3_600_000],
  ["m", 60_000],
  ["s", 1000],
] as const;

/** Shortest and longest pace. */
export const PACE_MS_MIN = 1000;
export const PACE_MS_MAX = 366 * 86_400_000;

/** The form of such lines, for messages. */
export const everyLineForm = '"@every" and a time from 1s to 366d, as @every 1h30m';

/** Whether the line is meant to be one of these, rightly written or not. */
export function isEveryLine(line: string): boolean {
  return /^\s*@?every(?![a-z])/i.test(line);
}

/** The pace of the line, ms; undefined unless it is a valid line of this kind. */
export function paceOf(line: string): number | undefined {
  const [name = "", time = "", more] = line.trim().split(/\s+/, 3);
  if (name.toLowerCase() !== "@every" || more !== undefined) return undefined;
  // Small letters only: M is a month elsewhere.
  const parts = /^(?=\d)(?:(\d+)d)?(?:(\d+)h)?(?:(\d+)m)?(?:(\d+)s)?$/.exec(time);
  if (parts === null) return undefined;
  const paceMs = units.reduce((sum, [, ms], at) => sum + Number(parts[at + 1] ?? 0) * ms, 0);
  return paceMs >= PACE_MS_MIN && paceMs <= PACE_MS_MAX ? paceMs : undefined;
}

/** The first instant later than `after` of a pace that continues from `anchor`. */
export function nextBeat(paceMs: number, anchor: number, after: number): number {
  return anchor + (Math.floor((after - anchor) / paceMs) + 1) * paceMs;
}

/** What a mistaken line probably means; nothing when that is unclear. */
export function meantEveryLines(line: string): readonly string[] {
  const text = line
    .replace(/^\s*@?every/i, "")
    .trim()
    .toLowerCase();
  // Seconds and minutes are equally likely, and sixty times apart.
  if (/^0*[1-9]\d*$/.test(text)) {
    return [`@every ${text}s`, `@every ${text}m`].filter((each) => paceOf(each) !== undefined);
  }
  let paceMs = 0;
  let unitMs: number | undefined;
  let isRead = false;
  for (const [part, count, unit] of text.matchAll(/(\d+(?:\.\d+)?)?\s*([a-z]*)/g)) {
    if (part.trim() === "") continue;
    // A number at the end counts what is smaller than the one before it: 1h30.
    unitMs = unit === "" ? smallerUnit(unitMs) : unitOf(unit ?? "");
    if (unitMs === undefined) return [];
    paceMs += Number(count ?? 1) * unitMs;
    isRead = true;
  }
  return isRead ? [`@every ${paceText(paceMs)}`] : [];
}

function smallerUnit(unitMs = Infinity): number | undefined {
  return unitMs === Infinity ? 1000 : units.find(([, ms]) => ms < unitMs)?.[1];
}

/** Ms of a unit as people write it. */
function unitOf(unit: string): number | undefined {
  if (/^(?:ms|milli(?:second)?s?)$/.test(unit)) return 1;
  if (/^w(?:eeks?)?$/.test(unit)) return 7 * 86_400_000;
  const isKnown = /^(?:d(?:ays?)?|h(?:(?:ou)?rs?)?|m(?:in(?:ute)?s?)?|s(?:ec(?:ond)?s?)?)$/;
  return isKnown.test(unit) ? units.find(([letter]) => letter === unit[0])?.[1] : undefined;
}

/** The nearest pace that is allowed, as a line has it. */
function paceText(paceMs: number): string {
  let rest = Math.min(Math.max(Math.round(paceMs / 1000) * 1000, PACE_MS_MIN), PACE_MS_MAX);
  let text = "";
  for (const [letter, ms] of units) {
    const count = Math.floor(rest / ms);
    if (count > 0) text += `${count}${letter}`;
    rest -= count * ms;
  }
  return text;
}
