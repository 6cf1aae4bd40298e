/** Time zone and calendar month calculations for times in nanoseconds. */
import { must } from "../../../base/assert.ts";
import { floorDivide } from "../../../base/bigints.ts";
import { epochDaysToDate, dateToEpochDays } from "../../../base/calendar.ts";
import { findTimeZone } from "../../../base/time-zone.ts";
import { DAY_NS, MILLISECOND_NS } from "../../../models/series/catalog/series-time.ts";

/** Returns a zone's offset from UTC at the given time, in nanoseconds. */
export type ZoneOffsetLookup = (time: bigint) => bigint;

/** The most recently used zone, which is cached because a query needs it for every window. */
let last: { readonly name: string; readonly offsetAt: ZoneOffsetLookup } | undefined;

/** Returns the offset function of a zone, whose name the parser has already validated. */
export function zoneOffsetLookupFor(name: string): ZoneOffsetLookup {
  if (last?.name === name) return last.offsetAt;
  const zone = must(findTimeZone(name));
  let offsetMs = 0;
  let offsetNs = 0n;
  const offsetAt: ZoneOffsetLookup = (time) => {
    const found = zone.offsetAt(Number(floorDivide(time, MILLISECOND_NS)));
    // Reuse the previous bigint, because creating one is slower than the lookup itself.
    if (found !== offsetMs) {
      offsetNs = BigInt(found) * MILLISECOND_NS;
      offsetMs = found;
    }
    return offsetNs;
  };
  last = { name, offsetAt };
  return offsetAt;
}

/** Converts a local time to UTC. Ambiguous and skipped times are resolved as in InfluxDB. */
export function localTimeToUtc(local: bigint, zone: ZoneOffsetLookup | undefined): bigint {
  return zone === undefined ? local : local - zone(local - zone(local));
}

/** Returns the month that contains a local time, counted from January 1970. */
export function monthsSinceEpoch(localTime: bigint): number {
  const { year, month } = epochDaysToDate(Number(floorDivide(localTime, DAY_NS)));
  return (year - 1970) * 12 + month - 1;
}

/** Returns the local time at which a month, counted from January 1970, begins. */
export function monthStartLocalTime(month: number): bigint {
  return BigInt(dateToEpochDays({ year: 1970, month: month + 1, day: 1 })) * DAY_NS;
}
