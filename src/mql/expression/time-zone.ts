/** Parses the `timezone` argument of date operators, which is an IANA name or a UTC offset. */
import { HOUR_MS, MINUTE_MS } from "../../base/calendar.ts";
import { memoize } from "../../base/maps.ts";
import { fixedOffsetZone, findTimeZone, utc } from "../../base/time-zone.ts";
import type { TimeZone } from "../../base/time-zone.ts";
import { mqlError } from "../mql-error.ts";
import { formatValueForError } from "../format-value-for-error.ts";

/** The maximum number of cached time zones. The argument can differ for each document. */
const ZONES_MAX = 2000;

/** Returns the time zone for a name or offset. Throws if it is unknown. */
export const timeZoneOf = memoize(ZONES_MAX, (name): TimeZone => {
  const zone = zoneOfOffset(name) ?? findTimeZone(name);
  if (zone === undefined) {
    throw mqlError(40485, `unrecognized time zone identifier: ${formatValueForError(name)}`);
  }
  return zone;
});

/** Parses a UTC offset such as +05:30, -0300 or +02. */
function zoneOfOffset(name: string): TimeZone | undefined {
  if (/^(utc|gmt|z)$/i.test(name)) return utc;
  const match = /^([+-])(\d\d)(?::?(\d\d))?$/.exec(name);
  if (match === null) return undefined;
  const [, sign, hours, minutes = 0] = match;
  const offset = (sign === "-" ? -1 : 1) * (Number(hours) * HOUR_MS + Number(minutes) * MINUTE_MS);
  return fixedOffsetZone(offset);
}
