/** Finds the columns with the times of points, and reads them. The first rows tell how. */
import { CronosError } from "../../base/errors.ts";
import { printExtendedValue } from "../../bson/extended-json.ts";
import { BsonDate } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { dateIn, dateInDigits, ExactDate, timeOfDayIn } from "./cell-dates.ts";
import type { Instant } from "./cell-dates.ts";
import { isDayNumber } from "./csv-columns.ts";

const DAY_NS = 86_400_000_000_000n;
/** Unix time in seconds has been larger since 1973. */
const SECONDS_USUAL_MIN = 100_000_000;

const timeNames = /^_?(?:time|timestamp|date|datetime|date_?time|ts)$/i;
const clockNames = /^(?:time|time[ _]?of[ _]?day|zeit|uhrzeit|heure|hora)$/i;

/** Up to here a number of that unit is before the year 5000. */
const units = [
  [1e11, 1_000_000_000n],
  [1e14, 1_000_000n],
  [1e17, 1000n],
] as const;

export interface TimeColumns {
  readonly time: string;
  /** The column with the time of day, if `time` has only days. */
  readonly clock: string | undefined;
  /** Whether numbers are dates such as 20240131, and no Unix time. */
  readonly hasDigits: boolean;
  /** What the user should know. */
  readonly doubt: string | undefined;
}

/** `given` is the column that the user named; `others` are known to be tags or fields. */
export function timeColumns(
  sample: readonly BsonDocument[],
  given: string | undefined,
  others: ReadonlySet<string>,
): TimeColumns {
  const names = [...new Set(sample.flatMap((document) => [...document.keys()]))];
  const all = (name: string, holds: (value: BsonValue) => boolean): boolean => {
    const values = sample.flatMap((document) => document.get(name) ?? []);
    return values.length > 0 && values.every(holds);
  };
  const clocks = names.filter((name) => all(name, (value) => clockOf(value) !== undefined));
  const time = given ?? timeColumn(names.filter((name) => !clocks.includes(name)), sample);
  const hasDigits = all(time, (value) => digitsDate(value) !== undefined);
  const hasDays = all(time, (value) => (dateOf(value, hasDigits) ?? 1n) % DAY_NS === 0n);
  const clock = clocks.find((name) => hasDays && clockNames.test(name) && !others.has(name));
  const early = `${time} has small numbers: as Unix time in seconds, they are before 1974`;
  return { time, clock, hasDigits, doubt: !hasDigits && all(time, isSmall) ? early : undefined };
}

/** Days of spreadsheets are refused one by one. */
function isSmall(value: BsonValue): boolean {
  return isWhole(value) && Math.abs(Number(value)) < SECONDS_USUAL_MIN && !isDayNumber(value);
}

function timeColumn(names: readonly string[], [first]: readonly BsonDocument[]): string {
  const named = names.find((name) => timeNames.test(name));
  const dated = names.filter((name) => first?.get(name) instanceof BsonDate);
  const found = named ?? (dated.length === 1 ? dated[0] : undefined);
  if (found !== undefined) return found;
  throw refusal(`No column is called time: say --time with one of ${names.join(", ")}`);
}

/** Nanoseconds since 1970. Throws why the row has none. */
export function timeOfRow(row: BsonDocument, { time, clock, hasDigits }: TimeColumns): bigint {
  const value = row.get(time);
  if (value === undefined || value === null) throw refusal(`it has no ${time}`);
  const date = dateOf(value, hasDigits);
  if (date === undefined && hasDigits) {
    throw refusal(`${time} is ${shown(value)}: expected a date such as 20240131`);
  }
  const start = date ?? unixTime(time, value);
  if (clock === undefined) return start;
  const ofDay = clockOf(row.get(clock) ?? null);
  if (ofDay !== undefined) return start + nanoseconds(ofDay);
  throw refusal(`${clock} is ${shown(row.get(clock) ?? "empty")}: expected a time such as 10:30`);
}

function dateOf(value: BsonValue, hasDigits: boolean): bigint | undefined {
  if (value instanceof BsonDate) {
    return nanoseconds({ ms: value.ms, ns: value instanceof ExactDate ? value.ns : 0 });
  }
  const written = typeof value === "string" ? dateIn(value.trim()) : undefined;
  const date = written ?? (hasDigits ? digitsDate(value) : undefined);
  return date === undefined || date === "order" ? undefined : nanoseconds(date);
}

function digitsDate(value: BsonValue): Instant | undefined {
  return isWhole(value) || typeof value === "string" ? dateInDigits(String(value)) : undefined;
}

function clockOf(value: BsonValue): Instant | undefined {
  return typeof value === "string" ? timeOfDayIn(value.trim()) : undefined;
}

/** In the unit that gives a date near ours. */
function unixTime(name: string, value: BsonValue): bigint {
  if (isDayNumber(value)) {
    const how = `if that is the day of a spreadsheet, say --types '${name}=date'`;
    throw refusal(`${name} is ${shown(value)}, which is no time: ${how}`);
  }
  if (!isWhole(value)) throw refusal(`${name} is ${shown(value)}: expected a date or Unix time`);
  const whole = BigInt(value as number | bigint);
  const size = Math.abs(Number(whole));
  return whole * (units.find(([max]) => size < max)?.[1] ?? 1n);
}

export function isWhole(value: BsonValue): boolean {
  return typeof value === "bigint" || (typeof value === "number" && Number.isInteger(value));
}

function nanoseconds({ ms, ns }: Instant): bigint {
  return BigInt(ms) * 1_000_000n + BigInt(ns);
}

function shown(value: BsonValue): string {
  return typeof value === "string" ? value : printExtendedValue(value);
}

function refusal(text: string): CronosError {
  return new CronosError("INVALID_ARGUMENT", text);
}
