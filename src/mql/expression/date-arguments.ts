/** Validates the dates, time zones and time units that operators take as arguments. */
import { ZONED_TIME_MS_MAX } from "../../base/time-zone.ts";
import type { TimeZone } from "../../base/time-zone.ts";
import { BsonDate, ObjectId, Timestamp, typeNameOfValue } from "../../bson/types.ts";
import { mqlError } from "../mql-error.ts";
import { formatValueForError } from "../format-value-for-error.ts";
import type { ValueOrMissing } from "./scope.ts";
import { timeZoneOf } from "./time-zone.ts";

/**
 * Returns the time of a date, timestamp or ObjectId in Unix milliseconds, or undefined for other
 * types.
 */
export function unixMsOfValue(value: ValueOrMissing): number | undefined {
  if (value instanceof BsonDate) return requireTimeInRange(value.ms);
  if (value instanceof Timestamp) return value.seconds * 1000;
  return value instanceof ObjectId ? objectIdTime(value) : undefined;
}

/** Returns the creation time of an ObjectId in Unix milliseconds. The stored seconds are signed. */
export function objectIdTime({ hex }: ObjectId): number {
  return (Number.parseInt(hex.slice(0, 8), 16) | 0) * 1000;
}

/** Returns `ms`, or throws if it is outside the supported range of dates. */
export function requireTimeInRange(ms: number): number {
  if (Math.abs(ms) <= ZONED_TIME_MS_MAX) return ms;
  throw mqlError("Overflow", `Date is outside of the supported range: ${ms} ms`);
}

/** Works like unixMsOfValue(), but throws for a type that has no time. */
export function parseDateArgument(value: ValueOrMissing): number {
  const time = unixMsOfValue(value);
  if (time !== undefined) return time;
  throw mqlError(16006, `can't convert from BSON type ${typeNameOfValue(value)} to Date`);
}

export function parseZoneArgument(value: ValueOrMissing): TimeZone {
  if (typeof value === "string") return timeZoneOf(value);
  throw mqlError(40517, `timezone must evaluate to a string, found ${typeNameOfValue(value)}`);
}

const units = [
  "year",
  "quarter",
  "month",
  "week",
  "day",
  "hour",
  "minute",
  "second",
  "millisecond",
] as const;

export type TimeUnit = (typeof units)[number];

/** Returns undefined if there is no unit with this name. */
export function findTimeUnit(name: string): TimeUnit | undefined {
  return units.find((unit) => unit === name);
}

export function parseUnitArgument(value: ValueOrMissing, operator: string): TimeUnit {
  if (typeof value !== "string") {
    const text = `${operator} requires 'unit' to be a string, but got`;
    throw mqlError(5439013, `${text} ${typeNameOfValue(value)}`);
  }
  const unit = findTimeUnit(value);
  if (unit !== undefined) return unit;
  const text = `${operator} parameter 'unit' value cannot be recognized as a time unit`;
  throw mqlError(5439014, `${text}: ${value}`);
}

const weekdays = ["sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"];

/** Parses a weekday name, which may be abbreviated as in "mon". Returns 0 for Sunday. */
export function parseWeekdayArgument(value: ValueOrMissing, operator: string): number {
  if (typeof value !== "string") {
    const text = `${operator} requires 'startOfWeek' to be a string, but got`;
    throw mqlError(5439015, `${text} ${typeNameOfValue(value)}`);
  }
  const name = value.toLowerCase();
  const weekday = weekdays.findIndex((day) => day === name || day.slice(0, 3) === name);
  if (weekday >= 0) return weekday;
  const text = `${operator} parameter 'startOfWeek' value cannot be recognized as a day of a week`;
  throw mqlError(5439016, `${text}: ${formatValueForError(value)}`);
}
