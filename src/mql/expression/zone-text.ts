/**
 * Parses the time zones that appear in date strings, such as Z, GMT+2, +05:30, CEST and military
 * zone letters.
 */
import { HOUR_MS, MINUTE_MS } from "../../base/calendar.ts";

/** Matches a time zone at the start of a string, after optional whitespace. */
export const timeZoneRegex =
  /^\s*(?:(?:GMT|UTC)?([+-])(\d{1,2})(?::?(\d{2}))?(?!\d)|([A-Za-z]{1,5})(?![A-Za-z/_]))/;

const hoursByName: Readonly<Record<string, number>> = {
  UTC: 0,
  GMT: 0,
  WET: 0,
  WEST: 1,
  BST: 1,
  CET: 1,
  CEST: 2,
  EET: 2,
  EEST: 3,
  MSK: 3,
  JST: 9,
  KST: 9,
  AEST: 10,
  AEDT: 11,
  NZST: 12,
  NZDT: 13,
  AST: -4,
  ADT: -3,
  EST: -5,
  EDT: -4,
  CST: -6,
  CDT: -5,
  MST: -7,
  MDT: -6,
  PST: -8,
  PDT: -7,
  AKST: -9,
  AKDT: -8,
  HST: -10,
};

/**
 * Returns the UTC offset in milliseconds for a match of `timeZoneRegex`, or undefined if the name
 * is unknown.
 */
export function utcOffsetMsFromZoneMatch(match: RegExpExecArray): number | undefined {
  const [, sign, hours, minutes = 0, name] = match;
  if (name === undefined) {
    const offset = Number(hours) * HOUR_MS + Number(minutes) * MINUTE_MS;
    return sign === "-" ? -offset : offset;
  }
  const known = name.length === 1 ? militaryHours(name) : hoursByName[name.toUpperCase()];
  return known === undefined ? undefined : known * HOUR_MS;
}

/**
 * Returns the offset of a military zone in hours. A to M (without J) are east of UTC, and N to Y
 * are west.
 */
function militaryHours(letter: string): number | undefined {
  const index = "ZABCDEFGHIKLMNOPQRSTUVWXY".indexOf(letter.toUpperCase());
  if (index < 0) return undefined;
  return index <= 12 ? index : 12 - index;
}
