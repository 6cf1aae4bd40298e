/**
 * The representation of point times. A time is a signed 64-bit number of nanoseconds since 1970,
 * which a double cannot hold exactly. An offset within a *window* of at most 168 hours does fit
 * (168 h = 6.05e14 ns < 2^53). Time columns are therefore Float64Arrays of such offsets, and times
 * become bigints only in results.
 *
 * A window starts at a multiple of its length in hours, counted from 1970. It is identified by its
 * start hour, from -2,562,048 (year 1677) to 2,562,047 (2262).
 */
import { floorDivide } from "../../../base/bigints.ts";

/** The number of nanoseconds in an hour. */
export const HOUR_NS = 3_600_000_000_000;
export const HOUR_NS_BIGINT = 3_600_000_000_000n;
/** The number of seconds in an hour. */
export const HOUR_SECONDS = 3600;
export const MILLISECOND_NS = 1_000_000n;
export const SECOND_NS = 1_000_000_000n;
export const DAY_NS = 24n * HOUR_NS_BIGINT;
/** The maximum length of a window. */
export const WINDOW_HOURS_MAX = 168;
/** The exclusive upper bound of time offsets in any window. */
export const WINDOW_OFFSET_END_NS = WINDOW_HOURS_MAX * HOUR_NS;
/** The range of valid point times, which is the same as in InfluxDB 1.x. */
export const POINT_TIME_NS_MIN = -9_223_372_036_854_775_806n;
export const POINT_TIME_NS_MAX = 9_223_372_036_854_775_806n;

/** Returns the start hour of the window that contains `seconds` (whole seconds since 1970). */
export function windowStartHourFromSeconds(seconds: number, windowHours: number): number {
  return Math.floor(seconds / (windowHours * HOUR_SECONDS)) * windowHours;
}

/** Returns the start hour of the window that contains `time`. */
export function windowStartHourFromNs(time: bigint, windowHours: number): number {
  return windowStartHourFromSeconds(toEpochSeconds(time), windowHours);
}

/** Converts whole seconds and nanoseconds (0 … 999,999,999) to a nanosecond offset in a window. */
export function windowOffsetFromSeconds(startHour: number, seconds: number, nanos: number): number {
  return (seconds - startHour * HOUR_SECONDS) * 1e9 + nanos;
}

/** Returns the nanoseconds from a window's start to `time`. The result is exact up to 104 days. */
export function windowOffsetFromNs(startHour: number, time: bigint): number {
  return Number(time - BigInt(startHour) * HOUR_NS_BIGINT);
}

/** Converts an offset in a window to nanoseconds since 1970. */
export function windowOffsetToEpochNs(startHour: number, offset: number): bigint {
  return BigInt(startHour) * HOUR_NS_BIGINT + BigInt(offset);
}

/** Returns whole seconds since 1970. Negative times are rounded down, not toward zero. */
export function toEpochSeconds(time: bigint): number {
  return Number(floorDivide(time, SECOND_NS));
}
