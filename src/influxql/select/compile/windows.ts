/**
 * Maps times to the windows of GROUP BY time(). Windows are aligned to 1970 in UTC, plus an offset.
 * With a time zone, they are aligned to local time, so that a day may have 23 hours. Windows can
 * also be calendar months.
 */
import { floorDivide, floorRemainder } from "../../../base/bigints.ts";
import {
  POINT_TIME_NS_MAX,
  POINT_TIME_NS_MIN,
} from "../../../models/series/catalog/series-time.ts";
import type { ZoneOffsetLookup } from "./zone-time.ts";
import {
  localTimeToUtc,
  monthsSinceEpoch,
  monthStartLocalTime,
  zoneOffsetLookupFor,
} from "./zone-time.ts";

export interface GroupByInterval {
  /** The window length in nanoseconds. It is 0 for calendar months or without GROUP BY time. */
  readonly ns: bigint;
  readonly months: number;
  readonly offsetNs: bigint;
  /** The time zone, or undefined for UTC. */
  readonly zone: string | undefined;
}

export interface TimeWindow {
  readonly start: bigint;
  /** The exclusive end of the window. */
  readonly end: bigint;
}

/** An upper bound on a daylight saving time change: three hours. */
const CHANGE_NS_MAX = 10_800_000_000_000n;
const LONGEST_MONTH_NS = 2_678_400_000_000_000n;
/** The average length of a month over the 400-year Gregorian cycle. */
const MEAN_MONTH_NS = 2_629_746_000_000_000n;

/** Returns whether all windows have the same length, which excludes time zones and months. */
export function hasUniformWindows(interval: GroupByInterval): boolean {
  return interval.months === 0 && interval.zone === undefined;
}

/** Returns the nominal length of a window, counting each month as 31 days. */
export function maxWindowLengthNs({ months, ns }: GroupByInterval): bigint {
  return months > 0 ? BigInt(months) * LONGEST_MONTH_NS : ns;
}

/** Returns the distance, in windows, between the windows that start at `from` and at `to`. */
export function distanceInWindows(interval: GroupByInterval, from: bigint, to: bigint): number {
  if (hasUniformWindows(interval)) return Number((to - from) / interval.ns);
  // Rounding works because month and zoned windows deviate from an even grid by under half a
  // window.
  const meanNs = interval.months > 0 ? BigInt(interval.months) * MEAN_MONTH_NS : interval.ns;
  return Math.round(Number(to - from) / Number(meanNs));
}

/** Returns the window that contains `time`. The interval must not be empty. */
export function windowContaining(interval: GroupByInterval, time: bigint): TimeWindow {
  const zone = interval.zone === undefined ? undefined : zoneOffsetLookupFor(interval.zone);
  if (interval.months > 0) return monthWindow(interval, time, zone);
  if (zone === undefined) {
    const into = floorRemainder(time - interval.offsetNs, interval.ns);
    const start = time - into;
    return {
      start: start < POINT_TIME_NS_MIN ? POINT_TIME_NS_MIN : start,
      end: start + interval.ns > POINT_TIME_NS_MAX ? POINT_TIME_NS_MAX : start + interval.ns,
    };
  }
  return zonedWindow(interval, time, zone);
}

/**
 * Returns a window aligned to local time. A clock change inside the window moves its boundary,
 * unless the change is at least as long as the window.
 */
function zonedWindow(interval: GroupByInterval, time: bigint, zone: ZoneOffsetLookup): TimeWindow {
  const { ns, offsetNs: shift } = interval;
  if (shift !== 0n && ns > CHANGE_NS_MAX) return shiftedWindow({ ns, shift }, time, zone);
  const offset = zone(time);
  const start = time - floorRemainder(time + offset - shift, ns);
  const end = start + ns;
  const changeAt = (border: bigint): bigint => {
    const change = offset - zone(border);
    const size = change < 0n ? -change : change;
    return size < ns ? change : 0n;
  };
  const change = changeAt(end);
  // If the clock skips over the boundary, the skipped time belongs to the next window.
  const isInside = change > 0n || zone(end + change) === zone(end);
  return { start: start + changeAt(start), end: isInside ? end + change : end };
}

/**
 * Returns a window that has both a zone and an offset. Its boundaries are local wall-clock times.
 */
function shiftedWindow(
  { ns, shift }: { readonly ns: bigint; readonly shift: bigint },
  time: bigint,
  zone: ZoneOffsetLookup,
): TimeWindow {
  const local = time + zone(time);
  const start = local - floorRemainder(local - shift, ns);
  return { start: localTimeToUtc(start, zone), end: localTimeToUtc(start + ns, zone) };
}

function monthWindow(
  interval: GroupByInterval,
  time: bigint,
  zone: ZoneOffsetLookup | undefined,
): TimeWindow {
  const at = time - interval.offsetNs;
  const local = at + (zone?.(at) ?? 0n);
  const first = Math.floor(monthsSinceEpoch(local) / interval.months) * interval.months;
  return {
    start: localTimeToUtc(monthStartLocalTime(first), zone) + interval.offsetNs,
    end: localTimeToUtc(monthStartLocalTime(first + interval.months), zone) + interval.offsetNs,
  };
}

/** Returns the number of windows that cover an inclusive time range. */
export function countWindowsInRange(interval: GroupByInterval, from: bigint, to: bigint): number {
  if (to < from) return 0;
  const length = interval.months > 0 ? BigInt(interval.months) * MEAN_MONTH_NS : interval.ns;
  const first = floorDivide(from - interval.offsetNs, length);
  return Number(floorDivide(to - interval.offsetNs, length) - first) + 1;
}
