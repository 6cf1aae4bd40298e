/** The `timezone` argument of date operators: a name of the IANA database, or an offset. */
import { HOUR_MS, MINUTE_MS } from "../../base/calendar.ts";
import { memoize } from "../../base/maps.ts";
import { fixedZone, namedZone, utc } from "../../base/time-zone.ts";
import type { TimeZone } from "../../base/time-zone.ts";
import { mqlError } from "../mql-error.ts";
import { showValue } from "../show-value.ts";

/** Parsed arguments: an operator may have one for each document. */
const ZONES_MAX = 2000;

/** Throws for a name that does not exist. */
export const timeZoneOf = memoize(ZONES_MAX, (name): TimeZone => {
  const zone = zoneOfOffset(name) ?? namedZone(name);
  if (zone === undefined) {
    throw mqlError(40485, `unrecognized time zone identifier: ${showValue(name)}`);
  }
  return zone;
});

/** Such as +05:30, -0300 and +02. */
function zoneOfOffset(name: string): TimeZone | undefined {
  if (/^(utc|gmt|z)$/i.test(name)) return utc;
  const match = /^([+-])(\d\d)(?::?(\d\d))?$/.exec(name);
  if (match === null) return undefined;
  const [, sign, hours, minutes = 0] = match;
  const offset = (sign === "-" ? -1 : 1) * (Number(hours) * HOUR_MS + Number(minutes) * MINUTE_MS);
  return fixedZone(offset);
}
