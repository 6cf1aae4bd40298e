/** Time zones and months for times in nanoseconds. */
import { must } from "../../../base/assert.ts";
import { floorDivide } from "../../../base/bigints.ts";
import { dayOf, daysOf } from "../../../base/calendar.ts";
import { namedZone } from "../../../base/time-zone.ts";
import { DAY_NS, MS_NS } from "../../../models/series/catalog/series-time.ts";

/** Returns the offset of local time from UTC, ns, at an instant. */
export type ZoneOffset = (time: bigint) => bigint;

/** The most recent result: a query needs its zone again for each window. */
let last: { readonly name: string; readonly offsetAt: ZoneOffset } | undefined;

/** The parser has checked the name. */
export function zoneOffset(name: string): ZoneOffset {
  if (last?.name === name) return last.offsetAt;
  const zone = must(namedZone(name));
  let offsetMs = 0;
  let offsetNs = 0n;
  const offsetAt: ZoneOffset = (time) => {
    const found = zone.offsetAt(Number(floorDivide(time, MS_NS)));
    // Making a bigint takes longer than the lookup.
    if (found !== offsetMs) {
      offsetNs = BigInt(found) * MS_NS;
      offsetMs = found;
    }
    return offsetNs;
  };
  last = { name, offsetAt };
  return offsetAt;
}

/** The instant of a local time. Repeated and skipped times are resolved as in InfluxDB. */
export function instantOf(local: bigint, zone: ZoneOffset | undefined): bigint {
  return zone === undefined ? local : local - zone(local - zone(local));
}

/** Months since 1970-01 of the month that a local time lies in. */
export function monthOf(localTime: bigint): number {
  const { year, month } = dayOf(Number(floorDivide(localTime, DAY_NS)));
  return (year - 1970) * 12 + month - 1;
}

/** Local time at which a month since 1970-01 begins. */
export function monthStart(month: number): bigint {
  return BigInt(daysOf({ year: 1970, month: month + 1, day: 1 })) * DAY_NS;
}
